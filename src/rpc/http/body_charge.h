// SPDX-License-Identifier: Apache-2.0
//
// One HTTP request's share of the request budget: its body, and what parsing the body takes. Not
// thread-safe.
#pragma once

#include <cstddef>

#include "rpc/request_budget.h"

namespace firn::rpc {

class BodyCharge {
 public:
  explicit BodyCharge(RequestBudget& total) : share_(total) {}
  ~BodyCharge() { share_.Release(bytes_); }
  BodyCharge(const BodyCharge&) = delete;
  BodyCharge& operator=(const BodyCharge&) = delete;

  std::size_t budget_bytes() const { return share_.total_limit(); }

  // Returns false, and changes nothing, if the budget has no room.
  bool Resize(std::size_t bytes) {
    if (bytes < bytes_) {
      share_.Release(bytes_ - bytes);
    } else if (bytes > bytes_) {
      if (!share_.Admits(bytes - bytes_)) {
        return false;
      }
      share_.Charge(bytes - bytes_);
    }
    bytes_ = bytes;
    return true;
  }

 private:
  ConnectionBudget share_;
  std::size_t bytes_ = 0;
};

}  // namespace firn::rpc
