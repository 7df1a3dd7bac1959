// SPDX-License-Identifier: Apache-2.0
//
// Accounts for the memory of calls in progress: their requests, their state and their unsent
// responses. Above the budget new requests are refused; accepted ones always complete. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>

namespace firn::server {

// Shared by all ports of a node.
struct RequestBudget {
  const std::size_t limit;
  std::atomic<std::size_t> used{0};
};

// One connection's share of the budget.
class ConnectionBudget {
 public:
  // Each connection may always use this much, so that others cannot lock it out.
  static constexpr std::size_t kGuaranteedBytes = std::size_t{16} << 10;
  static constexpr std::size_t kBacklogBytesMax = std::size_t{16} << 20;

  explicit ConnectionBudget(RequestBudget& total) : total_(total) {}

  // A connection gets at most half of the budget.
  bool HasRoomFor(std::size_t bytes) const {
    const std::size_t wanted = used_ + bytes;
    return wanted <= kGuaranteedBytes ||
           (wanted <= total_.limit / 2 && total_.used + bytes <= total_.limit);
  }
  void Charge(std::size_t bytes) {
    used_ += bytes;
    total_.used += bytes;
  }
  void Release(std::size_t bytes) {
    used_ -= bytes;
    total_.used -= bytes;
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
  std::atomic<std::size_t> used_{0};
  std::atomic<std::size_t> backlog_{0};
};

}  // namespace firn::server
