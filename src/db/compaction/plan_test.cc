// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan.h"

#include <gtest/gtest.h>

#include "db/version/version_testing.h"

namespace firn::plan_test {
namespace {

TEST(Plan, InPlaceIsDroppedIfATableBetweenItsOthersIsThenFoundDamaged) {
  const auto version = FakeVersion(
      {FakeTable(1, 7, "a", "b"), FakeTable(1, 8, "c", "d"), FakeTable(1, 9, "e", "f")});
  const TableSpan chosen = version->tables(1);
  EXPECT_TRUE(PlanInPlace(*version, 1, chosen).has_value());
  chosen[1]->MarkDamaged();
  EXPECT_FALSE(PlanInPlace(*version, 1, chosen).has_value());
}

TEST(Plan, IsDroppedIfItsChosenTableIsThenFoundDamaged) {
  const auto version = FakeVersion({FakeTable(1, 7, "d", "e"), FakeTable(2, 6, "a", "z")});
  const TableSpan chosen = version->tables(1);
  EXPECT_TRUE(PlanDown(*version, 1, chosen).has_value());
  chosen.front()->MarkDamaged();
  EXPECT_FALSE(PlanDown(*version, 1, chosen).has_value());
  EXPECT_FALSE(PlanInPlace(*version, 1, chosen).has_value());
  EXPECT_FALSE(PlanRewrite(*version, 1, TableNumber{7}).has_value());
  version->tables(2).front()->MarkDamaged();
  EXPECT_FALSE(PlanRange(*version, std::nullopt).has_value());
}

TEST(Plan, OfARangeRemovesEmptyTablesWithoutAnInputInLevel0) {
  VersionEdit::Added empty = FakeTable(0, 8, "", "");
  empty.table.properties.entry_count = 0;
  const auto version = FakeVersion({FakeTable(1, 7, "d", "e"), empty});
  EXPECT_EQ(PlanRange(*version, std::nullopt).value_or(CompactionPlan{}).empty_tables.size(), 1u);
}

}  // namespace
}  // namespace firn::plan_test
