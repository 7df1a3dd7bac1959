// SPDX-License-Identifier: Apache-2.0
// Strikes the simulated cluster with all kinds of faults at once. The seed decides how often.
#pragma once

#include <cstddef>
#include <cstdint>

#include "simulation/world.h"

namespace firn::simulation {

class RandomFaults {
 public:
  RandomFaults(World& world, bool has_bad_links) : world_(world), has_bad_links_(has_bad_links) {}

  // Call before each step of the world. At most `victims_max` nodes have damaged files.
  void Step(std::size_t victims_max);
  // Like Step, with many more partitions and crashes inside writes, because founding is brief.
  void StrikeFounders();

 private:
  void ChangeMachines();
  void ChangeNetwork();
  void ChangeClocks();
  CrashKind DrawCrashKind();
  PlannedCrash DrawCrashInWrite();
  void Crash();
  void SpoilDisk(TestReplica& node);
  void DamageFiles(TestReplica& node, std::size_t victims_max);

  World& world_;
  TestCluster& cluster_ = world_.cluster;
  Random& random_ = world_.random;
  const bool has_bad_links_;
  const std::uint64_t calmness_ = 1 + random_.Below(6);  // Higher means fewer faults.
  std::uint64_t steps_ = 0;
  const TestReplica* wrong_clock_ = nullptr;
};

}  // namespace firn::simulation
