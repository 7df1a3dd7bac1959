// SPDX-License-Identifier: Apache-2.0
#include "db/tree/memory_budget.h"

#include <gtest/gtest.h>

#include <string>

#include "env/testing/stepped_scheduler.h"

namespace firn::memory_shares_test {
namespace {

class MemoryShares : public testing::Test {
 protected:
  static constexpr std::size_t kMebi = std::size_t{1} << 20;

  MemoryShares() { budget_.Resize(64 * kMebi, 16 * kMebi); }
  ~MemoryShares() override { budget_.Stop(); }

  RangeSet Charge(std::size_t range_bytes) {
    const std::string lower(range_bytes, 'a');
    RangeSet ranges = RangeSet::Of({{.lower = lower, .upper = "b", .sequence = {1}}}, {});
    budget_.NoteRangeTombstones(ranges);
    return ranges;
  }
  // The size in MiB at which a memtable is full while range tombstones take `range_bytes`.
  double FullBeside(std::size_t range_bytes) {
    const RangeSet ranges = Charge(range_bytes);
    const std::shared_ptr<Memtable> memtable = budget_.NewMemtable();
    for (std::uint64_t i = 1; !budget_.IsFull(*memtable); ++i) {
      memtable->Insert({i}, Kind::kPut, std::to_string(i), std::string(1'000, 'v'));
    }
    return static_cast<double>(memtable->data_bytes()) / kMebi;
  }

  SteppedScheduler scheduler_{1};
  MemoryBudget budget_{Options(), scheduler_};
};

TEST_F(MemoryShares, TwoMemtablesMakeRoomForRangeTombstonesByUpToHalf) {
  const double whole = FullBeside(0);
  EXPECT_NEAR(FullBeside(10 * kMebi), whole - 4, 1);  // Two MiB are spare.
  EXPECT_NEAR(FullBeside(40 * kMebi), whole - 8, 1);
  EXPECT_NEAR(FullBeside(kMebi), whole, 0.25);
}

TEST_F(MemoryShares, ATightBudgetCedesOnlyWhatTheTombstonesTake) {
  budget_.Resize(32 * kMebi, 8 * kMebi);
  EXPECT_NEAR(FullBeside(4 * kMebi), FullBeside(0) - 2, 1);
}

TEST_F(MemoryShares, ThePoolDoesNotKeepWhatIsCeded) {
  budget_.PrepareChunk();
  Charge(kMebi);
  EXPECT_GT(budget_.spare_chunk_bytes(), 0u);
  Charge(10 * kMebi);
  EXPECT_EQ(budget_.spare_chunk_bytes(), 0u);
}

TEST_F(MemoryShares, MemtablesKeepTheirSizeIfTheBudgetHasRoom) {
  budget_.Resize(256 * kMebi, 16 * kMebi);
  EXPECT_NEAR(FullBeside(10 * kMebi), FullBeside(0), 0.25);
}

}  // namespace
}  // namespace firn::memory_shares_test
