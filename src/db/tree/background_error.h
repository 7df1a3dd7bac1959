// SPDX-License-Identifier: Apache-2.0
//
// Tracks write failures. The first failed write or sync makes the database read-only until it is
// reopened: Linux marks pages clean after a failed fsync, so a retry cannot be trusted. A full disk
// is different: background work is retried, and writes that depend on it fail with kNoSpace until
// it succeeds. Thread-safe.
#pragma once

#include <atomic>
#include <optional>

#include "base/mutex.h"
#include "env/alarm.h"
#include "firn/result.h"

namespace firn {

class BackgroundError {
 public:
  explicit BackgroundError(Alarm& housekeeping) : housekeeping_(housekeeping) {}

  // Records a failure. kNoSpace is transient and kCorruption comes from reads, so neither stops
  // writes.
  void NoteFailure(const Error& error) {
    if (error.code == ErrorCode::kNoSpace) {
      MutexLock lock(mutex_);
      no_space_ = error;
      has_no_space_.store(true, std::memory_order_release);
      housekeeping_.Wake();
    } else if (error.code == ErrorCode::kIo) {
      Stop(error);
    }
  }

  // Call when background work succeeds after kNoSpace.
  void NoteSpace() {
    if (has_no_space_.load(std::memory_order_acquire)) {
      MutexLock lock(mutex_);
      no_space_.reset();
      has_no_space_.store(false, std::memory_order_release);
      housekeeping_.Wake();
    }
  }

  // Stops writes permanently.
  void Stop(const Error& error) {
    MutexLock lock(mutex_);
    if (!fatal_) {
      fatal_ = error;
      stopped_.store(true, std::memory_order_release);
      housekeeping_.Wake();
    }
  }

  bool stopped() const { return stopped_.load(std::memory_order_acquire); }

  // Ok, or kReadOnly with the first failure in its text.
  Result<void> CheckWritable() const {
    if (!stopped()) [[likely]] {
      return {};
    }
    MutexLock lock(mutex_);
    return Error{ErrorCode::kReadOnly, "writes are disabled: " + fatal_->Describe()};
  }

  // The failure that has stopped writes, if its cause is a damaged or missing file.
  std::optional<Error> damage() const {
    if (!stopped()) {
      return std::nullopt;
    }
    MutexLock lock(mutex_);
    const bool is_damage =
        fatal_->code == ErrorCode::kCorruption || fatal_->code == ErrorCode::kNotFound;
    return is_damage ? std::optional(Error{ErrorCode::kCorruption, fatal_->context}) : std::nullopt;
  }

  // The error, while background work is waiting for space.
  std::optional<Error> no_space() const {
    if (!has_no_space_.load(std::memory_order_acquire)) {
      return std::nullopt;
    }
    MutexLock lock(mutex_);
    return no_space_;
  }

 private:
  Alarm& housekeeping_;
  std::atomic<bool> stopped_{false};
  std::atomic<bool> has_no_space_{false};
  mutable Mutex mutex_;
  std::optional<Error> fatal_ FIRN_GUARDED_BY(mutex_);
  std::optional<Error> no_space_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
