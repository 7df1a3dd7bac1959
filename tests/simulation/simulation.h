// SPDX-License-Identifier: Apache-2.0
// A deterministic, single-threaded cluster simulation. The real engine, log, Raft, driver and
// forwarder run over simulated disks, network and time, with injected faults and with clients that
// write, read, retry and verify. A seed reproduces a run.
//
// It checks that each key's history is linearizable, multi-key writes are atomic, retries apply
// once, permissions and session ownership are enforced, each term has one leader, nodes agree at
// every index, acknowledged writes are durable on a quorum, and the cluster converges and
// repairs its damaged files once the faults stop. Resets, narrow links or equally slow syncs alone
// must cost no election, and a leader whose applies hang must be replaced. For every third seed,
// the faults begin in the middle of a joint membership change.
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
};

struct SimulationReport {
  std::vector<std::string> violations;
  std::uint64_t acknowledged = 0;  // Writes.
  std::uint64_t reads = 0;
  std::uint64_t scans = 0;
  std::uint64_t crashes = 0;
  std::uint64_t installs = 0;  // Snapshots installed.
  std::uint64_t membership_changes = 0;
  std::uint64_t joint_phases = 0;                      // That a leader has applied.
  std::map<std::string, std::uint64_t> damaged_files;  // By kind and way.
  std::uint64_t trace = 0;  // A hash of the final state; equal for equal seeds.
};

SimulationReport Simulate(const SimulationSetup& setup);

}  // namespace firn::simulation
