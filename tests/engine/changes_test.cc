// SPDX-License-Identifier: Apache-2.0
//
// Change streams: a follower receives every write in order, or an error.
#include <gtest/gtest.h>

#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"

namespace firn::changes_test {
namespace {

Options RetainingChanges() { return {.keep_changes_for = std::chrono::hours(1)}; }

// Lists the changes after `seen` and advances it. A semicolon ends a batch.
std::string Follow(const Database& database, std::uint64_t& seen) {
  std::string text;
  ChangeStream changes = database.ChangesSince(seen).value();
  for (;;) {
    const auto next = changes.Next();
    if (!next) {
      return next.error().code == ErrorCode::kNotFound ? "not found" : next.error().Describe();
    }
    const std::optional<Change>& change = *next;
    if (!change) {
      return text;
    }
    text += std::string(change->entry.keyspace.value_or("?")) + "/" +
            std::string(change->entry.key) + "=" + std::string(change->entry.value) +
            (change->ends_batch ? ";" : ",");
    seen = change->sequence;
  }
}

TEST(Changes, ArriveInOrderAcrossReopens) {
  const TemporaryDirectory directory;
  const Options options{.keep_changes_for = std::chrono::hours(1)};
  Database database = Database::Open(directory.path(), options).value();
  std::uint64_t seen = 0;
  const auto new_changes = [&] { return Follow(database, seen); };
  database.Put("a", "1").value();
  database.Delete("b").value();
  Database users = database.Keyspace("users").value();
  WriteBatch batch;
  batch.Put("c", "2");
  batch.For(users).Add("d", 3);
  database.Write(batch).value();
  EXPECT_EQ(new_changes(), "/a=1;/b=;/c=2,users/d=3;");
  EXPECT_EQ(new_changes(), "");
  database.Put("e", "4").value();
  database.Flush().value();
  database.Put("f", "5").value();
  database = Database(std::move(database));
  database.Close().value();
  database = Database::Open(directory.path(), options).value();
  EXPECT_EQ(new_changes(), "/e=4;/f=5;");
  database.DropKeyspace("users").value();
  EXPECT_EQ(new_changes(), "users/=;");
  EXPECT_EQ(database.Scan().status().has_value(), true);
  database.Close().value();
  database = Database::Open(directory.path()).value();
  database.Put("not kept", "6").value();
  EXPECT_EQ(database.ChangesSince(seen).value().Next().error().code, ErrorCode::kNotFound);
}

TEST(Changes, IncludeAllOfLargeBatchesAndBulkLoads) {
  const TemporaryDirectory directory;
  const Options options{.keep_changes_for = std::chrono::hours(1)};
  std::optional<Database> database = Database::Open(directory.path(), options).value();
  WriteBatch batch;
  for (int i = 0; i < 3; ++i) {
    batch.Put(std::to_string(i), std::string(std::size_t{30} << 20, 'x'));
  }
  database->Write(batch).value();
  database->Put(std::to_string(3), std::string(kValueBytesMax, 'y')).value();
  BulkLoad load = database->BeginBulkLoad().value();
  load.Put(std::to_string(4), "loaded").value();
  load.Put(std::to_string(5), "loaded").value();
  load.Finish().value();
  const auto new_changes = [&] {
    std::string text;
    ChangeStream changes = database->ChangesSince(0).value();
    while (const auto change = changes.Next().value()) {
      text += std::to_string(change->entry.value.size()) + (change->ends_batch ? ";" : ",");
    }
    return text;
  };
  const std::string all = "31457280,31457280,31457280;67108864;6,6;";
  EXPECT_EQ(new_changes(), all);
  database.reset();
  database = Database::Open(directory.path(), options).value();
  EXPECT_EQ(new_changes(), all);
  database->Flush().value();
  EXPECT_EQ(new_changes(), all);
  int keys = 0;
  for (const auto& [key, value] : database->Scan()) {
    keys += value.empty() ? 0 : 1;
  }
  EXPECT_EQ(keys, 6);
}

// This holds even before any keyspace exists.
TEST(Changes, AreHiddenFromIterators) {
  const TemporaryDirectory directory;
  Database database =
      Database::Open(directory.path(), {.keep_changes_for = std::chrono::hours(1)}).value();
  database.Put("a", "1").value();
  Iterator iterator = database.NewIterator();
  iterator.SeekToLast();
  EXPECT_EQ(iterator.key(), "a");
}

TEST(Changes, FailForAFollowerThatSawMoreThanARestoredBackup) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path() + "/lost", RetainingChanges()).value();
  database.Put("a", "1").value();
  const std::string backup = database.Backup(directory.path() + "/backups")->directory;
  database.Put("lost", "1").value();
  std::uint64_t ahead = database.TakeSnapshot().sequence();
  Database::Restore(backup, directory.path() + "/restored").value();
  database = Database::Open(directory.path() + "/restored", RetainingChanges()).value();
  database.Put("b", "2").value();
  database.Put("c", "3").value();
  EXPECT_EQ(Follow(database, ahead), "not found");
  std::uint64_t behind = 0;
  EXPECT_EQ(Follow(database, behind), "/a=1;/b=2;/c=3;");
  EXPECT_EQ(Follow(database, ++behind), "not found");
}

TEST(Changes, ContinueAfterAKillButFailIfPowerLossDropsSeenWrites) {
  TestEngine engine;
  engine.Open(RetainingChanges()).value();
  engine.Put("a", "1").value();
  std::uint64_t seen = 0;
  EXPECT_EQ(Follow(engine.Handle(), seen), "/a=1;");
  for (int kills = 0; kills < 2; ++kills) {
    engine.CrashByKill();
    engine.Open(RetainingChanges()).value();
  }
  engine.Put("unsynced", "1", {.durability = Durability::kProcess}).value();
  EXPECT_EQ(Follow(engine.Handle(), seen), "/unsynced=1;");
  Random random(1);
  engine.CrashByPowerLoss(random, 0);
  engine.Open(RetainingChanges()).value();
  engine.Put("b", "2").value();
  EXPECT_EQ(Follow(engine.Handle(), seen), "not found");
}

TEST(Changes, SurviveInTheLogWhenReopenedWithoutRetention) {
  TestEngine engine;
  engine.Open({.keep_changes_for = std::chrono::seconds::max()}).value();
  engine.Put("a", "1").value();
  engine.Close().value();
  engine.Open({}).value();
  engine.Close().value();
  engine.Open({}).value();
  engine.engine().Flush().value();
  std::uint64_t seen = 0;
  EXPECT_EQ(Follow(engine.Handle(), seen), "/a=1;");
}

TEST(Changes, EndABatchWhoseLastOperationsAreHidden) {
  TestEngine engine;
  engine.Open(RetainingChanges()).value();
  Database database = engine.Handle();
  WriteBatch batch;
  batch.Put("a", "1");
  batch.DeleteRange("x", "x");
  // Large enough for a row of its own.
  batch.For(database.Keyspace("gone").value()).Put("k", std::string(2 << 20, 'v'));
  database.Write(batch).value();
  database.DropKeyspace("gone").value();
  std::uint64_t seen = 0;
  EXPECT_EQ(Follow(database, seen), "/a=1;gone/=;");
}

TEST(Changes, AreNotSkippedWhenKeyspaceNameIsUnreadable) {
  TestEngine engine;
  engine.Open(RetainingChanges()).value();
  Database database = engine.Handle();
  Database users = database.Keyspace("users").value();
  std::uint64_t seen = database.TakeSnapshot().sequence();
  WriteBatch batch;
  batch.Put("a", "1");
  batch.Put("b", "2");
  batch.For(users).Put("c", "3");
  database.Write(batch).value();
  ChangeStream changes = database.ChangesSince(seen).value();
  EXPECT_EQ(changes.Next().value()->entry.key, "a");  // The stream now holds the whole batch.

  database.Flush().value();
  engine.files().Plant({.kind = OperationKind::kRead, .name_part = ".sst", .for_ever = true});
  ASSERT_FALSE(changes.Next().has_value());
  engine.files().ClearFaults();
  EXPECT_EQ(changes.Next().value()->entry.key, "b");
  EXPECT_EQ(Follow(database, seen), "/a=1,/b=2,users/c=3;");
}

TEST(Changes, SayWhenAnOperandWasWrittenAndWhenItsKeyExpires) {
  using std::chrono::seconds;
  TestEngine engine;
  Options options = RetainingChanges();
  options.callbacks.merge = [](auto, auto, auto operand) { return std::string(operand); };
  engine.Open(options).value();
  Database database = engine.Handle();
  Database brief = database.Keyspace("brief", {.expire_after = seconds(1)}).value();
  ChangeStream changes = database.ChangesSince(database.TakeSnapshot().sequence()).value();
  Transaction transaction = database.Begin();
  transaction.For(brief).Append("of the keyspace", "x");
  transaction.SetWriteOptions({.expire_after = seconds(2)}).Merge("of the write", "x");
  engine.scheduler().Advance(seconds(10));
  const auto written = TimePointOf(engine.engine().UnixNow());
  transaction.Commit().value();
  database.Merge("merged", "x", {.expire_after = seconds(3)}).value();
  database.Add("lasting", 1).value();
  database.Put("put", "x").value();
  engine.scheduler().Advance(seconds(10));

  for (const seconds lifetime : {seconds(1), seconds(2), seconds(3)}) {
    EXPECT_EQ(changes.Next().value()->entry.expires, written + lifetime);
    EXPECT_EQ(changes.write_time(), written);
  }
  EXPECT_EQ(changes.Next().value()->entry.expires, std::nullopt);
  EXPECT_EQ(changes.write_time(), written);
  EXPECT_EQ(changes.Next().value()->entry.key, "put");
  EXPECT_EQ(changes.write_time(), std::nullopt);
}

}  // namespace
}  // namespace firn::changes_test
