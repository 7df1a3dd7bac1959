// SPDX-License-Identifier: Apache-2.0
#include "base/text/byte_size.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdio>
#include <limits>
#include <system_error>

#include "base/text/ascii.h"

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

// As in Kubernetes and SI, "G" and "GB" are powers of 1000, and "Gi" and "GiB" powers of 1024. Some
// programs mean 1024 by "G", but the smaller reading never exceeds a limit that was meant.
std::optional<std::uint64_t> BytesPerNamedUnit(std::string_view written) {
  const std::string name = LowerCase(written);
  if (name.empty() || name == "b") {
    return 1;
  }
  const std::size_t index = std::string_view("kmgt").find(name.front());
  const std::string_view rest = std::string_view(name).substr(1);
  const bool is_binary = rest == "i" || rest == "ib";
  if (index == std::string_view::npos || (!is_binary && !rest.empty() && rest != "b")) {
    return std::nullopt;
  }
  constexpr std::array<std::uint64_t, 4> kDecimal = {1'000, 1'000'000, 1'000'000'000,
                                                     1'000'000'000'000};
  return is_binary ? BytesPer(index + 1) : kDecimal.at(index);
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
  std::uint64_t whole = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), whole);
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  std::string_view decimals;
  if (text.starts_with('.')) {
    decimals = text.substr(1, text.find_first_not_of("0123456789", 1) - 1);
    text.remove_prefix(decimals.empty() ? 0 : 1 + decimals.size());
  }
  text.remove_prefix(text.size() > 1 && text.front() == ' ' ? 1 : 0);
  const std::optional<std::uint64_t> unit = BytesPerNamedUnit(text);
  if (error != std::errc() || !unit || whole > kMax / *unit || (*unit == 1 && !decimals.empty())) {
    return std::nullopt;
  }
  // Long multiplication from the last digit rounds down exactly, unlike a double.
  std::uint64_t fraction = 0;
  for (auto digit = decimals.rbegin(); digit != decimals.rend(); ++digit) {
    fraction = (fraction + static_cast<std::uint64_t>(*digit - '0') * *unit) / 10;
  }
  const std::uint64_t bytes = whole * *unit + fraction;
  // A size must not round to 0, which often disables a feature.
  const bool vanishes = bytes == 0 && decimals.find_first_not_of('0') != std::string_view::npos;
  return bytes > kMax || vanishes ? std::nullopt : std::optional(bytes);
}

}  // namespace firn::text
