// SPDX-License-Identifier: Apache-2.0
//
// A database with an archive, on simulated files, time and store.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "archive/archived_engine.h"
#include "archive/restore/archive_source.h"
#include "archive/restore/history.h"
#include "archive/restore/restore.h"
#include "archive/restore/verification.h"
#include "archive/stores/testing/faulty_object_store.h"
#include "engine/engine_testing.h"

#define ASSERT_ARCHIVE_OK(expression)                     \
  do {                                                    \
    const auto& checked_ = (expression);                  \
    ASSERT_TRUE(checked_) << checked_.error().Describe(); \
  } while (false)

namespace firn::archive_testing {

using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace): for tests.

// All keys and values. The keys of a keyspace follow its name and a slash.
using Content = std::map<std::string, std::string>;

inline Result<Content> ContentOf(const Database& database) {
  Content content;
  const auto add = [&content](const Database& from, const std::string& prefix) {
    ScanRange rows = from.Scan();
    for (const auto [key, value] : rows) {
      content[prefix + std::string(key)] = value;
    }
    return rows.status();
  };
  FIRN_TRY(add(database, ""));
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, database.Keyspaces());
  for (const std::string& name : names) {
    FIRN_TRY_ASSIGN(const Database keyspace, database.Keyspace(name));
    FIRN_TRY(add(keyspace, name + "/"));
  }
  return content;
}

inline std::string KeyOf(std::uint64_t number) {
  return "key" + std::to_string(1'000'000 + number);
}

// Does not compress.
inline std::string NoiseOf(std::uint64_t seed, std::size_t bytes) {
  std::string noise;
  while (noise.size() < bytes) {
    PutLittle(noise, SplitMix64(seed));
  }
  return noise.substr(0, bytes);
}

inline bool Mentions(const Error& error, std::string_view text) {
  return error.context.find(text) != std::string::npos;
}

// One machine. Machines that share a clock and a store are made with Beside.
class TestArchive {
 public:
  explicit TestArchive(std::uint64_t seed = 1, unsigned threads = 1)
      : scheduler(std::make_shared<SteppedScheduler>(seed, threads)),
        store(std::make_shared<FaultyObjectStore>(seed)),
        seed_(seed) {}

  // A machine with this one's options, and `disk` or an empty one.
  TestArchive Beside(std::shared_ptr<MemoryFileSystem> disk = nullptr) {
    TestArchive other(seed_ + 1000 * ++neighbours_);
    other.scheduler = scheduler;
    other.store = store;
    other.options = options;
    other.setup = setup;
    other.always_dense = always_dense;
    other.dense_files = dense_files;
    other.wrap_store = wrap_store;
    other.UseDisk(disk != nullptr ? std::move(disk) : std::make_shared<MemoryFileSystem>());
    return other;
  }

  void UseDisk(std::shared_ptr<MemoryFileSystem> disk) {
    memory = std::move(disk);
    files = std::make_shared<FaultyFileSystem>(memory);
  }

  Environment environment() {
    return {.files = files,
            .scheduler = scheduler,
            .seed = ++seed_,
            .after_change = [dense = dense_files](
                                const Version&, const VersionEdit& change) { dense->Add(change); },
            .extended = extended,
            .always_dense = always_dense};
  }
  ArchiveSetup CurrentSetup() const {
    ArchiveSetup current = setup;
    current.options.store = wrap_store(store);
    current.scheduler = scheduler;
    return current;
  }

  Result<void> Open() {
    FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                    OpenArchivedEngine(environment(), kTestDirectory, options, CurrentSetup()));
    database = DatabaseOf(std::move(engine));
    return {};
  }
  Result<void> OpenWithoutArchive() {
    FIRN_TRY_ASSIGN(auto engine, Engine::Open(environment(), kTestDirectory, options));
    database = DatabaseOf(std::move(engine));
    return {};
  }
  // As releases up to 0.5.0 do, which leave the recovery note as it is.
  Result<void> OpenWithoutArchiveOrNote() {
    const std::string path = JoinPath(kTestDirectory, "ARCHIVE-RECOVERY");
    const std::string note = ReadWholeFile(*memory, path).value_or("");
    FIRN_TRY(OpenWithoutArchive());
    memory->SetContent(path, note);
    return {};
  }
  Result<void> Close() { return std::exchange(database, {}).Close(); }

  // Continues with copies of the disk and the store, which the old engine cannot change.
  void Crash(std::shared_ptr<MemoryFileSystem> disk, std::shared_ptr<FaultyObjectStore> objects) {
    store->SetHook(nullptr);
    files->SetHook(nullptr);
    store->SetUnreachable(true);
    database = {};
    UseDisk(std::move(disk));
    store = std::move(objects);
  }
  void Kill() { Crash(memory->CloneAfterKill(), store->Clone()); }

  // Lets time pass, and background work run.
  void Run(std::chrono::milliseconds duration, std::chrono::milliseconds step = 250ms) {
    for (; duration > 0ms; duration -= step) {
      scheduler->RunUntilIdle();
      scheduler->Advance(std::min(step, duration));
    }
    scheduler->RunUntilIdle();
  }

  ArchiveTime Now() const { return ArchiveTime(scheduler->clock().UnixNow()); }
  ArchiveStatus Status() const { return database.GetArchiveStatus().value(); }
  std::uint64_t Gets() const { return store->counts(StoreRequest::kGet).requests; }

  // Restores on another machine, from `from` or this machine's store.
  Result<Content> Restore(const Moment& moment = {},
                          RestoredTables tables = RestoredTables::kDownloaded,
                          std::shared_ptr<FaultyObjectStore> from = nullptr) {
    TestArchive other(seed_ + 7);
    other.store = from != nullptr ? std::move(from) : store;
    other.scheduler->Advance(scheduler->clock().Now());
    other.options = options;
    other.wrap_store = wrap_store;
    other.options.auto_compaction = false;
    FIRN_TRY(RestoreFromArchive(other.environment(), other.CurrentSetup(), kTestDirectory,
                                {.moment = ExactMoment::Of(moment)}, tables));
    if (tables == RestoredTables::kDownloaded) {
      FIRN_TRY(other.OpenWithoutArchive());
    } else {
      FIRN_TRY_ASSIGN(auto engine, OpenColdEngine(other.environment(), kTestDirectory,
                                                  other.options, other.CurrentSetup()));
      other.database = DatabaseOf(std::move(engine));
    }
    return ContentOf(other.database);
  }

  // A reader on this machine, which advances only with CatchUp.
  Result<Reader> OpenReader(const std::string& cache_directory = "") {
    const Options roomy{.memory_budget_bytes = 16 << 20, .memtable_bytes = 64 << 10};
    FIRN_TRY_ASSIGN(Followed followed,
                    FollowArchive(CurrentSetup(), files, roomy,
                                  {.cache_directory = cache_directory, .cache_bytes = 1 << 20}));
    FIRN_TRY_ASSIGN(auto engine, firn::OpenReader(std::move(followed), scheduler, roomy,
                                                  {.poll_interval = 0ms}));
    return Reader(std::move(engine));
  }

  Result<std::vector<HistorySpan>> History() const {
    ArchiveStore archive(wrap_store(store->Clone()));
    return ReadHistory(archive);
  }
  Result<ArchiveReport> Verify() const {
    ArchiveStore archive(wrap_store(store->Clone()));
    SteppedScheduler own(1);
    return VerifyObjects(archive, own);
  }

  // The bytes of tables, tails and cache in the directory.
  std::uint64_t LocalBytes() const {
    std::uint64_t bytes = 0;
    for (const std::string& name : memory->List(kTestDirectory).value()) {
      if (ParseTableName(name) || name.starts_with("ARCHIVE-TAIL") ||
          name.starts_with("ARCHIVE-CACHE")) {
        bytes += memory->OpenReadable(JoinPath(kTestDirectory, name)).value()->Size().value();
      }
    }
    return bytes;
  }

  std::shared_ptr<SteppedScheduler> scheduler;
  std::shared_ptr<FaultyObjectStore> store;
  // What each open puts between the archive and the store, such as encryption.
  std::function<std::shared_ptr<ObjectStore>(std::shared_ptr<ObjectStore>)> wrap_store =
      [](std::shared_ptr<ObjectStore> plain) { return plain; };
  std::shared_ptr<MemoryFileSystem> memory = std::make_shared<MemoryFileSystem>();
  std::shared_ptr<FaultyFileSystem> files = std::make_shared<FaultyFileSystem>(memory);
  Options options = SmallOptions();
  ExtendedOptions extended;
  bool always_dense = false;  // See Environment.
  std::shared_ptr<DenseFileCounts> dense_files = std::make_shared<DenseFileCounts>();
  ArchiveSetup setup;
  Database database;

 private:
  std::uint64_t seed_;
  std::uint64_t neighbours_ = 0;
};

}  // namespace firn::archive_testing
