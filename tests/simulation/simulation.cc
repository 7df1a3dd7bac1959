// SPDX-License-Identifier: Apache-2.0
#include "simulation/simulation.h"

#include "base/hash.h"
#include "simulation/administrator.h"
#include "simulation/liveness.h"
#include "simulation/random_faults.h"
#include "simulation/scenarios.h"
#include "simulation/world.h"

namespace firn::simulation {
namespace {

using Phase = void (*)(World&);

// What a third of the seeds does beside the random faults.
struct Emphasis {
  bool has_bad_links = false;
  bool begins_joint = false;
  std::vector<Phase> scenarios;
};

Emphasis EmphasisOf(std::uint64_t seed) {
  switch (seed % 3) {
    case 0: return {.has_bad_links = true, .scenarios = {EndureBadLinks, EndureFullDisks}};
    case 1: return {.scenarios = {EndureSlowSyncs, EndureHangingLeader}};
    default: return {.begins_joint = true, .scenarios = {FailOverBesideStuckMember, CheckWakeUps}};
  }
}

void RunRandomFaults(World& world, const SimulationSetup& setup, const Emphasis& emphasis) {
  constexpr int kStepsPerTrial = 1'000;
  Administrator administrator(world);
  RandomFaults faults(world, emphasis.has_bad_links);
  administrator.FoundCluster();
  if (emphasis.begins_joint) {
    administrator.EnterJointMembership();
  }
  for (int step = 1; step <= setup.steps && !world.has_failed(); ++step) {
    faults.Step(setup.damages_files ? administrator.MinoritySize() : 0);
    administrator.Step();
    world.Step();
    if (step % kStepsPerTrial == 0) {
      CheckLiveness(world);
    }
  }
}

void CheckData(World& world) {
  world.workload.CheckHistories(world.Members());
  for (TestReplica* node : world.Members()) {
    if (node->setup().archive == nullptr) {
      continue;
    }
    if (const std::string fault = world.archives.CheckRestore(*node); !fault.empty()) {
      world.Violation("the archive of " + NodeLabel(node->id()) + " " + fault);
    }
  }
}

SimulationReport ReportOf(World& world) {
  SimulationReport report = world.report;
  const Observations& seen = world.workload.seen();
  report.counts["acknowledged writes"] = seen.acknowledged;
  report.counts["reads"] = seen.reads;
  report.counts["scans"] = seen.scans;
  report.counts["crashes"] = world.machines.crashes();
  report.counts["cold reads"] = world.archives.cold_reads();
  report.counts["membership changes"] = world.quorums.changes();
  report.counts["joint phases"] = world.quorums.joint_phases();
  for (const auto& [kind, count] : world.damage.counts()) {
    report.counts["damaged files"] += count;
    report.counts["damaged files, " + kind] = count;
  }
  for (TestReplica* node : world.cluster.hosts()) {
    report.counts["installed snapshots"] += node->installs();
    report.counts["crashes inside writes"] += node->device().interrupted_writes();
    report.trace = Mix64(report.trace, node->durable_last().value);
  }
  report.trace = Mix64(report.trace, seen.acknowledged * 1'000'003 + seen.reads);
  return report;
}

}  // namespace

SimulationReport Simulate(const SimulationSetup& setup) {
  const Emphasis emphasis = EmphasisOf(setup.seed);
  World world(setup);
  const auto run = [&world](Phase phase) {
    if (!world.has_failed()) {
      phase(world);
    }
  };
  RunRandomFaults(world, setup, emphasis);
  run(CatchUpSlowMember);
  for (const Phase scenario : emphasis.scenarios) {
    run(scenario);
  }
  run(CheckData);
  return ReportOf(world);
}

}  // namespace firn::simulation
