// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd/go_flag_values.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <string_view>

#include "base/duration.h"
#include "base/list_items.h"

namespace firn::cli {

Error BadFlag(const std::string& why) { return {ErrorCode::kInvalidArgument, why}; }

bool IsAmong(const std::string& word, std::string_view words) {
  return std::ranges::count(ListItems(words, ' '), word) > 0;
}

std::optional<bool> ParseBoolean(const std::string& text) {
  if (IsAmong(text, "1 t T true TRUE True y Y yes Yes YES on On ON")) {
    return true;
  }
  return IsAmong(text, "0 f F false FALSE False n N no No NO off Off OFF") ? std::optional(false)
                                                                           : std::nullopt;
}

Result<std::int64_t> ParseGoInteger(const std::string& text) {
  std::string digits = text;
  std::erase(digits, '_');
  char* end = nullptr;
  errno = 0;
  const std::int64_t number = std::strtoll(digits.c_str(), &end, 0);
  if (digits.empty() || *end != '\0' || errno != 0) {
    return BadFlag("'" + text + "' is not an integer");
  }
  return number;
}

Result<std::int64_t> ParseGoDuration(const std::string& text) {
  constexpr std::chrono::milliseconds kMax{8'999'999'999'999};  // Fits in 64 bits as nanoseconds.
  if (const auto duration = ParseDuration(text, DurationSyntax::kGo, kMax)) {
    return duration->count();
  }
  return BadFlag("'" + text + "' is not a duration: use a value like 500ms, 5s or 1h30m");
}

}  // namespace firn::cli
