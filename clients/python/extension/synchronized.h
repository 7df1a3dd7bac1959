// SPDX-License-Identifier: Apache-2.0
//
// Lets Python threads share an engine object that is not thread-safe.
#pragma once

#include <atomic>
#include <mutex>
#include <thread>
#include <utility>

#include "base/fork.h"
#include "failure.h"
#include "gil.h"

namespace firn::python {

template <typename T>
class Synchronized {
 public:
  explicit Synchronized(T value) : value_(std::move(value)) {}
  Synchronized(Synchronized&& other) noexcept : value_(std::move(other.value_)) {}

  // Calls `work` without the GIL. Unlocks before reacquiring the GIL, which may block forever.
  template <typename Work>
  auto Do(const Work& work) {
    struct OwnerGuard {
      ~OwnerGuard() { owner.store({}, std::memory_order_relaxed); }
      std::atomic<std::thread::id>& owner;
    };
    return Value(WithoutGil([&]() -> decltype(work(value_)) {
      std::unique_lock lock(mutex_, std::defer_lock);
      if (Result<void> locked = Lock(lock); !locked) {
        return std::move(locked).error();
      }
      owner_.store(std::this_thread::get_id(), std::memory_order_relaxed);
      const OwnerGuard guard{owner_};
      return work(value_);
    }));
  }

 private:
  // The owner may be waiting for a cluster, and runs signal handlers meanwhile.
  Result<void> Lock(std::unique_lock<std::timed_mutex>& lock) const {
    if (owner_.load(std::memory_order_relaxed) == std::this_thread::get_id()) {
      return Error{ErrorCode::kBusy,
                   "a signal handler cannot use the transaction or change stream whose call it "
                   "has interrupted: create another one"};
    }
    while (!lock.try_lock() && !lock.try_lock_for(kSignalInterval)) {
      if (process_.is_inherited()) {
        return Error{ErrorCode::kClosed,
                     "the object belongs to the parent of this process: create another one"};
      }
      if (ReleasedGil::IsInterrupted()) {
        return Error{ErrorCode::kUnavailable, "interrupted"};
      }
    }
    return {};
  }

  std::timed_mutex mutex_;
  std::atomic<std::thread::id> owner_;
  const ProcessMark process_;
  T value_;
};

}  // namespace firn::python
