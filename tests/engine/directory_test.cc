// SPDX-License-Identifier: Apache-2.0
//
// Tests the database directory on a real file system. It has one writer and keeps acknowledged
// writes, regardless of the path used, changes to descriptors or the working directory, and
// tampering with LOCK.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "base/child_process_testing.h"
#include "base/platform_testing.h"
#include "engine/engine_testing.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"

namespace firn::directory_test {
namespace {

constexpr int kKeys = 3'000;

std::string Key(int number) { return std::to_string(1'000'000 + number); }

// Enough for several segments of the log and several tables.
Options SmallTables() {
  Options options;
  options.memory_budget_bytes = 4 << 20;
  options.memtable_bytes = 256 << 10;
  options.table_bytes = 128 << 10;
  options.durability = Durability::kProcess;
  options.level0_tables_max = 2;
  return options;
}

Options ReadOnly() {
  Options options = SmallTables();
  options.read_only = true;
  return options;
}

bool Fill(Database& database, char letter = 'v') {
  for (int number = 0; number < kKeys; ++number) {
    if (!ExpectValue(database.Put(Key(number), std::string(1'000, letter)), "put")) {
      return false;
    }
  }
  return true;
}

bool HasAll(const Result<Database>& database) {
  if (!ExpectValue(database, "open")) {
    return false;
  }
  for (int number = 0; number < kKeys; ++number) {
    if (!Expect(database->Get(Key(number)).value().has_value(), Key(number) + " is missing")) {
      return false;
    }
  }
  return true;
}

class DatabaseDirectory : public testing::Test {
 protected:
  // Expects a second open to fail with kBusy and to mention `holder`.
  void ExpectBusy(const std::string& path, const Options& options, const std::string& holder) {
    const Result<Database> second = Database::Open(path, options);
    ASSERT_FALSE(second.has_value()) << path;
    EXPECT_EQ(second.error().code, ErrorCode::kBusy) << second.error().Describe();
    EXPECT_NE(second.error().context.find(holder), std::string::npos) << second.error().Describe();
  }

  TemporaryDirectory directory_;
  const std::string path_ = directory_ / "db";
};

TEST_F(DatabaseDirectory, RelativePathSurvivesAWorkingDirectoryChange) {
  EXPECT_EQ(RunInChild([&] {
              std::filesystem::create_directory(directory_ / "elsewhere");
              std::filesystem::current_path(directory_.path());
              Database database = Database::Open("db", SmallTables()).value();
              std::filesystem::current_path(directory_ / "elsewhere");
              const bool is_right = Fill(database) &&
                                    ExpectValue(database.CompactRange(), "compact") &&
                                    ExpectValue(database.Checkpoint("copy"), "checkpoint") &&
                                    ExpectValue(database.Close(), "close");
              return is_right && HasAll(Database::Open("copy")) ? kRight : kWrong;
            }),
            kRight);
  EXPECT_TRUE(HasAll(Database::Open(path_)));
  EXPECT_TRUE(HasAll(Database::Open(directory_ / "elsewhere/copy")));
}

TEST_F(DatabaseDirectory, IsLockedUnderEveryPath) {
  const Database database = Database::Open(path_ + "/").value();
  std::filesystem::create_directory(directory_ / "other");
  std::filesystem::create_directory_symlink(path_, directory_ / "link");
  for (const std::string& name :
       {path_, path_ + "/", path_ + "//", directory_ / "./db", directory_ / "other/../db",
        directory_ / "link", directory_ / "link/"}) {
    ExpectBusy(name, {}, "handles of this process");
  }
}

// An iterator from another thread holds the lock even after Close.
TEST_F(DatabaseDirectory, ReportsThisProcessAsHolderWhileAHandleIsOpen) {
  Database database = Database::Open(path_).value();
  std::vector<Iterator> iterators;
  std::thread([&] { iterators.push_back(database.NewIterator()); }).join();
  database.Close().value();
  ExpectBusy(path_, {}, "handles of this process");
  iterators.clear();
  EXPECT_TRUE(Database::Open(path_).has_value());
}

TEST_F(DatabaseDirectory, NeverUsesStandardStreamDescriptors) {
  EXPECT_EQ(RunInChild([&] {
              for (const int standard : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
                ::close(standard);
              }
              Result<Database> database = Database::Open(path_, SmallTables());
              if (!database || !Fill(*database) || !database->Checkpoint(path_ + "-copy")) {
                return kWrong;
              }
              for (const int standard : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
                if (::fcntl(standard, F_GETFD) >= 0) {
                  return 10 + standard;
                }
              }
              return database->Close() ? kRight : kWrong;
            }),
            kRight);
  EXPECT_TRUE(HasAll(Database::Open(path_)));
}

TEST_F(DatabaseDirectory, StaysLockedIfTheLockFileIsRenamedOrDeleted) {
  FIRN_SKIP_IF_EMULATED("fails when the child of a threaded process starts a thread");
  Database database = Database::Open(path_).value();
  const std::string lock = path_ + "/LOCK";
  std::filesystem::rename(lock, path_ + "/LOCK.old");
  ExpectBusy(path_, {}, "this process");
  std::ofstream(lock) << "replaced";
  ExpectBusy(path_, {}, "this process");
  std::filesystem::remove(lock);
  ExpectBusy(path_, {}, "this process");
  EXPECT_EQ(RunInChild([&] {
              const Result<Database> other = Database::Open(path_);
              return !other && other.error().code == ErrorCode::kBusy ? kRight : kWrong;
            }),
            kRight);
  ASSERT_TRUE(database.Close().has_value());
  EXPECT_TRUE(Database::Open(path_).has_value()) << "a file that was left over is in the way";
}

TEST_F(DatabaseDirectory, LeavesALevelDBDirectoryUntouched) {
  const std::string path = directory_.path() + "/other";
  std::filesystem::create_directory(path);
  const std::vector<std::string> names = {"CURRENT", "MANIFEST-000002", "000003.log"};
  for (const std::string& name : names) {
    std::ofstream(std::filesystem::path(path) / name) << name;
  }
  EXPECT_EQ(Database::Open(path).error().code, ErrorCode::kAlreadyExists);
  std::vector<std::string> left;
  for (const auto& file : std::filesystem::directory_iterator(path)) {
    left.push_back(file.path().filename());
  }
  std::ranges::sort(left);
  EXPECT_EQ(left, (std::vector<std::string>{"000003.log", "CURRENT", "MANIFEST-000002"}));
}

TEST_F(DatabaseDirectory, LeavesNoLockWhereThereIsNoDatabase) {
  std::filesystem::create_directory(path_);
  EXPECT_EQ(Database::Open(path_, {.create_if_missing = false}).error().code, ErrorCode::kNotFound);
  EXPECT_TRUE(std::filesystem::is_empty(path_));
}

TEST_F(DatabaseDirectory, KeepsUserFilesThatAreNamedLikeLevelDBs) {
  Database::Open(path_).value().Close().value();
  std::ofstream(path_ + "/CURRENT") << "20240101.log";
  std::ofstream(path_ + "/20240101.log") << "mine";
  Database::Open(path_).value().Close().value();
  EXPECT_EQ(std::filesystem::file_size(path_ + "/CURRENT"), 12U);
  EXPECT_EQ(std::filesystem::file_size(path_ + "/20240101.log"), 4U);
}

// Earlier releases lock all of LOCK and nothing else.
TEST_F(DatabaseDirectory, ExcludesReleasesThatLockOneFile) {
  const auto lock_as_before = [this] {
    const int file = ::open((path_ + "/LOCK").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    struct flock request{};
    request.l_type = F_WRLCK;
    request.l_whence = SEEK_SET;
    if (::fcntl(file, F_OFD_SETLK, &request) == 0) {
      return file;
    }
    ::close(file);
    return -1;
  };
  {
    const Database database = Database::Open(path_).value();
    EXPECT_EQ(lock_as_before(), -1);
  }
  const int file = lock_as_before();
  ASSERT_GE(file, 0);
  ExpectBusy(path_, {}, "another process");
  ExpectBusy(path_, ReadOnly(), "another process");
  ::close(file);
}

TEST_F(DatabaseDirectory, RejectsReadOnlyOpensWhileAWriterIsOpen) {
  Database database = Database::Open(path_, SmallTables()).value();
  ExpectBusy(path_, ReadOnly(), "checkpoint");
  std::filesystem::remove(path_ + "/LOCK");
  ExpectBusy(path_, ReadOnly(), "checkpoint");
  ASSERT_TRUE(Fill(database));
  ASSERT_TRUE(database.Close().has_value());
  const Result<Database> first = Database::Open(path_, ReadOnly());
  EXPECT_TRUE(HasAll(first));
  EXPECT_TRUE(HasAll(Database::Open(path_, ReadOnly()))) << "readers are in each other's way";
}

TEST_F(DatabaseDirectory, ReaderSeesAConsistentStateOrGetsBusy) {
  Database first = Database::Open(path_, SmallTables()).value();
  ASSERT_TRUE(Fill(first, 'a'));
  ASSERT_TRUE(first.Close().has_value());
  const Database reader = Database::Open(path_, ReadOnly()).value();
  ASSERT_TRUE(reader.Get(Key(0)).value().has_value());
  for (const bool is_open : {true, false}) {
    Database writer = Database::Open(path_, SmallTables()).value();
    ASSERT_TRUE(Fill(writer, 'b'));
    ASSERT_TRUE(writer.CompactRange().has_value());  // Replaces every original table.
    if (!is_open) {
      ASSERT_TRUE(writer.Close().has_value());
    }
    while (!is_open && posix::CloseIdleReadableFiles()) {  // As when descriptors run out.
    }
    int refused = 0;
    for (int number = 0; number < kKeys; ++number) {
      const auto value = reader.Get(Key(number), {.fill_cache = false});
      if (value) {
        ASSERT_EQ(value->value(), std::string(1'000, 'a')) << Key(number);
      } else {
        ASSERT_EQ(value.error().code, ErrorCode::kBusy) << value.error().Describe();
        ++refused;
      }
    }
    EXPECT_EQ(refused == 0, is_open);
  }
}

// Injects a fault into each kind of file operation.
TEST(Checkpoint, CanBeRetriedAfterAFailure) {
  using enum OperationKind;
  for (const OperationKind kind : {kCreate, kLink, kWrite, kSync, kSyncDirectory, kOpen, kClose}) {
    for (std::uint64_t nth = 1; nth <= 4; ++nth) {
      TestEngine engine;
      ASSERT_TRUE(engine.Open(SmallOptions()).has_value());
      for (const char* const key : {"a", "b"}) {
        ASSERT_TRUE(engine.Put(key, "value").has_value());
        ASSERT_TRUE(engine.engine().Flush().has_value());
      }
      engine.files().Plant({.kind = kind, .name_part = "/copy", .nth = nth});
      const bool failed = !engine.engine().Checkpoint("/copy").has_value();
      engine.files().ClearFaults();
      if (failed) {
        const auto again = engine.engine().Checkpoint("/copy");
        EXPECT_TRUE(again.has_value())
            << Name(kind) << " " << nth << ": " << again.error().Describe();
      }
    }
  }
}

TEST_F(DatabaseDirectory, TwoHundredFitInto1024DescriptorsAndLeaveRoomForTheProgram) {
  FIRN_SKIP_IF_EMULATED("fails when the child of a threaded process starts a thread");
  const auto open_descriptors = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  const auto open_many = [&] {
    const rlimit limit{1024, 1024};
    ::setrlimit(RLIMIT_NOFILE, &limit);
    const auto before = open_descriptors();
    std::vector<Database> databases;
    databases.reserve(200);
    for (int i = 0; i < 200; ++i) {
      databases.push_back(Database::Open(path_ + std::to_string(i)).value());
    }
    const bool hold_three_each = open_descriptors() - before <= 600;
    for (Database& database : databases) {
      database.Put("k", "v").value();
      database.Flush().value();
      database.Sync().value();
    }
    const bool all_answer = std::ranges::all_of(
        databases, [](const Database& database) { return database.Get("k").value() == "v"; });
    return hold_three_each && all_answer && open_descriptors() - before < 750 ? kRight : kWrong;
  };
  EXPECT_EQ(RunInChild(open_many), kRight);
}

}  // namespace
}  // namespace firn::directory_test
