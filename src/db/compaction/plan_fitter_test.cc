// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan_fitter.h"

#include <gtest/gtest.h>

#include <memory>
#include <tuple>
#include <vector>

#include "db/version/version_testing.h"

namespace firn::plan_fitter_test {
namespace {

using Verdict = PlanFitter::Verdict;

// Every input has 1,000 bytes. A job in steps keeps two outputs ahead, which is 1,200 bytes.
class PlanFitterTest : public testing::Test {
 protected:
  PlanFitter::Fitted Fit(int level, const PlanFitter::Disk& disk) {
    const std::shared_ptr<const Version> version = FakeVersion(tables_);
    CompactionPlan plan = *PlanLevel(*version, level);
    plan.has_steps = has_steps_;
    return fitter_.Fit(plan, *version, disk);
  }
  // They may delete 1,800 bytes.
  void AddTombstones() {
    tables_[0].table.properties.tombstone_count = tables_[1].table.properties.tombstone_count = 9;
  }

  std::vector<VersionEdit::Added> tables_ = {FakeTable(0, 7, "a", "z"), FakeTable(0, 6, "a", "z"),
                                             FakeTable(0, 5, "a", "z"), FakeTable(1, 4, "a", "z"),
                                             FakeTable(2, 1, "a", "b"), FakeTable(2, 2, "c", "d"),
                                             FakeTable(2, 3, "e", "f")};
  bool has_steps_ = true;
  PlanFitter fitter_{600};
};

TEST_F(PlanFitterTest, NeedsRoomForTheUpperTableAndTwoOutputs) {
  for (const bool holds_operands : {false, true}) {
    tables_[3].table.holds_operands = holds_operands;
    const auto fitted = Fit(1, {4000});
    EXPECT_EQ(fitted.verdict, Verdict::kRun);
    EXPECT_FALSE(fitted.plan.is_short_of_space);
    EXPECT_EQ(fitted.bytes, 2200 + kManifestEditBytes);
  }
}

TEST_F(PlanFitterTest, FreesEachTargetAtOnceIfASecondCopyDoesNotFit) {
  const auto fitted = Fit(1, {3999});
  EXPECT_EQ(fitted.verdict, Verdict::kRun);
  EXPECT_TRUE(fitted.plan.is_short_of_space);
  EXPECT_EQ(fitted.plan.input_bytes(), 4000u);
}

TEST_F(PlanFitterTest, MovesATableDownOneKeyRangeAtATimeWithoutSteps) {
  has_steps_ = false;
  EXPECT_TRUE(Fit(1, {4250}).plan.holds.empty());
  for (const auto& [free, targets, first_left] : {std::tuple(4000u, 2u, "e"), {2200u, 1u, "c"}}) {
    const auto fitted = Fit(1, {free});
    EXPECT_EQ(fitted.verdict, Verdict::kRun);
    EXPECT_EQ(fitted.plan.inputs.back().tables.size(), targets);
    ASSERT_EQ(fitted.plan.holds.size(), 1u);
    EXPECT_EQ(fitted.plan.holds[0].range.smallest, first_left);
    EXPECT_EQ(fitted.plan.holds[0].range.largest, "z");
  }
}

TEST_F(PlanFitterTest, TakesTheOldestTablesOfLevel0ThatFit) {
  EXPECT_EQ(Fit(0, {3200}).plan.input_numbers(), (std::vector<TableNumber>{{4}, {5}, {6}}));
  EXPECT_EQ(Fit(0, {3199}).plan.input_numbers(), (std::vector<TableNumber>{{4}, {5}}));
}

TEST_F(PlanFitterTest, TriesTheSmallestPlanWhileTwoOutputsFit) {
  EXPECT_EQ(Fit(0, {1200}).verdict, Verdict::kRun);
  const auto fitted = Fit(0, {1199});
  EXPECT_EQ(fitted.verdict, Verdict::kNoSpace);
  EXPECT_EQ(fitted.bytes, 1200u);
}

TEST_F(PlanFitterTest, NeedsRoomForOneTableOfEachRunInAPlanAcrossSeveralLevels) {
  const std::shared_ptr<const Version> version = FakeVersion(tables_);
  CompactionPlan plan = *PlanRange(*version, std::nullopt);
  plan.has_steps = true;
  EXPECT_EQ(SpaceNeededFor(plan, 600), 3000u + 1000 + 1200);
}

TEST_F(PlanFitterTest, AlternatesBetweenRelyingOnTombstonesAndShrinking) {
  AddTombstones();
  EXPECT_EQ(Fit(0, {2200}).verdict, Verdict::kRun);  // Even the best case does not fit.
  for (int round = 0; round < 2; ++round) {
    const auto whole = Fit(0, {2201});
    EXPECT_EQ(whole.verdict, Verdict::kRunOnReserve);
    EXPECT_EQ(whole.plan.input_bytes(), 4000u);
    const auto shrunk = Fit(0, {2201});
    EXPECT_EQ(shrunk.verdict, Verdict::kRun);
    EXPECT_EQ(shrunk.plan.input_bytes(), 2000u);
  }
}

TEST_F(PlanFitterTest, NeedsRoomForOnlyOneTableToApplyDeletesOnANearlyFullDisk) {
  EXPECT_EQ(Fit(0, {.free_bytes = 1000, .is_nearly_full = true}).verdict, Verdict::kNoSpace);
  AddTombstones();
  EXPECT_EQ(Fit(0, {.free_bytes = 1000, .is_nearly_full = true}).verdict, Verdict::kRun);
  EXPECT_EQ(Fit(0, {.free_bytes = 999, .is_nearly_full = true}).verdict, Verdict::kNoSpace);
  EXPECT_EQ(Fit(0, {.free_bytes = 1000, .is_nearly_full = false}).verdict, Verdict::kNoSpace);
}

}  // namespace
}  // namespace firn::plan_fitter_test
