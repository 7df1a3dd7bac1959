// SPDX-License-Identifier: Apache-2.0
//
// Whether the database may write. The first failed write or sync ends writing with its error for as
// long as the database is open: after a failed fsync Linux marks the pages clean, so nothing that
// is tried again can be believed. A full disk is another thing: background work that met it is
// tried again, and writes that need that work fail with kNoSpace until it succeeds. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/mutex.h"
#include "firn/result.h"

namespace firn {

// --- Health.

class BackgroundError {
 public:
  // Notes a failure of writing. kNoSpace and kCorruption do not end writing: the one passes, the
  // other was met while reading.
  void NoteFailure(const Error& error) {
    if (error.code == ErrorCode::kNoSpace) {
      MutexLock lock(mutex_);
      no_space_ = error;
      has_no_space_.store(true, std::memory_order_release);
    } else if (error.code == ErrorCode::kIo) {
      Stop(error);
    }
  }

  // Background work that had failed for want of space succeeded.
  void NoteSpace() {
    if (has_no_space_.load(std::memory_order_acquire)) {
      MutexLock lock(mutex_);
      no_space_.reset();
      has_no_space_.store(false, std::memory_order_release);
    }
  }

  // Ends writing for good.
  void Stop(const Error& error) {
    MutexLock lock(mutex_);
    if (!fatal_) {
      fatal_ = error;
      stopped_.store(true, std::memory_order_release);
    }
  }

  bool stopped() const { return stopped_.load(std::memory_order_acquire); }

  // Ok, or kReadOnly with the first failure in its text.
  Result<void> CheckWritable() const {
    if (!stopped()) [[likely]] {
      return {};
    }
    MutexLock lock(mutex_);
    return Error{ErrorCode::kReadOnly, "writing ended with " + fatal_->Describe()};
  }

  // The failure that made background work wait for space, while it lasts.
  std::optional<Error> no_space() const {
    if (!has_no_space_.load(std::memory_order_acquire)) {
      return std::nullopt;
    }
    MutexLock lock(mutex_);
    return no_space_;
  }

 private:
  std::atomic<bool> stopped_{false};
  std::atomic<bool> has_no_space_{false};
  mutable Mutex mutex_;
  std::optional<Error> fatal_ FIRN_GUARDED_BY(mutex_);
  std::optional<Error> no_space_ FIRN_GUARDED_BY(mutex_);
};

// --- Backoff.
//
// When to try again what found no space: after a tenth of a second, then twice as long each time,
// up to a few seconds, so that a full disk is not written to and cleared again all the time; and at
// once when the file system has more free bytes than when it failed. Where space comes back unseen,
// as with quotas, the time alone decides. Thread-safe; asking costs one load while nothing failed.

class Backoff {
 public:
  static constexpr std::chrono::nanoseconds kShortest = std::chrono::milliseconds(100);
  static constexpr std::chrono::nanoseconds kLongest = std::chrono::milliseconds(3'200);

  void NoteFailure(std::chrono::nanoseconds now, std::uint64_t free_bytes) {
    MutexLock lock(mutex_);
    delay_ = delay_.count() == 0 ? kShortest : std::min(2 * delay_, kLongest);
    due_ = now + delay_;
    free_bytes_ = free_bytes;
    waiting_.store(true, std::memory_order_relaxed);
  }

  void NoteSuccess() {
    if (waiting_.load(std::memory_order_relaxed)) {
      MutexLock lock(mutex_);
      delay_ = std::chrono::nanoseconds(0);
      waiting_.store(false, std::memory_order_relaxed);
    }
  }

  // Whether it failed and has not succeeded since.
  bool waiting() const { return waiting_.load(std::memory_order_relaxed); }

  bool IsDue(std::chrono::nanoseconds now) const {
    if (!waiting()) [[likely]] {
      return true;
    }
    MutexLock lock(mutex_);
    return now >= due_;
  }

  // What is free now. Small changes are the traffic of others.
  void NoteFree(std::chrono::nanoseconds now, std::uint64_t free_bytes) {
    constexpr std::uint64_t kWorthATry = std::uint64_t{1} << 20;
    MutexLock lock(mutex_);
    if (free_bytes >= free_bytes_ + kWorthATry) {
      due_ = std::min(due_, now);
      delay_ = std::chrono::nanoseconds(0);
    }
  }

 private:
  std::atomic<bool> waiting_{false};
  mutable Mutex mutex_;
  std::chrono::nanoseconds delay_ FIRN_GUARDED_BY(mutex_){0};
  std::chrono::nanoseconds due_ FIRN_GUARDED_BY(mutex_){0};
  std::uint64_t free_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
