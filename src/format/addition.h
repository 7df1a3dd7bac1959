// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a new add may change a value. A directory and a cluster share this decision, and
// every member must reach the same one, so a change to it needs a new cluster level.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn {

struct Addition {
  std::int64_t sum = 0;
  // Set if the value has a + or white space, to the same number without them. A stored operand
  // takes such a value for 0 (operand.h), and so do followers of earlier releases. So write a put
  // of this text, with the value's expiry, just before the operand.
  std::optional<std::string> bare_value{};
};

// `value` is nullopt if it is missing or has expired. Returns kInvalidArgument if it is not a
// 64-bit decimal integer, or if the sum is none. The error names `user_key`, but not the value.
Result<Addition> DecideAdd(std::string_view user_key, std::optional<std::string_view> value,
                           std::int64_t number);

// The two errors of DecideAdd, for a cluster, whose log records only which one it was.
Error NotAnInteger(std::string_view user_key);
Error SumOverflows(std::string_view user_key);

// How a stored add reads its own text and the value below it.
std::int64_t IntegerOrZero(std::string_view text);

}  // namespace firn
