// SPDX-License-Identifier: Apache-2.0
//
// Readers on real files, beside writers in other threads and processes.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <filesystem>
#include <functional>
#include <set>
#include <thread>
#include <vector>

#include "base/platform_testing.h"
#include "base/wait_testing.h"
#include "db/follow/directory_source.h"
#include "engine/engine_testing.h"
#include "engine/run_testing.h"
#include "env/directory_watch.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "firn/reader.h"

namespace firn::reader_process_test {
namespace {

constexpr std::uint64_t kSlots = 40;

Options TestOptions(WalAppend way = WalAppend::kAuto) {
  Options options = SmallOptions();
  options.memory_budget_bytes = 8 << 20;
  options.memtable_bytes = 1 << 20;  // The smallest whose segments are recycled.
  options.table_bytes = 256 << 10;
  options.wal_append = way;
  return options;
}

std::uint64_t NumberIn(const std::optional<std::string>& value) {
  return value ? std::stoull(*value) : 0;
}

// Batch n adds 1 to "count" and stores n in "last" and in one slot.
void WriteNext(Database& database, std::uint64_t number) {
  WriteBatch batch;
  batch.Add("count", 1);
  batch.Put("slot" + std::to_string(number % kSlots),
            std::to_string(number) + std::string(number % 7 * 1'000, ' '));
  batch.Put("last", std::to_string(number));
  database.Write(batch).value();
}

// Checks that the reader has whole batches, and at least `least` of them. Returns their number.
std::uint64_t CheckPrefix(const Database& database, std::uint64_t least) {
  const std::uint64_t by_get = NumberIn(database.Get("count").value());
  EXPECT_GE(by_get, least);
  const std::vector<std::string_view> keys = {"count", "last"};
  const auto both = database.MultiGet(keys).value();
  EXPECT_EQ(both[0], both[1]);
  EXPECT_GE(NumberIn(both[0]), by_get);
  const Snapshot snapshot = database.TakeSnapshot();
  const std::uint64_t count = NumberIn(database.Get("count", {.snapshot = &snapshot}).value());
  EXPECT_GE(count, NumberIn(both[0]));
  std::uint64_t slots = 0;
  ScanRange rows = database.Scan({.prefix = "slot", .snapshot = &snapshot});
  for (const auto [key, value] : rows) {
    const std::uint64_t number = std::stoull(std::string(value));
    EXPECT_TRUE(number <= count && number + kSlots > count) << number << " at " << count;
    ++slots;
  }
  rows.status().value();
  EXPECT_EQ(slots, std::min(count, kSlots));
  return count;
}

// Runs `body` in a child, which dies with this process.
pid_t Spawn(const std::function<void()>& body) {
  const pid_t child = ::fork();
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    body();
    ::_exit(testing::Test::HasFailure() ? 1 : 0);
  }
  return child;
}

int StatusOf(pid_t child) {
  int status = -1;
  ::waitpid(child, &status, 0);
  return status;
}

TEST(ReaderProcess, FollowsAWriterThatIsKilledAgainAndAgain) {
  FIRN_SKIP_IF_EMULATED("fails when the child of a threaded process starts a thread");
  const TemporaryDirectory directory;
  void* const shared = ::mmap(nullptr, sizeof(std::uint64_t), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  std::atomic<std::uint64_t>& acknowledged = *new (shared) std::atomic<std::uint64_t>(0);
  Database::Open(directory.path(), TestOptions()).value().Close().value();
  // Without a polling thread, which could hold a lock of the sanitizer's allocator at a fork.
  Reader reader =
      Reader::Open(directory.path(), TestOptions(), {.poll_interval = std::chrono::seconds(0)})
          .value();
  Random random(1);
  std::uint64_t seen = 0;
  for (int life = 0; life < (IsSample() ? 6 : 40) && !HasFailure(); ++life) {
    const pid_t writer = Spawn([&] {
      EXPECT_EQ(reader.CatchUp().error().code, ErrorCode::kClosed);
      const WalAppend way = life % 2 == 0 ? WalAppend::kWrite : WalAppend::kMapped;
      Database database = Database::Open(directory.path(), TestOptions(way)).value();
      for (std::uint64_t number = NumberIn(database.Get("count").value()) + 1; !HasFailure();
           ++number) {
        WriteNext(database, number);
        acknowledged = number;
      }
    });
    for (const std::uint64_t goal = seen + 1 + random.Below(2'000); seen < goal && !HasFailure();) {
      ASSERT_EQ(::waitpid(writer, nullptr, WNOHANG), 0) << "the writer has failed";
      const std::uint64_t due = acknowledged;
      reader.CatchUp().value();
      seen = CheckPrefix(reader.database(), std::max(seen, due));
    }
    ::kill(writer, SIGKILL);
    EXPECT_TRUE(WIFSIGNALED(StatusOf(writer)));
    reader.CatchUp().value();
    seen = CheckPrefix(reader.database(), std::max<std::uint64_t>(seen, acknowledged));
  }
  EXPECT_EQ(CheckPrefix(Database::Open(directory.path(), TestOptions()).value(), seen), seen);
  ::munmap(shared, sizeof(std::uint64_t));
}

TEST(ReaderProcess, NeedsNoWritePermission) {
  FIRN_SKIP_IF_EMULATED("fails when the child of a threaded process starts a thread");
  namespace fs = std::filesystem;
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path(), TestOptions()).value();
  WriteNext(database, 1);
  database.Flush().value();
  WriteNext(database, 2);
  fs::permissions(directory.path(), fs::perms(0555));
  for (const fs::directory_entry& entry : fs::directory_iterator(directory.path())) {
    fs::permissions(entry, fs::perms(0444));
  }
  const pid_t child = Spawn([&] {
    constexpr uid_t kNobody = 65534;
    ASSERT_TRUE(::geteuid() != 0 || ::setuid(kNobody) == 0);
    EXPECT_EQ(CheckPrefix(Reader::Open(directory.path()).value().database(), 2), 2u);
  });
  EXPECT_EQ(StatusOf(child), 0);
  fs::permissions(directory.path(), fs::perms(0700));
  for (const fs::directory_entry& entry : fs::directory_iterator(directory.path())) {
    fs::permissions(entry, fs::perms(0600));
  }
}

TEST(ReaderProcess, NamesTheDescriptorLimitWhenASnapshotLosesATable) {
  const TemporaryDirectory directory;
  const pid_t child = Spawn([&] {
    const rlimit limit{.rlim_cur = 64, .rlim_max = 64};
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &limit), 0);
    Options options = TestOptions();
    options.auto_compaction = false;
    Database database = Database::Open(directory.path(), options).value();
    for (int i = 0; i < 40; ++i) {
      database.Put("key" + std::to_string(i), "old").value();
      database.Flush().value();
    }
    Reader reader = Reader::Open(directory.path(), options).value();
    const Snapshot snapshot = reader.database().TakeSnapshot();
    database.CompactRange().value();
    database = {};
    reader.CatchUp().value();
    const auto old = reader.database().Get("key0", {.snapshot = &snapshot});
    ASSERT_FALSE(old.has_value());
    EXPECT_EQ(old.error().code, ErrorCode::kBusy);
    EXPECT_NE(old.error().context.find("ulimit -n"), std::string::npos);
    EXPECT_EQ(reader.database().Get("key0").value(), "old");
  });
  EXPECT_EQ(StatusOf(child), 0);
}

TEST(ReaderProcess, StopsWhenItsDatabaseIsReplaced) {
  const TemporaryDirectory parent;
  const std::string directory = parent / "db";
  EXPECT_EQ(Reader::Open(directory).error().code, ErrorCode::kNotFound);
  Database::Open(directory).value().Put("k", "first").value();
  Reader reader = Reader::Open(directory).value();
  Database::Destroy(directory).value();
  EXPECT_EQ(reader.CatchUp().error().code, ErrorCode::kNotFound);
  Database::Open(directory).value().Put("k", "second").value();
  EXPECT_EQ(reader.CatchUp().error().code, ErrorCode::kNotFound);
  EXPECT_EQ(reader.database().Get("k").error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(Reader::Open(directory).value().database().Get("k").value(), "second");
}

TEST(ReaderProcess, IsWokenByEveryWriteAfterRest) {
  FIRN_SKIP_IF_PORTABLE("polls");
  const TemporaryDirectory directory;
  const auto scheduler = std::make_shared<SteppedScheduler>(1);
  const auto writer = Engine::Open({.files = PosixFileSystem(), .scheduler = scheduler},
                                   directory.path(), TestOptions(WalAppend::kMapped))
                          .value();
  Database database(std::make_unique<internal::DatabaseHandle>(writer));
  const auto source = MakeDirectorySource(PosixFileSystem(), directory.path());
  Random random(1);
  int rests = 0;
  for (int step = 0; step < 600; ++step) {
    if (random.OneIn(40)) {
      writer->for_replica().FlushSoon().value();
    } else if (random.OneIn(10)) {
      scheduler->Advance(std::chrono::milliseconds(random.Below(400)));
      scheduler->RunUntilIdle();
    }
    source->Refresh().value();
    source->ReadTree().value();
    while (!source->ReadLog(writer->LatestSequence()).value().is_last) {
    }
    const std::shared_ptr<DirectoryWatch> watch = source->WatchIfAtRest();
    ASSERT_TRUE(watch == nullptr || (watch->Arm() && !watch->Await({})));
    database.Put("k", std::string(random.OneIn(100) ? 3 << 20 : 10, 'v')).value();
    ASSERT_TRUE(watch == nullptr || watch->Await({})) << step;
    rests += watch != nullptr ? 1 : 0;
  }
  EXPECT_GT(rests, 20);
  EXPECT_LT(rests, 100);
}

// Only a reader that sleeps has a lag of exactly 0.
TEST(ReaderOnThreads, SleepsWhileTheWriterIsIdle) {
  FIRN_SKIP_IF_PORTABLE("polls");
  const TemporaryDirectory directory;
  Options options = TestOptions();
  options.sync_interval = std::chrono::milliseconds(5);
  Database database = Database::Open(directory.path(), options).value();
  Reader reader = Reader::Open(directory.path(), options).value();
  for (std::uint64_t number = 1; number <= 3; ++number) {
    WriteNext(database, number);
    WaitUntil([&] { return reader.GetStatus().lag.count() <= 0; });
    EXPECT_EQ(CheckPrefix(reader.database(), number), number);
  }
}

TEST(ReaderOnThreads, ShowsWholeBatchesAndNeverGoesBack) {
  constexpr std::uint64_t kWrites = 3'000;
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path(), TestOptions()).value();
  Reader reader =
      Reader::Open(directory.path(), TestOptions(), {.poll_interval = std::chrono::milliseconds(1)})
          .value();
  std::atomic<std::uint64_t> acknowledged{0};
  std::vector<std::thread> threads;
  for (const bool catches_up : {false, false, true, true}) {
    threads.emplace_back([&, catches_up] {
      for (std::uint64_t seen = 0; seen < kWrites && !HasFailure();) {
        if (catches_up) {
          seen = std::max<std::uint64_t>(seen, acknowledged);
          reader.CatchUp().value();
        }
        seen = CheckPrefix(reader.database(), seen);
        EXPECT_GE(reader.GetStatus().sequence, 3 * seen);
        std::this_thread::yield();
      }
    });
  }
  for (std::uint64_t number = 1; number <= kWrites; ++number) {
    WriteNext(database, number);
    acknowledged = number;
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  std::thread racing([&reader] {
    while (reader.CatchUp()) {
    }
  });
  reader.database().Close().value();
  racing.join();
}

// A writer on real files, whose syncs the test can watch and fail.
class ReaderOfSyncedWrites : public testing::TestWithParam<WalAppend> {
 protected:
  ~ReaderOfSyncedWrites() override { files_->SetHook(nullptr); }

  std::string See() {
    reader_.CatchUp().value();
    return reader_.database().Get("k").value().value_or("none");
  }
  // Returns what the reader sees during the syncs of the log that the put makes.
  std::set<std::string> SeeDuringPut(const std::string& value, Durability durability) {
    std::set<std::string> seen;
    files_->SetHook([&](const Operation& operation) {
      if (operation.kind == OperationKind::kSync && operation.path.ends_with(".wal")) {
        seen.insert(See());
      }
    });
    writer_.Put("k", value, {.durability = durability}).value();
    files_->SetHook(nullptr);
    return seen;
  }

  const TemporaryDirectory directory_;
  const std::shared_ptr<FaultyFileSystem> files_ =
      std::make_shared<FaultyFileSystem>(PosixFileSystem());
  Database writer_ =
      DatabaseOf(Engine::Open({.files = files_, .scheduler = std::make_shared<SteppedScheduler>(1)},
                              directory_.path(), TestOptions(GetParam()))
                     .value());
  Reader reader_ =
      Reader::Open(directory_.path(), TestOptions(), {.poll_interval = std::chrono::seconds(0)})
          .value();
};

// The values fill several segments.
TEST_P(ReaderOfSyncedWrites, SeesEachOnlyAfterItsSync) {
  std::string before = "none";
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    const std::string value(20'000, letter);
    if (letter % 3 == 0) {
      EXPECT_TRUE(SeeDuringPut(value, Durability::kProcess).empty());
    } else {
      EXPECT_TRUE(SeeDuringPut(value, Durability::kDisk) == std::set{before}) << letter;
    }
    before = See();
    ASSERT_TRUE(before == value) << letter;
  }
}

TEST_P(ReaderOfSyncedWrites, DoesNotSeeOneWhoseSyncHasFailed) {
  writer_.Put("k", "old").value();
  files_->Plant({.kind = OperationKind::kSync, .name_part = ".wal"});
  EXPECT_EQ(writer_.Put("k", "new", {.durability = Durability::kDisk}).error().code,
            ErrorCode::kIo);
  EXPECT_EQ(See(), "old");
  EXPECT_EQ(Reader::Open(directory_.path(), TestOptions()).value().database().Get("k").value(),
            "old");
}

INSTANTIATE_TEST_SUITE_P(BothWays, ReaderOfSyncedWrites,
                         testing::Values(WalAppend::kWrite, WalAppend::kMapped),
                         [](const auto& way) {
                           return way.param == WalAppend::kWrite ? "Write" : "Mapped";
                         });

}  // namespace
}  // namespace firn::reader_process_test
