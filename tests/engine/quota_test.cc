// SPDX-License-Identifier: Apache-2.0
//
// Tests running out of disk space or file descriptors. Reads continue where they can, a write
// succeeds or fails with an error that names a file, and background work retries with backoff. The
// engine recovers without a reopen and never loses an acknowledged write.
#include <gtest/gtest.h>

#include <cstdio>

#include "base/check.h"
#include "db/tree/lanes.h"
#include "engine/cost_meter.h"
#include "engine/script_runner.h"

namespace firn::quota_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

Options OptionsFor(WalAppend way) {
  Options options = SmallOptions();
  options.wal_append = way;
  return options;
}

// A database and its expected content.
class Writer {
 public:
  explicit Writer(WalAppend way) : options_(OptionsFor(way)) {}

  TestEngine& engine() { return engine_; }
  const History::Content& written() const { return written_; }

  void Open() { ASSERT_TRUE(engine_.Open(options_).has_value()); }

  // Makes `count` writes, stopping at the first failure. One in five is a delete.
  Result<void> Write(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string key = ScriptRunner::Key(random_.Below(3'000));
      const bool deletes = random_.OneIn(5);
      const std::size_t bytes = random_.Below(700);  // The largest values are separated.
      const std::string value =
          std::to_string(++number_) +
          (bytes > 512 ? IncompressibleBytes(random_, bytes) : std::string(bytes, 'v'));
      if (Result<void> result = deletes ? engine_.Delete(key) : engine_.Put(key, value); !result) {
        return result;
      }
      if (deletes) {
        written_.erase(key);
      } else {
        written_[key] = value;
      }
    }
    return {};
  }

  // Writes until a write fails, and expects kNoSpace.
  void WriteUntilFull() {
    const Result<void> result = Write(1'000'000);
    ASSERT_FALSE(result.has_value());
    ASSERT_EQ(result.error().code, ErrorCode::kNoSpace) << result.error().Describe();
    EXPECT_NE(result.error().context.find('/'), std::string::npos) << result.error().Describe();
  }

  void ExpectEverythingReadable() {
    const auto content = ReadAll(engine_.engine());
    ASSERT_TRUE(content.has_value()) << content.error().Describe();
    EXPECT_TRUE(*content == written_);
    for (std::uint64_t i = 0; i < 3'000; i += 17) {
      const auto got = engine_.Get(ScriptRunner::Key(i));
      ASSERT_TRUE(got.has_value()) << got.error().Describe();
      const auto want = written_.find(ScriptRunner::Key(i));
      ASSERT_EQ(got->has_value(), want != written_.end());
      ASSERT_TRUE(!*got || **got == want->second);
    }
  }

  // Syncs, then checks the content after a power loss that drops all unsynced data.
  void ExpectNothingLost() {
    ASSERT_TRUE(engine_.engine().Sync().has_value());
    Random random(1);
    engine_.CrashByPowerLoss(random, 0);
    Open();
    ExpectEverythingReadable();
    const auto verified = engine_.engine().Verify();
    EXPECT_TRUE(verified.has_value()) << verified.error().Describe();
  }

  void Advance(std::chrono::nanoseconds time) {
    engine_.scheduler().Advance(time);
    engine_.scheduler().RunUntilIdle();
  }

 private:
  const Options options_;
  TestEngine engine_;
  Random random_{5};
  History::Content written_;
  std::uint64_t number_ = 0;
};

class Shortage : public testing::TestWithParam<WalAppend> {};

INSTANTIATE_TEST_SUITE_P(Ways, Shortage, testing::Values(WalAppend::kWrite, WalAppend::kMapped),
                         [](const auto& test) {
                           return test.param == WalAppend::kWrite ? "Written" : "Mapped";
                         });

TEST_P(Shortage, RecoversEachTimeSpaceIsAdded) {
  Writer writer(GetParam());
  writer.engine().files().SetQuota(5 << 20);
  writer.Open();
  for (std::uint64_t mebibytes = 6; mebibytes < 16; ++mebibytes) {
    writer.WriteUntilFull();
    writer.ExpectEverythingReadable();
    writer.engine().files().SetQuota(mebibytes << 20);
    writer.Advance(seconds(4));
    ASSERT_TRUE(writer.Write(20).has_value());
    // Overwrites alone do not fill a disk of this size.
    writer.engine().files().LeaveFree(kTestDirectory, 0);
  }
  writer.engine().files().SetQuota(std::nullopt);
  writer.Advance(seconds(4));
  const Result<void> result = writer.Write(5'000);
  ASSERT_TRUE(result.has_value()) << result.error().Describe();
  const auto compacted = writer.engine().engine().CompactRange({});
  ASSERT_TRUE(compacted.has_value()) << compacted.error().Describe();
  writer.ExpectEverythingReadable();
  writer.ExpectNothingLost();
}

TEST_P(Shortage, PowerLossOnAFullDiskLosesNothing) {
  Writer writer(GetParam());
  writer.engine().files().SetQuota(5 << 20);
  writer.Open();
  writer.WriteUntilFull();
  writer.ExpectNothingLost();
  EXPECT_TRUE(writer.Write(500).has_value());
}

// Retrying on every timer tick would make 600 attempts. Without backoff, each failed write would
// add another.
TEST_P(Shortage, BacksOffOnAFullDisk) {
  Writer writer(GetParam());
  writer.Open();
  // Fail only table writes. With a quota the log might fill first, leaving no flush to retry.
  writer.engine().files().Plant({.kind = OperationKind::kWrite,
                                 .name_part = ".sst",
                                 .for_ever = true,
                                 .code = ErrorCode::kNoSpace});
  writer.WriteUntilFull();
  writer.Advance(seconds(10));
  const std::uint64_t before = writer.engine().files().Count(OperationKind::kCreate);
  for (int i = 0; i < 600; ++i) {
    static_cast<void>(writer.Write(1));
    writer.Advance(milliseconds(100));
  }
  const std::uint64_t tries = writer.engine().files().Count(OperationKind::kCreate) - before;
  std::printf("%llu tries in a minute\n", static_cast<unsigned long long>(tries));
  EXPECT_GE(tries, 10u);  // Retries must find freed space that is not reported.
  EXPECT_LE(tries, 100u);
}

TEST_P(Shortage, RecoversAsSoonAsTheFileSystemReportsFreeSpace) {
  Writer writer(GetParam());
  writer.engine().files().SetQuota(5 << 20);
  writer.Open();
  writer.WriteUntilFull();
  writer.Advance(seconds(30));  // Retries are now several seconds apart.
  writer.engine().files().SetQuota(64 << 20);
  writer.Advance(milliseconds(200));
  const Result<void> result = writer.Write(500);
  EXPECT_TRUE(result.has_value()) << result.error().Describe();
}

TEST_P(Shortage, RecoversWhenDescriptorsBecomeAvailable) {
  Writer writer(GetParam());
  writer.Open();
  ASSERT_TRUE(writer.Write(20'000).has_value());
  ASSERT_TRUE(writer.engine().Close().has_value());
  writer.Open();
  TestEngine& engine = writer.engine();
  engine.files().SetOpenLimit(engine.files().open_files());

  std::uint64_t refused = 0;
  for (std::uint64_t i = 0; i < 3'000; ++i) {
    const auto got = engine.Get(ScriptRunner::Key(i));
    const auto want = writer.written().find(ScriptRunner::Key(i));
    if (!got) {
      ++refused;
      EXPECT_EQ(got.error().code, ErrorCode::kNoSpace) << got.error().Describe();
      EXPECT_NE(got.error().context.find("too many open files"), std::string::npos);
      EXPECT_NE(got.error().context.find(".sst"), std::string::npos) << got.error().Describe();
    } else {
      ASSERT_EQ(got->has_value(), want != writer.written().end());
      ASSERT_TRUE(!*got || **got == want->second);
    }
  }
  EXPECT_GT(refused, 0u);
  writer.WriteUntilFull();
  writer.Advance(seconds(10));

  engine.files().SetOpenLimit(std::nullopt);
  writer.Advance(seconds(4));
  writer.ExpectEverythingReadable();
  const Result<void> result = writer.Write(5'000);
  ASSERT_TRUE(result.has_value()) << result.error().Describe();
  writer.ExpectEverythingReadable();
  writer.ExpectNothingLost();
}

// The default options on a 2 GB volume, scaled down by 64.
class SmallVolume : public testing::Test {
 protected:
  static constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20;
  static constexpr std::uint64_t kKeys = 8'000;  // 8 MB.

  SmallVolume() {
    Options options;
    options.memory_budget_bytes = 4 * kMebibyte;
    options.memtable_bytes = kMebibyte;
    options.table_bytes = kMebibyte;
    options.level0_bytes_max = 8 * kMebibyte;
    options.compression = Compression::kNone;
    engine_.files().SetQuota(32 * kMebibyte);
    engine_.Open(options).value();
  }

  Result<void> Put(std::uint64_t number) {
    const std::string key = ScriptRunner::Key(number);
    const std::string value = std::to_string(++writes_) + std::string(1'000, 'v');
    FIRN_TRY(engine_.Put(key, value));
    written_[key] = value;
    // Let background work keep up with the writer.
    while (writes_ % 100 == 0 && engine_.scheduler().RunOne()) {
    }
    return {};
  }
  std::uint64_t TableBytes() {
    std::uint64_t bytes = 0;
    for (const LevelInfo& level : engine_.engine().Levels()) {
      bytes += level.total_bytes;
    }
    return bytes;
  }
  void Advance(std::chrono::nanoseconds time) {
    engine_.scheduler().Advance(time);
    engine_.scheduler().RunUntilIdle();
  }

  TestEngine engine_;
  Random random_{3};
  History::Content written_;
  std::uint64_t writes_ = 0;
};

TEST_F(SmallVolume, SustainsOverwritesWhenAQuarterFull) {
  for (int i = 0; i < 15 * static_cast<int>(kKeys); ++i) {
    const Result<void> put = Put(random_.Below(kKeys));
    ASSERT_TRUE(put.has_value()) << "after " << i << " writes: " << put.error().Describe();
  }
  EXPECT_TRUE(ReadAll(engine_.engine()).value() == written_);
}

TEST_F(SmallVolume, CompactsWithLessFreeSpaceThanData) {
  for (std::uint64_t i = 0; i < 2 * kKeys; ++i) {
    Put(random_.Below(kKeys)).value();
  }
  Advance(seconds(2));
  engine_.engine().CompactRange({}).value();
  for (std::uint64_t i = 0; i < kKeys / 4; ++i) {
    Put(random_.Below(kKeys)).value();
  }
  engine_.engine().Flush().value();
  const std::uint64_t free = engine_.files().FreeBytes(kTestDirectory).value();
  engine_.files().SetQuota(32 * kMebibyte - free + 5 * kMebibyte);
  ASSERT_LT(engine_.files().FreeBytes(kTestDirectory).value(), TableBytes());
  const auto compacted = engine_.engine().CompactRange({});
  ASSERT_TRUE(compacted.has_value()) << compacted.error().Describe();
  EXPECT_EQ(engine_.engine().CurrentViewReference()->version->tables(0).size(), 0u);
  EXPECT_TRUE(ReadAll(engine_.engine()).value() == written_);
}

TEST_F(SmallVolume, AcceptsDeletesWhenFullAndReclaimsSpace) {
  std::uint64_t next = 0;
  Result<void> put;
  while (put) {
    put = Put(next++);
    if (next % 100 == 0) {
      engine_.scheduler().Advance(milliseconds(100));
    }
  }
  EXPECT_EQ(put.error().code, ErrorCode::kNoSpace) << put.error().Describe();
  for (std::uint64_t i = 0; i < next; ++i) {
    if (i % 10 != 0) {
      const Result<void> deleted = engine_.Delete(ScriptRunner::Key(i));
      ASSERT_TRUE(deleted.has_value()) << i << ": " << deleted.error().Describe();
      written_.erase(ScriptRunner::Key(i));
    }
    if (i % 100 == 0) {
      Advance(milliseconds(100));
    }
  }
  Advance(seconds(10));
  EXPECT_LT(TableBytes(), 8 * kMebibyte);
  for (std::uint64_t i = 0; i < 4'000; ++i) {
    const Result<void> again = Put(i);
    ASSERT_TRUE(again.has_value()) << again.error().Describe();
  }
  EXPECT_TRUE(ReadAll(engine_.engine()).value() == written_);
}

// Hundreds of small memtables fit in the budget. Each has a log segment, and each flush two files.
TEST(Descriptors, StayFewWhileMemtablesQueueUp) {
  for (const Lane stalled : {kFlushLane, kSyncLane}) {
    SCOPED_TRACE(stalled.name);
    TestEngine engine;
    engine.Open({.memtable_bytes = 32 << 10, .auto_compaction = false}).value();
    engine.scheduler().HoldLane(stalled, true);
    engine.files().SetOpenLimit(24);
    for (std::uint64_t i = 0; i < 200; ++i) {
      const Result<void> written = engine.Put(ScriptRunner::Key(i), std::string(30'000, 'v'));
      ASSERT_TRUE(written) << written.error().Describe();
      engine.scheduler().RunUntilIdle();
    }
    EXPECT_GT(engine.engine().CurrentViewReference()->frozen_newest_first.size(), 50u);
    EXPECT_EQ(engine.files().faults_hit(), 0u);
    engine.files().SetOpenLimit(std::nullopt);
    engine.scheduler().ReleaseLanes();
    engine.scheduler().RunUntilIdle();
    EXPECT_TRUE(engine.engine().CurrentViewReference()->frozen_newest_first.empty());
    EXPECT_EQ(ReadAll(engine.engine()).value().size(), 200u);
  }
}

TEST(Descriptors, AWriterSyncsOneOldSegmentAtATimeAndNoneInItsFirstBurst) {
  TestEngine engine;
  Options options{.memtable_bytes = 1 << 20, .durability = Durability::kProcess};
  options.sync_interval = {};
  engine.Open(options).value();
  engine.scheduler().HoldLane(kFlushLane, true);
  std::vector<std::string> synced;
  engine.files().SetHook([&synced](const Operation& operation) {
    if (operation.kind == OperationKind::kSync && operation.path.ends_with(".wal")) {
      synced.push_back(operation.path);
    }
  });
  std::uint64_t rows = 0;
  const auto queue_memtables = [&](std::size_t count) {
    while (engine.engine().CurrentViewReference()->frozen_newest_first.size() < count) {
      const std::size_t before = synced.size();
      engine.Put(ScriptRunner::Key(rows++), std::string(10'000, 'v')).value();
      ASSERT_LE(synced.size(), before + 1);
    }
  };
  queue_memtables(7);
  EXPECT_TRUE(synced.empty());
  queue_memtables(12);
  EXPECT_EQ(synced.at(0), "/db/000001.wal");
  engine.files().SetHook(nullptr);

  engine.Put("last", "synced", {.durability = Durability::kDisk}).value();
  engine.scheduler().ReleaseLanes();
  Random random(1);
  engine.CrashByPowerLoss(random, 0);
  engine.Open(options).value();
  EXPECT_EQ(ReadAll(engine.engine()).value().size(), rows + 1);
}

TEST(CloseWithoutWal, FailsIfAFrozenMemtableFindsNoSpace) {
  Options options = SmallOptions();
  options.wal = false;
  TestEngine test;
  test.Open(options).value();
  test.Put("k", "v").value();
  test.files().Plant({.kind = OperationKind::kCreate,
                      .name_part = ".sst",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  EXPECT_FALSE(test.engine().Flush());
  EXPECT_FALSE(test.engine().Close());
}

}  // namespace
}  // namespace firn::quota_test
