// SPDX-License-Identifier: Apache-2.0
//
// Tests that Verify, backups, checkpoints, Restore and opening work on several files at once, on
// real threads. Instead of measuring time, file operations wait for each other.
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/random.h"
#include "base/wait_testing.h"
#include "db/backup.h"
#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"

namespace firn::parallel_files_test {
namespace {

constexpr int kTables = 8;
constexpr std::chrono::seconds kPatience{30};  // Only turns a deadlock into a failure.

// Each table gets 600 KB that do not compress.
void WriteTables(Database& database, int tables, std::size_t value_bytes = 1'000) {
  Random random(1);
  for (int table = 0; table < tables; ++table) {
    for (std::size_t key = 0; key < 600'000 / value_bytes; ++key) {
      std::string value;
      while (value.size() < value_bytes) {
        value += std::to_string(random.Next());
      }
      database.Put(std::to_string(table) + ":" + std::to_string(key), value).value();
    }
    database.Flush().value();
  }
}

Options ManualOptions() { return {.compression = Compression::kNone, .auto_compaction = false}; }

// For tests that count open files: a log opens and closes its segments in the background.
Options OptionsWithoutLog() {
  Options options = ManualOptions();
  options.wal = false;
  return options;
}

class ParallelFiles : public testing::Test {
 protected:
  ~ParallelFiles() override { files_->SetHook({}); }

  Database Open(const Options& options = ManualOptions()) {
    const auto scheduler = MakeThreadScheduler(16);
    std::shared_ptr<FileSystem> own_files = files_;
    if (options.in_memory) {
      own_files = std::make_shared<VolatileFileSystem>();
    }
    engine_ =
        Engine::Open({.files = own_files, .scheduler = scheduler, .copies = files_}, "/db", options)
            .value();
    engine_->keyspaces().Load();
    return Database(std::make_unique<internal::DatabaseHandle>(engine_));
  }

  Database OpenFilled(const Options& options = ManualOptions()) {
    Database database = Open(options);
    WriteTables(database, kTables);
    return database;
  }

  // The tables in the order in which Verify reports them.
  std::vector<std::string> TablePaths() const {
    std::vector<std::string> paths;
    for (const auto& file : engine_->CurrentViewReference()->version->AllFiles()) {
      paths.push_back(JoinPath("/db", Describe(file->meta().name)));
    }
    return paths;
  }

  void Corrupt(const std::string& path) {
    std::string content = ReadWholeFile(*memory_, path).value();
    content[100] ^= 1;
    memory_->SetContent(path, content);
  }

  // Makes operations of this kind on tables wait until `count` threads are in one.
  void RequireAtOnce(OperationKind kind, std::size_t count) {
    arrived_.clear();
    files_->SetHook([this, kind, count](const Operation& operation) {
      if (operation.kind == kind && operation.path.ends_with(".sst")) {
        MutexLock lock(mutex_);
        arrived_.insert(std::this_thread::get_id());
        changed_.NotifyAll();
        Await([&] { return arrived_.size() >= count; });
      }
    });
  }

  void Await(const std::function<bool()>& done) FIRN_REQUIRES(mutex_) {
    if (!HasFailure()) {
      EXPECT_TRUE(waiter_->WaitFor(mutex_, changed_, kPatience, done));
    }
  }

  void ExpectCompleteCopy(const std::string& path) {
    EXPECT_FALSE(arrived_.empty());
    files_->SetHook({});
    const std::uint64_t bytes = engine_->Verify().value();
    Random random(1);
    const auto engine = Engine::Open(
        {.files = memory_->CloneAfterPowerLoss(random, 0), .scheduler = MakeThreadScheduler()},
        path, {.read_only = true});
    EXPECT_EQ(engine.value()->Verify().value(), bytes);
  }

  // Fails each operation of `copy` on a table in turn, while others are under way.
  void ExpectFailuresLeaveNothing(const std::string& path, const std::function<bool()>& copy) {
    for (const OperationKind kind : {OperationKind::kCreate, OperationKind::kWrite,
                                     OperationKind::kSync, OperationKind::kClose}) {
      for (const std::uint64_t nth : {1U, 3U, unsigned{kTables}}) {
        RequireAtOnce(OperationKind::kCreate, 3);
        files_->Plant({.kind = kind, .name_part = ".sst", .nth = nth, .half_done = true});
        const std::uint64_t open_files = files_->open_files();
        EXPECT_FALSE(copy()) << Name(kind) << " " << nth;
        EXPECT_FALSE(memory_->List(path).has_value()) << Name(kind) << " " << nth;
        EXPECT_EQ(files_->open_files(), open_files);
      }
    }
  }

  const std::shared_ptr<Scheduler> waiter_ = MakeThreadScheduler();
  Mutex mutex_;
  ConditionVariable changed_;
  std::set<std::thread::id> arrived_;
  const std::shared_ptr<MemoryFileSystem> memory_ = std::make_shared<MemoryFileSystem>();
  const std::shared_ptr<FaultyFileSystem> files_ = std::make_shared<FaultyFileSystem>(memory_);
  std::shared_ptr<Engine> engine_;
};

TEST_F(ParallelFiles, VerifyReadsTablesSideBySide) {
  Database database = OpenFilled();
  WriteTables(database, 2, 50'000);
  ASSERT_FALSE(database.BlobFiles().empty());
  database.SetOptions({.memory_budget_bytes = 64 << 10, .memtable_bytes = 16 << 10}).value();
  const std::uint64_t bytes_read_serially = database.Verify().value();
  database.SetOptions({.memory_budget_bytes = 256 << 20}).value();
  RequireAtOnce(OperationKind::kRead, 4);
  EXPECT_EQ(database.Verify().value(), bytes_read_serially);
  EXPECT_GE(arrived_.size(), 4U);
}

TEST_F(ParallelFiles, VerifyNamesTheFirstDamagedTableThoughALaterOneFailsSooner) {
  OpenFilled().Close().value();
  const std::vector<std::string> paths = TablePaths();
  Corrupt(paths[1]);
  Corrupt(paths[2]);
  const Database database = Open();
  files_->SetHook([&](const Operation& operation) {
    WaitUntil([&] { return operation.path != paths[1] || engine_->damage(); });
  });
  const Error error = database.Verify().error();
  files_->SetHook({});
  EXPECT_EQ(error.code, ErrorCode::kCorruption);
  EXPECT_NE(error.context.find(paths[1].substr(4)), std::string::npos) << error.context;
}

TEST_F(ParallelFiles, BackupCopiesNewTablesSideBySide) {
  Database database = OpenFilled();
  const BackupInfo first = database.Backup("/backups").value();
  WriteTables(database, 4);
  RequireAtOnce(OperationKind::kSync, 4);
  const BackupInfo second = database.Backup("/backups").value();
  EXPECT_EQ(second.tables, first.tables + 4);
  EXPECT_EQ(second.tables_shared, first.tables);
  EXPECT_EQ(first.bytes_copied + second.bytes_copied, database.Levels()[0].total_bytes);
  ExpectCompleteCopy(second.directory);
}

TEST_F(ParallelFiles, AFailedBackupLeavesNothing) {
  Database database = OpenFilled(OptionsWithoutLog());
  ExpectFailuresLeaveNothing("/backups/000001",
                             [&] { return database.Backup("/backups").has_value(); });
}

TEST_F(ParallelFiles, ACheckpointFromMemoryIsCopiedSideBySideOrNotAtAll) {
  Options options = OptionsWithoutLog();
  options.in_memory = true;
  Database database = OpenFilled(options);
  ExpectFailuresLeaveNothing("/copy", [&] { return database.Checkpoint("/copy").has_value(); });
  RequireAtOnce(OperationKind::kSync, 4);
  database.Checkpoint("/copy").value();
  ExpectCompleteCopy("/copy");
}

TEST_F(ParallelFiles, RestoreFromAnotherFileSystemCopiesSideBySideOrNotAtAll) {
  Database database = OpenFilled(OptionsWithoutLog());
  const std::string backup = database.Backup("/backups").value().directory;
  files_->Plant({.kind = OperationKind::kLink, .for_ever = true});
  const auto restore = [&] {
    return RestoreBackup(*files_, *MakeThreadScheduler(16), backup, "/copy").has_value();
  };
  ExpectFailuresLeaveNothing("/copy", restore);
  RequireAtOnce(OperationKind::kSync, 4);
  EXPECT_TRUE(restore());
  ExpectCompleteCopy("/copy");
}

TEST_F(ParallelFiles, OpenReadsTheTablesOfKeyspacesSideBySideAndNoOthers) {
  Options options = ManualOptions();
  options.bloom_bits_per_key = 32;
  {
    Database database = OpenFilled(options);
    Database keyspace = database.Keyspace("numbers").value();
    for (int table = 0; table < 3; ++table) {
      WriteBatch batch;
      for (int key = 0; key < 90'000; ++key) {
        batch.Put(std::to_string(1'000'000 + key), "");
      }
      keyspace.Write(batch).value();
      database.Flush().value();
    }
  }
  RequireAtOnce(OperationKind::kOpen, 2);
  const Database database = Open(options);
  EXPECT_GE(arrived_.size(), 2U);
  for (const auto& file : engine_->CurrentViewReference()->version->AllFiles()) {
    EXPECT_EQ(file->opened() != nullptr, IsKeyspaceKey(file->meta().largest_key()));
  }
}

class ThreadsOfAReader : public testing::Test {
 protected:
  // Returns the number of threads that a read-only database has after it was verified.
  std::size_t CountAfterVerify(int tables, unsigned background_threads) {
    const TemporaryDirectory directory;
    Database database = Database::Open(directory.path(), ManualOptions()).value();
    WriteTables(database, tables);
    database.Close().value();
    const std::set<std::string> before = Threads();
    Database reader = Database::Open(directory.path(),
                                     {.read_only = true, .background_threads = background_threads})
                          .value();
    reader.Verify().value();
    EXPECT_FALSE(reader.CompactRange().has_value());
    reader.SetOptions({.auto_compaction = true}).value();
    std::set<std::string> started = Threads();
    std::erase_if(started, [&](const std::string& thread) { return before.contains(thread); });
    return started.size();
  }

  static std::set<std::string> Threads() {
    std::set<std::string> threads;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/task")) {
      threads.insert(entry.path());
    }
    return threads;
  }

  static constexpr std::size_t kAlways = 2;  // For timers and for preparing the cache's memory.
};

TEST_F(ThreadsOfAReader, StayFewForLittleData) { EXPECT_EQ(CountAfterVerify(1, 64), kAlways); }

TEST_F(ThreadsOfAReader, FollowBackgroundThreads) {
  EXPECT_EQ(CountAfterVerify(kTables, 1), kAlways);
  EXPECT_GT(CountAfterVerify(kTables, 8), kAlways);
}

}  // namespace
}  // namespace firn::parallel_files_test
