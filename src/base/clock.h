// SPDX-License-Identifier: Apache-2.0
//
// The only source of time. Now is monotonic and meaningful only within a process. Persistent
// timestamps use UnixNow, which can jump backwards. Tests step a ManualClock.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

namespace firn {

class Clock {
 public:
  virtual ~Clock() = default;
  // Time since an arbitrary start. Thread-safe.
  virtual std::chrono::nanoseconds Now() const = 0;
  // Time since the Unix epoch, accurate to a few milliseconds. Thread-safe.
  virtual std::chrono::milliseconds UnixNow() const = 0;
  // Like UnixNow, but exact, and rounded down. Slower.
  virtual std::chrono::microseconds ExactUnixNow() const { return UnixNow(); }
};

class MonotonicClock final : public Clock {
 public:
  std::chrono::nanoseconds Now() const override {
    return std::chrono::steady_clock::now().time_since_epoch();
  }
  std::chrono::milliseconds UnixNow() const override {
    return std::chrono::duration_cast<std::chrono::milliseconds>(
        std::chrono::system_clock::now().time_since_epoch());
  }
  std::chrono::microseconds ExactUnixNow() const override {
    return std::chrono::floor<std::chrono::microseconds>(
        std::chrono::system_clock::now().time_since_epoch());
  }
};

class ManualClock final : public Clock {
 public:
  std::chrono::nanoseconds Now() const override {
    return std::chrono::nanoseconds(now_.load(std::memory_order_relaxed));
  }
  std::chrono::milliseconds UnixNow() const override {
    constexpr std::chrono::hours kStart{24 * 365 * 50};
    return kStart + std::chrono::duration_cast<std::chrono::milliseconds>(Now());
  }
  void Advance(std::chrono::nanoseconds step) {
    now_.fetch_add(step.count(), std::memory_order_relaxed);
  }

 private:
  std::atomic<std::int64_t> now_{0};
};

}  // namespace firn
