// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan_checks.h"

#include <gtest/gtest.h>

#include <memory>

#include "db/version/version_testing.h"

namespace firn::plan_checks_test {
namespace {

class PlanChecksDeathTest : public testing::Test {
 protected:
  const std::shared_ptr<const Version> version_ =
      FakeVersion({FakeTable(0, 9, "c", "m"), FakeTable(0, 8, "k", "p"), FakeTable(1, 7, "d", "e"),
                   FakeTable(2, 6, "a", "z")});
  const OutputBounds bounds_{*PlanLevel(*version_, 0)};
};

TEST_F(PlanChecksDeathTest, OnlyTheOldestTablesOfLevel0MayMoveDown) {
  const TableSpan level0 = version_->tables(0);
  AssertPassesNoOlderTable(*PlanDown(*version_, 0, level0.last(1)), *version_);
  EXPECT_DEATH(AssertPassesNoOlderTable(*PlanDown(*version_, 0, level0.first(1)), *version_),
               "I-V3");
}

TEST_F(PlanChecksDeathTest, APlanMayNotSkipALevel) {
  CompactionPlan plan = *PlanRange(*version_, std::nullopt);
  AssertPassesNoOlderTable(plan, *version_);
  plan.inputs.erase(plan.inputs.begin() + 1);
  EXPECT_DEATH(AssertPassesNoOlderTable(plan, *version_), "I-V3");
}

TEST_F(PlanChecksDeathTest, OutputsStayWithinThePlan) {
  bounds_.AssertCover(EditAdding({FakeTable(1, 1, "c", "p")}), "", {});
  EXPECT_DEATH(bounds_.AssertCover(EditAdding({FakeTable(1, 1, "c", "q")}), "", {}), "I-C13");
  EXPECT_DEATH(bounds_.AssertCover(EditAdding({FakeTable(1, 10, "c", "p")}), "", {}), "I-V3");
  EXPECT_DEATH(bounds_.AssertCover(EditAdding({FakeTable(0, 1, "c", "p")}), "", {}), "I-C6");
}

TEST_F(PlanChecksDeathTest, ANewReferenceNeedsANewBlobFile) {
  VersionEdit edit = EditAdding({FakeTable(1, 1, "c", "p")});
  edit.added[0].table.properties.blob_uses = {{.file = {2}, .bytes = 100}};
  EXPECT_DEATH(bounds_.AssertCover(edit, "", {}), "I-B2");
  edit.added.emplace_back(FakeTable(0, 2, "", "")).table.name.blob = {2};
  bounds_.AssertCover(edit, "", {});
}

TEST_F(PlanChecksDeathTest, OutputsStayWithinTheirStep) {
  const VersionEdit edit = EditAdding({FakeTable(1, 1, "d", "k")});
  bounds_.AssertCover(edit, "d", "l");
  EXPECT_DEATH(bounds_.AssertCover(edit, "e", "l"), "I-C5");
  EXPECT_DEATH(bounds_.AssertCover(edit, "d", "k"), "I-C5");
}

}  // namespace
}  // namespace firn::plan_checks_test
