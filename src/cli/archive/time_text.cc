// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/time_text.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "archive/history.h"
#include "base/check.h"
#include "base/list_items.h"
#include "base/saved_text.h"

namespace firn::cli {
namespace {

using std::chrono::milliseconds;

constexpr std::string_view kDigits = "0123456789";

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
  std::string_view rest_;
  bool is_valid_ = true;
};

// Removes what copying from a document adds.
std::string NormalizeTime(std::string_view saved) {
  std::string text = DecodeSavedText(saved);
  constexpr std::pair<std::string_view, std::string_view> kReplacements[] = {
      {"\xc2\xa0", " "}, {"\xe2\x80\xaf", " "}, {"\t", " "}, {"  ", " "}, {"\xe2\x88\x92", "-"}};
  for (const auto& [from, to] : kReplacements) {
    for (std::size_t at = 0; (at = text.find(from)) != std::string::npos;) {
      text.replace(at, from.size(), to);
    }
  }
  constexpr std::string_view kPadding = " \r\n'\"";
  text.erase(text.find_last_not_of(kPadding) + 1);
  text.erase(0, text.find_first_not_of(kPadding));
  for (char& c : text) {
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return text;
}

// Returns 0 for an unknown unit.
std::int64_t SecondsPer(std::string_view unit) {
  constexpr std::pair<std::string_view, std::int64_t> kUnits[] = {{"s,sec,secs,second,seconds", 1},
                                                                  {"m,min,mins,minute,minutes", 60},
                                                                  {"h,hr,hrs,hour,hours", 3'600},
                                                                  {"d,day,days", 86'400},
                                                                  {"w,week,weeks", 604'800}};
  for (const auto& [names, seconds] : kUnits) {
    if (const auto items = ListItems(names); std::ranges::count(items, unit) > 0) {
      return seconds;
    }
  }
  return 0;
}

std::optional<milliseconds> ReadAge(std::string_view text) {
  constexpr int kTermsMax = 5;
  TimeScanner in(text.ends_with("ago") ? text.substr(0, text.size() - 3) : text);
  in.Skip("-");
  milliseconds age{0};
  int terms = 0;
  do {
    const std::int64_t whole = in.TakeNumber(1, 7);
    in.Require(!in.Skip(","));  // It may separate thousands.
    const std::int64_t thousandths = whole * 1000 + in.TakeFraction();
    in.Skip(" ");
    const std::int64_t unit = SecondsPer(in.TakeAll("abcdefghijklmnopqrstuvwxyz"));
    in.Require(unit != 0);
    in.Skip(" ");
    age += milliseconds(thousandths * unit);
  } while (in.digits_ahead() > 0 && ++terms < kTermsMax);
  return in.is_complete() ? std::optional(age) : std::nullopt;
}

struct CivilTime {
  std::optional<std::chrono::year_month_day> date{};  // Empty for today.
  milliseconds of_day{0};
  std::optional<std::chrono::minutes> offset{};  // From UTC. Empty for local time.
};

// The year comes first, because other orders are ambiguous.
std::chrono::year_month_day TakeDate(TimeScanner& in) {
  const auto year = static_cast<int>(in.TakeNumber(4, 4));
  const auto take_part = [&in] {
    const bool is_separated = in.Skip("-") || in.Skip("/");
    return static_cast<unsigned>(in.TakeNumber(is_separated ? 1 : 2, 2));
  };
  const std::chrono::month month(take_part());
  const auto date = std::chrono::year(year) / month / std::chrono::day(take_part());
  in.Require(date.ok());
  return date;
}

milliseconds TakeTimeOfDay(TimeScanner& in) {
  const std::int64_t hour = in.TakeNumber(1, 2);
  in.Skip(":");
  const std::int64_t minute = in.TakeNumber(2, 2);
  std::int64_t thousandths = 0;
  if (in.Skip(":") || in.digits_ahead() > 0) {
    thousandths = in.TakeNumber(2, 2) * 1000;
    thousandths += in.TakeFraction();
  }
  in.Require(hour < 24 && minute < 60 && thousandths < 61'000);
  return milliseconds((hour * 60 + minute) * 60'000 + thousandths);
}

// "z", "utc", "+01:00", "gmt+1", or Go's "+0000 utc".
std::optional<std::chrono::minutes> TakeZone(TimeScanner& in) {
  in.Skip(" ");
  const bool is_utc = in.Skip("z") || in.Skip("utc") || in.Skip("gmt");
  const int sign = in.Skip("+") ? 1 : in.Skip("-") ? -1 : 0;
  if (sign == 0) {
    return is_utc ? std::optional(std::chrono::minutes(0)) : std::nullopt;
  }
  const std::int64_t hours = in.TakeNumber(1, 2);
  const std::int64_t minutes = in.Skip(":") || in.digits_ahead() > 0 ? in.TakeNumber(2, 2) : 0;
  in.Require(hours < 24 && minutes < 60);
  in.Skip(" utc");
  return std::chrono::minutes(sign * (hours * 60 + minutes));
}

std::optional<CivilTime> ReadCivilTime(std::string_view text) {
  TimeScanner in(text);
  CivilTime time;
  if (in.digits_ahead() > 2) {
    time.date = TakeDate(in);
  } else {
    in.Require(text.find(':') <= 2);
  }
  if (!time.date || ((in.Skip("t") || in.Skip(" ")) && in.digits_ahead() > 0)) {
    time.of_day = TakeTimeOfDay(in);
  }
  time.offset = TakeZone(in);
  return in.is_complete() ? std::optional(time) : std::nullopt;
}

std::chrono::seconds LocalOffsetAt(ArchiveTime time) {
  const std::time_t seconds =
      std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
  std::tm parts{};
  ::tzset();
  ::localtime_r(&seconds, &parts);
  return std::chrono::seconds(parts.tm_gmtoff);
}

// Returns nothing if the local clock shows this time twice or never.
std::optional<ArchiveTime> ResolveCivilTime(const CivilTime& time, ArchiveTime now) {
  using std::chrono::days;
  const std::chrono::seconds offset_now = time.offset ? *time.offset : LocalOffsetAt(now);
  const ArchiveTime as_utc =
      (time.date ? std::chrono::sys_days(*time.date) : std::chrono::floor<days>(now + offset_now)) +
      time.of_day;
  if (time.offset) {
    return as_utc - *time.offset;
  }
  std::set<ArchiveTime> matches;
  for (const ArchiveTime nearby : {as_utc - days(1), as_utc + days(1)}) {
    if (const auto offset = LocalOffsetAt(nearby); LocalOffsetAt(as_utc - offset) == offset) {
      matches.insert(as_utc - offset);
    }
  }
  return matches.size() == 1 ? std::optional(*matches.begin()) : std::nullopt;
}

Error BadTime(std::string_view text, const std::string& what) {
  return {ErrorCode::kInvalidArgument, "'" + std::string(text) + "' " + what};
}

Result<ArchiveTime> ParseAnyTime(std::string_view typed, ArchiveTime now) {
  const std::string text = NormalizeTime(typed);
  if (text == "now") {
    return now;
  }
  if (TimeScanner in(text); in.Skip("@")) {
    const std::int64_t seconds = in.TakeNumber(1, 11);
    if (const milliseconds since(seconds * 1000 + in.TakeFraction()); in.is_complete()) {
      return ArchiveTime(since);
    }
  }
  if (const std::optional<milliseconds> age = ReadAge(text)) {
    return now - *age;
  }
  const std::optional<CivilTime> civil = ReadCivilTime(text);
  if (!civil) {
    return BadTime(typed,
                   "is not a time: use '10m ago', '11:42', '2026-12-26 11:42:43', "
                   "2026-12-26T11:42:43+01:00 or @UNIX_SECONDS");
  }
  if (const std::optional<ArchiveTime> time = ResolveCivilTime(*civil, now)) {
    return *time;
  }
  return BadTime(typed,
                 "is skipped or repeated by a change of the clocks: add an offset, as +01:00");
}

}  // namespace

Result<ArchiveTime> ParsePastTime(std::string_view text, ArchiveTime now) {
  FIRN_TRY_ASSIGN(const ArchiveTime time, ParseAnyTime(text, now));
  if (time.time_since_epoch().count() < 0) {
    return BadTime(text, "is before 1970");
  }
  if (time > now) {
    return BadTime(text, "is in the future: it means " + DescribeTime(time.time_since_epoch()) +
                             ", and now is " + DescribeTime(now.time_since_epoch()));
  }
  return time;
}

}  // namespace firn::cli
