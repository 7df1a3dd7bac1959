// SPDX-License-Identifier: Apache-2.0
//
// Records too large for one LogFile::Lend are written in pieces, while other threads sync and
// prepare the space after them.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/random.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "wal/log.h"
#include "wal/log_testing.h"

namespace firn::large_record_test {
namespace {

class LargeRecords : public ::testing::TestWithParam<WalAppend> {};

TEST_P(LargeRecords, RoundTripForAnySizeAndSplit) {
  const TemporaryDirectory directory;
  FileSystem& files = *PosixFileSystem();
  auto log = MakeLog({.files = files,
                      .directory = directory.path(),
                      .way = GetParam(),
                      .segment_bytes = 16 << 20})
                 .value();
  std::atomic<bool> stop{false};
  std::thread other([&] {
    while (!stop) {
      log->Prepare();
      log->Sync().value();
    }
  });
  Random random(3);
  std::vector<ReplayedRecord> expected;
  const auto append = [&](std::size_t bytes) {
    std::string payload(bytes, '\0');
    std::ranges::generate(payload, [&random] { return static_cast<char>(random.Next()); });
    const std::size_t cut = random.Below(bytes);
    const std::string_view parts[] = {std::string_view(payload).substr(0, cut), "",
                                      std::string_view(payload).substr(cut)};
    const std::uint64_t number = expected.size() + 1;
    log->Append({number}, parts).value();
    expected.push_back({number, std::move(payload)});
  };
  constexpr std::size_t kMebi = std::size_t{1} << 20;
  for (const std::size_t bytes : {kMebi - 24, kMebi - 23, 2 * kMebi + 5, 3 * kMebi}) {
    append(bytes);
    append(100);
  }
  stop = true;
  other.join();
  EXPECT_TRUE(Replay(files, directory.path())->records == expected);
}

INSTANTIATE_TEST_SUITE_P(Ways, LargeRecords,
                         ::testing::Values(WalAppend::kWrite, WalAppend::kMapped),
                         [](const auto& way) { return Name(way.param); });

}  // namespace
}  // namespace firn::large_record_test
