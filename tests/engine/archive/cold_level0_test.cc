// SPDX-License-Identifier: Apache-2.0
//
// When a level 0 of cold tables is compacted, and what that downloads (decisions 12 and 42).
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/random.h"
#include "engine/archive/archive_testing.h"

namespace firn::cold_level0_test {
namespace {

using namespace archive_testing;

class ColdLevel0 : public testing::Test {
 protected:
  static constexpr std::uint64_t kValueBytes = 2000;
  static constexpr std::uint64_t kKeys = 6000;

  ColdLevel0() {
    machine_.options = {.compression = Compression::kNone};
    machine_.options.level0_tables_max = 4;
    machine_.setup.options.local_bytes_max = 2 << 20;
    machine_.Open().value();
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      machine_.database.Put(KeyOf(i), value_).value();
    }
    machine_.database.CompactRange().value();
  }

  void Overwrite(std::uint64_t count) {
    for (; count > 0; --count) {
      machine_.database.Put(KeyOf(random_.Below(kKeys)), value_).value();
    }
  }
  void LeaveACompactionToTheNextRun() {
    machine_.database.SetOptions({.auto_compaction = false}).value();
    Overwrite(kKeys * 3 / 2);
    Reopen();
  }
  void Reopen() {
    machine_.Close().value();
    machine_.Open().value();
  }
  std::size_t tables() { return machine_.database.Levels()[0].tables.size(); }
  std::uint64_t compacted_bytes() {
    return machine_.database.GetStatistics().compaction_bytes_read;
  }

  const std::string value_ = NoiseOf(1, kValueBytes);
  Random random_{1};
  TestArchive machine_;
};

TEST_F(ColdLevel0, MovesDownAtRestIfThatIsCheapForEachNewByte) {
  const std::uint64_t before = compacted_bytes();
  for (int table = 0; table < 5; ++table) {
    Overwrite(kKeys / 25);
    ASSERT_ARCHIVE_OK(machine_.database.Flush());
  }
  machine_.Run(15s);
  EXPECT_EQ(tables(), 5U);
  for (int batch = 0; batch < 5; ++batch) {
    Overwrite(kKeys / 20);
    machine_.Run(100ms);
  }
  machine_.Run(5s);
  EXPECT_GT(tables(), 5U);
  machine_.Run(15s);
  EXPECT_EQ(tables(), 0U);
  EXPECT_LT(compacted_bytes() - before, 2 * kKeys * kValueBytes);
}

TEST_F(ColdLevel0, WaitsForARunThatLasts) {
  LeaveACompactionToTheNextRun();
  ASSERT_GT(tables(), machine_.options.level0_tables_max);
  for (int run = 0; run < 3; ++run) {
    Overwrite(1);
    machine_.Run(500ms);
    ASSERT_EQ(compacted_bytes(), 0U);
    Reopen();
  }
  machine_.Run(3s);
  EXPECT_LE(tables(), machine_.options.level0_tables_max);
}

TEST_F(ColdLevel0, IsRetriedOnceBriefRunsHaveAddedAQuarter) {
  LeaveACompactionToTheNextRun();
  const std::size_t found = tables();
  for (int run = 0; run < 6; ++run) {
    Overwrite(kKeys / 16);
    machine_.Run(500ms);
    Reopen();
  }
  EXPECT_LT(tables(), found / 2);
}

TEST_F(ColdLevel0, StaysBoundedAlthoughOnlyClosesCompactIt) {
  machine_.Run(5s);
  for (int run = 0; run < 60; ++run) {
    Overwrite(kKeys / 20);
    Reopen();
    std::uint64_t bytes = 0;
    for (const LevelInfo& level : machine_.database.Levels()) {
      bytes += level.total_bytes;
    }
    ASSERT_LE(bytes, 3 * kKeys * kValueBytes) << run;
  }
}

TEST_F(ColdLevel0, CloseStopsDownloadingAfterItsTimeoutOrAFailure) {
  LeaveACompactionToTheNextRun();
  LeaveACompactionToTheNextRun();  // Level 0 is full.
  for (const bool fails : {false, true}) {
    Overwrite(1);
    int downloads = 0;
    const ArchiveTime start = machine_.Now();
    machine_.store->SetHook([&](StoreRequest request, std::string_view name) {
      if (request != StoreRequest::kGet || !name.starts_with(kTablesPrefix)) {
        return StoreFault::kNone;
      }
      ++downloads;
      machine_.scheduler->Advance(fails ? 0s : 10s);
      return fails ? StoreFault::kFail : StoreFault::kNone;
    });
    ASSERT_ARCHIVE_OK(machine_.Close());
    machine_.store->SetHook(nullptr);
    EXPECT_GT(downloads, 0);
    EXPECT_LE(machine_.Now() - start, 60s) << downloads;
    machine_.Open().value();
  }
}

}  // namespace
}  // namespace firn::cold_level0_test
