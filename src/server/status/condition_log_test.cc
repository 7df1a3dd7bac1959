// SPDX-License-Identifier: Apache-2.0
#include "server/status/condition_log.h"

#include <gtest/gtest.h>

#include <string>

namespace firn::server::condition_log_test {
namespace {

TEST(ConditionLog, LogsEachRepairOnceEvenIfNoPollSawTheDamage) {
  const ManualClock clock;
  ConditionDetector detector(clock);
  const ConditionLog log{"data", [] { return std::size_t{1024}; }};
  ReplicaStatus status;
  const auto poll = [&] {
    testing::internal::CaptureStderr();
    log.Write(detector.NoteStatus(status));
    return testing::internal::GetCapturedStderr();
  };
  status.store_repairs = {.count = 1, .last_damage = "L0_006.sst"};
  std::string lines = poll();
  EXPECT_NE(lines.find("repair finished", lines.find("L0_006.sst")), std::string::npos) << lines;
  EXPECT_EQ(poll().find("repair"), std::string::npos);

  status.store_damage = "L0_007.sst";
  EXPECT_NE(poll().find("L0_007.sst"), std::string::npos);
  status.store_damage.clear();
  status.store_repairs = {.count = 2, .last_damage = "L0_007.sst"};
  lines = poll();
  EXPECT_EQ(lines.find("repair needed"), std::string::npos) << lines;
  EXPECT_NE(lines.find("repair finished"), std::string::npos) << lines;

  status.doubts = {.count = 1, .last_damage = "000008.wal"};
  lines = poll();
  EXPECT_NE(lines.find("repair finished", lines.find("000008.wal")), std::string::npos) << lines;
  EXPECT_EQ(poll().find("repair"), std::string::npos);

  status.doubt = "000009.wal";
  status.doubts = {.count = 2, .last_damage = status.doubt};
  lines = poll();
  EXPECT_NE(lines.find("000009.wal"), std::string::npos) << lines;
  EXPECT_EQ(lines.find('\n'), lines.size() - 1) << lines;
  status.doubt.clear();
  EXPECT_NE(poll().find("repair finished"), std::string::npos);
}

TEST(ConditionLog, LogsADriftingClockOnceAndThenItsEnd) {
  const ManualClock clock;
  ConditionDetector detector(clock);
  const auto lines_at = [&detector](int error_ms) {
    ReplicaStatus status;
    status.clock.own_error = std::chrono::milliseconds(error_ms);
    testing::internal::CaptureStderr();
    ConditionLog{"data", nullptr}.Write(detector.NoteStatus(status));
    return testing::internal::GetCapturedStderr();
  };
  EXPECT_EQ(lines_at(900), "");
  EXPECT_NE(lines_at(-5'000).find("5 s behind"), std::string::npos);
  for (const int error_ms : {-3'000, -900, -1'100}) {
    EXPECT_EQ(lines_at(error_ms), "");
  }
  EXPECT_NE(lines_at(0).find("clock problem ended"), std::string::npos);
}

}  // namespace
}  // namespace firn::server::condition_log_test
