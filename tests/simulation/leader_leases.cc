// SPDX-License-Identifier: Apache-2.0
#include "simulation/leader_leases.h"

namespace firn::simulation {
namespace {

void CheckLeaseHolder(World& world, TestReplica& holder) {
  ++world.report.counts["steps with a leader lease"];
  for (TestReplica* other : world.cluster.hosts()) {
    if (!other->is_up() || world.has_failed()) {
      continue;
    }
    if (const Raft& raft = other->inspect().raft();
        raft.is_leader() && raft.term() > holder.inspect().raft().term()) {
      world.Violation(NodeLabel(holder.id()) + " holds a leader lease beside its successor");
    } else if (other->machine().state().index > holder.machine().state().index) {
      world.Violation(NodeLabel(holder.id()) + " would answer a read from behind a follower");
    }
  }
}

void StepWorld(World& world, std::uint64_t steps) {
  for (; steps > 0 && !world.has_failed(); --steps) {
    world.Step();
  }
}

void HurryElection(World& world, const TestReplica& leader, bool restarts) {
  for (TestReplica* node : world.Members()) {
    if (node == &leader) {
      continue;
    }
    if (restarts) {
      world.machines.Crash(*node, CrashKind::kKill);
      world.machines.Start(*node);
    }
    if (node->is_up()) {
      node->replica().PeerUnreachable(leader.id());
      if (world.random.OneIn(2)) {
        node->replica().TransferLeadership(node->id());
      }
    }
  }
}

}  // namespace

void CheckLeaderLeases(World& world) {
  for (TestReplica* node : world.cluster.hosts()) {
    if (node->is_up() && node->inspect().lease_gate()->IsOpen()) {
      CheckLeaseHolder(world, *node);
    }
  }
}

void DeposeLeaseHolders(World& world) {
  for (int round = 0; round < 3 && !world.has_failed(); ++round) {
    TestReplica& leader = *world.cluster.Leader();
    if (round == 0) {
      leader.replica().TransferLeadership({});
      StepWorld(world, 2);
    } else {
      HurryElection(world, leader, /*restarts=*/round == 2);
    }
    world.cluster.isolated = {leader.host()};
    leader.is_paused = world.random.OneIn(2);
    StepWorld(world, 10 + world.random.Below(30));
    leader.is_paused = false;
    StepWorld(world, 20);
    world.Heal();
    world.ComeToRest();
  }
}

}  // namespace firn::simulation
