// SPDX-License-Identifier: Apache-2.0
//
// The requests and bytes that scans of cold tables cost, in both directions.
#include <gtest/gtest.h>

#include <cinttypes>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <ostream>
#include <string>
#include <string_view>

#include "engine/archive/archive_testing.h"

namespace firn::cold_scan_test {
namespace {

using namespace archive_testing;

struct Rows {
  const char* name;
  std::uint64_t megabytes;
  std::size_t value_bytes;
  std::uint64_t memory_budget_bytes = Options().memory_budget_bytes;
};

void PrintTo(const Rows& rows, std::ostream* out) { *out << rows.name; }

class ColdScan : public testing::TestWithParam<Rows> {
 protected:
  ColdScan() {
    writer_.options = {.memory_budget_bytes = GetParam().memory_budget_bytes,
                       .wal = false,
                       .compression = Compression::kNone};
    writer_.setup.options.local_bytes_max = 64 << 20;
    writer_.setup.pace.base_log_bytes = writer_.setup.pace.read_back_bytes = 1;
    writer_.Open().value();
    for (std::uint64_t i = 0; i < keys_; ++i) {
      writer_.database.Put(KeyOf(i), ValueOf(i)).value();
    }
    writer_.database.Flush().value();
    writer_.Run(5s);
    writer_.Close().value();
  }

  std::string_view ValueOf(std::uint64_t key) const {
    return std::string_view(noise_).substr(key % 1000, GetParam().value_bytes);
  }

  // All its tables are cold, and its caches are empty.
  TestArchive EmptyMachine() {
    TestArchive machine = writer_.Beside();
    machine.store = writer_.store->Clone();
    machine.Open().value();
    machine.Run(5s);
    EXPECT_GE(machine.Status().cold_bytes, bytes_);
    machine.store->ResetCounts();
    return machine;
  }

  // Background downloads run between the rows, so that those which the scan never uses count too.
  Result<void> Scan(TestArchive& machine, bool reverse, std::uint64_t first, std::uint64_t count) {
    ScanRange rows =
        machine.database.Scan(reverse ? ScanOptions{.upper = KeyOf(first + 1), .reverse = true}
                                      : ScanOptions{.lower = KeyOf(first)});
    std::uint64_t seen = 0;
    for (const auto [key, value] : rows) {
      const std::uint64_t number = reverse ? first - seen : first + seen;
      EXPECT_TRUE(key == KeyOf(number) && value == ValueOf(number)) << number;
      machine.scheduler->RunUntilIdle();
      if (++seen == count) {
        break;
      }
    }
    EXPECT_TRUE(seen == count || !rows.status());
    return rows.status();
  }

  StoreCounts CostOfFullScan(bool reverse) {
    TestArchive machine = EmptyMachine();
    Scan(machine, reverse, reverse ? keys_ - 1 : 0, keys_).value();
    return machine.store->counts(StoreRequest::kGet);
  }

  const std::uint64_t bytes_ = GetParam().megabytes * 1'000'000;
  const std::uint64_t keys_ = bytes_ / GetParam().value_bytes;
  const std::string noise_ = NoiseOf(1, GetParam().value_bytes + 1000);
  TestArchive writer_;
};

TEST_P(ColdScan, CostsAboutTheSameInBothDirections) {
  const StoreCounts forward = CostOfFullScan(/*reverse=*/false);
  const StoreCounts reverse = CostOfFullScan(/*reverse=*/true);
  std::printf("forward: %" PRIu64 " requests, %" PRIu64 " bytes; reverse: %" PRIu64 ", %" PRIu64
              "\n",
              forward.requests, forward.bytes, reverse.requests, reverse.bytes);
  EXPECT_LE(reverse.requests, forward.requests * 3 / 2 + 10);
  EXPECT_LE(reverse.bytes, forward.bytes * 102 / 100);
}

// The engine itself requests the next values of a scan, and each request is rounded to chunks.
TEST_P(ColdScan, AShortReverseScanDownloadsOnlyWhatTheEngineRequests) {
  for (const std::uint64_t bytes : {20'000U, 100'000U, 200'000U}) {
    TestArchive machine = EmptyMachine();
    ASSERT_ARCHIVE_OK(Scan(machine, /*reverse=*/true, keys_ / 2, 1));
    machine.store->ResetCounts();
    const std::uint64_t count = (bytes + GetParam().value_bytes - 1) / GetParam().value_bytes;
    ASSERT_ARCHIVE_OK(Scan(machine, /*reverse=*/true, keys_ / 2 - 1, count));
    const std::uint64_t downloaded = machine.store->counts(StoreRequest::kGet).bytes;
    EXPECT_LE(downloaded, 2 * count * GetParam().value_bytes + (32 << 10));
  }
}

TEST_P(ColdScan, AReverseScanFailsDuringAnOutageAndSucceedsAfterIt) {
  TestArchive machine = EmptyMachine();
  machine.store->SetHook([&](StoreRequest, std::string_view) {
    return machine.store->counts(StoreRequest::kGet).bytes > bytes_ / 4 ? StoreFault::kFail
                                                                        : StoreFault::kNone;
  });
  const Result<void> scanned = Scan(machine, /*reverse=*/true, keys_ - 1, keys_);
  machine.store->SetHook(nullptr);
  ASSERT_FALSE(scanned);
  EXPECT_EQ(scanned.error().code, ErrorCode::kUnavailable);
  ASSERT_ARCHIVE_OK(Scan(machine, /*reverse=*/true, keys_ - 1, keys_));
}

INSTANTIATE_TEST_SUITE_P(Small, ColdScan,
                         testing::Values(Rows{"Tables", 8, 1000}, Rows{"Blobs", 8, 10'000}),
                         testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Large, ColdScan,
                         testing::Values(Rows{"Tables", 40, 1000}, Rows{"Blobs", 40, 10'000},
                                         Rows{"TablesInLittleMemory", 40, 1000, 8 << 20},
                                         Rows{"BlobsInLittleMemory", 40, 10'000, 8 << 20},
                                         Rows{"LargeBlobs", 40, 100'000},
                                         Rows{"TenTimesTheBlobs", 400, 10'000}),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace firn::cold_scan_test
