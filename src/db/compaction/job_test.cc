// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/job.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <climits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/testing/memory_file_system.h"
#include "format/operand.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"

namespace firn::job_test {
namespace {

constexpr int kKeys = 8000;

std::string KeyOf(int number) {
  std::string digits = std::to_string(number);
  return "key" + std::string(6 - digits.size(), '0') + digits;
}

// Runs compactions on in-memory tables and installs the results.
class JobTest : public testing::Test {
 protected:
  struct Stretch {
    int first = 0;
    int end = kKeys;
    int step = 1;
    Kind kind = Kind::kPut;
  };

  JobTest() {
    options_.table_bytes = 16 << 10;
    options_.block_bytes = 1 << 10;
    options_.compression = Compression::kNone;
    versions_->StartManifest().value();
  }

  // Adds a level-0 table with newer versions of these keys.
  void Flush(const Stretch& keys) {
    const std::string value = keys.kind == Kind::kPut     ? std::string(20, 'v')
                              : keys.kind == Kind::kMerge ? EncodeOperand(OperandKind::kAppend, "w")
                                                          : "";
    TableOutput output(setup_);
    output.Begin(0, kKeys).value();
    for (int i = keys.first; i < keys.end; i += keys.step) {
      const std::string key = KeyOf(i);
      output.Add({.key = key, .sequence = {++last_sequence_}, .kind = keys.kind, .value = value})
          .value();
      newest_[key] = keys.kind == Kind::kDelete ? 0 : last_sequence_;
    }
    VersionEdit edit;
    edit.added.push_back({.level = 0, .table = output.Finish().value().front()});
    Install(edit).value();
  }

  Result<void> Install(const VersionEdit& edit) {
    const std::shared_ptr<const Version> before = versions_->version();
    FIRN_TRY(versions_->Log(edit));
    for (const VersionEdit::Removed& removed : edit.removed) {
      for (const auto& table : before->tables(removed.level)) {
        if (table->meta().name == removed.table &&
            std::ranges::none_of(edit.added, [&removed](const auto& added) {
              return added.table.name == removed.table;
            })) {
          table->MarkRemoved();
        }
      }
    }
    return {};
  }

  // Installation fails from step number `failing` on.
  Result<void> PlanLevel0(int failing = INT_MAX) { return Compact(0, failing); }
  Result<void> Compact(int level, int failing = INT_MAX) {
    std::optional<CompactionPlan> plan = PlanLevel(*versions_->version(), level);
    plan->has_steps = has_steps_;
    steps_ = 0;
    CompactionSetup setup{
        .output = setup_,
        .directory = "/",
        .version = versions_->version(),
        .readers = {.sequences = {{last_sequence_}}, .retention = {}},
        .steps = limits_,
        .read_memory_bytes = 1 << 20,
        .pause = [](const CompactionProgress&) { return Result<void>(); },
        .install = [this, failing](const VersionEdit& step, const auto&) -> Result<void> {
          if (++steps_ >= failing) {
            return Error{ErrorCode::kNoSpace, "no space for the edit"};
          }
          EXPECT_FALSE(step.removed.empty());
          FIRN_TRY(Install(step));
          Check();
          return {};
        }};
    FIRN_TRY_ASSIGN(const CompactionOutcome outcome,
                    RunCompaction(*std::exchange(plan, std::nullopt), std::move(setup)));
    FIRN_TRY(Install(outcome.edit));
    Check();
    return {};
  }

  // Checks that a newest-first search finds the latest writes, and that no entry is in two
  // places. Tracks the peak file count.
  void Check() {
    tables_->DeleteNoted().value();
    files_max_ = std::max(files_max_, TableFiles());
    ASSERT_TRUE(versions_->version()->CheckInvariants());
    std::map<std::string, std::uint64_t> found;
    std::set<std::uint64_t> sequences;
    for (int level = 0; level < kLevelCount; ++level) {
      for (const auto& file : versions_->version()->tables(level)) {
        for (Table::Scan scan(file->Open().value()); scan.valid(); scan.Next()) {
          const Entry& entry = scan.entry();
          if (entry.key < file->meta().consumed_below) {
            continue;
          }
          ASSERT_TRUE(sequences.insert(entry.sequence.value).second) << entry.key;
          found.try_emplace(std::string(entry.key),
                            entry.kind == Kind::kDelete ? 0 : entry.sequence.value);
        }
      }
    }
    for (const auto& [key, sequence] : newest_) {
      ASSERT_EQ(found.contains(key) ? found[key] : 0, sequence) << key;
    }
  }

  std::size_t TableFiles() const {
    const std::vector<std::string> names = files_->List("/").value();
    return static_cast<std::size_t>(std::ranges::count_if(
        names, [](const std::string& name) { return ParseTableName(name).has_value(); }));
  }
  std::uint64_t EntriesOfLevel1() const {
    std::uint64_t entries = 0;
    for (const auto& table : versions_->version()->tables(1)) {
      entries += table->meta().properties.entry_count;
    }
    return entries;
  }

  const std::shared_ptr<MemoryFileSystem> files_ = std::make_shared<MemoryFileSystem>();
  const std::shared_ptr<TableDirectory> tables_ =
      std::make_shared<TableDirectory>(files_, "/", std::make_shared<BlockCache>(1 << 20));
  const std::unique_ptr<VersionSet> versions_ = VersionSet::Fresh(files_, "/", tables_);
  Options options_;
  const TableOutput::Setup setup_{
      .files = *files_, .tables = *tables_, .versions = *versions_, .options = options_};
  std::map<std::string, std::uint64_t> newest_;  // Sequence per key; 0 if deleted.
  std::uint64_t last_sequence_ = 0;
  bool has_steps_ = true;
  StepLimits limits_;
  int steps_ = 0;
  std::size_t files_max_ = 0;
};

TEST_F(JobTest, InstallsOnlyAtTheEndOfAPlanWithoutSteps) {
  has_steps_ = false;
  Flush({});
  PlanLevel0().value();
  EXPECT_EQ(steps_, 0);
  EXPECT_GE(versions_->version()->tables(1).size(), 14u);
}

TEST_F(JobTest, ReplacesAndDeletesLevelOneIncrementally) {
  Flush({});
  PlanLevel0().value();
  const std::size_t before = versions_->version()->tables(1).size();
  Flush({.step = 2});
  Flush({.first = 1, .step = 4});
  files_max_ = 0;
  PlanLevel0().value();
  EXPECT_GE(steps_, 3);
  EXPECT_EQ(EntriesOfLevel1(), std::uint64_t{kKeys});
  // Two tables of level 0, level 1 once, and a few more.
  EXPECT_LE(files_max_, 2 + before + 5);
}

TEST_F(JobTest, DeletedKeysStayHiddenBetweenSteps) {
  Flush({});
  PlanLevel0().value();
  Flush({.first = 1000, .end = 7000, .kind = Kind::kDelete});
  Flush({.first = 2000, .end = 5000, .step = 3});
  PlanLevel0().value();
  EXPECT_GE(steps_, 1);
  EXPECT_EQ(EntriesOfLevel1(), 2000u + 1000u);
}

TEST_F(JobTest, NextCompactionFinishesAFailedOne) {
  Flush({});
  PlanLevel0().value();
  Flush({.step = 3});
  Flush({.first = 700, .end = 6200, .step = 2, .kind = Kind::kDelete});
  const Result<void> failed = PlanLevel0(3);
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, ErrorCode::kNoSpace);
  EXPECT_EQ(steps_, 3);
  Check();
  EXPECT_EQ(versions_->version()->level0_newest_first().size(), 2u);
  EXPECT_EQ(UnfinishedInLevel0(*versions_->version()).size(), 2u);

  Flush({.first = 5, .end = 3900, .step = 7});
  PlanLevel0().value();
  EXPECT_TRUE(versions_->version()->level0_newest_first().empty());
  const auto live = std::ranges::count_if(newest_, [](const auto& key) { return key.second != 0; });
  EXPECT_EQ(EntriesOfLevel1(), static_cast<std::uint64_t>(live));
}

TEST_F(JobTest, OperandsDoNotPreventSteps) {
  Flush({});
  PlanLevel0().value();
  Flush({.step = 3, .kind = Kind::kMerge});
  PlanLevel0().value();
  EXPECT_GE(steps_, 10);
}

TEST_F(JobTest, EndsAtItsLimitAndIsContinued) {
  Flush({});
  PlanLevel0().value();
  Flush({.step = 2});
  limits_ = {.first_bytes = 2'000, .total_bytes = 50'000};
  int jobs = 0;
  for (; !versions_->version()->tables(0).empty() && jobs < 100; ++jobs) {
    PlanLevel0().value();
  }
  EXPECT_EQ(jobs, 7);  // The inputs have 12,000 entries of 29 bytes.
}

TEST_F(JobTest, TakesStepsAlthoughItWritesNothing) {
  Flush({});
  PlanLevel0().value();
  Flush({.kind = Kind::kDelete});
  limits_ = {.first_bytes = 10'000, .bytes_max = 40'000};
  PlanLevel0().value();
  EXPECT_EQ(steps_, 8);  // Of 10, 20 and then 40 kB, out of 304.
  EXPECT_EQ(versions_->version()->table_count(), 0u);
}

TEST_F(JobTest, ReplacesDeeperLevelsIncrementally) {
  Flush({});
  PlanLevel0().value();
  Compact(1).value();
  Flush({.step = 3});
  Flush({.first = 700, .end = 6200, .step = 2, .kind = Kind::kDelete});
  PlanLevel0().value();
  const std::size_t before = versions_->version()->tables(2).size();
  const Result<void> failed = Compact(1, 3);
  ASSERT_FALSE(failed);
  Check();
  EXPECT_FALSE(versions_->version()->tables(1).empty());

  Flush({.first = 5, .end = 3900, .step = 7});
  PlanLevel0().value();
  files_max_ = 0;
  const std::size_t upper = versions_->version()->tables(1).size();
  Compact(1).value();
  EXPECT_TRUE(versions_->version()->tables(1).empty());
  EXPECT_LE(files_max_, upper + before + 5);
}

}  // namespace
}  // namespace firn::job_test
