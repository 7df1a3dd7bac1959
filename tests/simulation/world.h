// SPDX-License-Identifier: Apache-2.0
// A simulated cluster with its machines, its clients and the checks that run in every step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/random.h"
#include "replica/cluster_testing.h"
#include "simulation/archives.h"
#include "simulation/clock_monitor.h"
#include "simulation/damage_injector.h"
#include "simulation/machines.h"
#include "simulation/quorum_monitor.h"
#include "simulation/simulation.h"
#include "simulation/workload.h"

namespace firn::simulation {

inline constexpr std::uint64_t kNarrowLinkBytes = 4 << 10;  // Per step.

class World {
 public:
  explicit World(const SimulationSetup& setup);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // With `is_ending`, clients start no new work.
  void Step(bool is_ending = false);
  // Ends all faults of the network and the machines, except those of clocks.
  void Heal();
  void CorrectClocks();
  // Starts all nodes, and steps until the clients are done and the members are equal and intact.
  void ComeToRest();

  void Violation(const std::string& text);
  bool has_failed() const { return !report.violations.empty(); }

  TestReplica& AnyNode() { return cluster.node(1 + random.Below(cluster.size())); }
  // The members of the newest membership that have a machine.
  std::vector<TestReplica*> Members() const;

  const bool has_archives;
  const bool has_leader_leases;
  SimulationReport report;
  Random random;
  TestCluster cluster;
  Archives archives;
  Machines machines;
  DamageInjector damage;
  QuorumMonitor quorums;
  ClockMonitor clocks;
  Workload workload;

 private:
  // Describes what is still pending; empty if nothing is.
  std::string Unrest();
};

}  // namespace firn::simulation
