// SPDX-License-Identifier: Apache-2.0
//
// Counts one method's calls, messages and bytes. Thread-safe and lock-free.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"
#include "base/histogram.h"
#include "base/striped_counters.h"
#include "rpc/rpc_status.h"

namespace firn::rpc {

class CallMetrics {
 public:
  static constexpr std::uint8_t kCodeCount = 17;
  // The lower values count ended calls by RpcCode.
  enum class Counter : std::uint8_t {
    kStarted = kCodeCount,
    kReceived,
    kReceivedBytes,
    kSent,
    kSentBytes,
    kCount
  };

  explicit CallMetrics(const Clock& clock) : clock_(clock) {}

  void NoteStarted() { counters_.Add(Counter::kStarted); }
  void NoteReceived(std::size_t bytes) {
    counters_.Add(Counter::kReceived);
    counters_.Add(Counter::kReceivedBytes, bytes);
  }
  void NoteSent(std::size_t bytes) {
    counters_.Add(Counter::kSent);
    counters_.Add(Counter::kSentBytes, bytes);
  }
  void NoteEnded(RpcCode code, std::chrono::nanoseconds started_at) {
    NoteEndedAfter(code, clock_.Now() - started_at);
  }
  void NoteEndedAfter(RpcCode code, std::chrono::nanoseconds latency) {
    const bool is_known = static_cast<std::uint8_t>(code) < kCodeCount;
    counters_.Add(static_cast<Counter>(is_known ? code : RpcCode::kUnknown));
    latency_.Add(static_cast<std::uint64_t>(latency / std::chrono::microseconds(1)));
  }

  std::uint64_t Sum(Counter counter) const { return counters_.Sum(counter); }
  std::uint64_t EndedWith(RpcCode code) const { return Sum(static_cast<Counter>(code)); }
  Histogram::Values latency() const { return latency_.Get(); }

 private:
  // Prometheus' default buckets, in microseconds.
  static constexpr std::array<std::uint64_t, 11> kBuckets = {
      5'000,   10'000,    25'000,    50'000,    100'000,   250'000,
      500'000, 1'000'000, 2'500'000, 5'000'000, 10'000'000};

  StripedCounters<Counter> counters_;
  Histogram latency_{kBuckets};
  const Clock& clock_;
};

}  // namespace firn::rpc
