// SPDX-License-Identifier: Apache-2.0
#include "env/repeating_task.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "env/scheduler.h"
#include "env/testing/stepped_scheduler.h"

namespace firn::repeating_task_test {
namespace {

constexpr Lane kLane{"test"};

class RepeatingTaskThatCounts : public testing::Test {
 protected:
  SteppedScheduler scheduler_{1};
  int ran_ = 0;
  RepeatingTask task_{scheduler_, kLane, [this] { ++ran_; }};
};

TEST_F(RepeatingTaskThatCounts, CoalescesScheduleCalls) {
  task_.Schedule();
  task_.Schedule();
  EXPECT_EQ(ran_, 0);
  scheduler_.RunUntilIdle();
  EXPECT_EQ(ran_, 1);
  task_.Schedule();
  scheduler_.RunUntilIdle();
  EXPECT_EQ(ran_, 2);
}

TEST_F(RepeatingTaskThatCounts, IsNotScheduledAfterStop) {
  task_.Schedule();
  task_.Stop();
  EXPECT_EQ(scheduler_.pending(), 0u);
  task_.Schedule();
  EXPECT_EQ(scheduler_.pending(), 0u);
  EXPECT_EQ(ran_, 0);
}

TEST(RepeatingTask, RerunsIfScheduledWhileRunning) {
  SteppedScheduler scheduler(1);
  int ran = 0;
  std::function<void()> schedule;
  RepeatingTask task(scheduler, kLane, [&] {
    if (++ran < 3) {
      schedule();
    }
  });
  schedule = [&task] { task.Schedule(); };
  task.Schedule();
  scheduler.RunUntilIdle();
  EXPECT_EQ(ran, 3);
}

TEST(RepeatingTask, YieldsItsLaneBeforeRerunning) {
  SteppedScheduler scheduler(1);
  std::string order;
  std::function<void()> schedule;
  RepeatingTask task(
      scheduler, kLane,
      [&] {
        if (order.empty()) {
          scheduler.Submit(kLane, [&order] { order += " other"; });
          schedule();
        }
        order += " task";
      },
      RepeatingTask::Again::kBehindOthers);
  schedule = [&task] { task.Schedule(); };
  task.Schedule();
  scheduler.RunUntilIdle();
  EXPECT_EQ(order, " task other task");
  EXPECT_FALSE(task.is_scheduled());
}

}  // namespace
}  // namespace firn::repeating_task_test
