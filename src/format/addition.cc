// SPDX-License-Identifier: Apache-2.0
#include "format/addition.h"

#include <algorithm>
#include <charconv>
#include <limits>

#include "base/printable.h"

namespace firn {
namespace {

// Removes the white space around the text, and a + before a digit.
std::string_view Bare(std::string_view text) {
  constexpr std::string_view kWhiteSpace = " \t\n\v\f\r";
  text.remove_prefix(std::min(text.find_first_not_of(kWhiteSpace), text.size()));
  text = text.substr(0, text.find_last_not_of(kWhiteSpace) + 1);
  return text.starts_with('+') && !text.starts_with("+-") ? text.substr(1) : text;
}

std::optional<std::int64_t> ParseInteger(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                  : std::nullopt;
}

Error CannotAdd(std::string_view user_key, std::string_view reason) {
  return {ErrorCode::kInvalidArgument,
          "cannot add to key \"" + Printable(user_key, 64) + "\": " + std::string(reason)};
}

}  // namespace

Error NotAnInteger(std::string_view user_key) {
  return CannotAdd(
      user_key,
      "its value is not a 64-bit decimal integer: check the key, or put an integer first");
}

Error SumOverflows(std::string_view user_key) {
  return CannotAdd(user_key, "the sum would overflow 64 bits: put a number closer to 0 first");
}

Result<Addition> DecideAdd(std::string_view user_key, std::optional<std::string_view> value,
                           std::int64_t number) {
  using Limits = std::numeric_limits<std::int64_t>;
  if (!value) {
    return Addition{.sum = number};
  }
  const std::string_view bare = Bare(*value);
  const std::optional<std::int64_t> before = ParseInteger(bare);
  if (!before) {
    return NotAnInteger(user_key);
  }
  if (number > 0 ? *before > Limits::max() - number : *before < Limits::min() - number) {
    return SumOverflows(user_key);
  }
  return Addition{.sum = *before + number,
                  .bare_value = bare.size() < value->size() ? std::optional(std::to_string(*before))
                                                            : std::nullopt};
}

std::int64_t IntegerOrZero(std::string_view text) { return ParseInteger(text).value_or(0); }

}  // namespace firn
