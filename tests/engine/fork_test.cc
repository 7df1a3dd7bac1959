// SPDX-License-Identifier: Apache-2.0
//
// Tests forking with an open database. No use of inherited handles may lose the parent's data or
// hang, and a child can open its own database. Other threads write, read, flush and compact
// meanwhile, so many forks happen with mutexes held and updates incomplete.
#include <gtest/gtest.h>
#include <sys/mman.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <new>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/child_process_testing.h"
#include "base/epoch.h"
#include "base/platform_testing.h"
#include "base/wait_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"
#include "firn/resources.h"

// Disables leak checks in children, where memory owned by the parent's threads looks leaked.
static const pid_t test_process = ::getpid();
// NOLINTNEXTLINE(bugprone-reserved-identifier): the sanitizer's name.
extern "C" int __lsan_is_turned_off() { return ::getpid() != test_process; }

namespace firn::fork_test {
namespace {

constexpr int kForks = 30;

Options SmallTables() {
  Options options;
  options.memory_budget_bytes = 4 << 20;
  options.memtable_bytes = 256 << 10;
  options.table_bytes = 128 << 10;
  options.durability = Durability::kProcess;
  options.level0_tables_max = 3;
  return options;
}

std::string Key(int writer, int number) {
  return std::to_string(writer) + ":" + std::to_string(1'000'000 + number);
}

constexpr int kWriters = 2;
// The number of acknowledged keys per writer, in shared memory.
using Progress = std::array<std::atomic<int>, kWriters>;

// Runs writers and a reader until the process exits. Each writer puts ascending keys.
class BusyDatabase {
 public:
  BusyDatabase(const std::string& directory, Progress& written) : written_(written) {
    database_.emplace(Database::Open(directory, SmallTables()).value());
    for (int writer = 0; writer < kWriters; ++writer) {
      std::thread([this, writer] {
        for (int number = 0;; ++number) {
          database_->Put(Key(writer, number), std::string(1'000, 'v')).value();
          written_[static_cast<std::size_t>(writer)] = number + 1;
        }
      }).detach();
    }
    std::thread([this] {
      for (;;) {
        static_cast<void>(database_->Get(Key(0, written_[0] / 2)).value());
        static_cast<void>(database_->TakeSnapshot());
      }
    }).detach();
  }

  Database& database() { return *database_; }
  void Destroy() { database_.reset(); }

  // Waits for `count` more writes, so that the next fork sees a different state.
  void AwaitWrites(int count) const {
    const int before = written_[0];
    WaitUntil([&] { return written_[0] >= before + count; });
  }

  // Forks children while the database is busy. Returns whether all succeed.
  bool Fork(int children, const std::function<bool()>& run) const {
    for (int i = 0; i < children; ++i) {
      AwaitWrites(10 + i);
      if (!Expect(RunInChild([&] { return run() ? kRight : kWrong; }) == kRight,
                  "child " + std::to_string(i) + " did not end well")) {
        return false;
      }
    }
    return true;
  }

 private:
  Progress& written_;
  std::optional<Database> database_;
};

class Forked : public testing::Test {
 protected:
  Forked() {
    void* const memory = ::mmap(nullptr, sizeof(Progress), PROT_READ | PROT_WRITE,
                                MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    FIRN_CHECK(memory != MAP_FAILED);
    written_ = new (memory) Progress{};
  }
  void SetUp() override {
    FIRN_SKIP_IF_EMULATED("fails when the child of a threaded process starts a thread");
  }
  ~Forked() override { ::munmap(written_, sizeof(Progress)); }

  // Runs `runner` in a process that exits without closing, then checks all acknowledged writes.
  void InServer(const std::function<bool(BusyDatabase&)>& runner) {
    const std::string path = directory_ / "db";
    ASSERT_EQ(RunInChild([&] {
                BusyDatabase& busy = *new BusyDatabase(path, *written_);
                return runner(busy) ? kRight : kWrong;
              }),
              kRight);
    const Result<Database> database = Database::Open(path, SmallTables());
    ASSERT_TRUE(database.has_value()) << database.error().Describe();
    for (int writer = 0; writer < kWriters; ++writer) {
      const int count = (*written_)[static_cast<std::size_t>(writer)];
      ASSERT_GT(count, 0);
      for (int number = 0; number < count; ++number) {
        ASSERT_TRUE(database->Get(Key(writer, number)).value().has_value())
            << Key(writer, number) << " of " << count;
      }
    }
  }

  TemporaryDirectory directory_;
  Progress* written_ = nullptr;
};

TEST_F(Forked, DestroyingTheDatabaseInAChildIsHarmless) {
  InServer([](BusyDatabase& busy) {
    return busy.Fork(kForks, [&] {
      busy.Destroy();
      return true;
    });
  });
}

std::optional<Database>& StaticDatabase() {
  static std::optional<Database> database;
  return database;
}

int ExitChildrenOfStaticDatabase(const std::string& path) {
  StaticDatabase().emplace(Database::Open(path, SmallTables()).value());
  for (int i = 0; i < kForks; ++i) {
    for (int number = 0; number < 50; ++number) {
      StaticDatabase()->Put(Key(i, number), std::string(1'000, 'v')).value();
    }
    if (RunInChild([]() -> int { std::exit(kRight); }) != kRight) {
      return kWrong;
    }
  }
  return kRight;
}

bool HoldsAllKeys(const std::string& path) {
  const Database database = Database::Open(path, SmallTables()).value();
  for (int i = 0; i < kForks; ++i) {
    for (int number = 0; number < 50; ++number) {
      if (!database.Get(Key(i, number)).value().has_value()) {
        return false;
      }
    }
  }
  return true;
}

// In a new process: after a test that uses RocksDB, an exit joins RocksDB's threads, and may crash.
TEST_F(Forked, ExitingAChildWithAStaticDatabaseIsHarmless) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto run = [this] {
    const std::string path = directory_ / "static";
    const bool is_right =
        RunInChild([&] { return ExitChildrenOfStaticDatabase(path); }) == kRight &&
        HoldsAllKeys(path);
    std::filesystem::remove_all(directory_.path());
    ::_exit(is_right ? kRight : kWrong);
  };
  EXPECT_EXIT(run(), testing::ExitedWithCode(kRight), "");
}

bool IsRefused(const auto& result, const char* call) {
  return Expect(!result.has_value() && result.error().code == ErrorCode::kClosed,
                std::string(call) + " is not refused with kClosed");
}

TEST_F(Forked, AnInheritedDatabaseReportsClosed) {
  const std::string copy = directory_ / "copy";
  InServer([&](BusyDatabase& busy) {
    return busy.Fork(kForks, [&] {
      Database& database = busy.database();
      Iterator iterator = database.NewIterator();
      iterator.SeekToFirst();
      // These cannot return an error, but must not wait for a thread of the parent.
      static_cast<void>(database.TakeSnapshot());
      static_cast<void>(database.Levels());
      static_cast<void>(database.GetStatistics());
      static_cast<void>(database.AppliedIndex());
      return IsRefused(database.Put("key", "value"), "Put") &&
             IsRefused(database.Delete("key"), "Delete") && IsRefused(database.Get("key"), "Get") &&
             IsRefused(database.GetPinned("key"), "GetPinned") &&
             IsRefused(database.MultiGet({}), "MultiGet") && IsRefused(database.Sync(), "Sync") &&
             IsRefused(database.Flush(), "Flush") &&
             IsRefused(database.CompactRange(), "CompactRange") &&
             IsRefused(database.Checkpoint(copy), "Checkpoint") &&
             IsRefused(database.Verify(), "Verify") &&
             IsRefused(iterator.status(), "an iterator") &&
             Expect(!iterator.valid(), "an iterator shows something") &&
             ExpectValue(database.Close(), "Close");
    });
  });
}

TEST_F(Forked, AChildCanReleaseInheritedReadHandles) {
  InServer([](BusyDatabase& busy) {
    busy.AwaitWrites(2'000);
    for (int i = 0; i < kForks; ++i) {
      std::optional<Snapshot> snapshot = busy.database().TakeSnapshot();
      ScanOptions as_of;
      as_of.snapshot = &*snapshot;
      std::optional<Iterator> iterator = busy.database().NewIterator(as_of);
      iterator->SeekToFirst();
      std::vector<PinnedValue> pinned;  // In a table and, mostly, in a memtable.
      for (const int number : {0, 1'999}) {
        pinned.push_back(busy.database().GetPinned(Key(0, number)).value().value());
      }
      const bool is_right = busy.Fork(1, [&] {
        for (const PinnedValue& value : pinned) {
          if (!Expect(value.view() == std::string(1'000, 'v'), "a pinned value changed")) {
            return false;
          }
        }
        const bool was_valid = iterator->valid() && iterator->key() == Key(0, 0);
        iterator->Next();
        const bool has_ended = !iterator->valid() && IsRefused(iterator->status(), "Next");
        pinned.clear();
        iterator.reset();
        snapshot.reset();
        busy.Destroy();
        return Expect(was_valid && has_ended, "the iterator is not as it was, or goes on");
      });
      if (!is_right) {
        return false;
      }
    }
    return true;
  });
}

// Lists this process's open files and mappings under `directory`.
std::string Held(const std::string& directory) {
  std::string held;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code gone;
    const std::string target = std::filesystem::read_symlink(entry.path(), gone).string();
    if (target.starts_with(directory)) {
      held += target + " ";
    }
  }
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    if (line.find(directory) != std::string::npos) {
      held += line + " ";
    }
  }
  return held;
}

TEST_F(Forked, AChildHoldsNoneOfItsParentsFiles) {
  InServer([&](BusyDatabase& busy) {
    return Expect(!Held(directory_.path()).empty(), "nothing is held") && busy.Fork(kForks, [&] {
      const std::string held = Held(directory_.path());
      return Expect(held.empty(), "still held: " + held);
    });
  });
}

TEST_F(Forked, ReopensWhileAChildIsRunning) {
  Signal parent_is_done;
  std::optional<Database> database = Database::Open(directory_ / "db").value();
  ForkedChild child([&] {
    parent_is_done.Await();
    database.reset();
    return kRight;
  });
  ASSERT_TRUE(database->Close().has_value());
  database.reset();
  const Result<Database> again = Database::Open(directory_ / "db");
  EXPECT_TRUE(again.has_value()) << again.error().Describe();
  parent_is_done.Send();
  EXPECT_EQ(child.Wait(), kRight);
  const Result<Database> third = Database::Open(directory_ / "db");
  EXPECT_FALSE(third.has_value()) << "the child unlocked what its parent has locked";
}

TEST_F(Forked, ReopensAfterAKillWhileAChildIsRunning) {
  Signal child_may_end;
  Signal child_lives;
  ForkedChild server([&]() -> int {
    const Database database = Database::Open(directory_ / "db").value();
    if (::fork() == 0) {
      child_lives.Send();
      child_may_end.Await();
      ::_exit(kRight);
    }
    child_lives.Await();
    ::raise(SIGKILL);
    return kWrong;
  });
  EXPECT_EQ(server.Wait(), -SIGKILL);
  const Result<Database> again = Database::Open(directory_ / "db");
  EXPECT_TRUE(again.has_value()) << again.error().Describe();
  child_may_end.Send();
}

// Writes and reads enough to cause flushes, compactions and cache evictions.
bool UseOwnDatabase(const std::string& directory, const Options& options = SmallTables()) {
  Result<Database> opened = Database::Open(directory, options);
  if (!ExpectValue(opened, "open a database in a child")) {
    return false;
  }
  constexpr int kKeys = 4'000;
  for (int number = 0; number < kKeys; ++number) {
    if (!ExpectValue(opened->Put(Key(0, number), std::string(1'000, 'v')), "put")) {
      return false;
    }
  }
  for (int number = 0; number < kKeys; ++number) {
    if (!Expect(opened->Get(Key(0, number)).value().has_value(), "a key is missing")) {
      return false;
    }
  }
  const Result<CompactionResult> compacted = opened->CompactRange();
  const Result<void> closed = opened->Close();
  CollectEpochs();
  return ExpectValue(compacted, "compact") && ExpectValue(closed, "close") &&
         Expect(EpochRetiredBytes() == 0, "memory waits for readers that are not here");
}

TEST_F(Forked, ChildrenAndTheirChildrenOpenDatabasesOfTheirOwn) {
  InServer([&](BusyDatabase& busy) {
    return busy.Fork(5, [&] {
      const std::string own = directory_ / std::to_string(::getpid());
      if (!UseOwnDatabase(own)) {
        return false;
      }
      const Database database = Database::Open(own, SmallTables()).value();
      return RunInChild([&] {
               return UseOwnDatabase(own + "-child") &&
                              IsRefused(database.Get("key"), "Get of the parent's") &&
                              IsRefused(busy.database().Get("key"), "Get of the grandparent's")
                          ? kRight
                          : kWrong;
             }) == kRight;
    });
  });
}

TEST_F(Forked, ChildrenAndTheirChildrenCanUseAndDestroyInheritedResources) {
  Options options = SmallTables();
  options.resources = Resources::Make(16 << 20);
  const std::function<int(int)> use_and_fork = [&](int generation) {
    const bool is_right =
        UseOwnDatabase(directory_ / std::to_string(generation), options) &&
        (generation == 2 || RunInChild([&] { return use_and_fork(generation + 1); }) == kRight);
    options.resources.reset();
    return is_right ? kRight : kWrong;
  };
  EXPECT_EQ(use_and_fork(0), kRight);
}

TEST_F(Forked, ThreadsForkAtTheSameTimeAndExecutePrograms) {
  InServer([](BusyDatabase& busy) {
    std::atomic<int> right{0};
    std::vector<std::thread> threads;
    threads.reserve(3);
    for (int thread = 0; thread < 3; ++thread) {
      threads.emplace_back([&] {
        right += busy.Fork(10, [] { return ::execl("/bin/true", "true", nullptr) == 0; }) ? 1 : 0;
      });
    }
    for (std::thread& thread : threads) {
      thread.join();
    }
    return right == 3;
  });
}

}  // namespace
}  // namespace firn::fork_test
