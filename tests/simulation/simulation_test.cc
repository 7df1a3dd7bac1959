// SPDX-License-Identifier: Apache-2.0
// Runs the simulation over a range of seeds, which FIRN_SIMULATION_SEEDS=FIRST-LAST overrides. A
// failing seed prints how to reproduce it.
#include "simulation/simulation.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>

#include "engine/run_testing.h"

namespace firn::simulation::simulation_test {
namespace {

struct Seeds {
  std::uint64_t first = 1;
  std::uint64_t last = 1;
};

Seeds SeedsOr(const Seeds& usual) {
  Seeds seeds = usual;
  if (const char* chosen = std::getenv("FIRN_SIMULATION_SEEDS")) {
    char* rest = nullptr;
    seeds.first = std::strtoull(chosen, &rest, 10);
    seeds.last = *rest == '-' ? std::strtoull(rest + 1, nullptr, 10) : seeds.first;
  }
  return seeds;
}

void RunSeeds(const Seeds& seeds) {
  SimulationReport sum;
  for (std::uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    const SimulationReport report = Simulate({.seed = seed, .steps = 2'000});
    for (const std::string& violation : report.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation
                    << "\nreproduce: FIRN_SIMULATION_SEEDS=" << seed
                    << " simulation_test --gtest_filter=Simulation.*First*";
    }
    sum.acknowledged += report.acknowledged;
    sum.reads += report.reads;
    sum.scans += report.scans;
    sum.crashes += report.crashes;
    sum.joint_phases += report.joint_phases;
    sum.installs += report.installs;
    sum.membership_changes += report.membership_changes;
    for (const auto& [kind, count] : report.damaged_files) {
      sum.damaged_files[kind] += count;
    }
    if (testing::Test::HasFailure()) {
      return;
    }
  }
  std::cout << "seeds " << seeds.first << " to " << seeds.last << ": " << sum.acknowledged
            << " writes acknowledged, " << sum.reads << " reads, " << sum.scans << " scans, "
            << sum.crashes << " crashes, " << sum.installs << " snapshots installed, "
            << sum.membership_changes << " membership changes, " << sum.joint_phases
            << " joint phases\n";
  for (const auto& [kind, count] : sum.damaged_files) {
    std::cout << "  " << kind << ": " << count << "\n";
  }
  EXPECT_TRUE(seeds.first == seeds.last || !sum.damaged_files.empty());
  EXPECT_GE(sum.joint_phases, (seeds.last - seeds.first + 1) / 3);
  EXPECT_GT(sum.acknowledged, 50 * (seeds.last - seeds.first + 1));
}

// The seeds are split across two tests to use two cores.
TEST(Simulation, InvariantsHoldForTheFirstHalfOfTheSeeds) {
  RunSeeds(SeedsOr({.first = 1, .last = kIsSanitized ? 4u : 250u}));
}

TEST(Simulation, InvariantsHoldForTheSecondHalfOfTheSeeds) {
  RunSeeds(SeedsOr({.first = 251, .last = kIsSanitized ? 254u : 500u}));
}

TEST(Simulation, IsDeterministicForASeed) {
  const SimulationReport one = Simulate({.seed = 7});
  const SimulationReport two = Simulate({.seed = 7});
  EXPECT_EQ(one.trace, two.trace);
  EXPECT_EQ(one.acknowledged, two.acknowledged);
  EXPECT_NE(one.trace, Simulate({.seed = 8}).trace);
}

}  // namespace
}  // namespace firn::simulation::simulation_test
