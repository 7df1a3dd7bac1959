// SPDX-License-Identifier: Apache-2.0
#include "base/duration.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <limits>
#include <locale>
#include <sstream>
#include <system_error>

#include "base/text/time_scanner.h"

namespace firn {
namespace {

struct TimeUnit {
  std::string_view name;
  double milliseconds;
  std::array<std::string_view, 2> words{};  // Each may have a plural.

  // 0 for the units below a millisecond.
  std::uint64_t whole_milliseconds() const { return static_cast<std::uint64_t>(milliseconds); }
  bool counts_days() const { return milliseconds >= 86'400e3; }
};

// Largest first.
constexpr TimeUnit kTimeUnits[] = {{"w", 604'800e3, {"week"}},
                                   {"d", 86'400e3, {"day"}},
                                   {"h", 3600e3, {"hr", "hour"}},
                                   {"m", 60e3, {"min", "minute"}},
                                   {"s", 1e3, {"sec", "second"}},
                                   {"ms", 1},
                                   {"us", 1e-3},
                                   {"µs", 1e-3},
                                   {"ns", 1e-6}};

// Returns null for an unknown unit.
const TimeUnit* FindTimeUnit(std::string_view name, bool is_go) {
  const std::string_view singular = name.substr(0, name.size() - (name.ends_with('s') ? 1 : 0));
  for (const TimeUnit& unit : kTimeUnits) {
    const bool is_word = !singular.empty() && std::ranges::count(unit.words, singular) > 0;
    if (is_go ? name == unit.name && !unit.counts_days() : name == unit.name || is_word) {
      return &unit;
    }
  }
  return nullptr;
}

// Sums whole numbers as integers, because a double cannot hold every count of milliseconds.
class DurationSum {
 public:
  explicit DurationSum(std::chrono::milliseconds max)
      : max_(static_cast<std::uint64_t>(max.count())) {}

  // Returns false if the number is malformed, negative or too large.
  bool AddTerm(std::string_view number, const TimeUnit& unit) {
    const std::uint64_t factor = unit.whole_milliseconds();
    std::uint64_t count = 0;
    const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), count);
    if (factor != 0 && error == std::errc() && end == number.data() + number.size()) {
      const bool fits = count <= (max_ - whole_) / factor;
      whole_ += fits ? count * factor : 0;
      return fits;
    }
    // std::from_chars reads doubles only from macOS 26 on.
    std::istringstream stream{std::string(number)};
    stream.imbue(std::locale::classic());
    double real = 0;
    const bool is_valid = !number.starts_with('+') && stream >> real && stream.eof() && real >= 0;
    rest_ += real * unit.milliseconds;
    return is_valid;
  }

  std::optional<std::chrono::milliseconds> Total(bool may_round_to_zero) const {
    // In binary, 1.001 * 1000 is slightly less than 1001.
    double rest = rest_ * (1 + 2 * std::numeric_limits<double>::epsilon());
    if (!may_round_to_zero && whole_ == 0 && rest > 0) {
      rest = std::max(rest, 1.0);
    }
    if (rest >= 0x1p63 || static_cast<std::uint64_t>(rest) > max_ - whole_) {
      return std::nullopt;
    }
    return std::chrono::milliseconds(static_cast<std::int64_t>(whole_) +
                                     static_cast<std::int64_t>(rest));
  }

 private:
  const std::uint64_t max_;
  std::uint64_t whole_ = 0;
  double rest_ = 0;
};

}  // namespace

std::optional<std::chrono::milliseconds> ParseDuration(std::string_view text, DurationSyntax syntax,
                                                       std::chrono::milliseconds max) {
  const bool is_go = syntax == DurationSyntax::kGo;
  if (is_go && (text.empty() || text == "0")) {
    return std::chrono::milliseconds(0);
  }
  const std::string_view digits = is_go ? "-.0123456789" : "+-.0123456789Ee";
  const std::string_view blanks = is_go ? "" : " ";
  text::TimeScanner in(text);
  DurationSum sum(max);
  do {
    const std::string_view number = in.TakeAll(digits);
    in.TakeAll(blanks);
    const bool is_seconds = syntax == DurationSyntax::kSeconds && number == text;
    const TimeUnit* unit =
        FindTimeUnit(is_seconds ? "s" : in.TakeAll("abcdefghijklmnopqrstuvwxyzµ"), is_go);
    in.TakeAll(blanks);
    if (unit == nullptr || !sum.AddTerm(number, *unit)) {
      return std::nullopt;
    }
  } while (!in.is_complete());
  return sum.Total(/*may_round_to_zero=*/is_go);
}

std::string FormatDuration(std::chrono::milliseconds duration) {
  const auto count = static_cast<std::uint64_t>(duration.count());
  for (const TimeUnit& unit : kTimeUnits) {
    const std::uint64_t factor = unit.whole_milliseconds();
    if (factor != 0 && !unit.counts_days() && count >= factor && count % factor == 0) {
      return std::to_string(count / factor) + std::string(unit.name);
    }
  }
  return "0ms";
}

}  // namespace firn
