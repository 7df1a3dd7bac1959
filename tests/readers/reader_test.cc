// SPDX-License-Identifier: Apache-2.0
//
// What a reader promises besides its prefix: its errors, its limits and its costs.
#include "firn/reader.h"

#include <gtest/gtest.h>

#include <string>

#include "db/directory/directory.h"
#include "db/tree/lanes.h"
#include "readers/reader_testing.h"
#include "wal/log_format.h"
#include "wal/wal_file_name.h"

namespace firn::reader_test {
namespace {

using std::chrono::milliseconds;

template <typename T>
std::optional<ErrorCode> CodeOf(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

class Readers : public testing::Test {
 protected:
  void Start(const Options& options = SmallOptions()) {
    writer.Open(options).value();
    database = writer.Handle();
    reader.Open(options).value();
  }
  void Fill(int count, std::size_t bytes) {
    for (int i = 0; i < count; ++i) {
      database.Put("key" + std::to_string(next_key++), std::string(bytes, 'v')).value();
    }
  }
  std::optional<std::string> Seen(std::string_view key) {
    return reader.database().Get(key).value();
  }
  DirectoryListing Listing() { return ListDirectory(writer.memory(), kTestDirectory).value(); }
  std::string LastSegment() {
    return JoinPath(kTestDirectory, WalFileName(Listing().segments.back()));
  }

  TestEngine writer;
  Database database;
  TestReader reader{writer.shared_memory()};
  int next_key = 0;
};

TEST_F(Readers, SeeAWriteAfterOnePollAndReportTheirLag) {
  Start();
  for (int round = 0; round < 20; ++round) {  // Each flush starts a segment.
    database.Put("k", std::to_string(round)).value();
    reader.Poll();
    EXPECT_EQ(Seen("k"), std::to_string(round));
    database.Flush().value();
  }
  const ReaderStatus status = reader.reader().GetStatus();
  EXPECT_EQ(status.sequence, database.TakeSnapshot().sequence());
  EXPECT_EQ(status.lag, milliseconds(0));
  EXPECT_EQ(status.error, std::nullopt);

  reader.files().Plant({.kind = OperationKind::kRead, .for_ever = true});
  database.Put("k", "late").value();
  reader.Poll(100);
  EXPECT_EQ(reader.reader().GetStatus().lag, 100 * ReaderOptions().poll_interval);
  EXPECT_EQ(reader.reader().GetStatus().error.value().code, ErrorCode::kIo);
  reader.files().ClearFaults();
  reader.Poll(50);
  EXPECT_EQ(Seen("k"), "late");
  EXPECT_EQ(reader.reader().GetStatus().error, std::nullopt);
}

TEST_F(Readers, WithoutPollsAdvanceOnlyOnRequest) {
  writer.Open(SmallOptions()).value();
  reader.Open(SmallOptions(), {.poll_interval = milliseconds(0)}).value();
  writer.Put("k", "v").value();
  reader.Poll(10);
  EXPECT_EQ(Seen("k"), std::nullopt);
  reader.CatchUp().value();
  EXPECT_EQ(Seen("k"), "v");
}

TEST_F(Readers, ChangeNoFileAndRefuseWrites) {
  Start();
  Fill(300, 200);
  database.CompactRange().value();
  reader.CatchUp().value();
  Database& own = reader.database();
  EXPECT_EQ(CodeOf(own.Put("k", "v")), ErrorCode::kReadOnly);
  EXPECT_EQ(CodeOf(own.Flush()), ErrorCode::kReadOnly);
  EXPECT_EQ(CodeOf(own.CompactRange()), ErrorCode::kReadOnly);
  EXPECT_EQ(CodeOf(own.BeginBulkLoad()), ErrorCode::kReadOnly);
  EXPECT_EQ(CodeOf(own.Checkpoint("/copy")), ErrorCode::kReadOnly);
  EXPECT_EQ(CodeOf(own.Backup("/backups")), ErrorCode::kReadOnly);
  EXPECT_EQ(CodeOf(own.Keyspace("new")), ErrorCode::kNotFound);
  EXPECT_GT(own.Verify().value(), 0u);
  own.Close().value();
  EXPECT_EQ(CodeOf(reader.CatchUp()), ErrorCode::kClosed);
  EXPECT_EQ(reader.reader().GetStatus().error.value().code, ErrorCode::kClosed);
  for (std::size_t number = 0; number < kOperationKinds; ++number) {
    const auto kind = static_cast<OperationKind>(number);
    const bool reads = kind == OperationKind::kOpen || kind == OperationKind::kRead ||
                       kind == OperationKind::kList;
    EXPECT_EQ(reader.files().Count(kind) > 0, reads) << Name(kind);
  }
}

TEST_F(Readers, RejectOptionsThatDoNotApply) {
  EXPECT_EQ(CodeOf(reader.Open({})), ErrorCode::kNotFound);
  EXPECT_EQ(CodeOf(reader.Open({.in_memory = true})), ErrorCode::kInvalidArgument);
  EXPECT_EQ(CodeOf(reader.Open({.error_if_exists = true})), ErrorCode::kInvalidArgument);
  EXPECT_EQ(CodeOf(reader.Open({.block_bytes = 1})), ErrorCode::kInvalidArgument);
  EXPECT_EQ(CodeOf(reader.Open({}, {.poll_interval = milliseconds(-1)})),
            ErrorCode::kInvalidArgument);
  Reader empty;
  EXPECT_EQ(CodeOf(empty.CatchUp()), ErrorCode::kClosed);
  EXPECT_EQ(CodeOf(empty.database().Get("k")), ErrorCode::kClosed);
  EXPECT_EQ(empty.GetStatus().error.value().code, ErrorCode::kClosed);
}

TEST_F(Readers, SeeAWriteBeforeItsSyncEnds) {
  Start();
  std::optional<std::string> during_sync;
  writer.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync) {
      reader.CatchUp().value();
      during_sync = Seen("k");
    }
  });
  database.Put("k", "v", {.durability = Durability::kDisk}).value();
  writer.files().SetHook(nullptr);
  EXPECT_EQ(during_sync, "v");
}

TEST_F(Readers, SeeOnlyFlushesOfAWriterWithoutALog) {
  Options options = SmallOptions();
  options.wal = false;
  Start(options);
  database.Put("k", "v").value();
  reader.CatchUp().value();
  EXPECT_EQ(Seen("k"), std::nullopt);
  database.Sync().value();
  reader.CatchUp().value();
  EXPECT_EQ(Seen("k"), "v");
}

TEST_F(Readers, FailHandlesOfADroppedKeyspace) {
  Start();
  for (const bool flushes : {false, true}) {
    database.Keyspace("users")->Put("k", "first").value();
    reader.CatchUp().value();
    const Database users = reader.database().Keyspace("users").value();
    EXPECT_EQ(users.Get("k").value(), "first");
    database.DropKeyspace("users").value();
    database.Keyspace("users")->Put("k", "second").value();
    if (flushes) {
      database.Flush().value();
    }
    reader.CatchUp().value();
    EXPECT_EQ(CodeOf(users.Get("k")), ErrorCode::kNotFound);
    EXPECT_EQ(reader.database().Keyspace("users")->Get("k").value(), "second");
  }
}

TEST_F(Readers, StreamChangesAndRunReadOnlyTransactions) {
  Options options = SmallOptions();
  options.keep_changes_for = std::chrono::hours(1);
  Start(options);
  database.Put("k", "0").value();
  reader.CatchUp().value();
  Transaction transaction = reader.database().Begin();
  ChangeStream changes = reader.database().ChangesSince(1).value();
  for (const std::string value : {"1", "2", "3"}) {
    database.Put("k", value).value();
    if (value == "2") {
      database.CompactRange().value();
    }
    reader.CatchUp().value();
    EXPECT_EQ(changes.Next().value().value().entry.value, value);
    EXPECT_FALSE(changes.Next().value().has_value());
  }
  EXPECT_EQ(transaction.Get("k").value(), "0");
  transaction.Commit({}).value();
}

TEST_F(Readers, HaveNoChangeYetForAConsumerThatIsAhead) {
  Options options = SmallOptions();
  options.keep_changes_for = std::chrono::hours(1);
  Start(options);
  database.Put("a", "1").value();
  ChangeStream changes = reader.database().ChangesSince(database.TakeSnapshot().sequence()).value();
  EXPECT_FALSE(changes.Next().value().has_value());
  database.Put("b", "2").value();
  reader.CatchUp().value();
  EXPECT_EQ(changes.Next().value().value().entry.key, "b");
  EXPECT_FALSE(reader.database().ChangesSince(UINT64_MAX)->Next().value().has_value());
}

TEST_F(Readers, ReportLostChangesOnceTheWriterHasRecovered) {
  Options options = SmallOptions();
  options.keep_changes_for = std::chrono::hours(1);
  Start(options);
  database.Put("synced", "1", {.durability = Durability::kDisk}).value();
  database.Put("lost", "2").value();
  Random random(1);
  TestEngine recovered(1, writer.memory().CloneAfterPowerLoss(random, 0));
  TestReader late(recovered.shared_memory());
  late.Open(options).value();
  ChangeStream changes = late.database().ChangesSince(database.TakeSnapshot().sequence()).value();
  EXPECT_FALSE(changes.Next().value().has_value());
  recovered.Open(options).value();
  late.CatchUp().value();
  EXPECT_EQ(CodeOf(changes.Next()), ErrorCode::kNotFound);
}

TEST_F(Readers, GiveSequencesThatTheWriterAcceptsBeforeItsSync) {
  Options options = SmallOptions();
  options.keep_changes_for = std::chrono::hours(1);
  Start(options);
  std::optional<ChangeStream> changes;
  writer.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync && !changes) {
      reader.CatchUp().value();
      const std::uint64_t seen = reader.database().TakeSnapshot().sequence();
      EXPECT_GT(seen, database.TakeSnapshot().sequence());
      changes = database.ChangesSince(seen).value();
    }
  });
  database.Put("a", "1", {.durability = Durability::kDisk}).value();
  writer.files().SetHook(nullptr);
  database.Put("b", "2").value();
  EXPECT_EQ(changes.value().Next().value().value().entry.key, "b");
}

// A snapshot that the writer takes at the wrong moment makes it roll the load back and write it
// through the log.
TEST(ReaderOfABulkLoad, NeverSeesItDisappear) {
  for (int moment = 1, operations = 1; moment <= operations; ++moment) {
    TestEngine writer;
    writer.Open(SmallOptions()).value();
    TestReader reader(writer.shared_memory());
    reader.Open(SmallOptions()).value();
    BulkLoad load = writer.Handle().BeginBulkLoad().value();
    load.Put("k", "loaded").value();
    std::optional<Snapshot> snapshot;
    bool was_seen = false;
    const auto look = [&] {
      reader.CatchUp().value();
      const bool is_seen = reader.database().Get("k").value().has_value();
      EXPECT_TRUE(is_seen || !was_seen) << moment;
      was_seen = is_seen;
    };
    operations = 0;
    writer.files().SetHook([&](const Operation&) {
      if (++operations == moment) {
        snapshot = writer.engine().TakeSnapshot();
      }
      look();
    });
    load.Finish().value();
    writer.files().SetHook(nullptr);
    look();
    EXPECT_TRUE(was_seen);
  }
}

// Either the load or the delete may win, but the same one everywhere. A range tombstone that hides
// nothing leaves the writer's tree, and yet stays in the manifest.
TEST(ReaderOfABulkLoad, AgreesWithTheWriterAndItsRecoveryOnAConcurrentRangeDelete) {
  for (const bool hides_older_key : {false, true}) {
    TestEngine writer;
    writer.Open({.auto_compaction = false}).value();
    if (hides_older_key) {
      writer.Put("b", "old").value();
      writer.engine().Flush().value();
    }
    {
      BulkLoad load = writer.Handle().BeginBulkLoad().value();
      load.Put("k", "loaded").value();
      writer.Handle().DeleteRange("a", "z").value();
      writer.engine().Flush().value();
      load.Finish().value();
    }
    const History::Content content = ReadAll(writer.engine()).value();
    TestReader reader(writer.shared_memory());
    reader.Open({}).value();
    EXPECT_EQ(ReadAll(reader.engine()).value(), content);
    writer.Close().value();
    writer.Open({}).value();
    EXPECT_EQ(ReadAll(writer.engine()).value(), content);
    writer.engine().CompactRange({}).value();
    EXPECT_EQ(ReadAll(writer.engine()).value(), content);
  }
}

// The delete is flushed after the load has been checked against the tree.
TEST(ReaderOfABulkLoad, AgreesOnARangeDeleteThatIsFlushedWhileTheLoadFinishes) {
  TestEngine writer;
  writer.Open({.auto_compaction = false}).value();
  {
    BulkLoad load = writer.Handle().BeginBulkLoad().value();
    load.Put("k", "loaded").value();
    const std::uint64_t flushes = writer.engine().Levels()[0].tables.size();
    bool has_deleted = false;
    writer.files().SetHook([&](const Operation& operation) {
      if (operation.kind == OperationKind::kSyncDirectory && !has_deleted &&
          writer.engine().Levels()[0].tables.size() > flushes &&
          writer.engine().CurrentViewReference()->frozen_newest_first.empty()) {
        has_deleted = true;
        writer.Handle().DeleteRange("a", "z").value();
        writer.engine().Flush().value();
      }
    });
    load.Finish().value();
    writer.files().SetHook(nullptr);
    ASSERT_TRUE(has_deleted);
  }
  const History::Content content = ReadAll(writer.engine()).value();
  writer.Close().value();
  writer.Open({}).value();
  EXPECT_EQ(ReadAll(writer.engine()).value(), content);
}

TEST_F(Readers, CloseDeletedTablesWithTheirLastSnapshot) {
  Start();
  Fill(400, 300);
  database.CompactRange().value();
  reader.CatchUp().value();
  std::optional<Snapshot> snapshot = reader.database().TakeSnapshot();
  const std::vector<TableName> files = Listing().tables;
  database.DeleteRange("", std::nullopt).value();
  database.CompactRange().value();
  writer.scheduler().Advance(std::chrono::seconds(1));
  ASSERT_EQ(std::ranges::count(Listing().tables, files.front()), 0);
  reader.CatchUp().value();
  EXPECT_EQ(Seen("key7"), std::nullopt);
  EXPECT_EQ(ReadAll(reader.engine(), {.snapshot = &*snapshot}).value().size(), 400u);
  const std::uint64_t open = reader.files().open_files();
  snapshot.reset();
  EXPECT_EQ(reader.files().open_files(), open - files.size());
}

TEST_F(Readers, StopAtTheirMemoryBudgetUntilTheWriterFlushes) {
  writer.Open({.memory_budget_bytes = 64 << 20, .memtable_bytes = 16 << 20}).value();
  database = writer.Handle();
  constexpr std::size_t kBudget = 2 << 20;
  reader.Open({.memory_budget_bytes = kBudget, .memtable_bytes = kBudget / 4}).value();
  Fill(5'000, 1'000);
  const Result<void> refused = reader.CatchUp();
  ASSERT_EQ(CodeOf(refused), ErrorCode::kNoSpace);
  EXPECT_NE(refused.error().context.find("memory_budget_bytes"), std::string::npos);
  EXPECT_LE(reader.database().GetStatistics().memtable_bytes, kBudget + kBudget / 4);
  EXPECT_TRUE(Seen("key0").has_value());
  EXPECT_FALSE(Seen("key4999").has_value());
  database.Flush().value();
  reader.Poll(50);
  EXPECT_TRUE(Seen("key4999").has_value());
  EXPECT_EQ(reader.reader().GetStatus().error, std::nullopt);
}

TEST_F(Readers, KeepOnlyUnflushedWritesAndDoNotReadTheLogAgain) {
  Start({.memory_budget_bytes = 4 << 20, .memtable_bytes = 256 << 10, .auto_compaction = false});
  for (int round = 0; round < 40; ++round) {  // Flushes end in the middle of the next memtable.
    Fill(500, 200);
    reader.Poll();
    writer.scheduler().RunUntilIdle();
    EXPECT_LE(reader.database().GetStatistics().memtable_bytes, 3u << 20);
  }
  const Statistics written = database.GetStatistics();
  EXPECT_GT(written.flushes, 10u);
  EXPECT_LT(reader.files().bytes_read(), 3 * written.wal_bytes);  // Reads overshoot the end.
}

// Otherwise each flush would split a memtable, or each full segment would add one.
TEST_F(Readers, StartAMemtableWhereTheWriterDoes) {
  Start({.memtable_bytes = 8 << 20});
  writer.scheduler().HoldLane(kFlushLane, true);
  Fill(3'000, 200);
  writer.engine().for_replica().FlushSoon().value();
  Fill(10, 200);
  reader.CatchUp().value();
  EXPECT_GT(Listing().segments.size(), 3u);
  const auto frozen = reader.engine().CurrentViewReference()->frozen_newest_first;
  writer.scheduler().HoldLane(kFlushLane, false);
  ASSERT_EQ(frozen.size(), 1u);
  EXPECT_EQ(frozen.front().last_sequence.value, 3'000u);
}

TEST_F(Readers, CostTheSameWhenIdleWithTenTimesTheTables) {
  Options options = SmallOptions();
  options.auto_compaction = false;
  Start(options);
  for (const int tables : {5, 45}) {
    for (int i = 0; i < tables; ++i) {
      Fill(1, 10);
      database.Flush().value();
    }
    reader.Poll();
    const FaultyFileSystem& files = reader.files();
    const auto calls = [&files] {
      return files.Count(OperationKind::kOpen) + files.Count(OperationKind::kRead);
    };
    const std::uint64_t calls_before = calls();
    const std::uint64_t lists_before = files.Count(OperationKind::kList);
    reader.Poll(250);
    EXPECT_LE(calls() - calls_before, 6 * 250 + 10u);
    EXPECT_LE(files.Count(OperationKind::kList) - lists_before, 1u);
  }
}

TEST_F(Readers, ReportDamageInTheSyncedLog) {
  Start();
  for (const char* key : {"a", "b", "c"}) {
    database.Put(key, "value", {.durability = Durability::kDisk}).value();
  }
  std::string bytes = ReadWholeFile(writer.memory(), LastSegment()).value();
  bytes[wal::kFirstRecord + wal::kRecordHeaderBytes] ^= 1;
  writer.memory().OpenSlotted(LastSegment()).value()->Write(0, bytes).value();
  const Result<void> opened = TestReader(writer.shared_memory()).Open(SmallOptions());
  ASSERT_EQ(CodeOf(opened), ErrorCode::kCorruption);
  EXPECT_NE(opened.error().context.find(".wal @4096"), std::string::npos);
  database.Flush().value();
  reader.CatchUp().value();
  EXPECT_EQ(Seen("c"), "value");
}

TEST_F(Readers, FailOnlyTheReadsThatNeedAMissingTable) {
  Start();
  for (const char* key : {"a", "b"}) {
    database.Put(key, "value").value();
    database.Flush().value();
  }
  writer.memory().Delete(JoinPath(kTestDirectory, Describe(Listing().tables.front()))).value();
  reader.CatchUp().value();
  EXPECT_EQ(CodeOf(reader.database().Get("a")), ErrorCode::kCorruption);
  EXPECT_EQ(Seen("b"), "value");
}

// As on a shared disk whose writer's machine loses power.
TEST_F(Readers, StopIfTheWriterLosesWritesThatTheySaw) {
  Start();
  database.Put("k", "synced", {.durability = Durability::kDisk}).value();
  const std::string path = LastSegment();
  const std::string synced = ReadWholeFile(writer.memory(), path).value();
  database.Put("k", "lost").value();
  reader.CatchUp().value();
  database = {};
  writer.CrashInPlace();
  writer.memory().OpenSlotted(path).value()->Write(0, synced).value();
  writer.Open(SmallOptions()).value();
  writer.Put("other", "history").value();
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(CodeOf(reader.CatchUp()), ErrorCode::kNotFound);
    EXPECT_EQ(CodeOf(reader.database().Get("k")), ErrorCode::kUnavailable);
    writer.engine().Flush().value();
  }
}

TEST_F(Readers, FailTheirReadsWhileTheyCannotFollow) {
  Start();
  database.Put("k", "old").value();
  database.Keyspace("dropped").value();
  reader.CatchUp().value();
  const Database dropped = reader.database().Keyspace("dropped").value();
  const Snapshot before = reader.database().TakeSnapshot();
  ChangeStream changes = reader.database().ChangesSince(before.sequence()).value();
  reader.files().Plant({.kind = OperationKind::kRead, .for_ever = true});
  database.Put("k", "new").value();
  database.DropKeyspace("dropped").value();
  reader.Poll(2'000);
  EXPECT_EQ(Seen("k"), "old");
  reader.Poll(1'000);
  const Snapshot during = reader.database().TakeSnapshot();
  const std::vector<std::string_view> keys = {"k"};
  EXPECT_EQ(CodeOf(reader.database().Get("k")), ErrorCode::kUnavailable);
  EXPECT_EQ(CodeOf(reader.database().MultiGet(keys)), ErrorCode::kUnavailable);
  EXPECT_EQ(CodeOf(reader.database().Estimate("", "z")), ErrorCode::kUnavailable);
  EXPECT_EQ(CodeOf(reader.database().Keyspaces()), ErrorCode::kUnavailable);
  EXPECT_EQ(CodeOf(changes.Next()), ErrorCode::kUnavailable);
  Iterator rows = reader.database().NewIterator();
  rows.SeekToFirst();
  EXPECT_FALSE(rows.valid());
  EXPECT_EQ(CodeOf(rows.status()), ErrorCode::kUnavailable);
  EXPECT_EQ(reader.database().Get("k", {.snapshot = &before}).value(), "old");
  reader.files().ClearFaults();
  reader.Poll(50);
  EXPECT_EQ(Seen("k"), "new");
  EXPECT_EQ(CodeOf(dropped.Get("k")), ErrorCode::kNotFound);
  EXPECT_EQ(CodeOf(reader.database().Get("k", {.snapshot = &during})), ErrorCode::kUnavailable);
}

TEST_F(Readers, ReportADeletedLogUntilTheWriterFlushes) {
  Start();
  database.Put("k", "synced", {.durability = Durability::kDisk}).value();
  writer.memory().Delete(LastSegment()).value();
  TestReader late(writer.shared_memory());
  EXPECT_EQ(CodeOf(late.Open(SmallOptions())), ErrorCode::kCorruption);
  database.Flush().value();
  late.Open(SmallOptions()).value();
  EXPECT_EQ(late.database().Get("k").value(), "synced");
}

}  // namespace
}  // namespace firn::reader_test
