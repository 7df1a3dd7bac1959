// SPDX-License-Identifier: Apache-2.0
//
// A range delete costs one write, however many keys it covers. They are neither read nor rewritten,
// seeks skip the gap, and covered tables are dropped within a tick. See model_test.cc for random
// histories and crash_test.cc for crashes.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>

#include "db/read/database_iterator.h"
#include "db/repair/repair.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/script_runner.h"

namespace firn::range_deletes_test {
namespace {

std::string User(std::uint64_t number) { return "user:" + std::to_string(1'000'000 + number); }

class RangeDeletes : public testing::Test {
 protected:
  void Open(const Options& options = SmallOptions()) { engine_.Open(options).value(); }
  void PutUsers(std::uint64_t first, std::uint64_t end) {
    for (; first < end; ++first) {
      engine_.Put(User(first), "value" + std::to_string(first)).value();
    }
  }
  void DeleteRange(std::string_view lower, std::optional<std::string_view> upper) {
    WriteBatch batch;
    batch.DeleteRange(lower, upper);
    engine_.Write(batch).value();
  }
  std::size_t Count(const Snapshot* snapshot = nullptr) {
    ScanOptions options;
    options.snapshot = snapshot;
    ScanRange range(engine_.engine().NewIterator(options), false);
    std::size_t count = 0;
    for ([[maybe_unused]] const auto& entry : range) {
      ++count;
    }
    range.status().value();
    return count;
  }
  std::uint64_t TableBytes() {
    std::uint64_t bytes = 0;
    for (const LevelInfo& level : engine_.engine().Levels()) {
      bytes += level.total_bytes;
    }
    return bytes;
  }
  // Opens a copy, rewrites one deleted key and returns the key count.
  static std::size_t KeysAfterAPut(const std::shared_ptr<FileSystem>& files,
                                   const std::string& directory) {
    const auto scheduler = std::make_shared<SteppedScheduler>(1);
    const std::shared_ptr<Engine> copy =
        Engine::Open({.files = files, .scheduler = scheduler}, directory, SmallOptions()).value();
    EXPECT_EQ(copy->Get(User(500), {}).value().value, std::nullopt);
    const std::string key = User(500);
    CommitRequest request;
    request.key = key;
    copy->Write(request, {}).value();
    EXPECT_EQ(copy->Get(key, {}).value().value, "");
    return ReadAll(*copy).value().size();
  }
  const RangeSet& TombstonesOfTables() {
    version_ = engine_.engine().CurrentViewReference()->version;
    return version_->range_tombstones();
  }

  TestEngine engine_;
  std::shared_ptr<const Version> version_;
};

TEST_F(RangeDeletes, DropCoveredTablesWithoutReadingThem) {
  Open();
  PutUsers(0, 20'000);
  engine_.engine().Flush().value();
  engine_.scheduler().RunUntilIdle();
  const std::uint64_t before = TableBytes();
  const std::uint64_t read = engine_.engine().GetStatistics().compaction_bytes_read;
  DeleteRange(User(100), User(19'900));
  CostMeter(engine_).Run(std::chrono::milliseconds(200));
  EXPECT_LT(TableBytes(), before / 4);
  EXPECT_LT(engine_.engine().GetStatistics().compaction_bytes_read - read, before / 4);
  EXPECT_EQ(Count(), 200u);
}

TEST_F(RangeDeletes, KeepDataForOpenSnapshots) {
  Open();
  PutUsers(0, 5'000);
  std::optional<Snapshot> snapshot = engine_.engine().TakeSnapshot();
  DeleteRange(User(0), User(4'000));
  PutUsers(10, 20);
  engine_.engine().CompactRange({}).value();
  EXPECT_EQ(Count(&*snapshot), 5'000u);
  EXPECT_EQ(Count(), 1'010u);
  const ReadOptions then{.snapshot = &*snapshot};
  EXPECT_EQ(engine_.Get(User(5), then).value(), "value5");
  EXPECT_EQ(engine_.Get(User(5)).value(), std::nullopt);
  snapshot.reset();
  engine_.engine().CompactRange({}).value();
  EXPECT_TRUE(TombstonesOfTables().empty());
  EXPECT_EQ(Count(), 1'010u);
}

TEST_F(RangeDeletes, LetSeeksSkipTheGapInAFewSteps) {
  Options options = SmallOptions();
  options.auto_compaction = false;  // Keeps the deleted entries on disk.
  Open(options);
  PutUsers(0, 20'000);
  engine_.engine().Flush().value();
  DeleteRange(User(1), User(19'999));
  for (const bool flushed : {false, true}) {
    if (flushed) {
      engine_.engine().Flush().value();
      EXPECT_FALSE(TombstonesOfTables().empty());
    }
    const auto forward = engine_.engine().NewSequencedIterator({});
    forward->Seek(User(2));
    EXPECT_EQ(forward->key(), User(19'999));
    const auto back = engine_.engine().NewSequencedIterator({});
    back->SeekForPrev(User(19'998));
    EXPECT_EQ(back->key(), User(0));
    EXPECT_EQ(forward->long_walk_steps() + back->long_walk_steps(), 0u);
  }
}

TEST_F(RangeDeletes, DoNotAffectLaterPutsInTheSameBatch) {
  Open();
  PutUsers(0, 10);
  WriteBatch batch;
  batch.Put(User(3), "before");
  batch.DeleteRange("", std::nullopt);
  batch.Put(User(4), "after");
  engine_.Write(batch).value();
  EXPECT_EQ(Count(), 1u);
  EXPECT_EQ(engine_.Get(User(4)).value(), "after");
}

TEST_F(RangeDeletes, RefuseARangeThatEndsBeforeItBegins) {
  Open();
  PutUsers(0, 10);
  WriteBatch batch;
  batch.DeleteRange(User(5), User(4));
  const Result<void> refused = engine_.Write(batch);
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().Describe(),
            "invalid argument: delete range has its end before its start: from \"user:1000005\" to "
            "\"user:1000004\"");
  DeleteRange(User(5), User(5));
  DeleteRange("", "");
  EXPECT_EQ(Count(), 10u);
}

TEST_F(RangeDeletes, AreInCheckpointsAndRepairedCopies) {
  Options options = SmallOptions();
  options.auto_compaction = false;
  Open(options);
  PutUsers(0, 1'000);
  engine_.engine().Flush().value();
  DeleteRange(User(100), User(900));
  engine_.engine().Checkpoint("/copy").value();
  DeleteRange(User(0), User(50));  // Only in the log.
  engine_.Close().value();
  const std::shared_ptr<MemoryFileSystem> files = engine_.memory().CloneAfterKill();
  Repair({.files = files, .from = kTestDirectory, .to = "/repaired", .seed = 7}).value();
  EXPECT_EQ(KeysAfterAPut(files, "/copy"), 201u);
  EXPECT_EQ(KeysAfterAPut(files, "/repaired"), 151u);
}

}  // namespace
}  // namespace firn::range_deletes_test
