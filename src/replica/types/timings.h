// SPDX-License-Identifier: Apache-2.0
// Histograms and counters for a node's write path. Thread-safe, except where noted.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "base/histogram.h"
#include "base/striped_counters.h"
#include "etcd/command.h"

namespace firn {

// From 100 µs to 10 s.
inline constexpr std::array<std::uint64_t, 20> kMicroseconds = {
    100,     200,     500,       1'000,     2'000,     5'000,     10'000,
    20'000,  50'000,  75'000,    100'000,   150'000,   200'000,   300'000,
    500'000, 750'000, 1'000'000, 2'000'000, 5'000'000, 10'000'000};
inline constexpr std::array<std::uint64_t, 12> kGroupSizes = {1,  2,   4,   8,   16,   32,
                                                              64, 128, 256, 512, 1024, 4096};

inline void AddLatency(Histogram& histogram, std::chrono::nanoseconds latency) {
  histogram.Add(static_cast<std::uint64_t>(latency / std::chrono::microseconds(1)));
}

template <std::size_t Count>
constexpr std::array<std::uint64_t, Count> DoublingBuckets(std::uint64_t first) {
  std::array<std::uint64_t, Count> bounds{};
  for (std::size_t i = 0; i < Count; ++i) {
    bounds[i] = first << i;
  }
  return bounds;
}

// etcd's buckets, in microseconds.
inline constexpr auto kDiskBuckets = DoublingBuckets<14>(1'000);
inline constexpr auto kRoundTripBuckets = DoublingBuckets<16>(100);

// The measurements behind etcd's metrics (docs/reference/metrics.md).
class EtcdMeasurements {
 public:
  enum class Counter : std::uint8_t {
    kLeaderChanges,
    kProposalsStarted,
    kProposalsEnded,
    kProposalsFailed,
    kSlowApplies,
    kRanges,
    kPuts,
    kDeletes,
    kLeasesGranted,
    kLeasesRevoked,
    kLeasesExpired,
    kCount
  };

  void NoteProposalStarted() { counters_.Add(Counter::kProposalsStarted); }
  void NoteProposalEnded(bool is_applied) {
    counters_.Add(Counter::kProposalsEnded);
    counters_.Add(Counter::kProposalsFailed, is_applied ? 0 : 1);
  }
  void NoteLogSync(std::chrono::nanoseconds latency) { AddLatency(log_syncs_, latency); }
  void NoteCommand(const etcd::Command& command, const etcd::TxnResult& result) {
    if (result.error != etcd::TxnError::kNone) {
      return;
    }
    if (const auto* txn = std::get_if<etcd::Txn>(&command)) {
      std::size_t next = 0;
      CountOperations(*txn, result, next);
    } else if (const auto* revoke = std::get_if<etcd::Revoke>(&command)) {
      counters_.Add(Counter::kLeasesRevoked);
      counters_.Add(Counter::kLeasesExpired, revoke->has_expired ? 1 : 0);
    } else if (std::holds_alternative<etcd::Grant>(command)) {
      counters_.Add(Counter::kLeasesGranted);
    }
  }

  std::uint64_t Sum(Counter counter) const { return counters_.Sum(counter); }
  Histogram::Values log_syncs() const { return log_syncs_.Get(); }
  Histogram::Values commits() const { return commits_.Get(); }

  // Only the driver may call the rest.

  void NoteLeaderIn(std::uint64_t term) {
    if (std::exchange(leader_term_, term) != term) {
      counters_.Add(Counter::kLeaderChanges);
    }
  }
  // A committed entry has to wait for a flush or a compaction.
  void NoteStall(std::chrono::nanoseconds now) { stalled_at_ = stalled_at_.value_or(now); }
  // Samples once per commit interval, so that fast entries do not drown out the stalls. An entry
  // that takes longer than the interval is always sampled.
  void NoteApplied(std::chrono::nanoseconds start, std::chrono::nanoseconds now) {
    const auto latency = now - std::exchange(stalled_at_, std::nullopt).value_or(start);
    if (now - sampled_at_ >= kCommitInterval) {
      sampled_at_ = now;
      AddLatency(commits_, latency);
      counters_.Add(Counter::kSlowApplies, latency > kCommitInterval ? 1 : 0);
    }
  }

 private:
  static constexpr std::chrono::milliseconds kCommitInterval{100};  // As in etcd.

  // `next` is the transaction's index in `result.successes`.
  void CountOperations(const etcd::Txn& txn, const etcd::TxnResult& result, std::size_t& next) {
    for (const auto& [what] : result.successes[next++] ? txn.success : txn.failure) {
      if (const auto* nested = std::get_if<etcd::Txn>(&what)) {
        CountOperations(*nested, result, next);
      } else {
        counters_.Add(std::holds_alternative<etcd::Put>(what)     ? Counter::kPuts
                      : std::holds_alternative<etcd::Range>(what) ? Counter::kRanges
                                                                  : Counter::kDeletes);
      }
    }
  }

  StripedCounters<Counter> counters_;
  Histogram log_syncs_{kDiskBuckets};
  Histogram commits_{kDiskBuckets};
  std::uint64_t leader_term_ = 0;
  std::optional<std::chrono::nanoseconds> stalled_at_;
  std::chrono::nanoseconds sampled_at_{0};
};

struct ReplicaTimings {
  enum class Counter : std::uint8_t { kLeaseReads, kCount };

  StripedCounters<Counter> counters;
  EtcdMeasurements etcd;
  Histogram log_writes{kMicroseconds};  // Until the configured durability is reached.
  Histogram applies{kMicroseconds};     // Per entry.
  Histogram groups{kGroupSizes};        // Commands per entry.
};

}  // namespace firn
