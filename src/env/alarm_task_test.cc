// SPDX-License-Identifier: Apache-2.0
#include "env/alarm_task.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "env/testing/stepped_scheduler.h"
#include "env/thread_scheduler.h"

namespace firn::alarm_task_test {
namespace {

using namespace std::chrono_literals;
using Times = std::vector<std::chrono::nanoseconds>;

constexpr Lane kLane{"test"};

class StartedAlarmTask : public testing::Test {
 protected:
  void SetUp() override { task_.Start(1s); }
  void TearDown() override { task_.Stop(); }

  Times RunsIn(std::chrono::nanoseconds time) {
    scheduler_.Advance(time);
    return std::exchange(runs_, {});
  }
  std::chrono::nanoseconds Run() {
    runs_.push_back(scheduler_.clock().Now());
    if (runs_.back() == wakes_at_) {
      alarm_.Wake();
    }
    return runs_.back() < due_ ? due_ : Alarm::kNever;
  }

  SteppedScheduler scheduler_{1};
  Times runs_;
  std::chrono::nanoseconds due_{0};
  std::chrono::nanoseconds wakes_at_{0};
  Alarm alarm_;
  AlarmTask task_{scheduler_, kLane, alarm_, [this] { return Run(); }};
};

TEST_F(StartedAlarmTask, SleepsUntilWoken) {
  EXPECT_EQ(RunsIn(100s), (Times{1s, 2s}));
  alarm_.Wake();
  EXPECT_EQ(RunsIn(500ms), Times{});
  alarm_.Wake();
  EXPECT_EQ(RunsIn(100s), (Times{101s, 102s}));
}

TEST_F(StartedAlarmTask, RunsOnceAtItsDueTime) {
  due_ = 50s;
  EXPECT_EQ(RunsIn(10s), (Times{1s, 2s}));
  alarm_.Wake();
  EXPECT_EQ(RunsIn(1h), (Times{11s, 12s, 50s}));
}

TEST_F(StartedAlarmTask, KeepsAWakeUpDuringItsLastRun) {
  wakes_at_ = 2s;
  EXPECT_EQ(RunsIn(1h), (Times{1s, 2s, 3s, 4s}));
}

TEST_F(StartedAlarmTask, KeepsAWakeUpDuringARunThatWasDue) {
  due_ = wakes_at_ = 50s;
  EXPECT_EQ(RunsIn(1h), (Times{1s, 2s, 50s, 51s, 52s}));
}

TEST_F(StartedAlarmTask, StaysStopped) {
  due_ = 50s;
  RunsIn(10s);
  task_.Stop();
  alarm_.Wake();
  task_.Start(1s);
  EXPECT_EQ(RunsIn(1h), Times{});
}

// Each wake-up races with the end of the run after which the task falls asleep.
TEST(AlarmTaskOnThreads, LosesNoWakeUp) {
  const auto scheduler = MakeThreadScheduler();
  std::atomic<int> written{0};
  std::atomic<int> seen{0};
  Alarm alarm;
  AlarmTask task(*scheduler, kLane, alarm, [&] {
    if (!task.was_woken()) {
      seen = written.load();
      seen.notify_one();
    }
    return Alarm::kNever;
  });
  task.Start(20us);
  for (int round = 0; round < 100; ++round) {
    ++written;
    alarm.Wake();
    seen.wait(round);
  }
  task.Stop();
  EXPECT_EQ(seen, written);
}

}  // namespace
}  // namespace firn::alarm_task_test
