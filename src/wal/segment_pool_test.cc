// SPDX-License-Identifier: Apache-2.0
//
// Tests preparing the next segment while the current one fills.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <thread>

#include "base/page.h"
#include "base/platform_testing.h"
#include "base/wait_testing.h"
#include "env/posix_file_system.h"
#include "env/testing/faulty_file_system.h"
#include "env/testing/temporary_directory.h"
#include "wal/log_testing.h"
#include "wal/wal_file_name.h"

namespace firn::segment_pool_test {
namespace {

// Pages of the file's first part that are in memory.
std::size_t ResidentPages(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  void* const memory = ::mmap(nullptr, LogFile::kPartBytes, PROT_READ, MAP_SHARED, descriptor, 0);
  ::close(descriptor);
  std::vector<unsigned char> pages(LogFile::kPartBytes / kPageBytes);
  EXPECT_EQ(::mincore(memory, LogFile::kPartBytes, pages.data()), 0);
  ::munmap(memory, LogFile::kPartBytes);
  return static_cast<std::size_t>(
      std::ranges::count_if(pages, [](unsigned char page) { return (page & 1) != 0; }));
}

// Otherwise, each small sync would write a whole prefaulted folio.
TEST(PreparedSegments, AreNotPrefaultedAfterARecentSync) {
  FIRN_SKIP_IF_PORTABLE("maps no log");
  for (const bool is_synced : {false, true}) {
    const TemporaryDirectory directory;
    const auto log = MakeLog({.files = *PosixFileSystem(),
                              .directory = directory.path(),
                              .way = WalAppend::kMapped,
                              .segment_bytes = 4 * LogFile::kPartBytes})
                         .value();
    log->StartSegment().value();
    log->StartSegment().value();  // Of full size.
    std::uint64_t records = 0;
    auto fill = [&](std::uint64_t bytes) {
      for (std::uint64_t done = 0; done < bytes; done += 1000) {
        AppendOne(*log, ++records, std::string(1000, 'p')).value();
      }
    };
    fill(LogFile::kPartBytes * 5 / 2);
    if (is_synced) {
      log->Sync().value();
    }
    fill(LogFile::kPartBytes);
    log->Prepare();
    const std::size_t resident =
        ResidentPages(directory / WalFileName(log->current_segment().Next()));
    EXPECT_EQ(resident, is_synced ? 0 : LogFile::kPartBytes / kPageBytes);
  }
}

// Docker's /dev/shm is 64 MiB, the size of the largest segment.
TEST(PreparedSegments, ShrinkWhenDiskSpaceIsLow) {
  auto memory = std::make_shared<MemoryFileSystem>();
  memory->CreateDirectory("/db").value();
  FaultyFileSystem faulty(memory);
  constexpr std::uint64_t kMebibyte = 1 << 20;
  faulty.SetQuota(10 * kMebibyte);
  auto log = MakeLog({.files = faulty, .segment_bytes = 64 * kMebibyte}).value();
  log->StartSegment().value();  // 5 MiB are in use; the next segment would be 16 MiB.
  log->StartSegment().value();
  log->StartSegment().value();
  EXPECT_EQ(log->StartSegment().error().code, ErrorCode::kNoSpace);
  AppendOne(*log, 1, "goes on where it was").value();
}

// A released file may be recycled as the next segment, where a Prepare still in flight would zero
// new records.
TEST(PreparedSegments, AreNotReleasedWhileOneIsBeingPrepared) {
  auto memory = std::make_shared<MemoryFileSystem>();
  memory->CreateDirectory("/db").value();
  FaultyFileSystem faulty(memory);
  auto log = MakeLog({.files = faulty, .segment_bytes = 1 << 20}).value();
  AppendOne(*log, 1, std::string(900'000, 'x')).value();  // Makes Prepare create a spare.
  std::atomic<bool> is_preparing{false};
  std::atomic<bool> may_go_on{false};
  std::atomic<bool> was_released{false};
  faulty.SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kAllocate && !is_preparing.exchange(true)) {
      WaitUntil([&] { return may_go_on.load(); });
    }
    was_released = was_released || operation.kind == OperationKind::kDelete ||
                   operation.kind == OperationKind::kRename;
  });
  std::thread preparer([&] { log->Prepare(); });
  WaitUntil([&] { return is_preparing.load(); });
  log->StartSegment().value();
  std::thread releaser([&] { log->Release(log->current_segment()).value(); });
  for (int i = 0; i < 10'000; ++i) {
    std::this_thread::yield();
  }
  EXPECT_FALSE(was_released);
  may_go_on = true;
  preparer.join();
  releaser.join();
  EXPECT_TRUE(was_released);
  log.reset();  // Destroy it before the variables that the hook captures.
}

}  // namespace
}  // namespace firn::segment_pool_test
