// SPDX-License-Identifier: Apache-2.0
//
// Estimates how long the network takes for a round trip to a quorum. The estimate is the shortest
// recent sample, because a busy CPU delays most messages, and only distance delays all of them.
// The samples are read rounds and a leader's heartbeats, which wait for no disk.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "raft/raft.h"

namespace firn {

class RoundTripMeter {
 public:
  // A sample counts for one or two windows. A window without samples does not count.
  static constexpr std::chrono::seconds kWindow{2};

  explicit RoundTripMeter(const Clock& clock) : clock_(clock) {}

  // Returns 0 before the first sample.
  std::chrono::nanoseconds shortest() const { return shortest_; }
  void AddSample(std::chrono::nanoseconds sample);

  // Call after Raft's tick. Times its heartbeats, unless earlier ones are still being timed.
  void NoteTick(const Raft& raft);
  // Call after Raft has handled the reply.
  void NoteHeartbeatReply(const Raft& raft);

 private:
  struct Heartbeats {
    Term term;
    std::uint64_t round = 0;
    std::chrono::nanoseconds sent_at{0};
  };

  const Clock& clock_;
  std::optional<Heartbeats> timed_;
  std::optional<std::chrono::nanoseconds> window_began_;
  std::chrono::nanoseconds shortest_in_window_{0};
  std::chrono::nanoseconds shortest_{0};  // In this window and the previous one.
};

}  // namespace firn
