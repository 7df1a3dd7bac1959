// SPDX-License-Identifier: Apache-2.0
//
// Tests that an idle database sleeps, and that everything which needs upkeep wakes it (I-E31).
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "db/directory/directory.h"
#include "db/shared_resources.h"
#include "engine/engine_testing.h"
#include "engine/sleep_testing.h"
#include "firn/resources.h"

namespace firn::sleep_test {
namespace {

using namespace std::chrono_literals;

class Sleep : public testing::Test {
 protected:
  void Open() {
    options_.callbacks.event = [this](const Event& event) { events_.insert(event.kind); };
    options_.compression = Compression::kNone;
    test_.Open(options_).value();
    test_.Put("key", "value").value();
    engine().Flush().value();
    ASSERT_TRUE(FallAsleep(test_));
  }
  Engine& engine() { return test_.engine(); }
  EngineState& state() { return engine().core().state; }
  void RunFor(std::chrono::milliseconds time) {
    for (; time > 0ms; time -= 100ms) {
      test_.scheduler().Advance(100ms);
      test_.scheduler().RunUntilIdle();
    }
  }
  std::uint64_t TimersIn(std::chrono::minutes time) {
    const std::uint64_t before = test_.scheduler().timers_fired();
    RunFor(time);
    return test_.scheduler().timers_fired() - before;
  }
  void AddTableThatExpiresIn(std::chrono::seconds time) {
    WriteBatch batch;
    for (int i = 0; i < 100; ++i) {
      batch.Put(std::to_string(i), std::string(100, 'v'),
                std::chrono::system_clock::time_point(state().setup.UnixNow() + time));
    }
    test_.Write(batch).value();
    engine().Flush().value();
  }

  Options options_ = SmallOptions();
  std::set<Event::Kind> events_;
  TestEngine test_;
};

TEST_F(Sleep, OnlyPollsTheDiskOnceAMinute) {
  options_.resources = Resources::Make(8 << 20);
  Open();
  const Snapshot snapshot = engine().TakeSnapshot();
  const Iterator iterator = engine().NewIterator({});
  AddTableThatExpiresIn(24h);
  engine().SetScrub({.bytes_per_second = 1 << 30, .pause = 1h}).value();
  RunFor(10s);
  EXPECT_EQ(TimersIn(10min), 10u);
  EXPECT_EQ(engine().GetScrubStatus().passes, 1u);
  RunFor(50min);
  EXPECT_EQ(engine().GetScrubStatus().passes, 2u);
}

TEST_F(Sleep, ContinuesDuringGets) {
  Open();
  test_.Get("key").value();
  EXPECT_EQ(TimersIn(1min), 1u);
}

TEST_F(Sleep, SyncsWithinTheIntervalAfterAnyPause) {
  Open();
  for (auto pause = 0ms; pause < 500ms; pause += 10ms) {
    test_.scheduler().Advance(pause);
    test_.Put("key", "value").value();
    const std::uint64_t before = test_.files().Count(OperationKind::kSync);
    test_.scheduler().Advance(options_.sync_interval);
    EXPECT_GT(test_.files().Count(OperationKind::kSync), before) << pause.count();
  }
}

TEST_F(Sleep, MarksTheLogAfterALateSync) {
  options_.sync_interval = 0ms;
  Open();
  test_.Put("key", "value").value();
  ASSERT_TRUE(FallAsleep(test_));
  engine().Sync().value();
  ASSERT_TRUE(FallAsleep(test_));
  EXPECT_FALSE(NeedlessTicksFindWork(test_));
}

TEST_F(Sleep, EndsWithAWriteThatIsNeverSynced) {
  options_.sync_interval = 0ms;
  Open();
  AddTableThatExpiresIn(24h);
  ASSERT_TRUE(FallAsleep(test_));
  WriteBatch batch;
  batch.DeleteRange("0", "a");
  test_.Write(batch).value();
  ASSERT_TRUE(FallAsleep(test_));
  EXPECT_FALSE(NeedlessTicksFindWork(test_));
}

TEST_F(Sleep, EndsWhenASnapshotIsReleased) {
  Open();
  AddTableThatExpiresIn(24h);
  std::optional<Snapshot> snapshot = engine().TakeSnapshot();
  WriteBatch batch;
  batch.DeleteRange("0", "a");
  test_.Write(batch).value();
  engine().Flush().value();
  ASSERT_TRUE(FallAsleep(test_));
  ASSERT_GT(test_.EntriesInTables(), 100u);
  snapshot.reset();
  RunFor(1s);
  EXPECT_EQ(test_.EntriesInTables(), 1u);
}

TEST_F(Sleep, EndsWhenAnIteratorReleasesAMemtable) {
  options_.auto_compaction = false;
  Open();
  test_.Put("key", std::string(10'000, 'v')).value();
  std::optional<Iterator> iterator = engine().NewIterator({});
  engine().Flush().value();
  ASSERT_TRUE(FallAsleep(test_));
  iterator.reset();
  EXPECT_FALSE(state().setup.housekeeping->sleeps_until());
}

TEST_F(Sleep, EndsWhenADeadTableIsReleased) {
  Open();
  auto version = state().tree.version();
  test_.Put("key", "new").value();
  engine().CompactRange({}).value();
  ASSERT_TRUE(FallAsleep(test_));
  ASSERT_EQ(ListDirectory(test_.memory(), kTestDirectory)->tables.size(), 2u);
  version.reset();
  RunFor(100ms);
  EXPECT_EQ(ListDirectory(test_.memory(), kTestDirectory)->tables.size(), 1u);
}

TEST_F(Sleep, EndsWhenDataExpires) {
  Open();
  AddTableThatExpiresIn(90s);
  RunFor(89s);
  ASSERT_GT(test_.EntriesInTables(), 100u);
  RunFor(3s);
  EXPECT_EQ(test_.EntriesInTables(), 1u);
}

TEST_F(Sleep, StoresAStepOfTheWallClock) {
  Open();
  AddTableThatExpiresIn(24h);
  ASSERT_TRUE(FallAsleep(test_));
  test_.SetWallClockError(48h);
  RunFor(12min);
  EXPECT_GT(test_.EntriesInTables(), 100u);
  EXPECT_EQ(Superblock::Read(test_.memory(), kTestDirectory).value().time.value().offset, 48h);
}

TEST_F(Sleep, PollsANearlyFullDiskMoreOften) {
  Open();
  test_.files().LeaveFree(kTestDirectory, 0);
  EXPECT_GE(TimersIn(2min), 60u);
}

TEST_F(Sleep, ChecksTheDiskBeforeTheFirstPut) {
  options_ = Options();
  Open();
  test_.Put("large", std::string(2 << 20, 'v')).value();
  engine().Flush().value();
  ASSERT_TRUE(FallAsleep(test_));
  test_.files().LeaveFree(kTestDirectory, 0);
  const Result<void> put = test_.Put("key", "value");
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, ErrorCode::kNoSpace);
  RunFor(100ms);
  EXPECT_TRUE(events_.contains(Event::Kind::kNoSpace));
}

TEST_F(Sleep, EndsToReportDamage) {
  Open();
  state().tree.damage().NoteOther({ErrorCode::kCorruption, "a flipped bit"});
  RunFor(100ms);
  EXPECT_TRUE(events_.contains(Event::Kind::kDamaged));
}

TEST_F(Sleep, ResumesAfterAFailedSyncIsReported) {
  options_.sync_interval = 20s;
  Open();
  test_.Put("key", "value").value();
  test_.files().Plant({.kind = OperationKind::kSync, .name_part = ".wal"});
  RunFor(21s);
  EXPECT_TRUE(events_.contains(Event::Kind::kReadOnly));
  EXPECT_TRUE(FallAsleep(test_));
}

TEST_F(Sleep, EndsWhenGetsEarnSharedMemory) {
  options_.resources = Resources::Make(8 << 20);
  TestEngine other;
  other.Open(options_).value();
  Open();
  const std::size_t idle = state().memory->budget();
  test_.Get("key").value();
  RunFor(1s);
  EXPECT_GT(state().memory->budget(), idle);
  RunFor(2s);
  EXPECT_EQ(state().memory->budget(), idle);
}

}  // namespace
}  // namespace firn::sleep_test
