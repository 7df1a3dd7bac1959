// SPDX-License-Identifier: Apache-2.0
#include "base/text/byte_size.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdio>
#include <limits>
#include <system_error>

namespace firn::text {

namespace {

constexpr std::array kSizeUnits = {"B", "KiB", "MiB", "GiB", "TiB"};
constexpr std::size_t kMebibytes = 2;
constexpr std::size_t kGibibytes = 3;

std::uint64_t BytesPer(std::size_t unit) { return std::uint64_t{1} << (10 * unit); }

std::string SizeIn(std::size_t unit, std::uint64_t bytes) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), unit == 0 ? "%.0f %s" : "%.1f %s",
                static_cast<double>(bytes) / static_cast<double>(BytesPer(unit)), kSizeUnits[unit]);
  return text.data();
}

}  // namespace

std::string RoundedSize(std::uint64_t bytes) {
  std::size_t unit = 0;
  while (unit + 1 < kSizeUnits.size() && bytes >= BytesPer(unit + 1)) {
    ++unit;
  }
  return SizeIn(unit, bytes);
}

std::string SizeInMebibytes(std::uint64_t bytes) { return SizeIn(kMebibytes, bytes); }

std::string ExactSize(std::uint64_t bytes) {
  for (std::size_t unit = kGibibytes; unit > 0; --unit) {
    if (bytes > 0 && bytes % BytesPer(unit) == 0) {
      return std::to_string(bytes / BytesPer(unit)) + kSizeUnits[unit];
    }
  }
  return std::to_string(bytes);
}

std::optional<std::uint64_t> ParseSize(std::string_view text) {
  constexpr std::uint64_t kMax = std::numeric_limits<std::int64_t>::max();
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const std::string_view name = text.substr(static_cast<std::size_t>(end - text.data()));
  for (std::size_t unit = 0; error == std::errc() && unit <= kGibibytes; ++unit) {
    if (name == (unit == 0 ? "" : kSizeUnits[unit]) && number <= kMax / BytesPer(unit)) {
      return number * BytesPer(unit);
    }
  }
  return std::nullopt;
}

}  // namespace firn::text
