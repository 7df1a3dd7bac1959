// SPDX-License-Identifier: Apache-2.0
//
// Accounts for the memory of calls in progress: their requests, their state and their unsent
// responses. Above the budget new requests are refused. Large responses (response_account.h) and
// open watches (standing_charge.h) stop short of it, which leaves room for requests. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "limits/limit.h"
#include "rpc/response_queue.h"

namespace firn::rpc {

// Shared by all ports of a node.
struct RequestBudget {
  // Large responses are admitted only while `used` stays below this.
  std::size_t response_limit() const { return limit / 4 * 3; }
  // Whether all clients that do not read have to give up their responses.
  bool is_full() const { return queue.is_blocked() || used > response_limit(); }
  // Also true while calls wait only for the overdraft.
  bool is_short() const { return queue.has_waiters() || is_full(); }

  const std::size_t limit;
  std::atomic<std::size_t> used{0};
  std::atomic<std::size_t> responses{0};  // The part of `used` in response accounts.
  std::atomic<std::size_t> standing{0};   // The part of `used` in standing charges.
  std::atomic<bool> is_overdrawn{false};  // An account has the overdraft.
  std::atomic<int> overruns{0};           // Its holders that have run out of time lately.
  std::atomic<std::chrono::nanoseconds> overrun_at{};  // When the last one did.
  std::atomic<std::uint64_t> shortages{0};             // Refusals because of other connections.
  std::atomic<std::uint64_t> evictions{0};
  std::atomic<std::int64_t> eviction_log_period{-1};  // The last one with a log line.
  ResponseQueue queue{};
};

// Memory that one event loop has charged to the budget in advance, so that its small calls write to
// no counter that other loops use. The budget therefore counts up to `spare_max` too much, and
// never too little.
class LoopBudget {
 public:
  LoopBudget(RequestBudget& total, std::size_t spare_max) : total_(total), spare_max_(spare_max) {}
  ~LoopBudget() { total_.used -= spare_; }
  LoopBudget(const LoopBudget&) = delete;
  LoopBudget& operator=(const LoopBudget&) = delete;

  void Charge(std::size_t bytes) {
    for (std::size_t spare = spare_; spare >= bytes;) {
      if (spare_.compare_exchange_weak(spare, spare - bytes)) {
        return;
      }
    }
    total_.used += bytes + spare_max_ / 4;
    Release(spare_max_ / 4);
  }
  void Release(std::size_t bytes) {
    const std::size_t kept = spare_max_ / 4 * 3;
    for (std::size_t spare = spare_ += bytes; spare > spare_max_;) {
      if (spare_.compare_exchange_weak(spare, kept)) {
        total_.used -= spare - kept;
        return;
      }
    }
  }

 private:
  alignas(64) std::atomic<std::size_t> spare_{0};
  RequestBudget& total_;
  const std::size_t spare_max_;
};

// One connection's share of the budget, or one JSON request's.
class ConnectionBudget {
 public:
  // Each connection may always use this much, so that others cannot lock it out.
  static constexpr std::size_t kGuaranteedBytes = std::size_t{16} << 10;
  static constexpr std::size_t kBacklogBytesMax = std::size_t{16} << 20;

  explicit ConnectionBudget(RequestBudget& total, LoopBudget* loop = nullptr)
      : total_(total), loop_(loop) {}

  RequestBudget& total() const { return total_; }
  std::size_t total_limit() const { return total_.limit; }
  // How many more bytes fit. A connection gets at most half of the budget.
  std::size_t Room() const {
    const auto left = [](std::size_t limit, std::size_t used) {
      return limit - std::min(limit, used);
    };
    const std::size_t used = used_;
    return std::max(left(kGuaranteedBytes, used),
                    std::min(left(total_.limit / 2, used), left(total_.limit, total_.used)));
  }
  bool HasRoomFor(std::size_t bytes) const {
    return used_ + bytes <= kGuaranteedBytes || bytes <= Room();
  }
  // Like HasRoomFor, for a request that is otherwise refused.
  bool Admits(std::size_t bytes) const {
    if (HasRoomFor(bytes)) [[likely]] {
      return true;
    }
    NoteRefusal();
    return false;
  }
  void NoteRefusal() const {
    NoteLimitReached(Limit::kRequestMemory);
    if (total_.used > used_ + total_.limit / 2) {  // Otherwise its own half was the limit.
      ++total_.shortages;
    }
  }
  void Charge(std::size_t bytes) {
    used_ += bytes;
    if (loop_ != nullptr) {
      loop_->Charge(bytes);
    } else {
      total_.used += bytes;
    }
  }
  void Release(std::size_t bytes) {
    used_ -= bytes;
    if (loop_ != nullptr) {
      loop_->Release(bytes);
    } else {
      total_.used -= bytes;
    }
  }

  // The backlog is the unary responses that the client has not taken yet. While it is large, the
  // connection's other unary calls wait instead of building more responses.
  void AddBacklog(std::size_t bytes) { backlog_ += bytes; }
  void RemoveBacklog(std::size_t bytes) { backlog_ -= bytes; }
  bool IsBacklogged() const {
    const std::size_t backlog = backlog_;
    return backlog > kBacklogBytesMax || (backlog > kGuaranteedBytes && total_.used > total_.limit);
  }

 private:
  RequestBudget& total_;
  LoopBudget* const loop_;
  std::atomic<std::size_t> used_{0};
  std::atomic<std::size_t> backlog_{0};
};

}  // namespace firn::rpc
