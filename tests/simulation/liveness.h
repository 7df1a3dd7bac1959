// SPDX-License-Identifier: Apache-2.0
// Checks that a majority serves. Random faults end sooner or later, which would hide a cluster that
// waits for a member it should not need. So a trial heals only a majority without damaged files.
// The others stay down, cut off or slow, as the faults have left them.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "simulation/world.h"

namespace firn::simulation {

// Writes to a key that no client reads.
class WriteProbe {
 public:
  enum class Kind : std::uint8_t { kPut, kDelete };

  explicit WriteProbe(Kind kind = Kind::kPut) : kind_(kind) {}

  // Does nothing if the node is down.
  void Send(TestReplica& node);
  // Steps the world once. Every few steps, sends a write to one of `nodes` first.
  void Step(World& world, const std::vector<TestReplica*>& nodes, bool is_ending);
  int commits() const { return *commits_; }

 private:
  const Kind kind_;
  const std::shared_ptr<int> commits_ = std::make_shared<int>(0);
};

// A write must commit within a bound, and again after members of that majority have crashed inside
// a write and restarted. Does nothing if there is no such majority.
void CheckLiveness(World& world);

}  // namespace firn::simulation
