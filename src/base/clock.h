// SPDX-License-Identifier: Apache-2.0
//
// The only source of time. Now is monotonic and meaningful only within a process. SinceBoot is
// meaningful until the machine restarts. UnixNow can jump both ways. Tests step a ManualClock.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

namespace firn {

class Clock {
 public:
  struct Coarse {
    std::chrono::milliseconds wall;
    std::chrono::nanoseconds since_boot;
  };

  virtual ~Clock() = default;
  // Time since an arbitrary start. Thread-safe.
  virtual std::chrono::nanoseconds Now() const = 0;
  // Time since the Unix epoch, accurate to a few milliseconds. Thread-safe.
  virtual std::chrono::milliseconds UnixNow() const = 0;
  // Like UnixNow, but exact, and rounded down. Slower.
  virtual std::chrono::microseconds ExactUnixNow() const { return UnixNow(); }
  // Time since the machine started, including suspensions. Thread-safe.
  virtual std::chrono::nanoseconds SinceBoot() const { return Now(); }
  // UnixNow and SinceBoot, both accurate to a few milliseconds, at the cost of one. Thread-safe.
  virtual Coarse ReadCoarse() const { return {.wall = UnixNow(), .since_boot = SinceBoot()}; }
  // Differs for each start of each machine, and is never 0. If the system has no such ID, it
  // differs for each process. Thread-safe.
  virtual std::uint64_t BootId() const { return 1; }
  // Whether the kernel says that UnixNow follows a time server. Thread-safe.
  virtual bool IsSynchronized() const { return false; }
};

// Returns the system's ID of this boot (see random(4)), or an empty string if it has none. An
// unchanged ID means that the page cache has survived.
std::string BootIdText();

class MonotonicClock : public Clock {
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
  std::chrono::nanoseconds SinceBoot() const override;
  Coarse ReadCoarse() const override;
  std::uint64_t BootId() const override;
  bool IsSynchronized() const override;
};

class ManualClock final : public Clock {
 public:
  std::chrono::nanoseconds Now() const override {
    return std::chrono::nanoseconds(now_.load(std::memory_order_relaxed));
  }
  std::chrono::milliseconds UnixNow() const override {
    constexpr std::chrono::hours kStart{24 * 365 * 50};
    return kStart + std::chrono::duration_cast<std::chrono::milliseconds>(Now()) + wall_error();
  }
  std::chrono::nanoseconds SinceBoot() const override {
    return Now() - std::chrono::nanoseconds(booted_.load(std::memory_order_relaxed));
  }
  std::uint64_t BootId() const override { return boot_.load(std::memory_order_relaxed); }
  bool IsSynchronized() const override { return is_synchronized_; }

  void Advance(std::chrono::nanoseconds step) {
    now_.fetch_add(step.count(), std::memory_order_relaxed);
  }
  // Moves only the wall clock.
  void StepWall(std::chrono::milliseconds step) { error_ += step.count(); }
  std::chrono::milliseconds wall_error() const { return std::chrono::milliseconds(error_); }
  void Reboot() {
    booted_ = now_.load();
    ++boot_;
  }
  void set_synchronized(bool is_synchronized) { is_synchronized_ = is_synchronized; }
  // Becomes a clock of the same machine, as for the next process on it.
  void CopyFrom(const ManualClock& other) {
    now_ = other.now_.load();
    error_ = other.error_.load();
    booted_ = other.booted_.load();
    boot_ = other.boot_.load();
    is_synchronized_ = other.is_synchronized_.load();
  }

 private:
  std::atomic<std::int64_t> now_{0};
  std::atomic<std::int64_t> error_{0};
  std::atomic<std::int64_t> booted_{0};
  std::atomic<std::uint64_t> boot_{1};
  std::atomic<bool> is_synchronized_{false};
};

}  // namespace firn
