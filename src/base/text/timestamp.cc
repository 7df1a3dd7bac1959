// SPDX-License-Identifier: Apache-2.0
#include "base/text/timestamp.h"

#include <array>
#include <cstdint>
#include <ctime>

#include "base/text/ascii.h"
#include "base/text/time_scanner.h"

namespace firn::text {

namespace {

using std::chrono::milliseconds;

std::tm UtcFieldsOf(milliseconds unix_time) {
  const std::time_t seconds = std::chrono::floor<std::chrono::seconds>(unix_time).count();
  std::tm fields{};
  ::gmtime_r(&seconds, &fields);
  return fields;
}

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

}  // namespace

std::string Timestamp(milliseconds unix_time) {
  const std::tm fields = UtcFieldsOf(unix_time);
  const milliseconds fraction = unix_time - std::chrono::floor<std::chrono::seconds>(unix_time);
  std::array<char, 64> text{};
  return std::string(text.data(), std::strftime(text.data(), text.size(), "%FT%T.", &fields)) +
         std::to_string(1000 + fraction.count()).substr(1) + "Z";
}

std::string HttpDate(milliseconds unix_time) {
  const std::tm fields = UtcFieldsOf(unix_time);
  std::array<char, 64> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%a, %d %b %Y %T GMT", &fields)};
}

std::optional<CivilTime> ParseCivilTime(std::string_view text) {
  const std::string lower = LowerCase(text);
  TimeScanner in(lower);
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

std::optional<milliseconds> ParseTimestamp(std::string_view text) {
  const std::optional<CivilTime> time = ParseCivilTime(text);
  if (!time || !time->date || !time->offset) {
    return std::nullopt;
  }
  return std::chrono::sys_days(*time->date).time_since_epoch() + time->of_day - *time->offset;
}

}  // namespace firn::text
