// SPDX-License-Identifier: Apache-2.0
//
// Tests a log segment on a file system that frees a range and then fails to reallocate it, as XFS
// does when zeroing on a full disk. A mapped store into the hole would raise SIGBUS, so the log
// must use system calls, which can report the error.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/falloc.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>

#include "base/platform_testing.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"

namespace {
bool disk_is_full = false;
int holes = 0;
}  // namespace

// Overrides libc.
extern "C" int fallocate(int descriptor, int mode, off_t offset, off_t length) {
  if (disk_is_full && mode == FALLOC_FL_ZERO_RANGE) {
    ::syscall(SYS_fallocate, descriptor, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset,
              length);
    ++holes;
    errno = ENOSPC;
    return -1;
  }
  return static_cast<int>(::syscall(SYS_fallocate, descriptor, mode, offset, length));
}

namespace firn {
namespace {

TEST(LogWithAHole, UsesOnlySystemCalls) {
  FIRN_SKIP_IF_PORTABLE("maps no log");
  const TemporaryDirectory directory;
  FileSystem& files = *PosixFileSystem();
  const std::string path = directory / "1.wal";
  const auto log = files.CreateLog(path, 4 * LogFile::kPartBytes, WalAppend::kMapped).value();
  const auto reader = files.OpenReadable(path).value();
  constexpr std::size_t kRecord = 128;
  std::uint64_t offset = 0;
  for (; offset < LogFile::kPartBytes; offset += kRecord) {
    std::ranges::fill(log->Lend(offset, kRecord).value(), 'r');
    log->Commit(offset, kRecord).value();
  }
  log->Prepare(offset);
  log->Sync().value();  // Only frequent syncs drop the prepared pages.
  log->Lend(offset, kRecord).value();
  disk_is_full = true;
  log->Sync().value();
  // Write more records than normally use pwrite after a sync, and one that is normally too large.
  for (int record = 0; record < 100; ++record) {
    const std::size_t length = record == 99 ? 3 << 20 : kRecord;
    std::ranges::fill(log->Lend(offset, length).value(), 'n');
    std::string there(length, '?');
    reader->Read(offset, there).value();
    ASSERT_EQ(there, std::string(length, '\0')) << "record " << record << " was stored";
    log->Commit(offset, length).value();
    offset += length;
    log->Prepare(offset);
  }
  EXPECT_EQ(holes, 1) << "or this test proves nothing";
  const std::string content = ReadWholeFile(files, path).value();
  EXPECT_EQ(std::ranges::count(content, 'n'),
            static_cast<std::ptrdiff_t>(offset) - static_cast<std::ptrdiff_t>(LogFile::kPartBytes));
}

}  // namespace
}  // namespace firn
