// SPDX-License-Identifier: Apache-2.0
//
// Decides what to log about the limits that a node has reached. Each limit gets at most one line in
// ten seconds, with the number of times since its previous line. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "limits/limit.h"

namespace firn::server {

class LimitLog {
 public:
  std::vector<std::string> TakeDueLines(const std::vector<LimitCount>& counts,
                                        std::chrono::nanoseconds now);

 private:
  struct Logged {
    std::uint64_t times_reached = 0;
    std::chrono::nanoseconds quiet_until{0};
  };

  std::map<std::string_view, Logged> logged_;
};

}  // namespace firn::server
