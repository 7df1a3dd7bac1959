// SPDX-License-Identifier: Apache-2.0
#include "replica/batch_pacer.h"

#include <algorithm>

namespace firn {

BatchDecision DecideBatch(const BatchStatus& status) {
  using enum BatchDecision::Reason;
  if (status.in_flight == 0) {
    return {kNothingInFlight};
  }
  if (status.size == BatchSize::kFull) {
    return {kFull};
  }
  const bool is_large = status.size == BatchSize::kLarge;
  if (status.round_trip < kLongRoundTrip) {
    return {is_large ? kLarge : kShortRoundTrip};
  }
  // A saturated CPU can make even the shortest round trip long, but the usual one is then far
  // longer. A slow sync or apply lengthens only the groups. More batches would make both worse.
  if (status.usual_latency > 2 * status.round_trip) {
    return {is_large ? kLarge : kBusyMembers};
  }
  if (status.in_flight >= kOverlappingBatchesMax) {
    return {is_large ? kLarge : kTooManyInFlight};
  }
  // Large batches keep the spacing too. A burst would otherwise leave as batches of 1, 1, 2, 4 and
  // so on, and use up the limit.
  const std::chrono::nanoseconds spacing =
      std::max(status.round_trip, status.usual_latency) / std::int64_t{kOverlappingBatchesMax};
  if (status.since_last_start < spacing) {
    return {kTooSoon, spacing - status.since_last_start};
  }
  return {kOverlaps};
}

bool BatchPacer::IsBatchDue(std::size_t in_flight, BatchSize size) {
  const std::chrono::nanoseconds now = clock_.Now();
  const BatchDecision decision = DecideBatch({.in_flight = in_flight,
                                              .size = size,
                                              .round_trip = round_trips_.shortest(),
                                              .usual_latency = usual_latency_,
                                              .since_last_start = now - last_start_});
  if (decision.reason == BatchDecision::Reason::kTooSoon) {
    deadline_ = now + decision.delay;
  }
  return decision.starts();
}

std::chrono::nanoseconds BatchPacer::NoteEnd(std::chrono::nanoseconds start) {
  constexpr int kSmoothing = 8;  // As for TCP's round-trip time (RFC 6298).
  const std::chrono::nanoseconds latency = clock_.Now() - start;
  usual_latency_ += (latency - usual_latency_) / kSmoothing;
  return latency;
}

}  // namespace firn
