// SPDX-License-Identifier: Apache-2.0
//
// Interrupts checkpoints, backups and restores of backups at every file operation, by a power loss
// or by a fault. A copy with a valid SUPER must be complete, a copy that has succeeded must be
// durable, and the previous backup must stay intact.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "base/check.h"
#include "db/backup.h"
#include "db/version/superblock.h"
#include "engine/scripts.h"

namespace firn::backup_fault_test {
namespace {

constexpr const char* kBackups = "/backups";
constexpr const char* kFirstBackup = "/backups/000001";
constexpr const char* kCopy = "/copy";

struct CopyCase {
  std::string name;
  std::function<bool(TestEngine&)> copy;  // Returns whether it has succeeded.
  std::string directory = kCopy;
  bool is_restore = false;
  bool has_links = true;

  friend void PrintTo(const CopyCase& copy_case, std::ostream* out) { *out << copy_case.name; }
};

std::vector<CopyCase> AllCases() {
  const auto checkpoint = [](TestEngine& on) { return on.engine().Checkpoint(kCopy).has_value(); };
  const auto backup = [](TestEngine& on) { return on.engine().Backup(kBackups).has_value(); };
  const auto restore = [](TestEngine& on) {
    return RestoreBackup(on.files(), on.scheduler(), kFirstBackup, kCopy).has_value();
  };
  return {{.name = "Checkpoint", .copy = checkpoint},
          {.name = "Backup", .copy = backup, .directory = "/backups/000002"},
          {.name = "Restore", .copy = restore, .is_restore = true},
          {.name = "RestoreWithoutLinks", .copy = restore, .is_restore = true, .has_links = false}};
}

Result<History::Content> ReadCopy(const std::shared_ptr<MemoryFileSystem>& files,
                                  const std::string& directory) {
  Options options = SmallOptions();
  options.read_only = true;
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> engine,
                  Engine::Open({.files = files, .scheduler = std::make_shared<SteppedScheduler>(1)},
                               directory, options));
  FIRN_TRY(engine->Verify());
  return ReadAll(*engine);
}

// A database with a table and a blob file in its first backup, and unflushed writes after that.
class CopyTrial {
 public:
  explicit CopyTrial(const CopyCase& copy_case) : case_(copy_case) {
    runner_.Open();
    WriteSome(runner_, 6, 700, 10);
    first_ = ReadAll(engine().engine()).value();
    engine().engine().Backup(kBackups).value();
    WriteSome(runner_, 6, 700, 10);
    expected_ = case_.is_restore ? first_ : ReadAll(engine().engine()).value();
    if (!case_.has_links) {
      engine().files().Plant({.kind = OperationKind::kLink, .for_ever = true});
    }
  }

  TestEngine& engine() { return runner_.engine(); }
  bool Copy() { return case_.copy(engine()); }

  void CheckAfterPowerLoss(unsigned survival_percent, bool has_succeeded) {
    const auto files = engine().memory().CloneAfterPowerLoss(runner_.random(), survival_percent);
    ExpectComplete(files, kFirstBackup, first_);
    if (has_succeeded || Superblock::Read(*files, case_.directory)) {
      ExpectComplete(files, case_.directory, expected_);
    } else {
      EXPECT_EQ(FindNewestBackup(*files, kBackups).value(), kFirstBackup);
    }
  }

 private:
  static void ExpectComplete(const std::shared_ptr<MemoryFileSystem>& files,
                             const std::string& directory, const History::Content& expected) {
    const Result<History::Content> content = ReadCopy(files, directory);
    EXPECT_TRUE(content && *content == expected)
        << directory << " is incomplete: " << (content ? "other rows" : content.error().Describe());
  }

  const CopyCase& case_;
  ScriptRunner runner_{SmallOptions()};
  History::Content first_;
  History::Content expected_;
};

class InterruptedCopy : public testing::TestWithParam<CopyCase> {};

TEST_P(InterruptedCopy, IsCompleteOrNoDatabaseAfterAPowerLoss) {
  CopyTrial trial(GetParam());
  trial.engine().files().SetHook([&trial](const Operation& operation) {
    SCOPED_TRACE("before " + std::string(Name(operation.kind)) + " of " + operation.path);
    for (unsigned percent = 0; percent <= 100 && !HasFailure(); percent += 10) {
      trial.CheckAfterPowerLoss(percent, /*has_succeeded=*/false);
    }
  });
  EXPECT_TRUE(trial.Copy());
  trial.engine().files().SetHook(nullptr);
  trial.CheckAfterPowerLoss(0, /*has_succeeded=*/true);
}

TEST_P(InterruptedCopy, IsCompleteOrFailsAfterAFault) {
  for (const OperationKind kind : AllOperationKinds()) {
    for (std::uint64_t nth = 1; !HasFailure(); ++nth) {
      SCOPED_TRACE(std::string(Name(kind)) + " " + std::to_string(nth));
      CopyTrial trial(GetParam());
      FaultyFileSystem& files = trial.engine().files();
      const std::uint64_t before = files.Count(kind);
      files.Plant({.kind = kind, .nth = nth});
      const bool has_succeeded = trial.Copy();
      if (files.Count(kind) < before + nth) {
        break;
      }
      trial.CheckAfterPowerLoss(0, has_succeeded);
      trial.CheckAfterPowerLoss(100, has_succeeded);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Each, InterruptedCopy, testing::ValuesIn(AllCases()),
                         [](const auto& test) { return test.param.name; });

// A database that was restored or created again reuses the numbers of its tables.
TEST(Backup, DoesNotShareAnotherTableOfTheSameNameAndSize) {
  const auto files = std::make_shared<MemoryFileSystem>();
  for (const std::string value : {"old", "new"}) {
    const std::shared_ptr<Engine> engine =
        Engine::Open({.files = files, .scheduler = std::make_shared<SteppedScheduler>(1)},
                     "/" + value, SmallOptions())
            .value();
    CommitRequest request;
    request.key = "key";
    request.value = value;
    engine->Write(request, {}).value();
    const BackupInfo backup = engine->Backup(kBackups).value();
    EXPECT_EQ(ReadCopy(files, backup.directory).value().at("key"), value)
        << "the backup has the table of another database";
  }
}

}  // namespace
}  // namespace firn::backup_fault_test
