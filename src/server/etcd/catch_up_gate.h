// SPDX-License-Identifier: Apache-2.0
//
// Holds clients back until the member has caught up after its start (I-S7). The port itself stays
// open, because liveness probes share it. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>

#include "base/clock.h"
#include "base/mutex.h"

namespace firn::server {

// What a rejected client is told.
inline constexpr const char* kNotCaughtUp =
    "etcdserver: this member has not caught up with its cluster since it started: try another "
    "member, or check the quorum with `firn status`";

class CatchUpGate {
 public:
  static constexpr std::chrono::seconds kTimeout{7};  // etcd's timeout for a request.
  static constexpr std::size_t kWaitingMax = 1'000;

  // Called once, with the gate locked: it must be short and must not call the gate.
  using Then = std::function<void(bool is_admitted)>;

  // `clock` outlives the gate.
  explicit CatchUpGate(const Clock& clock) : clock_(clock) {}

  void Enter(Then then) FIRN_EXCLUDES(mutex_);
  // Call periodically. Opens the gate permanently, or rejects clients that have timed out.
  void Poll(bool has_caught_up) FIRN_EXCLUDES(mutex_);
  // Call on shutdown. Unless the gate is open, it rejects all clients from now on.
  void Abandon() FIRN_EXCLUDES(mutex_);

 private:
  enum class State : std::uint8_t { kHolding, kOpen, kAbandoned };
  struct Waiter {
    Then then;
    std::chrono::nanoseconds deadline;
  };

  void MoveTo(State state) FIRN_EXCLUDES(mutex_);

  const Clock& clock_;
  Mutex mutex_;
  State state_ FIRN_GUARDED_BY(mutex_) = State::kHolding;
  std::deque<Waiter> waiting_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
