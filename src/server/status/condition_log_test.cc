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
}

}  // namespace
}  // namespace firn::server::condition_log_test
