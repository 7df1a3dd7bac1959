// SPDX-License-Identifier: Apache-2.0
//
// Decodes an ExchangeResponse (proto/firn/v1/database.proto). Views point into its bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "client/calls/transport.h"

namespace firn::client {

// It has neither a response nor a failure if its result is from a newer release.
struct ExchangeOutcome {
  std::uint32_t index = 0;
  std::optional<std::string_view> response{};
  std::optional<std::string_view> failure{};  // For DecodeFailure.
};

struct ExchangeResponse {
  std::vector<ExchangeOutcome> reads{};
  // If there are any, each is at its index, and is either applied or never will be.
  std::vector<ExchangeOutcome> commits{};
  // It stands in for the outcomes of all commits, also if those are not as described above.
  std::optional<Attempt> commits_failure{};
};

// A malformed response has only a `commits_failure`.
ExchangeResponse DecodeExchangeResponse(std::string_view bytes);
// Returns the attempt that a call of its own would have ended with.
Attempt DecodeFailure(std::string_view bytes);
// The failure of commits that may have been applied, because their outcomes cannot be understood.
Attempt MalformedOutcomes();

}  // namespace firn::client
