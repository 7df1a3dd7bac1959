// SPDX-License-Identifier: Apache-2.0
#include "simulation/scenarios.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "simulation/administrator.h"
#include "simulation/liveness.h"

namespace firn::simulation {
namespace {

void RunClients(World& world, int steps) {
  for (int step = 0; step < steps && !world.has_failed(); ++step) {
    world.Step();
  }
}

void EndScenario(World& world) {
  world.Heal();
  world.ComeToRest();
}

bool CommitsWithin(World& world, WriteProbe probe, const std::vector<TestReplica*>& nodes,
                   int steps) {
  for (int step = 0; step < steps && probe.commits() == 0; ++step) {
    probe.Step(world, nodes, true);
  }
  return probe.commits() > 0;
}

std::vector<TestReplica*> Followers(World& world) {
  std::vector<TestReplica*> followers = world.Members();
  std::erase(followers, world.cluster.Leader());
  return followers;
}

// Checks that a fault changes no leader.
class Tenure {
 public:
  explicit Tenure(World& world) : world_(world) {}

  void Check(const std::string& faults, std::uint64_t entries_min) {
    if (!leader_.is_up() || !leader_.inspect().is_leader() ||
        leader_.inspect().state().hard.term != term_) {
      world_.Violation(faults + " cost an election");
    } else if (leader_.inspect().applied().value < applied_.value + entries_min) {
      world_.Violation(faults + " stop the writes");
    }
  }

 private:
  World& world_;
  const TestReplica& leader_ = *world_.cluster.Leader();
  const Term term_ = leader_.inspect().state().hard.term;
  const LogIndex applied_ = leader_.inspect().applied();
};

}  // namespace

void CatchUpSlowMember(World& world) {
  constexpr int kSteps = 600;
  constexpr int kIsolatedSteps = 150;
  constexpr std::uint64_t kInstallsMax = 3;  // Per node.
  world.Heal();
  std::map<NodeId, std::uint64_t> installs;
  for (const TestReplica* node : world.cluster.hosts()) {
    installs[node->host()] = node->installs();
  }
  TestReplica& slow = world.AnyNode();
  slow.disk_idle = 90;
  world.cluster.isolated.push_back(slow.host());
  for (int step = 0; step < kSteps && !world.has_failed(); ++step) {
    if (step == kIsolatedSteps) {
      world.cluster.isolated.clear();
    }
    world.machines.StartAll();
    world.Step();
  }
  EndScenario(world);
  for (const TestReplica* node : world.cluster.hosts()) {
    if (!world.has_failed() && node->installs() - installs[node->host()] > kInstallsMax) {
      world.Violation(NodeLabel(node->id()) + " got the whole state again and again");
    }
  }
}

void EndureBadLinks(World& world) {
  constexpr int kSteps = 300;
  Tenure tenure(world);
  world.cluster.link_bytes_per_step = kNarrowLinkBytes;
  for (int step = 0; step < kSteps && !world.has_failed(); ++step) {
    if (world.random.OneIn(50)) {
      world.cluster.ResetConnections();
    }
    world.Step();
  }
  tenure.Check("bad links", kSteps / 30);
  EndScenario(world);
}

void EndureSlowSyncs(World& world) {
  Tenure tenure(world);
  const auto sync_ms = static_cast<unsigned>(300 + world.random.Below(2'200));
  for (TestReplica* member : world.Members()) {
    member->sync_ms = sync_ms;
  }
  RunClients(world, 1'500);
  tenure.Check("slow syncs", 1);
  EndScenario(world);
}

void EndureHangingLeader(World& world) {
  constexpr int kHandOverStepsMax = 600;
  TestReplica& hanging = *world.cluster.Leader();
  hanging.apply_idle = 100;
  RunClients(world, kHandOverStepsMax);
  if (world.cluster.Leader() == nullptr || world.cluster.Leader() == &hanging) {
    world.Violation("no member takes over from a leader that cannot apply");
  }
  EndScenario(world);
}

void LoseLargeMessages(World& world) {
  constexpr int kFailoverStepsMax = 1'500;
  TestReplica& struck = *world.cluster.Leader();
  const std::vector<TestReplica*> followers = Followers(world);
  if (!world.quorums.IsQuorum(followers)) {
    return;
  }
  world.cluster.ShrinkMtu(struck.host());
  if (world.random.OneIn(2)) {  // Otherwise only the writes of one follower are lost.
    WriteProbe().Send(struck);
  }
  if (!CommitsWithin(world, WriteProbe(), {followers.front()}, kFailoverStepsMax)) {
    return world.Violation("a leader that loses large messages keeps a majority from serving");
  }
  Tenure tenure(world);
  WriteProbe().Send(*world.cluster.Leader());
  RunClients(world, 300);
  tenure.Check("the links of a former leader", 1);
  if (struck.is_up() && WhyWritesFail(struck.replica().Status()).empty()) {
    world.Violation("a member that loses large messages is healthy");
  }
  EndScenario(world);
}

void RestartFollowersOften(World& world) {
  constexpr int kRestarts = 200;
  constexpr int kWriteStepsMax = 500;
  const std::vector<TestReplica*> followers = Followers(world);
  Tenure tenure(world);
  for (int restart = 0; restart < kRestarts && !world.has_failed(); ++restart) {
    TestReplica& follower = *followers[world.random.Below(followers.size())];
    world.machines.Crash(follower, CrashKind::kKill);
    world.machines.Start(follower);
    if (!CommitsWithin(world, WriteProbe(WriteProbe::Kind::kDelete), {&follower}, kWriteStepsMax)) {
      world.Violation("a follower takes no write after " + std::to_string(restart) + " restarts");
    }
  }
  tenure.Check("restarts of followers", kRestarts);
  EndScenario(world);
}

void FailOverBesideStuckMember(World& world) {
  constexpr int kNoticeSteps = 450;
  constexpr int kFailoverStepsMax = 300;
  TestReplica& leader = *world.cluster.Leader();
  std::vector<TestReplica*> followers = Followers(world);
  if (!world.quorums.IsQuorum(followers)) {
    return;
  }
  TestReplica& stuck = *followers[world.random.Below(followers.size())];
  stuck.apply_idle = 100;
  WriteProbe().Send(leader);
  for (int step = 0; step < kNoticeSteps; ++step) {
    world.Step(true);
  }
  world.machines.Crash(leader, CrashKind::kKill);
  for (TestReplica* follower : followers) {
    if (follower->is_up()) {
      follower->replica().PeerUnreachable(leader.id());
    }
  }
  std::erase(followers, &stuck);
  if (!CommitsWithin(world, WriteProbe(), followers, kFailoverStepsMax)) {
    world.Violation("a member that cannot apply delays the failover");
  }
  EndScenario(world);
}

void EndureFullDisks(World& world) {
  constexpr int kDeleteStepsMax = 500;
  const std::vector<TestReplica*> members = world.Members();
  for (TestReplica* member : members) {
    world.machines.FillDisk(*member, 0);
  }
  RunClients(world, 50);
  for (TestReplica* member : members) {
    world.machines.Crash(*member, CrashKind::kKill);
    world.machines.Start(*member);
  }
  if (!CommitsWithin(world, WriteProbe(WriteProbe::Kind::kDelete), members, kDeleteStepsMax)) {
    world.Violation("a cluster with full disks commits no delete");
  } else if (!std::ranges::all_of(members, &TestReplica::is_up)) {
    world.Violation("a member does not run on a full disk");
  }
  EndScenario(world);
}

void RepairTables(World& world) {
  const std::vector<TestReplica*> members = world.Members();
  world.damage.StrikeTables(*members[world.random.Below(members.size())]);
  EndScenario(world);
}

void EndLeasesWhileLeadersChange(World& world) {
  constexpr int kTermSteps = 50;
  constexpr int kBusyTerms = 6;
  constexpr int kIdleTermsMax = 12;  // Three times the longest lease.
  world.cluster.Leader()->replica().AllowNewestLevel();
  std::string unrest = "nobody leads";
  for (int term = 0; term <= kBusyTerms || !unrest.empty(); ++term) {
    if (term == kBusyTerms + kIdleTermsMax) {
      return world.Violation("while leaders change, " + unrest);
    }
    for (int step = 0; step < kTermSteps; ++step) {
      world.Step(term >= kBusyTerms);
    }
    if (TestReplica* leader = world.cluster.Leader()) {
      unrest = world.workload.Unrest(*leader);
      leader->replica().TransferLeadership({});
      world.report.counts["hand-overs with idle leases"] += term > kBusyTerms ? 1 : 0;
    }
  }
  world.cluster.Steps(kTermSteps);
  EndScenario(world);
}

// A step each to propose, send, write, acknowledge and apply.
void CheckWakeUps(World& world) {
  constexpr int kRounds = 5;
  constexpr int kWriteSteps = 5;
  TestCluster& cluster = world.cluster;
  TestReplica& leader = *cluster.Leader();
  const auto steps_for = [&](int writes) {
    WriteProbe probe(WriteProbe::Kind::kDelete);
    for (int i = 0; i < writes; ++i) {
      probe.Send(leader);
    }
    int steps = 0;
    for (; probe.commits() < writes && steps < 4 * kWriteSteps; ++steps) {
      cluster.Step();
    }
    return steps;
  };
  const int usual_tasks = std::exchange(cluster.tasks_per_step, 100);
  for (int round = 0; round < kRounds && !world.has_failed(); ++round) {
    cluster.Steps(round);
    if (steps_for(32) > kWriteSteps) {
      world.Violation("a complete batch waits for a tick");
    } else if (steps_for(1) > kWriteSteps) {
      world.Violation("a lone write waits for others");
    }
  }
  cluster.tasks_per_step = usual_tasks;
  EndScenario(world);
}

void ResumeDeposedLeaders(World& world) {
  for (int round = 0; round < 2; ++round) {
    RunClients(world, 40);
    if (TestReplica* leader = world.cluster.Leader()) {
      world.cluster.isolated = {leader->host()};
      leader->is_paused = true;
      RunClients(world, 80 + static_cast<int>(world.random.Below(60)));
      leader->is_paused = false;
      RunClients(world, 100);
      world.cluster.isolated.clear();
    }
  }
  EndScenario(world);
}

void RepeatOldMessages(World& world) {
  world.cluster.fault_rates = {.duplication = 100, .delay_max = 8};
  world.Members().back()->apply_idle = 95;
  RunClients(world, 500);
  EndScenario(world);
}

void LoseAcknowledgedEntries(World& world) {
  TestReplica& leader = *world.cluster.Leader();
  std::vector<TestReplica*> followers = world.Members();
  const std::size_t minority = (followers.size() - 1) / 2;
  std::erase(followers, &leader);
  for (std::size_t i = 0; i < minority; ++i) {
    world.cluster.isolated.push_back(followers.back()->host());
    followers.pop_back();
  }
  RunClients(world, 30);
  world.machines.Crash(leader, CrashKind::kKill);
  for (TestReplica* follower : followers) {
    world.machines.Crash(*follower, CrashKind::kKill);
  }
  world.damage.StrikeLog(*followers.front());
  world.machines.Start(*followers.front());
  world.cluster.isolated.clear();
  RunClients(world, 400);
  EndScenario(world);
}

}  // namespace firn::simulation
