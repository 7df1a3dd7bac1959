// SPDX-License-Identifier: Apache-2.0
//
// The public API, on real files and threads.
#include <pthread.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <future>
#include <iterator>
#include <latch>
#include <thread>

#include "base/wait_testing.h"
#include "db/tree/lanes.h"
#include "engine/archive/archive_testing.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"
#include "firn/open_options.h"
#include "firn/resources.h"

namespace firn::archive_testing::threads {

TEST(ArchiveOnThreads, WritersAndReadersRunWhileTablesLeaveTheDisk) {
  constexpr std::uint64_t kKeys = 1200;
  const TemporaryDirectory root;
  const ArchiveOptions archive{.store = OpenDirectoryStore(root.path() + "/bucket").value(),
                               .interval = 10ms,
                               .local_bytes_max = 1 << 20};
  const Options options{.memory_budget_bytes = 1 << 20,
                        .memtable_bytes = 128 << 10,
                        .durability = Durability::kProcess,
                        .table_bytes = 256 << 10};
  Database database = Database::Open(root.path() + "/db", options, {}, archive).value();
  ASSERT_ARCHIVE_OK(database.SyncArchive());
  Reader reader =
      OpenArchiveReader(archive.store, {},
                        {.poll_interval = 20ms, .cache_directory = root.path() + "/cache"})
          .value();
  std::vector<std::jthread> threads;
  threads.reserve(3);
  for (std::uint64_t thread = 0; thread < 3; ++thread) {
    threads.emplace_back([&database, thread] {
      Random random(thread);
      for (std::uint64_t i = thread; i < kKeys; i += 3) {
        ASSERT_ARCHIVE_OK(database.Put(KeyOf(i), NoiseOf(i, 1000 + i % 5 * 1000)));
        const std::uint64_t earlier = i - 3 * random.Below(i / 3 + 1);
        ASSERT_TRUE(database.Get(KeyOf(earlier)).value() ==
                    NoiseOf(earlier, 1000 + earlier % 5 * 1000));
        if (i % 500 == 0) {
          ASSERT_ARCHIVE_OK(ContentOf(database));
        }
      }
    });
  }
  threads.clear();
  ASSERT_ARCHIVE_OK(database.SyncArchive());
  const Content content = ContentOf(database).value();
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_TRUE(ContentOf(reader.database()).value() == content);
  const Moment before_delete{.sequence = database.TakeSnapshot().sequence()};
  EXPECT_GT(database.GetArchiveStatus()->cold_bytes, 0U);
  ASSERT_ARCHIVE_OK(database.DeleteRange("", std::nullopt));
  const std::uint64_t last_sequence = database.TakeSnapshot().sequence();
  ASSERT_ARCHIVE_OK(database.Close());

  EXPECT_EQ(ListArchive(archive.store).value().back().last.sequence, last_sequence);
  EXPECT_TRUE(VerifyArchive(archive.store).value().damage.empty());
  EXPECT_EQ(RestoreArchive(archive.store, root.path() + "/restored", before_delete)->sequence,
            kKeys);
  EXPECT_TRUE(ContentOf(Database::Open(root.path() + "/restored").value()).value() == content);
  Database past = OpenArchiveAt(archive.store, before_delete, root.path() + "/scratch").value();
  EXPECT_TRUE(ContentOf(past).value() == content);
  EXPECT_EQ(past.Put("key", "value").error().code, ErrorCode::kReadOnly);
  ASSERT_ARCHIVE_OK(Database::Destroy(root.path() + "/db"));
  EXPECT_FALSE(std::filesystem::exists(root.path() + "/db"));
}

TEST(ArchiveOnThreads, TenantsWithSharedResourcesShareThreads) {
  constexpr int kTenants = 30;
  const TemporaryDirectory root;
  const Options options{.resources = Resources::Make(64 << 20, 2)};
  std::vector<Database> tenants;
  for (int tenant = 0; tenant < kTenants; ++tenant) {
    tenants.push_back(Database::Open(root.path() + "/" + std::to_string(tenant), options, {},
                                     {.store = std::make_shared<FaultyObjectStore>()})
                          .value());
    ASSERT_ARCHIVE_OK(tenants.back().SyncArchive());
  }
  // Each would have five of its own.
  EXPECT_LT(std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}),
            3 * kTenants);
}

// Reading ahead has other threads, so these downloads follow each other.
bool IsCompactionThread() {
  std::array<char, 32> name{};
  pthread_getname_np(pthread_self(), name.data(), name.size());
  return std::string_view(name.data()) == kCompactionLane.name;
}

// Close begins during the job's first download. It cancels the job, or suspends it to catch up.
// With deletes, the accounts of the picker download first.
TEST(ArchiveOnThreads, ACompactionStartsNoDownloadOnceCloseHasStoppedIt) {
  constexpr std::uint64_t kKeys = 5000;
  for (int variant = 0; variant < 4; ++variant) {
    const bool catches_up = variant % 2 == 1;
    const bool has_deletes = variant >= 2;
    std::latch download_runs(1);
    std::latch close_flushes(1);
    std::atomic<int> downloads = 0;
    std::atomic<bool> is_closing = false;
    TestArchive machine;
    machine.options = {.compression = Compression::kNone};
    machine.options.wal = false;  // Close flushes, after it has stopped the job.
    machine.options.auto_compaction = false;
    machine.options.compact_when_idle = false;
    machine.options.level0_tables_max = 4;
    machine.setup.options.local_bytes_max = 2 << 20;
    machine.files->SetHook([&](const Operation& operation) {
      if (operation.kind == OperationKind::kCreate && operation.path.ends_with(".sst") &&
          is_closing.exchange(false)) {
        close_flushes.count_down();
      }
    });
    machine.store->SetHook([&](StoreRequest request, std::string_view) {
      if (request == StoreRequest::kGet && IsCompactionThread() && downloads++ == 0) {
        download_runs.count_down();
        close_flushes.wait();
      }
      return StoreFault::kNone;
    });
    const auto open = [&machine] {
      ArchiveSetup setup = machine.CurrentSetup();
      setup.scheduler = MakeThreadScheduler(1);
      return DatabaseOf(OpenArchivedEngine({.files = machine.files, .scheduler = setup.scheduler},
                                           kTestDirectory, machine.options, setup)
                            .value());
    };
    if (catches_up) {  // Only with the files of an earlier run.
      Database earlier = open();
      ASSERT_TRUE(earlier.Put(KeyOf(0), "") && earlier.Close());
    }
    Database database = open();
    ASSERT_ARCHIVE_OK(database.SyncArchive());
    Random random(1);
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      database.Put(KeyOf(random.Below(kKeys)), NoiseOf(i, 2000)).value();
      if (has_deletes) {
        database.Delete(KeyOf(random.Below(kKeys))).value();
      }
    }
    database.Flush().value();
    database.SyncArchive().value();
    ASSERT_GT(database.GetArchiveStatus()->cold_bytes, 4U << 20);
    database.SetOptions({.auto_compaction = true}).value();
    download_runs.wait();
    database.Put("last", "").value();
    is_closing = true;
    ASSERT_ARCHIVE_OK(database.Close());
    EXPECT_EQ(downloads, 1) << variant;
  }
}

// An archive with one table.
std::shared_ptr<FaultyObjectStore> ArchiveOfATable(const std::string& directory) {
  auto store = std::make_shared<FaultyObjectStore>();
  Database plain = Database::Open(directory).value();
  EXPECT_TRUE(plain.Put("key", NoiseOf(1, 20'000)) && plain.Flush() && plain.Close());
  EXPECT_TRUE(Database::Open(directory, {}, {}, {.store = store})->Close());
  return store;
}

TEST(ArchiveOnThreads, StoresThatHangDoNotStopAnotherTenant) {
  const TemporaryDirectory root;
  const auto original = ArchiveOfATable(root.path() + "/original");
  const Options options{.resources = Resources::Make(64 << 20, 1)};
  const auto open_cold = [&](const std::string& name, const std::shared_ptr<ObjectStore>& store) {
    return Database::Open(root.path() + "/" + name, options, {},
                          {.store = store, .local_bytes_max = 1 << 20})
        .value();
  };
  std::promise<void> recovery;
  std::atomic<unsigned> hanging = 0;
  const auto hang = [&hanging, recovered = recovery.get_future().share(),
                     opener = std::this_thread::get_id()](StoreRequest request,
                                                          std::string_view name) {
    if (request == StoreRequest::kGet && name.starts_with(kTablesPrefix)) {
      if (std::this_thread::get_id() == opener) {
        return StoreFault::kFail;
      }
      ++hanging;
      recovered.wait();
    }
    return StoreFault::kNone;
  };
  std::vector<Database> stalled;
  for (unsigned tenant = 0; tenant < kTransferThreads; ++tenant) {
    const auto store = original->Clone();
    store->SetHook(hang);
    stalled.push_back(open_cold(std::to_string(tenant), store));
  }
  WaitUntil([&] { return hanging >= kTransferThreads; });
  Database healthy = open_cold("healthy", original);
  EXPECT_TRUE(healthy.Put("key", "new") && healthy.CompactRange() && healthy.Close());
  recovery.set_value();
}

TEST(ArchiveOnThreads, SevenDaysByNameShortenALongerRetention) {
  const TemporaryDirectory root;
  const auto store = std::make_shared<FaultyObjectStore>();
  const auto retention_after = [&](const OpenOptions& options) {
    options.Open(root.path()).value().Close().value();
    ArchiveStore archive(store);
    return ReadNewestManifest(archive).value()->retention;
  };
  OpenOptions options;
  EXPECT_EQ(retention_after(options.SetArchiveStore(store).Set("archive_retention", 720h)), 720h);
  EXPECT_EQ(retention_after(options.SetArchive({.store = store})), 720h);
  EXPECT_EQ(retention_after(options.Set("archive_retention", 168h)), 168h);
}

TEST(ArchiveOnThreads, AStoreThatHangsDoesNotKeepADirectoryFromOpening) {
  const TemporaryDirectory root;
  const auto store = std::make_shared<FaultyObjectStore>();
  ASSERT_ARCHIVE_OK(Database::Open(root.path(), {}, {}, {.store = store})->Close());
  std::promise<void> opened;
  store->SetHook([is_open = opened.get_future().share()](StoreRequest, std::string_view) {
    is_open.wait();
    return StoreFault::kNone;
  });
  Database database = Database::Open(root.path(), {}, {}, {.store = store}).value();
  EXPECT_TRUE(database.Put("key", "value"));
  opened.set_value();
  ASSERT_ARCHIVE_OK(database.Close());
}

}  // namespace firn::archive_testing::threads
