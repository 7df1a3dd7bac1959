// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/write_controller.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

namespace firn::write_controller_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;
using std::chrono::seconds;

constexpr std::uint64_t kGiga = 1'000'000'000;
constexpr double kInitialSpeed = 64e6;

TableMeta TableOf(int level, std::uint64_t bytes) {
  TableMeta meta{.name = {.birth_level = level, .number = {1}}, .properties = {}};
  meta.properties.entry_count = 1;
  meta.properties.file_bytes = bytes;
  return meta;
}

// Compacts a table of `bytes` from `level` into the next.
CompactionPlan PlanOf(int level, std::uint64_t bytes) {
  VersionEdit edit;
  edit.added.push_back({.level = level, .table = TableOf(level, bytes)});
  return {.inputs = {{level, Version().Apply(edit, nullptr).value()->tables(level)}},
          .target_level = level + 1};
}

class WriteControllerTest : public testing::Test {
 protected:
  // Level 0 holds 2 GB without a backlog. With 5 GB more, writers get the speed of compactions.
  void SetLevel0(double bytes) { controller_.SetSizes({.bytes = {bytes}}); }
  void SetRate(double bytes_per_second) { SetLevel0(2e9 + 5e9 * kInitialSpeed / bytes_per_second); }

  // Charges a write at the current time, and then lets its delay pass.
  nanoseconds Write(std::uint64_t bytes) {
    const auto delay = controller_.Charge(bytes);
    clock_.Advance(delay ? delay->duration : nanoseconds(0));
    return delay ? delay->duration : nanoseconds(0);
  }
  double RateInMegabytes() { return 1e10 / static_cast<double>(Write(10'000'000).count()); }

  struct Pauses {
    int count = 0;
    nanoseconds longest{0};
  };
  static constexpr int kWrites = 50'000;
  Pauses PausesOf(std::uint64_t record_bytes, double bytes_per_second) {
    SetRate(bytes_per_second);
    clock_.Advance(seconds(1));
    Pauses pauses;
    for (int i = 0; i < kWrites; ++i) {
      const nanoseconds pause = Write(record_bytes);
      pauses.count += pause.count() > 0 ? 1 : 0;
      pauses.longest = std::max(pauses.longest, pause);
    }
    return pauses;
  }

  ManualClock clock_;
  WriteController controller_{{.level0_bytes_max = kGiga, .level1_bytes_max = 2 * kGiga}, clock_};
};

TEST_F(WriteControllerTest, DoesNotThrottleWithoutABacklog) {
  SetLevel0(2.1e9);
  EXPECT_TRUE(controller_.under_pressure());
  SetLevel0(2e9);
  EXPECT_FALSE(controller_.under_pressure());
  EXPECT_FALSE(controller_.Charge(kGiga));
}

TEST_F(WriteControllerTest, RateIsInverseToTheBacklog) {
  SetLevel0(4.5e9);
  EXPECT_NEAR(RateInMegabytes(), 128, 1);
  SetLevel0(7e9);
  EXPECT_NEAR(RateInMegabytes(), 64, 1);
}

TEST_F(WriteControllerTest, WritersKeepAQuarterOfTheSustainableRate) {
  controller_.SetSizes({.level0_tables = 1e6});
  EXPECT_NEAR(RateInMegabytes(), 16, 1);
}

TEST_F(WriteControllerTest, SpeedsOfJobsSideBySideAddUpWhileTheyRun) {
  SetLevel0(7e9);
  std::deque<WriteController::Job> jobs;
  while (jobs.size() < 4) {
    jobs.emplace_back(controller_, PlanOf(3, 100 * kGiga));
  }
  for (int second = 0; second < 200; ++second) {
    clock_.Advance(seconds(1));
    for (WriteController::Job& job : jobs) {
      job.NoteRead(50'000'000);
    }
  }
  EXPECT_NEAR(RateInMegabytes(), 200, 5);
}

TEST_F(WriteControllerTest, TimeWithoutJobsOrWithoutABacklogDoesNotLowerTheSpeed) {
  {
    WriteController::Job resting(controller_, PlanOf(0, kGiga));
    clock_.Advance(seconds(1000));
    resting.NoteRead(1000);
  }
  SetLevel0(7e9);
  clock_.Advance(seconds(1000));
  const WriteController::Job job(controller_, PlanOf(0, kGiga));
  SetLevel0(7e9);
  EXPECT_NEAR(RateInMegabytes(), 64, 1);
}

TEST_F(WriteControllerTest, ProgressCountsUntilTheJobFails) {
  SetLevel0(4e9);
  {
    WriteController::Job job(controller_, PlanOf(0, 4 * kGiga));
    job.NoteRead(kGiga);
    EXPECT_TRUE(controller_.under_pressure());
    job.NoteRead(kGiga);
    EXPECT_FALSE(controller_.under_pressure());
  }
  EXPECT_TRUE(controller_.under_pressure());
}

TEST_F(WriteControllerTest, InstalledPartsCountOnce) {
  WriteController::Job job(controller_, PlanOf(0, 4 * kGiga));
  job.NoteRead(3 * kGiga);
  controller_.SetSizes({.bytes = {4e9, 5e9 + 3e9}});  // The part is in both levels.
  EXPECT_TRUE(controller_.under_pressure());
  VersionEdit part;
  part.added.push_back({.level = 1, .table = TableOf(1, 3 * kGiga)});
  job.NoteInstalled(part);
  EXPECT_FALSE(controller_.under_pressure());
}

TEST_F(WriteControllerTest, PacesAgainstFlushesOnlyWhileWritersOutrunThem) {
  controller_.NoteFlushed(seconds(1));
  controller_.NoteLastMemtable(100'000'000);
  EXPECT_FALSE(controller_.under_pressure());

  controller_.NoteFlushed(seconds(1));
  controller_.NoteStall();
  for (int flush = 0; flush < 3; ++flush) {  // Being paced counts like a stall.
    controller_.NoteLastMemtable(100'000'000);
    for (int write = 0; write < 10; ++write) {
      EXPECT_NEAR(RateInMegabytes(), 100 / 0.85, 1);
    }
    controller_.NoteFlushed(seconds(1));
    EXPECT_FALSE(controller_.under_pressure());
  }

  clock_.Advance(seconds(2));
  controller_.NoteLastMemtable(100'000'000);
  EXPECT_FALSE(controller_.under_pressure());
}

TEST_F(WriteControllerTest, SlowsWritersAsTheLastRoomShrinks) {
  controller_.NoteRoomLeft(0.9, 100'000'000);
  EXPECT_FALSE(controller_.under_pressure());  // No flush has been timed.
  controller_.NoteFlushed(seconds(1));
  for (const auto& [share, megabytes] : {std::pair(0.9, 90.0), {0.5, 50.0}, {0.01, 12.5}}) {
    controller_.NoteRoomLeft(share, 100'000'000);
    EXPECT_NEAR(RateInMegabytes(), megabytes, 1);
  }
  controller_.NoteFlushed(seconds(1));
  EXPECT_FALSE(controller_.under_pressure());
}

// A writer that obeys the delays gets the allowed rate, in steps of at most 20 ms.
TEST_F(WriteControllerTest, ThrottledWriterGetsAllowedRate) {
  SetRate(48e6);
  double bytes = 0;
  for (; clock_.Now() < seconds(10); bytes += 100'000) {
    ASSERT_LE(Write(100'000), milliseconds(20));
    clock_.Advance(nanoseconds(1000));
  }
  EXPECT_NEAR(bytes / 10, 48e6, 1e6);
}

TEST_F(WriteControllerTest, WriterThatOversleepsGetsAllowedRate) {
  SetRate(48e6);
  double bytes = 0;
  for (; clock_.Now() < seconds(10); bytes += 100'000) {
    clock_.Advance(milliseconds(Write(100'000).count() > 0 ? 5 : 0));
  }
  EXPECT_NEAR(bytes / 10, 48e6, 1e6);
}

TEST_F(WriteControllerTest, OneSlowFlushDoesNotSetThePace) {
  controller_.NoteFlushed(seconds(1));
  controller_.NoteFlushed(seconds(5));
  controller_.NoteStall();
  controller_.NoteLastMemtable(100'000'000);
  EXPECT_NEAR(RateInMegabytes(), 100 / 0.85, 1);
}

TEST_F(WriteControllerTest, PausesAreRareOrShort) {
  for (const std::uint64_t bytes : {100u, 400u, 1'000u, 4'000u, 100'000u}) {
    const Pauses pauses = PausesOf(bytes, 525e6);
    ASSERT_GT(pauses.count, 0);
    EXPECT_TRUE(pauses.count <= kWrites / 1000 || pauses.longest < milliseconds(1)) << bytes;
  }
}

TEST_F(WriteControllerTest, SmallRecordsPauseAtMostOncePerThousand) {
  for (const double rate : {87.5e6, 175e6, 525e6}) {
    for (const std::uint64_t bytes : {100u, 400u, 1'000u}) {
      const Pauses pauses = PausesOf(bytes, rate);
      EXPECT_GT(pauses.count, 0);
      EXPECT_LE(pauses.count, kWrites / 1000) << bytes << " at " << rate;
      EXPECT_LE(pauses.longest, milliseconds(rate < 175e6 ? 20 : 13));
    }
  }
}

TEST_F(WriteControllerTest, LargeRecordsPauseBriefly) {
  for (const std::uint64_t bytes : {10'000u, 100'000u}) {
    const Pauses pauses = PausesOf(bytes, 525e6);
    EXPECT_GT(pauses.count, kWrites / 1000);
    EXPECT_LT(pauses.longest, milliseconds(1));
  }
}

TEST_F(WriteControllerTest, HugeRecordCanExceedLongestPause) {
  SetRate(48e6);
  for (int i = 0; i < 10; ++i) {
    EXPECT_NEAR(static_cast<double>(Write(4'800'000).count()), 100e6, 1e5);
  }
}

TEST_F(WriteControllerTest, WriterOnACoarseTimerGetsTheAllowedRate) {
  EXPECT_FALSE(controller_.ChargeInBursts(1 << 30));
  SetRate(48e6);
  double written = 0;
  nanoseconds resume_at{0};
  for (; clock_.Now() < seconds(10); clock_.Advance(milliseconds(50))) {
    for (; clock_.Now() >= resume_at; written += 64'000) {
      if (const auto delay = controller_.ChargeInBursts(64'000)) {
        resume_at = clock_.Now() + delay->duration;
      }
    }
  }
  EXPECT_NEAR(written / 10, 48e6, 1e6);
}

}  // namespace
}  // namespace firn::write_controller_test
