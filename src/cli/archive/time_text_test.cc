// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/time_text.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace firn::cli::time_text_test {
namespace {

// At 2026-12-26T12:00:00Z, in Berlin.
std::string Parsed(std::string_view text, const char* zone = "CET-1CEST,M3.5.0,M10.5.0/3") {
  ::setenv("TZ", zone, 1);
  const ArchiveTime now =
      std::chrono::sys_days(std::chrono::year(2026) / 12 / 26) + std::chrono::hours(12);
  const Result<ClockTick> time = ParsePastTime(text, now);
  return time ? time->Describe() : time.error().context;
}

TEST(TimeText, ReadsOneMomentInManySpellings) {
  for (const char* text : {"2026-12-26T10:30:00Z",
                           "2026-12-26t10:30z",
                           "2026-12-26 10:30:00 UTC",
                           "2026-12-26T11:30:00+01:00",
                           "2026-12-26 05:00-0530",
                           "2026-12-26 12:30 GMT+2",
                           "2026-12-26 10:30:00.000 +0000 UTC",
                           "20261226T103000Z",
                           "2026/12/26 11:30",
                           "2026-12-26  11:30:00",
                           "11:30",
                           "10:30Z",
                           "@1798281000",
                           "90m ago",
                           "1h30m ago",
                           "1.5h",
                           "-90m",
                           "1 hour 30 Minutes ago",
                           "5400s ago",
                           "5400000ms ago",
                           "90m 0d ago",
                           " '90m ago'\r\n",
                           "\uFEFF11:30",
                           "90\xc2\xa0min ago"}) {
    EXPECT_EQ(Parsed(text), "2026-12-26T10:30:00.000Z") << text;
  }
}

TEST(TimeText, KeepsMicrosecondsAndFollowsTheLocalZone) {
  EXPECT_EQ(Parsed("2026-12-26T10:30:00.1239Z"), "2026-12-26T10:30:00.123900Z");
  EXPECT_EQ(Parsed("2026-12-26 10:30:00.000000123 +0000 UTC"), "2026-12-26T10:30:00.000000Z");
  EXPECT_EQ(Parsed("@1798281000,001002999"), "2026-12-26T10:30:00.001002Z");
  EXPECT_EQ(Parsed("2026-12-26 10:30:00,5Z"), "2026-12-26T10:30:00.500Z");
  EXPECT_EQ(Parsed("2026-7-1 12:00"), "2026-07-01T10:00:00.000Z");
  EXPECT_EQ(Parsed("2026-12-26"), "2026-12-25T23:00:00.000Z");
  EXPECT_EQ(Parsed("2 days ago"), "2026-12-24T12:00:00.000Z");
  EXPECT_EQ(Parsed("now"), "2026-12-26T12:00:00.000Z");
}

TEST(TimeText, RefusesALocalTimeInAnUnknownZone) {
  for (const char* zone : {"Europe/Berln", ":Berlin", "Etc/GMT+33", "/nowhere", "Pacific"}) {
    EXPECT_NE(Parsed("10:30", zone).find("does not know the zone"), std::string::npos) << zone;
    EXPECT_EQ(Parsed("10:30Z", zone), "2026-12-26T10:30:00.000Z") << zone;
  }
  for (const char* zone : {"", "UTC", "UTC0", "<+00>0"}) {
    EXPECT_EQ(Parsed("10:30", zone), "2026-12-26T10:30:00.000Z") << zone;
  }
}

TEST(TimeText, RefusesToGuess) {
  for (const char* text :
       {"", "ago", "10", "10 ago", "1130", "1798281000", "01/02/2026 10:30", "26.12.2026 10:30",
        "2026-02-30", "2026-12-26 24:00", "2026-12-26 10", "2026-12-26 10:30 PM",
        "2026-12-26 10:30 CET", "1 month ago", "1,000s ago", "@1798281000000", "in 10m"}) {
    EXPECT_NE(Parsed(text).find("is not a time"), std::string::npos) << text;
  }
  EXPECT_NE(Parsed("2026-10-25 02:30").find("add an offset"), std::string::npos);
  EXPECT_NE(Parsed("2026-03-29 02:30").find("add an offset"), std::string::npos);
  EXPECT_NE(Parsed("13:01").find("is in the future"), std::string::npos);
  EXPECT_NE(Parsed("9999999w ago").find("before 1970"), std::string::npos);
}

}  // namespace
}  // namespace firn::cli::time_text_test
