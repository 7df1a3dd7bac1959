// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/time_text.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/duration.h"
#include "base/saved_text.h"
#include "base/text/ascii.h"
#include "base/text/time_scanner.h"
#include "base/text/timestamp.h"

namespace firn::cli {
namespace {

using std::chrono::milliseconds;
using text::CivilTime;
using text::TimeScanner;

// Removes what copying from a document adds.
std::string NormalizeTime(std::string_view saved) {
  std::string text(saved);
  constexpr std::pair<std::string_view, std::string_view> kReplacements[] = {
      {kByteOrderMark, ""}, {"\xc2\xa0", " "}, {"\xe2\x80\xaf", " "},
      {"\t", " "},          {"  ", " "},       {"\xe2\x88\x92", "-"}};
  for (const auto& [from, to] : kReplacements) {
    for (std::size_t at = 0; (at = text.find(from)) != std::string::npos;) {
      text.replace(at, from.size(), to);
    }
  }
  return text::LowerCase(text::Trim(text, " \r\n'\""));
}

std::optional<milliseconds> ReadAge(std::string_view text) {
  constexpr milliseconds kAgeMax{9'000'000'000'000'000};  // Fits in 64 bits as microseconds.
  text.remove_suffix(text.ends_with("ago") ? 3 : 0);
  text.remove_prefix(text.starts_with('-') ? 1 : 0);
  return ParseDuration(text, DurationSyntax::kStandard, kAgeMax);
}

std::chrono::seconds LocalOffsetAt(ArchiveTime time) {
  const std::time_t seconds =
      std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
  std::tm parts{};
  ::tzset();
  ::localtime_r(&seconds, &parts);
  return std::chrono::seconds(parts.tm_gmtoff);
}

// Returns the value of TZ if it is neither a zone's file nor a rule such as CET-1. The C library
// would take it for UTC.
std::optional<std::string> UnknownLocalZone() {
  const char* const setting = std::getenv("TZ");
  std::string name = setting == nullptr ? "" : setting;
  name.erase(0, name.starts_with(':') ? 1 : 0);
  if (name.empty() || name == "UTC" || name == "GMT" || name == "Etc/UTC") {
    return std::nullopt;
  }
  const std::size_t offset = name.find_first_of("+-0123456789");
  const bool is_rule = offset != std::string::npos && offset < name.find_first_of("/_ ") &&
                       (offset >= 3 || name.starts_with('<'));
  const char* const folder = std::getenv("TZDIR");
  std::error_code ignored;
  const bool is_file = std::filesystem::is_regular_file(
      std::filesystem::path(folder != nullptr && *folder != 0 ? folder : "/usr/share/zoneinfo") /
          name,
      ignored);
  return is_rule || is_file ? std::nullopt : std::optional(name);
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

// `time` is what `text` means without the decimals after the third.
ClockTick TickOfText(ArchiveTime time, std::string_view text) {
  TimeScanner in(text.substr(std::min(text.find_first_of(".,"), text.size())));
  if (!(in.Skip(".") || in.Skip(",")) || in.digits_ahead() <= 3) {
    return ClockTick::Of(time);
  }
  const std::string rest = std::string(in.TakeAll("0123456789").substr(3)) + "00";
  return ClockTick::Of(time.time_since_epoch() + StampTime(TimeScanner(rest).TakeNumber(3, 3)));
}

Result<ClockTick> ParseAnyTime(std::string_view typed, ArchiveTime now) {
  const std::string text = NormalizeTime(typed);
  if (text == "now") {
    return ClockTick::Of(now);
  }
  if (TimeScanner in(text); in.Skip("@")) {
    const std::int64_t seconds = in.TakeNumber(1, 11);
    if (const milliseconds since(seconds * 1000 + in.TakeFraction()); in.is_complete()) {
      return TickOfText(ArchiveTime(since), text);
    }
  }
  if (const std::optional<milliseconds> age = ReadAge(text)) {
    return ClockTick::Of(now - *age);
  }
  const std::optional<CivilTime> civil = text::ParseCivilTime(text);
  if (!civil) {
    return BadTime(typed,
                   "is not a time: use '10m ago', '11:42', '2026-12-26 11:42:43', "
                   "2026-12-26T11:42:43+01:00 or @UNIX_SECONDS");
  }
  if (const std::optional<std::string> zone = UnknownLocalZone(); zone && !civil->offset) {
    return BadTime(typed, "is a local time, but this system does not know the zone '" + *zone +
                              "' that TZ names: add an offset, as +01:00, or correct TZ");
  }
  if (const std::optional<ArchiveTime> time = ResolveCivilTime(*civil, now)) {
    return TickOfText(*time, text);
  }
  return BadTime(typed,
                 "is skipped or repeated by a change of the clocks: add an offset, as +01:00");
}

}  // namespace

Result<ClockTick> ParsePastTime(std::string_view text, ArchiveTime now) {
  FIRN_TRY_ASSIGN(const ClockTick time, ParseAnyTime(text, now));
  if (time.first.count() < 0) {
    return BadTime(text, "is before 1970");
  }
  if (MillisecondOf(time.first) > now) {
    return BadTime(text, "is in the future: it means " + time.Describe() + ", and now is " +
                             text::Timestamp(now.time_since_epoch()));
  }
  return time;
}

}  // namespace firn::cli
