// SPDX-License-Identifier: Apache-2.0
#include "base/elapsed_time.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

namespace firn::elapsed_time_test {
namespace {

using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace): for tests.
using std::chrono::days;
using std::chrono::milliseconds;

constexpr days kYear{365};

class Elapsed : public testing::Test {
 protected:
  Elapsed() {
    clock_.Advance(5 * kYear);
    Create();
  }

  void Create() {
    time_.emplace(clock_);
    start_ = time_->Now();
  }
  // The record is stored before the machine goes down, and `step` happens while it is down.
  void Reboot(milliseconds downtime, milliseconds step = {}, bool is_synchronized = false) {
    const std::string stored = Encode(time_->Record());
    clock_.Advance(downtime);
    clock_.Reboot();
    clock_.StepWall(step);
    clock_.set_synchronized(is_synchronized);
    time_.emplace(clock_, DecodeTimeRecord(stored).value());
  }
  milliseconds ForReads() { return time_->Now() - start_; }
  milliseconds Confirmed() { return time_->ConfirmedNow() - start_; }

  ManualClock clock_;
  std::optional<ElapsedTime> time_;
  milliseconds start_{0};
};

TEST_F(Elapsed, AStepChangesOnlyTheOffset) {
  for (const milliseconds step : {milliseconds(kYear), milliseconds(-kYear), 501ms}) {
    const milliseconds before = ForReads();
    clock_.StepWall(step);
    clock_.Advance(1h);
    EXPECT_EQ(time_->Read().offset, step);
    EXPECT_EQ(ForReads(), before + 1h);
    EXPECT_EQ(Confirmed(), before + 1h);
    clock_.StepWall(-step);
    EXPECT_EQ(time_->Read().offset, 0ms);
  }
}

TEST_F(Elapsed, CountsTheTimeBetweenProcessesOfOneBoot) {
  const TimeRecord stored = time_->Record();
  clock_.Advance(3h);
  clock_.StepWall(kYear);
  time_.emplace(clock_, stored);
  EXPECT_EQ(ForReads(), 3h);
  EXPECT_EQ(Confirmed(), 3h);
}

TEST_F(Elapsed, FollowsASlewWithoutAnOffset) {
  for (const milliseconds slew : {50ms, -50ms}) {
    for (int round = 0; round < 1000; ++round) {
      clock_.Advance(100s);
      clock_.StepWall(slew);
      ASSERT_EQ(time_->ConfirmedNow(), clock_.UnixNow());
      ASSERT_EQ(time_->Read().offset, 0ms);
    }
  }
}

TEST_F(Elapsed, DoesNotTakeManySmallStepsForASlew) {
  for (int round = 0; round < 1000; ++round) {
    clock_.Advance(1s);
    clock_.StepWall(400ms);
    time_->Record();
  }
  EXPECT_LE(Confirmed(), 1001s);
}

TEST_F(Elapsed, ACorrectionWithdrawsTheGap) {
  Reboot(1h, kYear);
  clock_.Advance(days(29));
  EXPECT_EQ(ForReads(), kYear + days(29) + 1h);
  EXPECT_EQ(Confirmed(), days(29));
  clock_.StepWall(-kYear);
  EXPECT_EQ(ForReads(), days(29) + 1h);
  EXPECT_EQ(time_->Read().offset, 0ms);
}

TEST_F(Elapsed, ACorrectionDuringAnotherRebootWithdrawsTheGap) {
  Reboot(1h, kYear);
  Reboot(1h, -kYear);
  EXPECT_EQ(ForReads(), 2h);
}

TEST_F(Elapsed, UndoingAStepForwardLeavesTheGap) {
  Reboot(1h);
  clock_.StepWall(kYear);
  time_->Record();
  clock_.StepWall(-kYear);
  EXPECT_EQ(ForReads(), 1h);
}

TEST_F(Elapsed, TheKernelConfirmsAGapAfterCorrectingIt) {
  clock_.set_synchronized(true);
  Reboot(1h, kYear);
  EXPECT_EQ(Confirmed(), 0ms);
  clock_.StepWall(-kYear);
  clock_.set_synchronized(true);
  EXPECT_EQ(Confirmed(), 1h);
}

TEST_F(Elapsed, AWitnessConfirmsNoGapWhoseStartHadNone) {
  clock_.StepWall(-kYear);
  Create();
  Reboot(1h, kYear, /*is_synchronized=*/true);
  EXPECT_EQ(Confirmed(), 0ms);
  Reboot(2h, {}, /*is_synchronized=*/true);
  EXPECT_EQ(Confirmed(), 2h);
  time_->ConfirmGap();
  EXPECT_EQ(Confirmed(), kYear + 3h);
}

TEST_F(Elapsed, AnotherMachineIsAWitnessOnlyIfItAgrees) {
  time_->NoteWitness(clock_.UnixNow());
  Reboot(1h);
  time_->NoteWitness(clock_.UnixNow() - 10min);
  EXPECT_EQ(Confirmed(), 0ms);
  time_->NoteWitness(clock_.UnixNow() - 1s);
  EXPECT_EQ(Confirmed(), 1h);
}

TEST_F(Elapsed, ABootWithoutABatteryAddsNoTime) {
  for (const bool sees_correction : {true, false}) {
    for (const days behind : {kYear, 54 * kYear}) {
      Create();
      Reboot(1h, -behind);
      clock_.Advance(1min);
      if (sees_correction) {
        clock_.StepWall(behind);
      }
      Reboot(2h, sees_correction ? days(0) : behind);
      EXPECT_EQ(ForReads(), sees_correction ? 2h + 1min : 1min);
    }
  }
}

TEST_F(Elapsed, AClockThatWasNeverSetMeasuresNoGap) {
  clock_.StepWall(-54 * kYear);
  Create();
  Reboot(1h, 54 * kYear);
  EXPECT_EQ(ForReads(), 0ms);
}

TEST_F(Elapsed, AStepBackThatARebootUndoesIsNoDowntime) {
  clock_.StepWall(-kYear);
  Reboot(1h, kYear);
  EXPECT_EQ(ForReads(), 1h);
  EXPECT_EQ(time_->Read().offset, 0ms);
}

TEST_F(Elapsed, AGapStandsWithoutAWitnessEvenIfNoTimeIsEverSeenToPass) {
  for (int day = 1; day <= 365; ++day) {
    Reboot(days(1));
    ASSERT_LE(Confirmed(), std::max(days(day) - kGapStandsAfter, days(0)));
    ASSERT_GE(Confirmed(), days(day) - 2 * kGapStandsAfter);
  }
}

TEST_F(Elapsed, AFewWrongBootsMakeNoGapStand) {
  for (int boot = 0; boot < 20; ++boot) {
    Reboot(1min, kYear);
  }
  EXPECT_EQ(Confirmed(), 0ms);
}

TEST_F(Elapsed, DataWithoutARecordHasTheWallClocksTime) {
  for (const milliseconds confirmed : {0ms, clock_.UnixNow() - 1h}) {
    clock_.set_synchronized(false);
    time_.emplace(clock_, TimeRecord::OfWallTime(confirmed));
    EXPECT_EQ(time_->Now(), clock_.UnixNow());
    EXPECT_LE(time_->ConfirmedNow(), clock_.UnixNow() - 1h);
    clock_.set_synchronized(true);
    EXPECT_EQ(time_->ConfirmedNow(), clock_.UnixNow());
  }
}

TEST_F(Elapsed, RejectsAnIllegalRecord) {
  const TimeRecord legal = time_->Record();
  EXPECT_EQ(DecodeTimeRecord(Encode(legal)), legal);
  EXPECT_FALSE(DecodeTimeRecord(Encode(legal).substr(1)));
  EXPECT_FALSE(DecodeTimeRecord(Encode({.gap = -1ms})));
  EXPECT_FALSE(DecodeTimeRecord(Encode({.offset = milliseconds::min()})));
  EXPECT_FALSE(DecodeTimeRecord(Encode({.standing_gap = 1ms})));
}

TEST(ElapsedOnThisMachine, NeverGoesBackAndHasNoOffset) {
  const MonotonicClock clock;
  EXPECT_NE(clock.BootId(), 0u);
  ElapsedTime time(clock);
  milliseconds last = time.Now();
  for (int round = 0; round < 10'000; ++round) {
    time.Continue(time.Record());
    const ElapsedTime::Moment moment = time.Read();
    ASSERT_GE(moment.now, last);
    ASSERT_EQ(moment.offset, 0ms);
    last = moment.now;
  }
}

}  // namespace
}  // namespace firn::elapsed_time_test
