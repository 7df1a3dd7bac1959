// SPDX-License-Identifier: Apache-2.0
//
// Tests the public API beyond reads and writes: in-memory databases, Destroy, estimates, batches,
// bulk loads, backups, shared resources and tuple keys.
#include "firn/database.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <limits>
#include <string>
#include <thread>
#include <vector>

#include "base/random.h"
#include "db/shared_resources.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "env/usable_cpus.h"
#include "firn/resources.h"
#include "firn/tuple_key.h"
#include "format/keyspace.h"

namespace firn::database_test {
namespace {

std::string Number(int number) { return std::to_string(1'000'000 + number); }

TEST(InMemory, KeepsDataUntilClosed) {
  const Options options{
      .in_memory = true, .memory_budget_bytes = 4 << 20, .memtable_bytes = 1 << 20};
  Database database = Database::Open("a name", options).value();
  Database other = Database::Open("a name", options).value();
  for (int i = 0; i < 50'000; ++i) {
    database.Put(Number(i), std::string(100, 'v'), {.durability = Durability::kDisk}).value();
  }
  database.Sync().value();
  database.CompactRange().value();
  EXPECT_EQ(database.Get(Number(25'000)).value(), std::string(100, 'v'));
  EXPECT_EQ(other.Get(Number(25'000)).value(), std::nullopt);
  EXPECT_FALSE(std::filesystem::exists("a name"));
  database.Close().value();
}

TEST(Destroy, DeletesTheDatabaseAndNothingElse) {
  const TemporaryDirectory directory;
  const std::string path = directory.path() + "/database";
  EXPECT_EQ(Database::Destroy(path).error().code, ErrorCode::kNotFound);
  Database database = Database::Open(path).value();
  database.Put("k", "v").value();
  database.Flush().value();
  EXPECT_EQ(Database::Destroy(path).error().code, ErrorCode::kBusy);
  database.Close().value();
  std::filesystem::create_directory(path + "/mine");
  Database::Destroy(path).value();
  EXPECT_TRUE(std::filesystem::exists(path + "/mine"));
  EXPECT_EQ(Database::Destroy(path).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(Database::Open(path).value().Get("k").value(), std::nullopt);
  std::filesystem::remove(path + "/mine");
  Database::Destroy(path).value();
  EXPECT_FALSE(std::filesystem::exists(path));
}

TEST(Estimate, IsAboutRightInMemoryAndInTables) {
  const TemporaryDirectory directory;
  Database database =
      Database::Open(directory.path(), {.durability = Durability::kProcess}).value();
  for (int i = 0; i < 100'000; ++i) {
    database.Put(Number(i), std::string(50, 'v')).value();
  }
  for (const bool flushed : {false, true}) {
    if (flushed) {
      database.Flush().value();
    }
    const RangeEstimate all = database.Estimate("", std::nullopt).value();
    EXPECT_EQ(all.entries, 100'000u);
    const RangeEstimate quarter = database.Estimate(Number(50'000), Number(75'000)).value();
    EXPECT_NEAR(static_cast<double>(quarter.entries), 25'000, 5'000);
    EXPECT_NEAR(static_cast<double>(quarter.bytes), static_cast<double>(all.bytes) / 4,
                static_cast<double>(all.bytes) / 20);
    EXPECT_EQ(database.Estimate("x", std::nullopt).value().entries, 0u);
  }
}

TEST(Batch, SupportsAppendAndIteration) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  Database users = database.Keyspace("users").value();
  const std::chrono::system_clock::time_point later(std::chrono::hours(24 * 365 * 100));
  WriteBatch first;
  first.Put("a", "1");
  first.For(users).Put("b", "2", later);
  WriteBatch second;
  second.Delete("c");
  second.DeleteRange("d", std::nullopt);
  second.Add("e", -5);
  second.For(database).Append("f", "more");
  first.Append(second);
  EXPECT_EQ(first.count(), 6u);
  std::vector<std::string> seen;
  first.ForEach([&](const BatchEntry& entry) {
    seen.push_back(std::string(entry.keyspace.value_or("?")) + "/" + std::string(entry.key) + "=" +
                   std::string(entry.value));
    EXPECT_EQ(entry.expires.has_value(), entry.key == "b");
    EXPECT_EQ(entry.kind == BatchEntry::Kind::kDeleteRange, entry.key == "d");
  });
  EXPECT_EQ(seen,
            (std::vector<std::string>{"?/a=1", "users/b=2", "?/c=", "?/d=", "?/e=-5", "/f=more"}));
  database.Write(first).value();
  EXPECT_EQ(users.Get("b").value(), "2");
  EXPECT_EQ(database.Get("f").value(), "more");
}

TEST(BulkLoad, AppearsAtomicallyAndOverwritesOldValues) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path(),
                                     {.durability = Durability::kProcess, .table_bytes = 256 << 10})
                          .value();
  Database users = database.Keyspace("users").value();
  for (Database* each : {&database, &users}) {
    for (const bool has_snapshot : {false, true}) {
      each->Put(Number(5), "old").value();
      each->Put("z", "beside it").value();
      std::optional<Snapshot> snapshot;
      BulkLoad load = each->BeginBulkLoad().value();
      for (int i = 0; i < 20'000; ++i) {
        load.Put(Number(i), "loaded" + std::to_string(i)).value();
      }
      EXPECT_EQ(load.Put(Number(7), "again").error().code, ErrorCode::kInvalidArgument);
      EXPECT_EQ(each->Get(Number(5)).value(), "old");
      each->Put(Number(6), "newer").value();
      if (has_snapshot) {
        snapshot = each->TakeSnapshot();
      }
      load.Finish().value();
      EXPECT_EQ(each->Get(Number(5)).value(), "loaded5");
      EXPECT_EQ(each->Get(Number(6)).value(), has_snapshot ? "loaded6" : "newer");
      EXPECT_EQ(each->Get(Number(19'999)).value(), "loaded19999");
      EXPECT_EQ(each->Get("z").value(), "beside it");
      if (has_snapshot) {
        EXPECT_EQ(each->Get(Number(6), {.snapshot = &*snapshot}).value(), "newer");
      }
      each->DeleteRange("", std::nullopt).value();
    }
  }
  database.Verify().value();
}

TEST(BulkLoad, LeavesNothingWhenItIsNotFinished) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  {
    BulkLoad load = database.BeginBulkLoad().value();
    load.Put("k", "v").value();
  }
  EXPECT_EQ(database.Get("k").value(), std::nullopt);
  for (const auto& file : std::filesystem::directory_iterator(directory.path())) {
    EXPECT_NE(file.path().extension(), ".sst");
  }
}

TEST(Backup, WritesAnInMemoryDatabaseToDisk) {
  const TemporaryDirectory folder;
  Options options;
  options.in_memory = true;
  Database database = Database::Open("anywhere", options).value();
  database.Put("a", "1").value();
  database.Flush().value();
  database.Put("b", "2").value();
  const std::string checkpoint = folder.path() + "/checkpoint";
  const std::string backups = folder.path() + "/backups";
  database.Checkpoint(checkpoint).value();
  database.Backup(backups).value();
  database.Put("c", "3").value();
  const BackupInfo second = database.Backup(backups).value();
  EXPECT_GT(second.tables_shared, 0u);
  const std::string restored = folder.path() + "/restored";
  Database::Restore(second.directory, restored).value();
  EXPECT_EQ(Database::Open(checkpoint)->Get("b").value(), "2");
  Database copy = Database::Open(restored).value();
  EXPECT_EQ(copy.Get("a").value(), "1");
  EXPECT_EQ(copy.Get("c").value(), "3");
  copy.Put("d", "4").value();
  copy.Close().value();
  EXPECT_EQ(Database::Open(restored)->Get("d").value(), "4");
}

TEST(Backup, SharesUnchangedTablesAndRestores) {
  const TemporaryDirectory directory;
  const TemporaryDirectory folder;
  Database database =
      Database::Open(directory.path() + "/database", {.durability = Durability::kProcess}).value();
  for (int i = 0; i < 50'000; ++i) {
    database.Put(Number(i), std::string(100, 'v')).value();
  }
  database.CompactRange().value();
  const BackupInfo first = database.Backup(folder.path()).value();
  EXPECT_GT(first.bytes_copied, 100'000u);
  database.Put("more", "1").value();
  const BackupInfo second = database.Backup(folder.path()).value();
  EXPECT_EQ(second.tables_shared, first.tables);
  EXPECT_LT(second.bytes_copied, 10'000u);
  Database::Destroy(first.directory).value();
  const std::string restored = directory.path() + "/restored";
  Database::Restore(second.directory, restored).value();
  EXPECT_EQ(Database::Restore(second.directory, restored).error().code, ErrorCode::kAlreadyExists);
  Database copy = Database::Open(restored).value();
  copy.Verify().value();
  EXPECT_EQ(copy.Get("more").value(), "1");
  EXPECT_EQ(copy.Get(Number(49'999)).value(), std::string(100, 'v'));
  copy.DeleteRange("", std::nullopt).value();
  copy.CompactRange().value();
  EXPECT_EQ(Database::Open(second.directory, {.read_only = true}).value().Get("more").value(), "1");
}

TEST(Resources, AreSharedByManyDatabases) {
  const TemporaryDirectory directory;
  const auto resources = Resources::Make(32 << 20);
  std::vector<Database> databases;
  databases.reserve(40);
  for (int i = 0; i < 40; ++i) {
    databases.push_back(
        Database::Open(
            directory.path() + "/" + std::to_string(i),
            {.memtable_bytes = 1 << 20, .durability = Durability::kProcess, .resources = resources})
            .value());
  }
  const auto threads = std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
  EXPECT_LT(threads, 20);
  for (int i = 0; i < 40'000; ++i) {
    databases[static_cast<std::size_t>(i % 40)].Put(Number(i), std::string(500, 'v')).value();
  }
  for (Database& database : databases) {
    database.CompactRange().value();
  }
  for (int i = 0; i < 40'000; i += 997) {
    EXPECT_TRUE(databases[static_cast<std::size_t>(i % 40)].Get(Number(i)).value());
  }
}

TEST(Resources, LimitTheirThreads) {
  EXPECT_EQ(Resources::Make(32 << 20, 5)->shared().MakeScheduler()->threads(), 5U);
  EXPECT_EQ(Resources::Make(32 << 20)->shared().MakeScheduler()->threads(),
            std::max(2U, UsableCpus()));
  const Options options{.in_memory = true, .resources = Resources::Make(32 << 20, 1025)};
  EXPECT_EQ(Database::Open("db", options).error().context,
            "option background_threads is 1025, must be in the range 0 to 1024");
}

TEST(EmptyKey, BehavesLikeAnyOtherKey) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  database.Put("", "first").value();
  database.Put("a", "second").value();
  for (const bool flushed : {false, true}) {
    if (flushed) {
      database.CompactRange().value();
    }
    EXPECT_EQ(database.Get("").value(), "first");
    Iterator rows = database.NewIterator();
    rows.SeekForPrev("");
    EXPECT_EQ(rows.value(), "first");
    rows.Next();
    EXPECT_EQ(rows.value(), "second");
  }
}

TEST(TupleKey, SortsByItsElements) {
  const std::vector<std::int64_t> numbers = {
      std::numeric_limits<std::int64_t>::min(), -70'000, -256, -255, -1, 0, 1, 255, 256, 70'000,
      std::numeric_limits<std::int64_t>::max()};
  const std::vector<std::string> texts = {"",
                                          std::string("\0", 1),
                                          std::string("\0a", 2),
                                          "a",
                                          std::string("a\0", 2),
                                          std::string("a\0b", 3),
                                          "aa",
                                          "\xFF"};
  const std::vector<double> reals = {-1e300, -2.5, -0.0, 0.0, 1e-9, 2.5, 1e300};
  std::vector<std::string> keys;
  for (const std::string& text : texts) {
    for (const std::int64_t number : numbers) {
      for (const double real : reals) {
        keys.push_back(TupleKey(text, number, real, true));
        const auto parts = ParseTupleKey<std::string, std::int64_t, double, bool>(keys.back());
        ASSERT_TRUE(parts);
        EXPECT_EQ(*parts, std::tuple(text, number, real, true));
      }
    }
  }
  for (std::size_t i = 1; i < keys.size(); ++i) {
    EXPECT_LT(keys[i - 1], keys[i]) << i;
  }
  EXPECT_LT(TupleKey("a", std::nullopt), TupleKey("a", ""));
}

TEST(TupleKey, RejectsMismatchedTypes) {
  const std::string key = TupleKey("text", 300);
  EXPECT_FALSE((ParseTupleKey<std::string>(key)));
  EXPECT_FALSE((ParseTupleKey<std::string, std::string>(key)));
  EXPECT_FALSE((ParseTupleKey<std::string, std::int8_t>(key)));
  EXPECT_FALSE((ParseTupleKey<std::string, std::uint64_t>(TupleKey("text", -1))));
  EXPECT_TRUE((ParseTupleKey<std::string, std::optional<int>>(TupleKey("text", std::nullopt))));
  Random random(1);
  for (int round = 0; round < 20'000; ++round) {
    std::string bytes;
    for (std::uint64_t left = random.Below(12); left > 0; --left) {
      bytes.push_back(static_cast<char>(random.OneIn(2) ? random.Below(40) : random.Next()));
    }
    static_cast<void>(ParseTupleKey<std::string, std::int64_t, double>(bytes));
  }
}

TEST(TupleKey, RangeCoversAllTuplesWithThePrefix) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  for (const std::string& key :
       {TupleKey("order"), TupleKey("order", 1), TupleKey("order", "x"), TupleKey("orders", 1),
        TupleKey(std::string("order\0b", 7), 1), TupleKey("o", 1)}) {
    database.Put(key, "").value();
  }
  int count = 0;
  ScanRange orders = database.Scan(TupleRange("order"));
  for ([[maybe_unused]] const auto& entry : orders) {
    ++count;
  }
  orders.status().value();
  EXPECT_EQ(count, 3);
}

TEST(Reopening, SucceedsAfterWritesThatChangeNothing) {
  const TemporaryDirectory directory;
  for (int opening = 0; opening < 4; ++opening) {
    Database database = Database::Open(directory.path()).value();
    if (opening == 0) {
      database.DeleteRange("a", "a").value();
    } else if (opening == 2) {
      database.BeginBulkLoad().value();  // Abandoned.
    }
    database.Close().value();
  }
  EXPECT_EQ(Database::Open(directory.path()).value().Get("a").value(), std::nullopt);
}

TEST(Backup, CleansUpOnlyKilledBackups) {
  const TemporaryDirectory folder;
  Database database = Database::Open("", {.in_memory = true}).value();
  database.Put("k", "v").value();
  std::array<std::string, 4> backups;
  for (std::string& backup : backups) {
    backup = database.Backup(folder.path())->directory;
  }
  const auto& [killed, running, damaged, foreign] = backups;
  for (const std::string& backup : backups) {
    std::filesystem::remove(backup + "/SUPER");
  }
  for (const std::string& file : {killed + "/LOCK", foreign + "/LOCK", foreign + "/notes.txt"}) {
    std::ofstream(file).flush();
  }
  const auto lock = PosixFileSystem()->Lock(running + "/LOCK").value();
  database.Backup(folder.path()).value();
  for (const std::string& backup : backups) {
    EXPECT_EQ(std::filesystem::exists(backup), backup != killed) << backup;
  }
}

TEST(Backup, RunsConcurrentlyInTheSameFolder) {
  const TemporaryDirectory folder;
  Database database = Database::Open(folder.path() + "/database").value();
  std::vector<std::jthread> threads;
  threads.reserve(4);
  for (int thread = 0; thread < 4; ++thread) {
    threads.emplace_back([&] {
      for (int i = 0; i < 5; ++i) {
        database.Put("k", "v").value();
        const Result<BackupInfo> backup = database.Backup(folder.path() + "/backups");
        ASSERT_TRUE(backup) << backup.error().Describe();
        EXPECT_TRUE(std::filesystem::exists(backup->directory + "/SUPER"));
      }
    });
  }
}

TEST(Destroy, RemovesACheckpointThatWasNeverOpened) {
  const TemporaryDirectory folder;
  const std::string checkpoint = folder.path() + "/checkpoint";
  Database::Open(folder.path() + "/database")->Checkpoint(checkpoint).value();
  Database::Destroy(checkpoint).value();
  EXPECT_FALSE(std::filesystem::exists(checkpoint));
}

TEST(EmptyHandle, BehavesAsAClosedDatabaseUntilItIsAssigned) {
  Database database;
  EXPECT_FALSE(database.is_open());
  EXPECT_EQ(database.Put("k", "v").error().code, ErrorCode::kClosed);
  EXPECT_EQ(database.Scan().status().error().code, ErrorCode::kClosed);
  EXPECT_EQ(database.Begin().Get("k").error().code, ErrorCode::kClosed);
  EXPECT_EQ(database.Keyspace("users").error().code, ErrorCode::kClosed);
  EXPECT_EQ(database.ChangesSince(0).error().code, ErrorCode::kClosed);
  EXPECT_EQ(database.GetStatistics().gets, 0u);
  database.Close().value();
  database = Database::Open("", {.in_memory = true}).value();
  const Database other = std::move(database);
  EXPECT_TRUE(other.is_open());
  // NOLINTNEXTLINE(bugprone-use-after-move): tests the moved-from database.
  EXPECT_EQ(database.Get("k").error().code, ErrorCode::kClosed);
}

TEST(Checkpoint, KeepsRangeDeletesThatAreWrittenToIt) {
  const TemporaryDirectory folder;
  Database database = Database::Open(folder.path() + "/database").value();
  for (const char* key : {"a", "b", "c", "d"}) {
    database.Put(key, "").value();
  }
  database.DeleteRange("c", "z").value();
  database.CompactRange().value();
  // The second copy no longer knows the sequence of the range delete that its table has applied.
  for (const char* copy : {"/first", "/second"}) {
    database.Checkpoint(folder.path() + copy).value();
    database = Database::Open(folder.path() + copy).value();
  }
  database.DeleteRange("a", "b").value();
  database.Flush().value();
  EXPECT_EQ(database.Get("a").value(), std::nullopt);
}

TEST(EmptyKey, IsNotWrittenByARangeDeleteThatCoversNothing) {
  Database database = Database::Open("", {.in_memory = true}).value();
  database.Put("", "kept").value();
  database.DeleteRange(kKeyspaceMark, kKeyspacesEnd).value();
  EXPECT_EQ(database.Get("").value(), "kept");
}

}  // namespace
}  // namespace firn::database_test
