// SPDX-License-Identifier: Apache-2.0
//
// Writes and parses dates and times. Moments count from the Unix epoch.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace firn::text {

// RFC 3339 in UTC: "2026-12-22T02:13:25.120Z".
std::string Timestamp(std::chrono::milliseconds unix_time);
// RFC 9110: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string HttpDate(std::chrono::milliseconds unix_time);

struct CivilTime {
  std::optional<std::chrono::year_month_day> date{};  // Empty for today.
  std::chrono::milliseconds of_day{0};
  std::optional<std::chrono::minutes> offset{};  // From UTC. Empty for local time.
};

// Parses RFC 3339 and its looser forms, in either case: "11:42", "2026/12/26 11:42:43 UTC".
std::optional<CivilTime> ParseCivilTime(std::string_view text);
// Like ParseCivilTime, but requires a date and a zone.
std::optional<std::chrono::milliseconds> ParseTimestamp(std::string_view text);

}  // namespace firn::text
