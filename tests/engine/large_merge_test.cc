// SPDX-License-Identifier: Apache-2.0
//
// Merge operands fold at every size of value and operand.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "format/value_source.h"

namespace firn::large_merge_test {
namespace {

using namespace std::chrono_literals;

class LargeMerge : public testing::Test {
 protected:
  LargeMerge() {
    options_.memory_budget_bytes = 32 << 20;
    options_.memtable_bytes = 8 << 20;
    options_.auto_compaction = false;
    options_.callbacks.merge = [](auto, auto, std::string_view operand) {
      return std::string(operand);
    };
  }

  void Open() {
    engine_.Open(options_).value();
    database_ = engine_.Handle();
  }
  void Compact() { database_.CompactRange().value(); }
  bool Holds(const std::string& value, const Snapshot* snapshot = nullptr) {
    return database_.Get("k", {.snapshot = snapshot}).value() == value;
  }
  std::uint64_t StoredBytes() {
    std::uint64_t bytes = 0;
    for (const auto& file : engine_.engine().CurrentViewReference()->version->AllFiles()) {
      bytes += file->meta().bytes();
    }
    return bytes;
  }

  Random random_{1};
  const std::string large_ = IncompressibleBytes(random_, kLargeValueBytes + 100);
  Options options_;
  TestEngine engine_;
  Database database_;
};

TEST_F(LargeMerge, FoldsInAFlush) {
  Open();
  database_.Put("k", large_).value();
  database_.Append("k", "small").value();
  database_.Append("k", large_).value();
  database_.Flush().value();
  EXPECT_EQ(engine_.EntriesInTables(), 1u);
  EXPECT_TRUE(Holds(large_ + "small" + large_));
}

TEST_F(LargeMerge, FoldsInACompaction) {
  Open();
  database_.Put("k", large_).value();
  for (const std::string& operand : {std::string("a"), large_, std::string("b")}) {
    database_.Flush().value();
    database_.Append("k", operand).value();
  }
  Compact();
  EXPECT_EQ(engine_.EntriesInTables(), 1u);
  EXPECT_TRUE(Holds(large_ + "a" + large_ + "b"));
  database_.Verify().value();
}

// Without blob files, as in `firn node`.
TEST_F(LargeMerge, FoldsAValueThatIsInItsTable) {
  engine_.set_separates_values(false);
  Open();
  database_.Put("k", large_, {.expire_after = 1h}).value();
  Compact();
  database_.Append("k", "a").value();
  Compact();
  EXPECT_TRUE(database_.BlobFiles().empty());
  EXPECT_EQ(engine_.EntriesInTables(), 1u);
  EXPECT_TRUE(Holds(large_ + "a"));
  engine_.scheduler().Advance(1h);
  EXPECT_EQ(database_.Get("k").value(), std::nullopt);
}

TEST_F(LargeMerge, FreesTheSpaceOfAnEmptiedValue) {
  Open();
  database_.Put("k", large_).value();
  Compact();
  database_.Merge("k", "").value();
  Compact();
  EXPECT_TRUE(Holds(""));
  EXPECT_LT(StoredBytes(), 10'000u);
}

TEST_F(LargeMerge, KeepsWhatSnapshotsBetweenOperandsSee) {
  Open();
  database_.Put("k", large_).value();
  Compact();
  database_.Append("k", "a").value();
  std::optional<Snapshot> snapshot = database_.TakeSnapshot();
  database_.Append("k", large_).value();
  Compact();
  EXPECT_EQ(engine_.EntriesInTables(), 2u);
  EXPECT_TRUE(Holds(large_ + "a", &*snapshot));
  EXPECT_TRUE(Holds(large_ + "a" + large_));
  snapshot.reset();
  Compact();
  EXPECT_EQ(engine_.EntriesInTables(), 1u);
  EXPECT_TRUE(Holds(large_ + "a" + large_));
}

TEST_F(LargeMerge, KeepsTheExpiryAndThenFreesTheSpace) {
  Open();
  database_.Put("k", large_, {.expire_after = 1min}).value();
  Compact();
  database_.Append("k", "a").value();
  Compact();
  EXPECT_EQ(engine_.EntriesInTables(), 1u);
  EXPECT_TRUE(Holds(large_ + "a"));
  database_.Append("k", large_).value();
  engine_.scheduler().Advance(2min);
  Compact();
  EXPECT_EQ(database_.Get("k").value(), std::nullopt);
  EXPECT_LT(StoredBytes(), 10'000u);
}

TEST_F(LargeMerge, PassesTheResultToTheFilter) {
  options_.callbacks.filter = [](auto, auto, std::string_view value) {
    return value.ends_with("delete")    ? FilterVerdict{FilterVerdict::Action::kDelete}
           : value.ends_with("replace") ? FilterVerdict{FilterVerdict::Action::kReplace, "short"}
                                        : FilterVerdict{};
  };
  Open();
  for (const std::string verdict : {"delete", "replace"}) {
    database_.Put("k", large_, {.expire_after = 1h}).value();
    Compact();
    database_.Append("k", verdict).value();
    Compact();
    EXPECT_TRUE(verdict == "delete" ? !database_.Get("k").value() : Holds("short")) << verdict;
    EXPECT_LT(StoredBytes(), 10'000u);
  }
}

TEST_F(LargeMerge, KeepsValueAndOperandWithoutTheOperator) {
  options_.callbacks.merge = nullptr;
  Open();
  database_.Put("k", large_).value();
  WriteBatch batch;
  batch.Merge("k", large_ + "operand");
  engine_.Write(batch).value();
  Compact();
  EXPECT_EQ(engine_.EntriesInTables(), 2u);
  database_ = {};
  engine_.Close().value();
  options_.callbacks.merge = [](auto, std::optional<std::string_view> value, auto operand) {
    return std::string(*value).append(operand);
  };
  Open();
  EXPECT_TRUE(Holds(large_ + large_ + "operand"));
}

// An eighth of the budget holds three of these operands.
TEST_F(LargeMerge, FoldsTheOldestOperandsIfAllWouldNotFitInMemory) {
  Open();
  std::string expected;
  for (char letter = 'a'; letter < 'a' + 8; ++letter) {
    database_.Append("k", large_ + letter).value();
    expected += large_ + letter;
  }
  for (const std::uint64_t entries : {6U, 3U, 1U}) {
    Compact();
    EXPECT_EQ(engine_.EntriesInTables(), entries);
    EXPECT_TRUE(Holds(expected));
  }
}

TEST_F(LargeMerge, TakesItsMemoryFromTheCache) {
  options_.memory_budget_bytes = 128 << 20;
  const auto capacity = [this] {
    return engine_.engine().core().state.memory->cache()->capacity();
  };
  std::size_t while_folding = 0;
  options_.callbacks.merge = [&](auto, auto, auto) {
    while_folding = capacity();
    return std::string();
  };
  Open();
  database_.Put("k", std::string(20 << 20, 'v')).value();
  Compact();
  database_.Merge("k", "").value();
  Compact();
  EXPECT_GT(while_folding, 0u);
  EXPECT_GE(capacity(), while_folding + (40 << 20));
}

}  // namespace
}  // namespace firn::large_merge_test
