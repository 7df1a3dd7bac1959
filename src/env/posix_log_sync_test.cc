// SPDX-License-Identifier: Apache-2.0
//
// Tests which range of a prepared log segment a sync covers, and which records use the mapping.
#include <gtest/gtest.h>
#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/page.h"
#include "base/platform_testing.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"

namespace {
std::string_view synced_range;
int range_sync_error = 0;
}  // namespace

// Overrides libc.
extern "C" int msync(void* begin, std::size_t length, int flags) {
  EXPECT_EQ(flags, MS_SYNC);
  synced_range = {static_cast<char*>(begin), length};
  errno = range_sync_error;
  return range_sync_error == 0 ? 0 : -1;
}

namespace firn {
namespace {

class PreparedSegment : public testing::Test {
 protected:
  PreparedSegment() {
    synced_range = {};
    range_sync_error = 0;
    for (int record = 0; record < 10; ++record) {
      Append(100);
    }
    log_->Prepare(end_);
  }

  void SetUp() override { FIRN_SKIP_IF_PORTABLE("maps no log"); }

  // Returns true if the record went through the mapping.
  bool Append(std::size_t length) {
    std::ranges::fill(log_->Lend(end_, length).value(), 'r');
    char first = '\0';
    files_.OpenReadable(directory_ / "1.wal").value()->Read(end_, {&first, 1}).value();
    log_->Commit(end_, length).value();
    end_ += length;
    return first == 'r';
  }

  const TemporaryDirectory directory_;
  FileSystem& files_ = *PosixFileSystem();
  const std::unique_ptr<LogFile> log_ =
      files_.CreateLog(directory_ / "1.wal", 8 * LogFile::kPartBytes, WalAppend::kMapped).value();
  std::uint64_t end_ = 0;
};

TEST_F(PreparedSegment, SyncCoversAllRecordsAndNoPreparedPage) {
  for (const bool is_mapped : {true, false}) {
    EXPECT_EQ(Append(100'000), is_mapped);
    log_->Sync().value();
    EXPECT_EQ(synced_range.size(), SystemPageUp(end_));
    EXPECT_EQ(synced_range.find_first_not_of('r'), end_);
  }
}

TEST_F(PreparedSegment, ReportsAFailedSyncAsPermanent) {
  range_sync_error = ENOSPC;
  EXPECT_EQ(log_->Sync().error().code, ErrorCode::kIo);
}

TEST_F(PreparedSegment, PreparesForMediumRecordsButNotForLargeOnes) {
  for (; end_ < 3 * LogFile::kPartBytes; log_->Prepare(end_)) {
    ASSERT_TRUE(Append(30'000));
  }
  for (; end_ < 7 * LogFile::kPartBytes; log_->Prepare(end_)) {
    Append(300'000);
  }
  EXPECT_FALSE(Append(300'000));
}

}  // namespace
}  // namespace firn
