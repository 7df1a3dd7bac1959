// SPDX-License-Identifier: Apache-2.0
//
// `run_seeds CHECK FIRST LAST` runs a check for each seed of a range, without stopping at a
// violation. It prints one line a seed: the number, then the first line of each violation.
#include <cstdint>
#include <functional>
#include <iostream>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "defects/is_planted.h"
#include "raft/random_cluster.h"
#include "simulation/simulation.h"

namespace firn {
namespace {

using Violations = std::vector<std::string>;

Violations RunSchedule(std::uint64_t seed) {
  RandomCluster cluster({.seed = seed});
  cluster.Explore(3'000);
  return cluster.violation().empty() ? Violations() : Violations{cluster.violation()};
}

template <bool DamagesFiles>
Violations RunSimulation(std::uint64_t seed) {
  return simulation::Simulate({.seed = seed, .damages_files = DamagesFiles}).violations;
}

int RunSeeds(const std::vector<std::string>& arguments) {
  const std::map<std::string, std::function<Violations(std::uint64_t)>> checks = {
      {"schedules", RunSchedule},
      {"simulation", RunSimulation<false>},
      {"simulation-with-damage", RunSimulation<true>}};
  if (arguments.size() != 3 || !checks.contains(arguments[0])) {
    std::cerr << "usage: run_seeds (schedules | simulation | simulation-with-damage) FIRST LAST\n";
    return 2;
  }
  const std::uint64_t last = std::stoull(arguments[2]);
  for (std::uint64_t seed = std::stoull(arguments[1]); seed <= last; ++seed) {
    std::string line = std::to_string(seed);
    for (const std::string& violation : checks.at(arguments[0])(seed)) {
      line += '\t' + violation.substr(0, violation.find('\n'));
    }
    for (const std::string_view broken : std::exchange(BrokenInvariants(), {})) {
      line.append("\t").append(broken);
    }
    std::cout << line << '\n' << std::flush;
  }
  return 0;
}

}  // namespace
}  // namespace firn

int main(int count, char** arguments) { return firn::RunSeeds({arguments + 1, arguments + count}); }
