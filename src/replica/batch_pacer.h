// SPDX-License-Identifier: Apache-2.0
//
// Decides when waiting requests leave as a batch: reads as a round of confirmation, and commands as
// a group (decision 9).
//
// Each batch costs the members CPU time, and a group also a sync. While those set the pace,
// requests wait for the batches in flight, so that batches grow with the load. While the network
// sets the pace, waiting would only add another request's round trip. Batches then overlap, evenly
// spaced, so that a burst cannot use up the limit and make the next request wait after all.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/clock.h"
#include "replica/round_trip_meter.h"

namespace firn {

// Loopback and a local network are faster. Batches that overlap on a round trip of this length are
// about as frequent as those that follow each other on loopback.
inline constexpr std::chrono::microseconds kLongRoundTrip{500};
// As many as Raft has appends in flight to a peer. The rounds of 128 members fit `raft_reads`.
inline constexpr std::size_t kOverlappingBatchesMax = 8;

// How much the waiting requests would gain by waiting for more.
enum class BatchSize : std::uint8_t {
  kSmall,
  kLarge,  // They are worth the CPU time of a batch.
  kFull,   // The batch can hardly grow.
};

struct BatchStatus {
  std::size_t in_flight = 0;  // Batches.
  BatchSize size = BatchSize::kSmall;
  std::chrono::nanoseconds round_trip{0};     // See RoundTripMeter.
  std::chrono::nanoseconds usual_latency{0};  // Of recent batches, from their start to their end.
  std::chrono::nanoseconds since_last_start{0};
};

struct BatchDecision {
  enum class Reason : std::uint8_t {
    // The batch starts.
    kNothingInFlight,
    kFull,
    kLarge,
    kOverlaps,
    // The batch waits until another one ends, or until it is large.
    kShortRoundTrip,
    kBusyMembers,  // CPUs or disks take longer than the network.
    kTooManyInFlight,
    // The batch waits for at most `delay`.
    kTooSoon,
  };

  bool starts() const { return reason <= Reason::kOverlaps; }

  Reason reason = Reason::kNothingInFlight;
  std::chrono::nanoseconds delay{0};
};

BatchDecision DecideBatch(const BatchStatus& status);

// Keeps the times that DecideBatch needs, for one kind of batch.
class BatchPacer {
 public:
  // The references must outlive the pacer.
  BatchPacer(const Clock& clock, const RoundTripMeter& round_trips)
      : clock_(clock), round_trips_(round_trips) {}

  // Call only while requests wait. The parameters are those of BatchStatus.
  bool IsBatchDue(std::size_t in_flight, BatchSize size);
  // Returns when to ask again even if nothing happens, or the maximum, and forgets that time.
  std::chrono::nanoseconds TakeDeadline() {
    return std::exchange(deadline_, std::chrono::nanoseconds::max());
  }

  // Returns the time to pass to NoteEnd.
  std::chrono::nanoseconds NoteStart() { return last_start_ = clock_.Now(); }
  // Returns the batch's latency.
  std::chrono::nanoseconds NoteEnd(std::chrono::nanoseconds start);

 private:
  const Clock& clock_;
  const RoundTripMeter& round_trips_;
  std::chrono::nanoseconds last_start_{0};
  std::chrono::nanoseconds usual_latency_{0};
  std::chrono::nanoseconds deadline_ = std::chrono::nanoseconds::max();
};

}  // namespace firn
