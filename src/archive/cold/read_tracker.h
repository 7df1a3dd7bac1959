// SPDX-License-Identifier: Apache-2.0
//
// Measures how much of each table gets and seeks have read lately, whether it is local or cold.
//
// Time is counted in chunks read, because only other reads can make a chunk less worth keeping. A
// period lasts while twice the local limit is read, so a hot set that fits the disk is read at
// least twice in it. A table remembers the current period and the previous one.
//
// Only the first read of a stream counts. Scans and compactions thus do not make a table look hot,
// and hardly age what is known about the others. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <vector>

#include "archive/cold/eviction_plan.h"
#include "archive/cold/read_streams.h"
#include "base/mutex.h"
#include "env/alarm.h"

namespace firn {

// The time that the tables of a directory share.
class ReadClock {
 public:
  // Wakes `on_review` whenever a review becomes due.
  ReadClock(std::uint64_t local_bytes_max, std::uint64_t chunk_bytes, Alarm& on_review);

  std::uint64_t chunk_bytes() const { return chunk_bytes_; }
  std::uint64_t period() const { return chunks_read_ / period_chunks(); }
  std::uint64_t now() const { return chunks_read_; }
  std::uint64_t period_chunks() const { return kReviewsPerPeriod * review_chunks_; }
  void Advance(std::uint64_t chunks);
  // Returns true once for each *review*: so much has been read that eviction is planned again.
  bool TakeDueReview() { return is_review_due_.exchange(false); }

 private:
  static constexpr std::uint64_t kReviewsPerPeriod = 16;

  const std::uint64_t chunk_bytes_;
  const std::uint64_t review_chunks_;
  Alarm& on_review_;
  std::atomic<std::uint64_t> chunks_read_{0};
  std::atomic<bool> is_review_due_{false};
};

// The reads of one table. It takes three bits for each chunk up to the last one read.
class ReadTracker {
 public:
  explicit ReadTracker(ReadClock& clock);

  void NoteRead(FileRange read) FIRN_EXCLUDES(mutex_);
  // Returns the larger figures of the two periods, because the current one may have just begun.
  RecentReads Recent() const FIRN_EXCLUDES(mutex_);
  bool is_new() const { return clock_.now() - created_at_ < clock_.period_chunks() / 2; }

 private:
  void EnterCurrentPeriod() const FIRN_REQUIRES(mutex_);

  ReadClock& clock_;
  const std::uint64_t created_at_;
  ReadStreams streams_;
  mutable Mutex mutex_;
  mutable std::uint64_t period_ FIRN_GUARDED_BY(mutex_) = 0;
  mutable RecentReads current_ FIRN_GUARDED_BY(mutex_);
  mutable RecentReads previous_ FIRN_GUARDED_BY(mutex_);
  // Whether each chunk has been read once, twice and three times in the current period.
  mutable std::array<std::vector<bool>, 3> is_read_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
