// SPDX-License-Identifier: Apache-2.0
//
// Counts what one stream keeps for as long as it is open, such as its watches, against the request
// budget. Waiting frees none of it, so all streams together get half of the budget, and more is
// refused. Not thread-safe.
#pragma once

#include <cstddef>

#include "limits/limit.h"
#include "rpc/request_budget.h"

namespace firn::rpc {

class StandingCharge {
 public:
  explicit StandingCharge(RequestBudget& budget) : budget_(budget) {}
  ~StandingCharge() { Remove(bytes_); }
  StandingCharge(const StandingCharge&) = delete;
  StandingCharge& operator=(const StandingCharge&) = delete;

  // A stream must leave an eighth of its own size free, so that one client that leaks watches does
  // not lock out the others. Requests and responses do not count here: they pass, and make room,
  // whereas a client gives up a refused watch for good.
  bool TryAdd(std::size_t bytes) {
    const std::size_t own = bytes_ + bytes;
    if (budget_.standing + bytes + own / 8 > budget_.limit / 2) {
      NoteLimitReached(Limit::kWatchMemory);
      return false;
    }
    bytes_ = own;
    budget_.standing += bytes;
    budget_.used += bytes;
    return true;
  }
  void Remove(std::size_t bytes) {
    bytes_ -= bytes;
    budget_.standing -= bytes;
    budget_.used -= bytes;
  }

 private:
  RequestBudget& budget_;
  std::size_t bytes_ = 0;
};

}  // namespace firn::rpc
