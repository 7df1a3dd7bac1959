// SPDX-License-Identifier: Apache-2.0
#include "wal/wal_file_name.h"

#include <algorithm>
#include <charconv>
#include <cstddef>

namespace firn {

namespace {

constexpr std::string_view kSuffix = ".wal";
constexpr std::size_t kDigitsMin = 6;
constexpr std::size_t kDigitsMax = 19;

}  // namespace

std::string WalFileName(WalNumber number) {
  std::string digits = std::to_string(number.value);
  if (digits.size() < kDigitsMin) {
    digits.insert(0, kDigitsMin - digits.size(), '0');
  }
  return digits.append(kSuffix);
}

// Accepts only names that WalFileName produces, so each number has exactly one name.
std::optional<WalNumber> ParseWalFileName(std::string_view name) {
  WalNumber number;
  std::from_chars(name.data(), name.data() + std::min(name.size(), kDigitsMax), number.value);
  return number.value != 0 && WalFileName(number) == name ? std::optional(number) : std::nullopt;
}

}  // namespace firn
