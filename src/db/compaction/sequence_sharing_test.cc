// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/sequence_sharing.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "db/version/table_output.h"
#include "env/testing/memory_file_system.h"
#include "format/operand.h"

namespace firn::sequence_sharing_test {
namespace {

Entry Put(std::string_view key, std::uint64_t sequence) {
  return {.key = key, .sequence = {sequence}, .kind = Kind::kPut, .value = {}};
}

// Level 2 has one table from "a" to "e", with sequences up to 50.
class SequenceSharingTest : public testing::Test {
 protected:
  SequenceSharingTest() {
    versions_->StartManifest().value();
    AddTable(2, {Put("a", 1), Put("e", 50)});
  }

  void AddTable(int level, const std::vector<Entry>& entries) {
    TableOutput output(
        {.files = *files_, .tables = *tables_, .versions = *versions_, .options = options_});
    output.Begin(level, 0).value();
    for (const Entry& entry : entries) {
      output.Add(entry).value();
    }
    VersionEdit edit;
    edit.added.push_back({.level = level, .table = output.Finish().value().front()});
    versions_->Log(edit).value();
  }

  // The shared sequences of the keys from "a" to "e".
  std::string Shared(const CompactionPlan& plan) const {
    SequenceSharing sharing(plan, *versions_->version(), limits_);
    std::string text;
    for (const char* key : {"a", "b", "c", "d", "e"}) {
      text += (text.empty() ? "" : " ") + std::to_string(sharing.SequenceFor(key).value);
    }
    return text;
  }
  std::string SharedInPlace() const {
    const auto version = versions_->version();
    return Shared(PlanInPlace(*version, 2, version->tables(2)).value());
  }

  const std::shared_ptr<MemoryFileSystem> files_ = std::make_shared<MemoryFileSystem>();
  const std::shared_ptr<TableDirectory> tables_ =
      std::make_shared<TableDirectory>(files_, "/", std::make_shared<BlockCache>(1 << 20));
  const std::unique_ptr<VersionSet> versions_ = VersionSet::Fresh(files_, "/", tables_);
  const Options options_{};
  SequenceSharing::Limits limits_{.sequence_max = {100}, .last_at_open = {}};
  const std::string operand_ = EncodeOperand(OperandKind::kAppend, "x");
};

TEST_F(SequenceSharingTest, StaysBelowReadersAndTheTablesAbove) {
  AddTable(3, {Put("b", 2)});
  EXPECT_EQ(SharedInPlace(), "50 50 50 50 50");
  AddTable(1, {Put("b", 20), Put("c", 25)});
  AddTable(0, {Put("c", 30), Put("d", 70)});
  EXPECT_EQ(SharedInPlace(), "50 19 19 29 50");
  limits_.sequence_max = {22};
  EXPECT_EQ(SharedInPlace(), "22 19 19 22 22");
}

TEST_F(SequenceSharingTest, IsNotLimitedByTheInputsOfAJobInSteps) {
  AddTable(1, {Put("b", 60), Put("c", 70)});
  CompactionPlan plan = PlanLevel(*versions_->version(), 1).value();
  plan.has_steps = true;
  EXPECT_EQ(Shared(plan), "70 70 70 70 70");
}

TEST_F(SequenceSharingTest, SharesNothingBelowOperands) {
  const std::string timed = WithWriteTime(operand_, UnixTime{1});
  AddTable(1, {{.key = "b", .sequence = {60}, .kind = Kind::kMerge, .value = timed}});
  EXPECT_EQ(SharedInPlace(), "50 0 50 50 50");
}

TEST_F(SequenceSharingTest, SearchesOldTablesForOperandsWithoutTimestamps) {
  AddTable(1, {{.key = "b", .sequence = {60}, .kind = Kind::kMerge, .value = operand_}});
  AddTable(1, {Put("d", 70)});
  limits_.last_at_open = {70};
  EXPECT_EQ(SharedInPlace(), "50 0 50 0 50");
  limits_.may_scan = true;
  EXPECT_EQ(SharedInPlace(), "50 0 50 50 50");
}

}  // namespace
}  // namespace firn::sequence_sharing_test
