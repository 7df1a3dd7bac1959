// SPDX-License-Identifier: Apache-2.0
#include "simulation/clock_trials.h"

#include <algorithm>
#include <string>
#include <vector>

#include "simulation/session_sender.h"

namespace firn::simulation {
namespace {

constexpr std::string_view kHiddenKey = "hidden";

void StepFor(World& world, int steps, bool is_ending) {
  for (; steps > 0 && !world.has_failed(); --steps) {
    world.Step(is_ending);
  }
}

void WriteHiddenKey(World& world) {
  const CommitCommand commit{.mutations = {{.span = Span::Key(kDefaultKeyspace, kHiddenKey),
                                            .expiry = Mutation::Expiry::kAfter,
                                            .time = std::chrono::minutes(5)}}};
  DatabaseContext& context = world.workload.database()->context();
  SessionSender sender(context, world.random.Next());
  sender.Send(
      {.kind = Command::Kind::kCommit, .operations = context.history.Intern(Encode(commit))},
      [](const Outcome&) {});
  for (int step = 0; step < 500 && !sender.is_idle(); ++step) {
    sender.Step();
    world.Step(true);
  }
}

void ExpectHiddenKey(World& world, bool is_visible, const std::string& violation) {
  world.ComeToRest();
  for (TestReplica* node : world.Members()) {
    if (!world.has_failed() &&
        node->machine().engine().Get(kHiddenKey, {}).value().value.has_value() != is_visible) {
      world.Violation(violation);
    }
  }
}

}  // namespace

std::chrono::milliseconds DrawClockSkew(Random& random) {
  return std::chrono::milliseconds(random.Below(2 * kClockSkewMax.count() + 1)) - kClockSkewMax;
}

// An archive refuses a time that the leaders' clocks may have shown twice, so its clocks must not
// reach the time of the restore trial.
std::chrono::milliseconds DrawClockJump(World& world) {
  Random& random = world.random;
  if (random.OneIn(2)) {
    return std::chrono::milliseconds(random.Below(6'000)) - std::chrono::seconds(3);
  }
  const std::chrono::hours size(1 + random.Below(10'000));
  return world.has_archives || random.OneIn(2) ? -size : size;
}

void EndureWrongMinorityOfClocks(World& world) {
  ++world.report.counts["trials with a wrong minority of clocks"];
  std::vector<TestReplica*> wrong = world.Members();
  std::iter_swap(wrong.begin(), std::ranges::find(wrong, world.cluster.Leader()));
  wrong.resize((world.quorums.membership().voters.size() - 1) / 2);
  world.clocks.is_calm = true;
  for (int round = 0; round < 3; ++round) {
    for (TestReplica* node : wrong) {
      world.machines.SetClockError(*node, DrawClockJump(world));
    }
    StepFor(world, 120, true);  // Keys expire while no entry advances the time.
    StepFor(world, 30, false);
  }
  world.clocks.is_calm = false;
  world.CorrectClocks();
  StepFor(world, 120, true);
  world.ComeToRest();
}

void EndureWrongMajorityOfClocks(World& world) {
  ++world.report.counts["trials with a wrong majority of clocks"];
  WriteHiddenKey(world);
  const std::vector<TestReplica*> members = world.Members();
  world.clocks.has_wrong_majority = true;
  for (std::size_t i = members.size() > 2 ? world.random.Below(2) : 0; i < members.size(); ++i) {
    world.machines.SetClockError(*members[i], std::chrono::hours(24));
  }
  StepFor(world, 120, true);
  StepFor(world, 20, false);
  // Only if every machine reboots is there time that no member has seen pass.
  const bool reboots_all = world.random.OneIn(3);
  for (TestReplica* node : members) {
    if (reboots_all || world.random.OneIn(2)) {
      world.machines.Crash(*node, CrashKind::kKill);
    }
    if (reboots_all) {
      node->Reboot();
      world.machines.SetClockError(*node, std::chrono::hours(48));
    }
  }
  world.ComeToRest();
  StepFor(world, 40, false);
  ExpectHiddenKey(
      world, !reboots_all,
      reboots_all ? "reads do not count the downtime" : "a step of the clocks has hidden a key");
  for (TestReplica* node : members) {
    if (node->is_up() && !world.random.OneIn(3)) {
      node->machine().engine().Flush().value();
      node->machine().engine().CompactRange({}).value();
    }
  }
  world.CorrectClocks();
  StepFor(world, 200, true);
  ExpectHiddenKey(world, true, "clocks that were ahead have destroyed a key");
  StepFor(world, 30, false);
  world.ComeToRest();
  if (!world.has_failed()) {
    world.workload.database()->CompareCopies(members);
  }
}

}  // namespace firn::simulation
