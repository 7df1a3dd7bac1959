// SPDX-License-Identifier: Apache-2.0
// Runs the simulation over a range of seeds, which FIRN_SIMULATION_SEEDS=FIRST-LAST overrides. A
// failing seed prints how to reproduce it. FIRN_SIMULATION_HISTORIES names a folder for the
// histories of transactions.
#include "simulation/simulation.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <map>
#include <string>

#include "base/hash.h"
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

void ExpectCasesOfTransactions(std::map<std::string, std::uint64_t>& sums, std::uint64_t runs) {
  for (const char* event :
       {"commits with reads", "conflicts", "resent commands", "snapshots checked for late expiry",
        "compared followers", "relayed reads"}) {
    EXPECT_GE(sums[event], 5 * runs) << event;
  }
  for (const char* event :
       {"commits across elections", "commits with reads of two members", "commits with holds",
        "commits to dropped keyspaces", "plain writes among transactions", "refreshed first reads",
        "refreshed later reads", "pages that end inside a commit", "followers that start again",
        "clock jumps of leaders", "lists of commits", "commits that have not run",
        "refused adds"}) {
    EXPECT_GE(sums[event], runs / 3) << event;
  }
  for (const char* event :
       {"lost snapshots", "refused appends", "refreshed stale reads", "wide commits",
        "relayed reads that lost their owner", "trials with a wrong minority of clocks",
        "trials with a wrong majority of clocks"}) {
    EXPECT_GE(sums[event], runs / 30) << event;
  }
}

void ExpectCasesOfMirrors(std::map<std::string, std::uint64_t>& sums, std::uint64_t runs) {
  for (const char* event :
       {"local reads", "local reads, after a restore", "reads behind the lag",
        "reads checked for late expiry", "responses that lack changes", "moves of the feed"}) {
    EXPECT_GE(sums[std::string("mirrors: ") + event], runs) << event;
  }
  for (const char* event :
       {"local reads of snapshots", "transactions without a snapshot", "moves to a snapshot",
        "reruns with writes", "reruns without writes", "copies made again",
        "pushes that end inside a commit", "unknown outcomes", "compared with kept changes",
        "compared with recent changes", "restores to a lower revision",
        "restores to a higher revision"}) {
    EXPECT_GE(sums[std::string("mirrors: ") + event], runs / 50) << event;
  }
}

void RunSeeds(const Seeds& seeds) {
  std::map<std::string, std::uint64_t> sums;
  std::uint64_t trace = 0;
  const char* const folder = std::getenv("FIRN_SIMULATION_HISTORIES");
  for (std::uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    const SimulationReport report =
        Simulate({.seed = seed, .steps = 2'000, .exports_history = folder != nullptr});
    if (folder != nullptr && !report.history.empty()) {
      std::ofstream(std::string(folder) + "/" + std::to_string(seed) + ".jsonl") << report.history;
    }
    for (const std::string& violation : report.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation
                    << "\nreproduce: FIRN_SIMULATION_SEEDS=" << seed
                    << " simulation_test --gtest_filter=Simulation.*First*";
    }
    for (const auto& [event, count] : report.counts) {
      sums[event] += count;
    }
    trace = Mix64(trace, report.trace);
  }
  std::cout << "seeds " << seeds.first << " to " << seeds.last << ", trace " << trace << "\n";
  for (const auto& [event, sum] : sums) {
    std::cout << "  " << event << ": " << sum << "\n";
  }
  const std::uint64_t runs = seeds.last - seeds.first + 1;
  EXPECT_GT(sums["acknowledged writes"], 50 * runs);
  EXPECT_GE(sums["joint phases"], runs / 3);
  for (const char* event : {"damaged files", "crashes inside file operations", "liveness trials"}) {
    EXPECT_GE(sums[event], runs / 2) << event;
  }
  if (runs < 50) {
    return;  // Too few for averages.
  }
  ExpectCasesOfTransactions(sums, runs);
  ExpectCasesOfMirrors(sums, runs);
  EXPECT_GE(sums["reads under a leader lease"], 5 * runs);
  EXPECT_GE(sums["log writes torn by a power loss"], runs / 5);
  EXPECT_GE(sums["liveness trials"], runs * 3 / 2);
  for (const char* event :
       {"log writes torn by a kill", "liveness trials after a kill inside a write",
        "liveness trials after a power loss inside a write"}) {
    EXPECT_GE(sums[event], runs / 2) << event;
  }
  for (const char* event :
       {"cold reads", "borrowed archives", "late founders", "lost disks", "moves",
        "hand-overs with idle leases", "restores", "refused restores",
        "restore trials with a removed member", "clock jumps", "lost archive folders",
        "outages with lost disks", "fenced nodes of second clusters", "trials with cloned disks",
        "trials with a staging cluster", "reused addresses"}) {
    EXPECT_GE(sums[event], runs / 30) << event;
  }
}

// The seeds are split across two tests to use two cores.
TEST(Simulation, InvariantsHoldForTheFirstHalfOfTheSeeds) {
  RunSeeds(SeedsOr({.first = 1, .last = IsSample() ? 5u : 180u}));
}

TEST(Simulation, InvariantsHoldForTheSecondHalfOfTheSeeds) {
  RunSeeds(SeedsOr({.first = 181, .last = IsSample() ? 184u : 360u}));
}

TEST(Simulation, IsDeterministicForASeed) {
  const SimulationReport one = Simulate({.seed = 5});
  const SimulationReport two = Simulate({.seed = 5});
  EXPECT_EQ(one.trace, two.trace);
  EXPECT_EQ(one.counts, two.counts);
  EXPECT_NE(one.trace, Simulate({.seed = 8}).trace);
}

}  // namespace
}  // namespace firn::simulation::simulation_test
