// SPDX-License-Identifier: Apache-2.0
//
// What the models expect of an add. It shares no code with the engine's decision.
#pragma once

#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>

namespace firn {

// Returns the new value, or nullopt if the add must be refused.
inline std::optional<std::string> ModelSum(const std::optional<std::string>& value,
                                           std::int64_t number) {
  const std::string text = value.value_or("0");
  char* end = nullptr;
  errno = 0;
  const std::int64_t before = std::strtoll(text.c_str(), &end, 10);
  const auto used = static_cast<std::size_t>(end - text.c_str());
  std::int64_t sum = 0;
  if (errno != 0 || used == 0 || text.find_first_not_of(" \t\n\v\f\r", used) != std::string::npos ||
      __builtin_add_overflow(before, number, &sum)) {
    return std::nullopt;
  }
  return std::to_string(sum);
}

}  // namespace firn
