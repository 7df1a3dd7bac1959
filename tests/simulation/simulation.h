// SPDX-License-Identifier: Apache-2.0
// A deterministic, single-threaded cluster simulation. Real replicas run with a server's settings
// over simulated disks, object stores, network and time, with injected faults and with clients that
// write, read, retry and verify. A seed reproduces a run. docs/internals/simulation.md lists the
// phases and the checks.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace firn::simulation {

struct SimulationSetup {
  std::uint64_t seed = 0;
  int steps = 2'000;  // 10 ms each, with faults. A fault-free phase follows.
  bool damages_files = true;
  bool exports_history = false;
};

struct SimulationReport {
  std::vector<std::string> violations;
  std::map<std::string, std::uint64_t> counts;  // What happened how often: "crashes".
  std::uint64_t trace = 0;                      // A hash of the final state; equal for equal seeds.
  std::string history;  // If exported: the transactions, for tests/serializability.
};

SimulationReport Simulate(const SimulationSetup& setup);

}  // namespace firn::simulation
