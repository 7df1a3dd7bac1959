// SPDX-License-Identifier: Apache-2.0
#include "base/duration.h"

#include <charconv>
#include <cstddef>
#include <locale>
#include <sstream>
#include <system_error>

namespace firn {
namespace {

struct TimeUnit {
  std::string_view name;
  double milliseconds;

  // 0 for the units below a millisecond.
  std::uint64_t whole_milliseconds() const { return static_cast<std::uint64_t>(milliseconds); }
};

// Largest first.
constexpr TimeUnit kTimeUnits[] = {{"h", 3600e3}, {"m", 60e3},  {"s", 1e3},  {"ms", 1},
                                   {"us", 1e-3},  {"µs", 1e-3}, {"ns", 1e-6}};

// Removes a whole number from the start of `text`.
std::optional<std::uint64_t> TakeCount(std::string_view& text) {
  std::uint64_t count = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return error == std::errc() ? std::optional(count) : std::nullopt;
}

// Removes a number that consists of `characters` from the start of `text`. Uses a stream, because
// std::from_chars reads doubles only from macOS 26 on.
std::optional<double> TakeReal(std::string_view& text, std::string_view characters) {
  const std::string_view digits = text.substr(0, text.find_first_not_of(characters));
  text.remove_prefix(digits.size());
  std::istringstream stream{std::string(digits)};
  stream.imbue(std::locale::classic());
  double real = 0;
  const bool is_valid = !digits.starts_with('+') && stream >> real && stream.eof();
  return is_valid ? std::optional(real) : std::nullopt;
}

// Removes a unit from the start of `text`. Returns null if there is none.
const TimeUnit* TakeTimeUnit(std::string_view& text) {
  const TimeUnit* found = nullptr;
  for (const TimeUnit& unit : kTimeUnits) {  // The last match wins, so "ms" is not minutes.
    found = text.starts_with(unit.name) ? &unit : found;
  }
  text.remove_prefix(found == nullptr ? 0 : found->name.size());
  return found;
}

// Uses integers, because a double cannot hold every count of milliseconds.
std::optional<std::chrono::milliseconds> ParseOneUnit(std::string_view text,
                                                      std::chrono::milliseconds max) {
  const auto amount = TakeCount(text);
  const TimeUnit* unit = TakeTimeUnit(text);
  const std::uint64_t factor = unit == nullptr ? 0 : unit->whole_milliseconds();
  if (!amount || factor == 0 || !text.empty() ||
      *amount > static_cast<std::uint64_t>(max.count()) / factor) {
    return std::nullopt;
  }
  return std::chrono::milliseconds(static_cast<std::int64_t>(*amount * factor));
}

// This and the next function return milliseconds.
std::optional<double> SumGoTerms(std::string_view text) {
  double total = 0;
  for (std::string_view rest = text == "0" ? std::string_view() : text; !rest.empty();) {
    const auto amount = TakeReal(rest, "-.0123456789");
    const TimeUnit* unit = TakeTimeUnit(rest);
    if (!amount || *amount < 0 || unit == nullptr) {
      return std::nullopt;
    }
    total += *amount * unit->milliseconds;
  }
  return total;
}

std::optional<double> ScaleSeconds(std::string_view text) {
  const auto seconds = TakeReal(text, "+-.0123456789Ee");
  return seconds && text.empty() ? std::optional(*seconds * 1000) : std::nullopt;
}

}  // namespace

std::optional<std::chrono::milliseconds> ParseDuration(std::string_view text, DurationSyntax syntax,
                                                       std::chrono::milliseconds max) {
  if (syntax == DurationSyntax::kOneUnit) {
    return ParseOneUnit(text, max);
  }
  const auto total = syntax == DurationSyntax::kGo ? SumGoTerms(text) : ScaleSeconds(text);
  if (total && *total >= 0 && *total < static_cast<double>(max.count()) + 1) {
    return std::chrono::milliseconds(static_cast<std::int64_t>(*total));
  }
  return std::nullopt;
}

std::string FormatDuration(std::chrono::milliseconds duration) {
  const auto count = static_cast<std::uint64_t>(duration.count());
  for (const TimeUnit& unit : kTimeUnits) {
    const std::uint64_t factor = unit.whole_milliseconds();
    if (factor != 0 && count >= factor && count % factor == 0) {
      return std::to_string(count / factor) + std::string(unit.name);
    }
  }
  return "0ms";
}

}  // namespace firn
