// SPDX-License-Identifier: Apache-2.0
#include "env/prewrite_policy.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/page.h"
#include "env/file_calls.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"

namespace firn::posix {
namespace {

// Counts what a segment costs on a file system with a journal.
struct JournaledSegment {
  static constexpr std::uint64_t kCapacity = 64 << 20;

  void Append(std::uint64_t bytes) {
    end += bytes;
    const ZeroFill fill = policy.NoteRecord(end);
    if (fill.begin < fill.end) {
      EXPECT_GE(fill.begin, std::max(end, written_end));
      EXPECT_LE(fill.end, std::min(kCapacity, fill.begin + (1 << 20)));
      EXPECT_LE(fill.piece_bytes, SystemPageUp(16 << 10));
      zero_bytes += fill.end - fill.begin;
    }
    written_end = std::max<std::uint64_t>({written_end, SystemPageUp(end), fill.end});
  }

  void WriteGroups(int groups, std::uint64_t record_bytes, int records_per_group = 1) {
    for (int group = 0; group < groups; ++group) {
      const std::uint64_t before = written_end;
      for (int record = 0; record < records_per_group; ++record) {
        Append(record_bytes);
      }
      policy.NoteSync();
      commits += written_end > before ? 1 : 0;
    }
  }

  PrewritePolicy policy{kCapacity};
  std::uint64_t end = 0;
  std::uint64_t written_end = 0;
  std::uint64_t zero_bytes = 0;
  int commits = 0;
};

TEST(Prewriting, AvoidsMostJournalCommits) {
  for (const std::uint64_t bytes : {200U, 4096U, 30'000U}) {
    JournaledSegment segment;
    segment.WriteGroups(1000, bytes);
    EXPECT_LT(segment.commits, 40) << bytes;
  }
}

TEST(Prewriting, EndsAtTheCapacity) {
  JournaledSegment segment;
  segment.WriteGroups(512, JournaledSegment::kCapacity / 512);
  EXPECT_LT(segment.commits, 512 / 8);
}

TEST(Prewriting, SkipsShortRunsBulkLoadsAndBackgroundSyncs) {
  JournaledSegment segment;
  segment.WriteGroups(10, 1000);
  EXPECT_EQ(segment.zero_bytes, 0U);
  JournaledSegment bulk;
  bulk.WriteGroups(100, 500'000);
  EXPECT_EQ(bulk.zero_bytes, 0U);
  JournaledSegment unsynced;
  unsynced.WriteGroups(100, 100, /*records_per_group=*/100);
  EXPECT_EQ(unsynced.zero_bytes, 0U);
}

TEST(Prewriting, FollowsAChangingWorkload) {
  JournaledSegment segment;
  segment.WriteGroups(100, 4096);
  segment.WriteGroups(50, 1 << 20);
  EXPECT_LT(segment.zero_bytes, 3U << 20);
  segment.commits = 0;
  segment.WriteGroups(200, 4096);
  EXPECT_LT(segment.commits, 20);
}

// The groups are long enough that some of their records use the mapping.
TEST(Prewriting, LeavesTheContentOfARealSegmentUnchanged) {
  constexpr std::uint64_t kCapacity = 256 << 10;
  constexpr std::size_t kRecordBytes = 200;
  FileSystem& files = *PosixFileSystem();
  for (const WalAppend mode : {WalAppend::kWrite, WalAppend::kMapped}) {
    const TemporaryDirectory directory;
    const std::string path = directory / "1.wal";
    const auto log = files.CreateLog(path, kCapacity, mode).value();
    std::string expected;
    for (int record = 1; record < 300; ++record) {
      std::ranges::fill(log->Lend(expected.size(), kRecordBytes).value(), 'r');
      log->Commit(expected.size(), kRecordBytes).value();
      expected.append(kRecordBytes, 'r');
      if (record % 50 == 0) {
        log->Sync().value();
      }
    }
    if (OverwritesInPlace(OpenDescriptor("open", path, O_RDONLY).value().get())) {
      EXPECT_EQ(files.OpenReadable(path).value()->NextData(kCapacity - 1).value(), kCapacity - 1);
    }
    expected.resize(kCapacity);
    EXPECT_TRUE(ReadWholeFile(files, path).value() == expected);
  }
}

}  // namespace
}  // namespace firn::posix
