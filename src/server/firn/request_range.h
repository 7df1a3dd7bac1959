// SPDX-License-Identifier: Apache-2.0
//
// The keys between the `start` and `end` of a request. Pure functions over untrusted input.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "limits/limit.h"
#include "replica/types/command.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// [lower, upper) contains no reserved key. Points into the request.
struct RequestRange {
  // An empty `end` reaches through the last key.
  RequestRange(std::string_view start, std::string_view end)
      : lower(start), upper(end.empty() ? kReservedPrefix : std::min(end, kReservedPrefix)) {}

  bool is_empty() const { return lower >= upper; }

  std::string_view lower;
  std::string_view upper;  // Never empty.
};

// `what` names the request in the error, such as "scan".
template <typename Request>
std::optional<RpcError> CheckBoundSizes(const Request& request, std::size_t bytes_max,
                                        const char* what) {
  if (std::max(request.start().size(), request.end().size()) > bytes_max) {
    return OverLimit(Limit::kKeySize, std::string("a ") + what +
                                          " bound is too long: the limit is " +
                                          std::to_string(bytes_max) + " bytes");
  }
  return std::nullopt;
}

}  // namespace firn::server
