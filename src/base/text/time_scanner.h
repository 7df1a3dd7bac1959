// SPDX-License-Identifier: Apache-2.0
//
// Splits dates, times and ages into their numbers and words.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace firn::text {

// Consumes lower-case text from the left. After a mismatch, is_complete stays false.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : rest_(text) {}

  bool is_complete() const { return is_valid_ && rest_.empty(); }
  void Require(bool holds) { is_valid_ = is_valid_ && holds; }
  std::size_t digits_ahead() const {
    return std::min(rest_.find_first_not_of(kDigits), rest_.size());
  }

  bool Skip(std::string_view word) {
    const bool matches = rest_.starts_with(word);
    rest_.remove_prefix(matches ? word.size() : 0);
    return matches;
  }
  std::string_view TakeAll(std::string_view characters) {
    const std::string_view taken = rest_.substr(0, rest_.find_first_not_of(characters));
    rest_.remove_prefix(taken.size());
    return taken;
  }
  std::int64_t TakeNumber(std::size_t digits_min, std::size_t digits_max) {
    const std::size_t digits = std::min(digits_ahead(), digits_max);
    Require(digits >= digits_min);
    std::int64_t number = 0;
    for (const char digit : rest_.substr(0, digits)) {
      number = number * 10 + (digit - '0');
    }
    rest_.remove_prefix(digits);
    return number;
  }
  // Returns the thousandths of an optional fraction, rounded down.
  std::int64_t TakeFraction() {
    if (!Skip(".") && !Skip(",")) {
      return 0;
    }
    Require(digits_ahead() > 0);
    const std::string digits = std::string(TakeAll(kDigits)) + "000";
    return TimeScanner(digits).TakeNumber(3, 3);
  }

 private:
  static constexpr std::string_view kDigits = "0123456789";

  std::string_view rest_;
  bool is_valid_ = true;
};

}  // namespace firn::text
