// SPDX-License-Identifier: Apache-2.0
//
// Under a local limit, the disk holds what is read (I-A31).
#include <gtest/gtest.h>

#include <algorithm>
#include <cinttypes>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <ostream>
#include <string>
#include <string_view>

#include "base/random.h"
#include "engine/archive/archive_testing.h"

namespace firn::hot_set_test {
namespace {

using namespace archive_testing;

struct Disk {
  const char* name;
  std::uint64_t limit_mebibytes;
  std::size_t value_bytes;
  std::uint64_t data_percent = 300;  // Relative to the limit.
};

void PrintTo(const Disk& disk, std::ostream* out) { *out << disk.name; }

// The data was written in order, so the last keys are local.
class HotSet : public testing::TestWithParam<Disk> {
 protected:
  struct Keys {
    std::uint64_t first;
    std::uint64_t count;
  };

  HotSet() {
    machine_.options = {.wal = false, .compression = Compression::kNone};
    machine_.setup.options.local_bytes_max = limit_;
    machine_.setup.pace.base_log_bytes = machine_.setup.pace.read_back_bytes = 1;
    machine_.Open().value();
    Append(all_.count);
    machine_.Run(1min, 1s);
  }

  std::uint64_t KeysIn(std::uint64_t percent_of_limit) const {
    return limit_ * percent_of_limit / 100 / GetParam().value_bytes;
  }
  std::string_view ValueOf(std::uint64_t key) const {
    return std::string_view(noise_).substr(key % 1000, GetParam().value_bytes);
  }
  void Append(std::uint64_t count) {
    for (; count > 0; --count, ++written_) {
      machine_.database.Put(KeyOf(written_), ValueOf(written_)).value();
    }
    machine_.database.Flush().value();
    machine_.Run(2s);
  }

  // Gets random keys past the block cache, and returns the requests for 1,000 gets. One round reads
  // each chunk of a hot set about three times. `stray_percent` of the gets read any key instead.
  std::uint64_t Read(Keys keys, std::uint64_t rounds, std::uint64_t stray_percent = 0) {
    constexpr std::uint64_t kSecondsPerRound = 8;
    const std::uint64_t gets = rounds * limit_ / (16 << 10);
    std::uint64_t requests = 0;
    for (std::uint64_t i = 1; i <= gets; ++i) {
      const Keys range = random_.Below(100) < stray_percent ? all_ : keys;
      const std::uint64_t key = range.first + random_.Below(range.count);
      const std::uint64_t before = machine_.Gets();
      EXPECT_TRUE(machine_.database.Get(KeyOf(key), {.fill_cache = false}).value() == ValueOf(key));
      requests += machine_.Gets() - before;
      if (i % (gets / rounds / kSecondsPerRound) == 0) {
        machine_.Run(1s, 1s);
        EXPECT_LE(machine_.LocalBytes(), limit_);
      }
    }
    return 1000 * requests / gets;
  }

  void ScanAll(bool reverse) {
    ScanRange rows = machine_.database.Scan({.reverse = reverse, .fill_cache = false});
    std::uint64_t count = 0;
    for (const auto [key, value] : rows) {
      if (value.size() == GetParam().value_bytes && ++count % KeysIn(10) == 0) {
        machine_.Run(1s, 1s);
        EXPECT_LE(machine_.LocalBytes(), limit_);
      }
    }
    EXPECT_EQ(count, written_);
  }

  std::uint64_t ColdBytes() const { return machine_.Status().cold_bytes; }

  const std::uint64_t limit_ = GetParam().limit_mebibytes << 20;
  const Keys all_{0, KeysIn(GetParam().data_percent)};
  const Keys cold_{0, KeysIn(37)};  // 25 MB of 64 MiB.
  const Keys local_{all_.count - KeysIn(20), KeysIn(20)};
  const std::string noise_ = NoiseOf(1, GetParam().value_bytes + 1000);
  std::uint64_t written_ = 0;
  Random random_{1};
  TestArchive machine_;
};

TEST_P(HotSet, DisplacesUnreadTablesUntilItFits) {
  Read(cold_, 6);
  const std::uint64_t cold_bytes = ColdBytes();
  const std::uint64_t requests = Read(cold_, 6);
  std::printf("%" PRIu64 " requests for 1,000 gets, %" PRIu64 " bytes are cold\n", requests,
              cold_bytes);
  EXPECT_LE(requests, 5U);
  EXPECT_LE(ColdBytes(), cold_bytes + limit_ / 10);
}

TEST_P(HotSet, DisplacesTablesThatOnlyStrayGetsRead) {
  constexpr std::uint64_t kStrayPercent = 10;
  Read(cold_, 8, kStrayPercent);
  const std::uint64_t requests = Read(cold_, 4, kStrayPercent);
  std::printf("%" PRIu64 " requests for 1,000 gets\n", requests);
  EXPECT_LE(requests, 150U);
}

TEST_P(HotSet, KeepsItsSpaceWhileNewTablesArrive) {
  Read(cold_, 6);
  std::uint64_t requests = 0;
  for (int round = 0; round < 10; ++round) {
    Append(KeysIn(10));
    requests += Read(cold_, 1);
  }
  std::printf("%" PRIu64 " requests for 1,000 gets\n", requests / 10);
  EXPECT_LE(requests / 10, 20U);
}

TEST_P(HotSet, DisplacesTablesOnlyOnceTheyAreNoLongerRead) {
  for (int round = 0; round < 6; ++round) {
    ASSERT_EQ(Read(local_, 1), 0U);
    Read(cold_, 1);
  }
  Read(cold_, 8);
  EXPECT_LE(Read(cold_, 2), 5U);
}

// The set may cover only a small part of its first table, which is then not hot. So the last gets
// skip one table's worth of keys.
TEST_P(HotSet, StaysLocalThroughScansAndNewTables) {
  ASSERT_EQ(Read(local_, 2), 0U);
  const std::uint64_t cold_bytes = ColdBytes();
  ScanAll(/*reverse=*/false);
  ScanAll(/*reverse=*/true);
  EXPECT_EQ(ColdBytes(), cold_bytes);
  for (int round = 0; round < 20; ++round) {
    Append(KeysIn(10));
  }
  EXPECT_EQ(Read({.first = local_.first + KeysIn(9), .count = KeysIn(11)}, 1), 0U);
}

TEST_P(HotSet, EvictsNothingDuringAnOutage) {
  Read(cold_, 1);
  machine_.store->SetUnreachable(true);
  const std::uint64_t cold_bytes = ColdBytes();
  std::uint64_t failures = 0;
  for (std::uint64_t i = 0; i < 6 * cold_.count; ++i) {
    const std::string key = KeyOf(random_.Below(cold_.count));
    failures += machine_.database.Get(key, {.fill_cache = false}).has_value() ? 0 : 1;
    if (i % (cold_.count / 2) == cold_.count / 4) {
      machine_.Run(1s, 1s);
    }
  }
  EXPECT_GT(failures, 0U);
  EXPECT_EQ(ColdBytes(), cold_bytes);
  machine_.store->SetUnreachable(false);
  Read(cold_, 8);
  EXPECT_LE(Read(cold_, 2), 5U);
}

INSTANTIATE_TEST_SUITE_P(Small, HotSet,
                         testing::Values(Disk{"Tables", 12, 1000}, Disk{"Blobs", 12, 10'000}),
                         testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Large, HotSet,
                         testing::Values(Disk{"Tables", 64, 1000}, Disk{"Blobs", 64, 10'000}),
                         testing::PrintToStringParamName());

// Reads of all data gain nothing from a larger cache, so they must not cost any local table.
class NoHotSet : public HotSet {
 protected:
  std::uint64_t DownloadedBytes() const { return machine_.store->counts(StoreRequest::kGet).bytes; }
};

TEST_P(NoHotSet, UniformGetsEvictNothing) {
  const std::uint64_t cold_bytes = ColdBytes();
  const std::uint64_t requests = Read(all_, 8);
  std::printf("%" PRIu64 " requests for 1,000 gets\n", requests);
  EXPECT_EQ(ColdBytes(), cold_bytes);
}

TEST_P(NoHotSet, ScansEvictNothingAndDownloadEachTableOnce) {
  const std::uint64_t cold_bytes = ColdBytes();
  for (const bool reverse : {false, false, true, true}) {
    const std::uint64_t before = DownloadedBytes();
    ScanAll(reverse);
    EXPECT_LE(DownloadedBytes() - before, cold_bytes * 11 / 10);
    EXPECT_EQ(ColdBytes(), cold_bytes);
  }
}

INSTANTIATE_TEST_SUITE_P(Small, NoHotSet,
                         testing::Values(Disk{"Tables", 12, 1000}, Disk{"Blobs", 12, 10'000}),
                         testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Large, NoHotSet,
                         testing::Values(Disk{"TablesOfTenLimits", 64, 1000, 1000},
                                         Disk{"BlobsOfTenLimits", 64, 10'000, 1000},
                                         Disk{"TablesOfFifteenLimits", 24, 1000, 1500},
                                         Disk{"BlobsOfFifteenLimits", 24, 10'000, 1500}),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace firn::hot_set_test
