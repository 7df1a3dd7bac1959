// SPDX-License-Identifier: Apache-2.0
#include "simulation/random_faults.h"

#include <array>
#include <optional>

#include "simulation/clock_trials.h"

namespace firn::simulation {

void RandomFaults::Step(std::size_t victims_max) {
  if (steps_++ % 100 == 0) {
    ChangeMachines();
    ChangeNetwork();
    ChangeClocks();
  }
  if (random_.OneIn(100 * calmness_)) {
    Crash();
  }
  if (has_bad_links_ && random_.OneIn(50)) {
    cluster_.ResetConnections();
  }
  if (random_.OneIn(150)) {
    SpoilDisk(world_.AnyNode());
  }
  if (victims_max > 0 && random_.OneIn(40 * calmness_)) {
    DamageFiles(world_.AnyNode(), victims_max);
  }
  for (TestReplica* node : cluster_.hosts()) {
    if (node->is_up() && node->inspect().is_installing() && random_.OneIn(4)) {
      node->disk_is_stuck = true;
    }
    if (!node->is_running() && random_.OneIn(60)) {
      world_.machines.Start(*node,
                            random_.OneIn(8) ? std::optional(DrawCrashInWrite()) : std::nullopt);
    }
  }
}

void RandomFaults::StrikeFounders() {
  Step(0);
  if (random_.OneIn(100)) {
    cluster_.isolated = {world_.AnyNode().host()};
  }
  if (TestReplica& node = world_.AnyNode(); node.is_running() && random_.OneIn(60)) {
    node.device().PlanCrash(DrawCrashInWrite());
  }
}

void RandomFaults::ChangeMachines() {
  for (TestReplica* node : cluster_.hosts()) {
    node->disk_idle = random_.OneIn(4) ? 97 : 0;
    node->disk_is_stuck = random_.OneIn(12);
    node->is_paused = random_.OneIn(12);
    node->sync_ms = random_.OneIn(6) ? 400 : 0;
    node->apply_idle = random_.OneIn(12) ? 100 : random_.OneIn(6) ? 90 : 0;
    world_.archives.ChangeFaults(*node);
  }
}

// Members remember each other's clocks for a while, so only one machine's clock ever jumps.
void RandomFaults::ChangeClocks() {
  if (const TestReplica* leader = cluster_.Leader();
      wrong_clock_ == nullptr && leader != nullptr &&
      leader->inspect().replica_state().membership.voters.size() >= 3) {
    wrong_clock_ = leader;
  }
  for (TestReplica* node : cluster_.hosts()) {
    const bool jumps = node == wrong_clock_ && random_.OneIn(2);
    world_.machines.SetClockError(*node, jumps ? DrawClockJump(world_) : DrawClockSkew(random_));
    world_.report.counts["clock jumps of leaders"] += jumps && node == cluster_.Leader() ? 1 : 0;
  }
}

void RandomFaults::ChangeNetwork() {
  cluster_.fault_rates = {.loss = static_cast<unsigned>(random_.Below(25)),
                          .duplication = static_cast<unsigned>(random_.Below(50)),
                          .delay_max = 1 + random_.Below(random_.OneIn(6) ? 300 : 5),
                          .disk_idle = static_cast<unsigned>(random_.Below(90))};
  cluster_.link_bytes_per_step = has_bad_links_ && random_.OneIn(3) ? kNarrowLinkBytes : kWideLink;
  cluster_.isolated.clear();
  cluster_.cut.clear();
  if (has_bad_links_ && random_.OneIn(5)) {  // It takes seconds to notice, so it changes rarely.
    cluster_.small_mtu.clear();
    if (const TestReplica* leader = cluster_.Leader(); leader != nullptr && random_.OneIn(2)) {
      cluster_.ShrinkMtu(random_.OneIn(2) ? leader->host() : world_.AnyNode().host());
    }
  }
  if (random_.Below(8) < calmness_) {
    return;
  }
  const NodeId one{1 + random_.Below(cluster_.size())};
  const NodeId other{1 + random_.Below(cluster_.size())};
  switch (random_.Below(4)) {
    case 0: cluster_.isolated.push_back(one); break;
    case 1: cluster_.cut.insert({one, other}); break;
    case 2:  // A partition.
      for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
        if (random_.OneIn(2)) {
          cluster_.cut.insert({one, {id}});
          cluster_.cut.insert({{id}, one});
        }
      }
      break;
    default: break;
  }
}

CrashKind RandomFaults::DrawCrashKind() {
  return random_.OneIn(3) ? CrashKind::kKill : CrashKind::kPowerLoss;
}

PlannedCrash RandomFaults::DrawCrashInWrite() {
  constexpr std::array kPlaces = {".wal", ".wal", "VOTE", "store-", ""};
  return {.kind = DrawCrashKind(),
          .name_part = kPlaces[random_.Below(kPlaces.size())],
          .nth = 1 + random_.Below(random_.OneIn(2) ? 4 : 30),
          .seed = random_.Next()};
}

void RandomFaults::Crash() {
  TestReplica& chosen = world_.AnyNode();
  if (random_.OneIn(10)) {
    return chosen.Stop();
  }
  const bool strikes_all = random_.OneIn(8);
  const bool is_in_write = random_.OneIn(2);
  for (TestReplica* node : cluster_.hosts()) {
    if (node->is_running() && (strikes_all || node == &chosen)) {
      is_in_write ? node->device().PlanCrash(DrawCrashInWrite())
                  : world_.machines.Crash(*node, DrawCrashKind());
    }
  }
}

void RandomFaults::SpoilDisk(TestReplica& node) {
  if (!node.is_up()) {
    return world_.machines.RepairDisk(node);
  }
  switch (random_.Below(5)) {
    case 0: world_.machines.FailSync(node); break;
    case 1:
      node.files().Plant(
          {.kind = OperationKind::kAllocate, .for_ever = true, .code = ErrorCode::kNoSpace});
      break;
    case 2: world_.machines.FillDisk(node, random_.Below(32 << 10)); break;
    default: world_.machines.RepairDisk(node); break;
  }
}

void RandomFaults::DamageFiles(TestReplica& node, std::size_t victims_max) {
  if (world_.machines.IsRetired(node) || node.id() == NodeId{}) {
    return;
  }
  if (node.is_running() && random_.OneIn(2)) {
    world_.machines.Crash(node, DrawCrashKind());
  }
  world_.damage.Strike(node, victims_max);
}

}  // namespace firn::simulation
