// SPDX-License-Identifier: Apache-2.0
#include "env/posix_file_system.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <thread>

#include "base/check.h"
#include "base/page.h"
#include "base/platform_testing.h"
#include "base/sanitizers.h"
#include "env/descriptor_table.h"
#include "env/posix_descriptor.h"
#include "env/testing/temporary_directory.h"

namespace {

std::atomic<bool> knows_no_directory_sync{false};
std::atomic<int> nowait_error{0};
std::atomic<int> nowait_reads{0};
std::atomic<int> read_hints{0};

}  // namespace

// Overrides libc to simulate a file system, such as vboxsf, that cannot sync directories.
extern "C" int fsync(int descriptor) {
  struct stat status;
  if (knows_no_directory_sync && ::fstat(descriptor, &status) == 0 && S_ISDIR(status.st_mode)) {
    errno = EINVAL;
    return -1;
  }
  return static_cast<int>(::syscall(SYS_fsync, descriptor));
}

// Overrides libc to simulate data outside the page cache, and systems without RWF_NOWAIT.
extern "C" ssize_t preadv2(int descriptor, const iovec* buffers, int count, off_t offset,
                           int flags) {
  ++nowait_reads;
  if (nowait_error != 0) {
    errno = nowait_error;
    return -1;
  }
  EXPECT_EQ(flags, RWF_NOWAIT);
  return ::preadv(descriptor, buffers, count, offset);
}

extern "C" int posix_fadvise(int descriptor, off_t offset, off_t length, int advice) {
  read_hints += advice == POSIX_FADV_WILLNEED ? 1 : 0;
  return ::syscall(SYS_fadvise64, descriptor, offset, length, advice) == 0 ? 0 : errno;
}

namespace firn::posix_file_system_test {
namespace {

class PosixFiles : public ::testing::Test {
 protected:
  void Put(const std::string& name, const std::string& content) {
    auto file = files_.CreateAppendable(directory_ / name).value();
    file->Append(content).value();
    file->Close().value();
  }
  std::string Content(const std::string& name) {
    return ReadWholeFile(files_, directory_ / name).value();
  }

  TemporaryDirectory directory_;
  FileSystem& files_ = *PosixFileSystem();
};

TEST_F(PosixFiles, AReplacementIsNotWrittenIntoALeftoverDraft) {
  Put("key.new", "left");
  files_.Link(directory_ / "key.new", directory_ / "public").value();
  ReplaceFile(directory_ / "key", "secret", 0600).value();
  EXPECT_EQ(Content("key"), "secret");
  EXPECT_EQ(Content("public"), "left");
  EXPECT_EQ(std::filesystem::status(directory_ / "key").permissions(),
            std::filesystem::perms{0600});
}

TEST_F(PosixFiles, AnErrorCanNameAnotherPathThanTheOpenedOne) {
  EXPECT_EQ(posix::OpenDescriptorAs("open", directory_ / "draft", "final", 0).error().context,
            "open final: no such file or directory");
}

TEST_F(PosixFiles, UncachedReadsTakeAnyOffsetAndLength) {
  std::string content;
  for (int i = 0; content.size() < 10'000; ++i) {
    content += std::to_string(i);
  }
  Put("a", content);
  const auto file = files_.OpenUncached(directory_ / "a").value();
  EXPECT_EQ(file->Size().value(), content.size());
  for (const std::size_t offset : {0u, 1u, 4095u, 4096u, 9999u, 10'100u, 20'000u}) {
    for (const std::size_t length : {0u, 1u, 4096u, 5000u, 20'000u}) {
      std::string got(length, '\0');
      got.resize(file->Read(offset, got).value());
      EXPECT_EQ(got, content.substr(std::min(offset, content.size()), length));
    }
  }
  EXPECT_EQ(files_.OpenUncached(directory_ / "b").error().code, ErrorCode::kNotFound);
}

TEST(Transfers, ResumeAfterInterruptsAndShortCounts) {
  std::string moved;
  int calls = 0;
  const ssize_t total = posix::TransferAll(10, [&](std::size_t done) -> ssize_t {
    EXPECT_EQ(done, moved.size());
    if (++calls % 2 == 1) {
      errno = EINTR;
      return -1;
    }
    moved.append(std::min<std::size_t>(3, 10 - done), 'x');
    return static_cast<ssize_t>(std::min<std::size_t>(3, 10 - done));
  });
  EXPECT_EQ(total, 10);
  EXPECT_EQ(moved.size(), 10u);
  EXPECT_EQ(calls, 8);
}

TEST(Transfers, StopAtEndOfFileOrOnError) {
  EXPECT_EQ(posix::TransferAll(10, [](std::size_t done) -> ssize_t { return done < 6 ? 3 : 0; }),
            6);
  EXPECT_EQ(posix::TransferAll(10,
                               [](std::size_t done) -> ssize_t {
                                 errno = EIO;
                                 return done < 6 ? 3 : -1;
                               }),
            -1);
}

TEST_F(PosixFiles, AppendsOfAnySizeRoundTrip) {
  auto file = files_.CreateAppendable(directory_ / "t").value();
  std::string expected;
  for (std::size_t size : {1u, 100u, 65535u, 65536u, 65537u, 3u, 3000000u, 0u, 7u}) {
    const std::string piece(size, static_cast<char>('a' + expected.size() % 26));
    file->Append(piece).value();
    expected += piece;
  }
  file->Sync().value();
  EXPECT_EQ(Content("t"), expected);
  file->Append("end").value();
  file->Close().value();
  EXPECT_EQ(Content("t"), expected + "end");
}

TEST_F(PosixFiles, ReadsAreShortOnlyAtTheEnd) {
  Put("t", "0123456789");
  auto file = files_.OpenReadable(directory_ / "t").value();
  char bytes[8];
  EXPECT_EQ(file->Read(4, bytes).value(), 6u);
  EXPECT_EQ(std::string(bytes, 6), "456789");
  EXPECT_EQ(file->Read(10, bytes).value(), 0u);
  EXPECT_EQ(file->Size().value(), 10u);
}

TEST_F(PosixFiles, AnEmptyRangeStartsNoReadahead) {
  Put("a", "0123456789");
  const auto file = files_.OpenReadable(directory_ / "a").value();
  read_hints = 0;
  file->WillRead(3, 0);
  EXPECT_EQ(read_hints, 0);
  file->WillRead(3, 1);
  EXPECT_EQ(read_hints, 1);
}

TEST_F(PosixFiles, TryReadHintsOnlyIfItCannotRead) {
  FIRN_SKIP_IF_PORTABLE("cannot read without waiting");
  Put("a", "0123456789");
  const auto file = files_.OpenReadable(directory_ / "a").value();
  std::string got(4, '\0');
  read_hints = 0;
  EXPECT_TRUE(file->TryRead(3, got));
  EXPECT_EQ(got, "3456");
  EXPECT_EQ(read_hints, 0);
  EXPECT_FALSE(file->TryRead(8, got));  // A short read.
  for (const int error : {EAGAIN, EIO}) {
    nowait_error = error;
    EXPECT_FALSE(file->TryRead(3, got));
  }
  nowait_error = 0;
  EXPECT_EQ(read_hints, 3);
  EXPECT_TRUE(file->TryRead(3, got));
}

TEST_F(PosixFiles, TryReadOnlyHintsWhereTheSystemRejectsIt) {
  FIRN_SKIP_IF_PORTABLE("cannot read without waiting");
  Put("a", "0123456789");
  for (const int error : {EOPNOTSUPP, ENOSYS, EPERM}) {
    const auto file = files_.OpenReadable(directory_ / "a").value();
    std::string got(4, '\0');
    nowait_reads = read_hints = 0;
    nowait_error = error;
    EXPECT_FALSE(file->TryRead(3, got));
    EXPECT_FALSE(file->TryRead(3, got));
    nowait_error = 0;
    EXPECT_EQ(nowait_reads, 1);
    EXPECT_EQ(read_hints, 2);
    EXPECT_EQ(file->Read(3, got).value(), 4u);
  }
}

TEST_F(PosixFiles, TryReadAlwaysHintsInThePortableForm) {
  Put("a", "0123456789");
  std::string got(4, '\0');
  read_hints = 0;
  EXPECT_NE(files_.OpenReadable(directory_ / "a").value()->TryRead(3, got), IsPortableForm());
  EXPECT_EQ(read_hints, IsPortableForm() ? 1 : 0);
}

TEST_F(PosixFiles, ErrorsNameOperationPathAndReason) {
  Put("t", "x");
  const auto missing = files_.OpenReadable(directory_ / "absent");
  EXPECT_EQ(missing.error(), (Error{ErrorCode::kNotFound, "open " + directory_ / "absent" +
                                                              ": no such file or directory"}));
  EXPECT_EQ(files_.CreateAppendable(directory_ / "t").error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(files_.CreateLog(directory_ / "t", 4096, WalAppend::kAuto).error().code,
            ErrorCode::kAlreadyExists);
  EXPECT_EQ(files_.Delete(directory_ / "absent").error().code, ErrorCode::kNotFound);
  EXPECT_EQ(posix::SyncDirectoryAt(directory_ / "absent").error().code, ErrorCode::kIo);
  EXPECT_EQ(files_.Link(directory_ / "t", directory_ / "t").error().code,
            ErrorCode::kAlreadyExists);
  EXPECT_EQ(files_.CreateDirectory(directory_.path()).error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(files_.OpenReadable(directory_ / "t/inside").error().code, ErrorCode::kInvalidArgument);
}

TEST_F(PosixFiles, AFullDeviceIsNoSpaceFromAWriteButIoFromASync) {
  EXPECT_EQ(posix::SystemError("write", "t", ENOSPC).code, ErrorCode::kNoSpace);
  EXPECT_EQ(posix::SystemError("write", "t", EDQUOT).code, ErrorCode::kNoSpace);
  EXPECT_EQ(posix::SyncError("sync", "t", ENOSPC).code, ErrorCode::kIo);
  const auto full = posix::OpenDescriptor("open", "/dev/full", 1).value();
  EXPECT_EQ(posix::WriteAt(full.get(), "/dev/full", 0, "x").error().code, ErrorCode::kNoSpace);
}

TEST_F(PosixFiles, DirectoriesAreCreatedListedSyncedAndRemoved) {
  const std::string inner = directory_ / "inner";
  files_.CreateDirectory(inner).value();
  Put("inner/b", "1");
  files_.Link(inner + "/b", inner + "/a").value();
  files_.SyncDirectory(inner).value();
  EXPECT_EQ(files_.List(inner).value(), (std::vector<std::string>{"a", "b"}));
  EXPECT_FALSE(files_.DeleteDirectory(inner).has_value());
  files_.Delete(inner + "/a").value();
  files_.Delete(inner + "/b").value();
  files_.DeleteDirectory(inner).value();
  EXPECT_EQ(files_.List(inner).error().code, ErrorCode::kNotFound);
  EXPECT_GT(files_.FreeBytes(directory_.path()).value(), 0u);
}

TEST_F(PosixFiles, SlottedFileIsRewrittenInPlaceAndSurvivesReopen) {
  files_.OpenSlotted(directory_ / "SUPER").value()->Write(4, "abcd").value();
  auto again = files_.OpenSlotted(directory_ / "SUPER").value();
  again->Write(5, "X").value();
  again->Sync().value();
  EXPECT_EQ(Content("SUPER"), std::string("\0\0\0\0aXcd", 8));
}

TEST_F(PosixFiles, ALockExcludesASecondOneInTheSameProcess) {
  auto held = files_.Lock(directory_ / "LOCK").value();
  EXPECT_EQ(files_.Lock(directory_ / "LOCK").error().code, ErrorCode::kBusy);
  held.reset();
  EXPECT_TRUE(files_.Lock(directory_ / "LOCK").has_value());
}

// Classic record locks would be lost here.
TEST_F(PosixFiles, ALockSurvivesClosingAnotherDescriptorOfItsFile) {
  const auto held = files_.Lock(directory_ / "LOCK").value();
  EXPECT_EQ(Content("LOCK"), "");
  EXPECT_TRUE(files_.IsLocked(directory_ / "LOCK").value());
  EXPECT_EQ(files_.Lock(directory_ / "LOCK").error().code, ErrorCode::kBusy);
}

class PosixLogs : public PosixFiles, public ::testing::WithParamInterface<WalAppend> {};

TEST_P(PosixLogs, ContainCommittedDataAndZerosElsewhere) {
  constexpr std::uint64_t kCapacity = 3 << 20;  // Spans more than one part in mapped mode.
  std::string expected(kCapacity, '\0');
  auto log = files_.CreateLog(directory_ / "1.wal", kCapacity, GetParam()).value();
  EXPECT_EQ(log->capacity(), kCapacity);
  std::size_t piece = 1;
  for (std::uint64_t offset = 4096; offset + piece <= kCapacity; offset += piece) {
    piece = std::min<std::uint64_t>(piece * 7 % 900001 + 1, kCapacity - offset);
    const char fill = static_cast<char>('a' + piece % 26);
    std::memset(log->Lend(offset, piece).value().data(), fill, piece);
    log->Commit(offset, piece).value();
    expected.replace(offset, piece, piece, fill);
  }
  log->Sync().value();
  EXPECT_TRUE(Content("1.wal") == expected);
}

// Prepare is given the writer's position, or one up to three parts ahead.
TEST_P(PosixLogs, PrepareDoesNotCorruptConcurrentWrites) {
  constexpr std::uint64_t kCapacity = 8 * LogFile::kPartBytes + 100;
  std::string expected(kCapacity, '\0');
  auto log = files_.CreateLog(directory_ / "1.wal", kCapacity, GetParam()).value();
  std::atomic<std::uint64_t> reached{0};
  std::thread preparing([&] {
    for (std::uint64_t n = 0; reached < kCapacity; ++n) {
      log->Prepare(reached + n % 4 * LogFile::kPartBytes);
    }
  });
  for (std::uint64_t offset = 0, piece = 1; offset < kCapacity; offset += piece) {
    piece = std::min<std::uint64_t>(offset % 1000 == 7 ? 70'000 : piece * 7 % 1801 + 1,
                                    kCapacity - offset);
    const char fill = static_cast<char>('a' + piece % 26);
    std::memset(log->Lend(offset, piece).value().data(), fill, piece);
    log->Commit(offset, piece).value();
    if (offset % 500 == 3) {
      log->Sync().value();
    }
    expected.replace(offset, piece, piece, fill);
    reached = offset + piece;
  }
  preparing.join();
  EXPECT_TRUE(Content("1.wal") == expected);
}

TEST_P(PosixLogs, RecycledSegmentIsResizedAndZeroed) {
  for (const std::uint64_t old_capacity : {64u << 10, 256u << 10}) {
    auto old = files_.CreateLog(directory_ / "1.wal", old_capacity, GetParam()).value();
    std::memset(old->Lend(0, old_capacity).value().data(), 'x', old_capacity);
    old->Commit(0, old_capacity).value();
    old.reset();
    auto log = files_.RecycleLog(directory_ / "1.wal", directory_ / "2.wal", 128 << 10, GetParam());
    std::memcpy(log.value()->Lend(8, 3).value().data(), "new", 3);
    log.value()->Commit(8, 3).value();
    std::string expected(128 << 10, '\0');
    expected.replace(8, 3, "new");
    EXPECT_TRUE(Content("2.wal") == expected);
    EXPECT_EQ(files_.OpenReadable(directory_ / "1.wal").error().code, ErrorCode::kNotFound);
    files_.Delete(directory_ / "2.wal").value();
  }
}

TEST_P(PosixLogs, RecyclingNeverReplacesAFile) {
  files_.CreateLog(directory_ / "1.wal", 4096, GetParam()).value();
  Put("2.wal", "mine");
  EXPECT_EQ(
      files_.RecycleLog(directory_ / "1.wal", directory_ / "2.wal", 4096, GetParam()).error().code,
      ErrorCode::kAlreadyExists);
  EXPECT_EQ(Content("2.wal"), "mine");
}

// Exceeds the maximum file size. If it exceeded only the free space, some file systems would fill
// the whole disk before failing.
TEST_P(PosixLogs, ASegmentThatCannotBeAllocatedLeavesNoFile) {
  const auto log = files_.CreateLog(directory_ / "1.wal", std::uint64_t{1} << 62, GetParam());
  ASSERT_FALSE(log.has_value());
  EXPECT_EQ(files_.List(directory_.path()).value(), std::vector<std::string>{});
}

INSTANTIATE_TEST_SUITE_P(BothWays, PosixLogs,
                         ::testing::Values(WalAppend::kWrite, WalAppend::kMapped),
                         [](const auto& way) {
                           return way.param == WalAppend::kWrite ? "Write" : "Mapped";
                         });

long PageFaultsOfThisThread() {
  rusage usage = {};
  getrusage(RUSAGE_THREAD, &usage);
  return usage.ru_minflt + usage.ru_majflt;
}

class PreparedLog : public PosixFiles {
 protected:
  static constexpr long kPagesOfPart = LogFile::kPartBytes / kPageBytes;
  static constexpr long kFewFaults = 8;  // Fewer than a writer takes in unprepared parts.

  void SetUp() override {
    FIRN_SKIP_IF_PORTABLE("maps no log");
    if (kIsSanitized) {
      GTEST_SKIP() << "a sanitizer has page faults of its own";
    }
  }
  // Call before the writer reaches `part`.
  void PrepareAt(std::uint64_t part) {
    std::thread([&] { log_->Prepare(part * LogFile::kPartBytes); }).join();
  }
  long FaultsOfFilling(std::uint64_t part, std::uint64_t syncs = 0) {
    const long before = PageFaultsOfThisThread();
    constexpr std::size_t kRecord = 128;
    for (std::uint64_t at = 0; at < LogFile::kPartBytes; at += kRecord) {
      const std::uint64_t offset = part * LogFile::kPartBytes + at;
      std::memset(log_->Lend(offset, kRecord).value().data(), 'r', kRecord);
      log_->Commit(offset, kRecord).value();
      if (at >= LogFile::kPartBytes / 2 && at < LogFile::kPartBytes / 2 + syncs * kRecord) {
        log_->Sync().value();
      }
    }
    return PageFaultsOfThisThread() - before;
  }

  std::unique_ptr<LogFile> log_ =
      files_.CreateLog(directory_ / "1.wal", 8 * LogFile::kPartBytes, WalAppend::kMapped).value();
};

TEST_F(PreparedLog, AvoidsPageFaultsForTwoParts) {
  FaultsOfFilling(0);
  PrepareAt(1);
  EXPECT_LT(FaultsOfFilling(1), kFewFaults);
  EXPECT_LT(FaultsOfFilling(2), kFewFaults);
  EXPECT_GT(FaultsOfFilling(3), kFewFaults) << "unprepared, or this test proves nothing";
}

TEST_F(PreparedLog, StaysPreparedAfterARareSync) {
  FaultsOfFilling(0);
  PrepareAt(1);
  FaultsOfFilling(1, /*syncs=*/1);
  EXPECT_LT(FaultsOfFilling(2), kFewFaults);
}

// Each sync would write a whole prepared folio.
TEST_F(PreparedLog, SkipsPreparationShortlyAfterFrequentSyncs) {
  FaultsOfFilling(0, /*syncs=*/2);
  PrepareAt(1);
  EXPECT_GT(FaultsOfFilling(1), kPagesOfPart / 2);
  PrepareAt(2);
  EXPECT_GT(FaultsOfFilling(2), kPagesOfPart / 4);
  PrepareAt(3);
  EXPECT_LT(FaultsOfFilling(3), kFewFaults);
}

// Covers each path for the preceding record: mapped, pwrite because of its size or a recent sync,
// and mapped because it is too large for pwrite.
TEST_F(PosixFiles, PrepareLeavesLogContentUnchanged) {
  constexpr std::uint64_t kOffset = LogFile::kPartBytes - 500;
  constexpr std::uint64_t kCapacity = 4 * LogFile::kPartBytes;
  for (const std::size_t length :
       {std::size_t{1'000}, std::size_t{70'000}, std::size_t{1'500'000}}) {
    for (const bool is_synced : {false, true}) {
      const std::string name = std::to_string(length) + (is_synced ? "s.wal" : ".wal");
      const auto log = files_.CreateLog(directory_ / name, kCapacity, WalAppend::kMapped).value();
      std::string expected(kCapacity, '\0');
      auto append = [&](std::uint64_t offset, std::size_t bytes) {
        std::ranges::fill(log->Lend(offset, bytes).value(), 'r');
        log->Commit(offset, bytes).value();
        expected.replace(offset, bytes, bytes, 'r');
      };
      append(0, 100);
      if (is_synced) {
        log->Sync().value();
      }
      append(kOffset, length);
      for (std::uint64_t part = 0; part < 4; ++part) {
        log->Prepare(part * LogFile::kPartBytes);
      }
      EXPECT_TRUE(Content(name) == expected) << name;
    }
  }
}

TEST_F(PosixFiles, LogThatCannotBeMappedFallsBackToSystemCalls) {
  if (kIsSanitized) {
    GTEST_SKIP() << "a sanitizer has mapped all there is";
  }
  constexpr std::uint64_t kCapacity = 64 << 20;
  rlimit before = {};
  ::getrlimit(RLIMIT_AS, &before);
  std::uint64_t pages = 0;
  std::ifstream("/proc/self/statm") >> pages;
  rlimit lowered = before;
  lowered.rlim_cur = pages * kPageBytes + kCapacity / 2;
  ::setrlimit(RLIMIT_AS, &lowered);
  auto log = files_.CreateLog(directory_ / "1.wal", kCapacity, WalAppend::kMapped);
  ::setrlimit(RLIMIT_AS, &before);
  log.value()->Prepare(0);
  std::ranges::fill(log.value()->Lend(0, 3).value(), 'r');
  EXPECT_EQ(Content("1.wal").substr(0, 3), std::string(3, '\0'));
  log.value()->Commit(0, 3).value();
  EXPECT_EQ(Content("1.wal").substr(0, 3), "rrr");
}

// Lowers the descriptor limit for the duration of a test.
class FewDescriptors {
 public:
  explicit FewDescriptors(rlim_t limit) {
    ::getrlimit(RLIMIT_NOFILE, &before_);
    rlimit lowered = before_;
    lowered.rlim_cur = limit;
    ::setrlimit(RLIMIT_NOFILE, &lowered);
  }
  ~FewDescriptors() { ::setrlimit(RLIMIT_NOFILE, &before_); }
  FewDescriptors(const FewDescriptors&) = delete;
  FewDescriptors& operator=(const FewDescriptors&) = delete;

 private:
  rlimit before_;
};

// clang's UndefinedBehaviorSanitizer opens a pipe to check an object's type, and reports a false
// error if no descriptor is available.
#if defined(__has_feature)
#if __has_feature(undefined_behavior_sanitizer)
constexpr bool kSanitizerNeedsDescriptors = true;
#else
constexpr bool kSanitizerNeedsDescriptors = false;
#endif
#else
constexpr bool kSanitizerNeedsDescriptors = false;
#endif

TEST_F(PosixFiles, MoreFilesCanBeOpenForReadingThanThereAreDescriptors) {
  if (kSanitizerNeedsDescriptors) {
    GTEST_SKIP() << "the sanitizer would run out of descriptors too";
  }
  constexpr int kFiles = 200;
  for (int i = 0; i < kFiles; ++i) {
    Put(std::to_string(i), "content of " + std::to_string(i));
  }
  const FewDescriptors few(32);
  std::vector<std::unique_ptr<ReadableFile>> open;
  open.reserve(kFiles);
  for (int i = 0; i < kFiles; ++i) {
    open.push_back(files_.OpenReadable(directory_ / std::to_string(i)).value());
  }
  for (int i = 0; i < kFiles; ++i) {
    char bytes[32];
    const std::size_t count = open[static_cast<std::size_t>(i)]->Read(0, bytes).value();
    EXPECT_EQ(std::string(bytes, count), "content of " + std::to_string(i));
  }
  EXPECT_TRUE(files_.CreateAppendable(directory_ / "another").has_value());
}

// The embedding application needs descriptors too.
TEST_F(PosixFiles, ReadableFilesLeaveHalfOfTheDescriptorsFree) {
  if (kSanitizerNeedsDescriptors) {
    GTEST_SKIP() << "the sanitizer needs descriptors itself";
  }
  constexpr std::size_t kDescriptors = 64;
  while (posix::CloseIdleReadableFiles()) {
  }
  std::vector<std::unique_ptr<ReadableFile>> files;
  const FewDescriptors few(kDescriptors);
  for (std::size_t i = 0; i < 3 * kDescriptors; ++i) {
    Put(std::to_string(i), std::to_string(i));
    files.push_back(files_.OpenReadable(directory_ / std::to_string(i)).value());
  }
  for (const auto& file : files) {
    char byte = 0;
    ASSERT_EQ(file->Read(0, {&byte, 1}).value(), 1u);
  }
  std::vector<posix::Descriptor> others;
  for (std::size_t i = 0; i < kDescriptors / 2 - 8; ++i) {
    others.emplace_back(::dup(0));
    ASSERT_TRUE(others.back().valid()) << i;
  }
}

TEST_F(PosixFiles, WithoutIdleFilesRunningOutOfDescriptorsIsAnError) {
  if (kSanitizerNeedsDescriptors) {
    GTEST_SKIP() << "the sanitizer would run out of descriptors too";
  }
  Put("t", "x");
  while (posix::CloseIdleReadableFiles()) {
  }
  const FewDescriptors few(16);
  std::vector<posix::Descriptor> taken;
  while (auto descriptor = posix::OpenDescriptor("open", directory_ / "t", 0)) {
    taken.push_back(*std::move(descriptor));
  }
  const auto failed = posix::OpenDescriptor("open", directory_ / "t", 0);
  EXPECT_EQ(failed.error().code, ErrorCode::kNoSpace);
  EXPECT_NE(failed.error().context.find("too many open files"), std::string::npos);
  EXPECT_TRUE(posix::LacksDescriptors());
  EXPECT_EQ(posix::SyncDirectoryAt(directory_.path()).error().code, ErrorCode::kIo);
}

TEST_F(PosixFiles, ALockedDirectoryIsSyncedWithoutADescriptorToSpare) {
  if (kSanitizerNeedsDescriptors) {
    GTEST_SKIP() << "the sanitizer would run out of descriptors too";
  }
  const auto lock = files_.Lock(directory_ / "LOCK").value();
  while (posix::CloseIdleReadableFiles()) {
  }
  const FewDescriptors few(16);
  std::vector<posix::Descriptor> taken;
  while (auto descriptor = posix::OpenDescriptor("open", directory_ / "LOCK", 0)) {
    taken.push_back(*std::move(descriptor));
  }
  const Result<void> synced = files_.SyncDirectory(directory_.path());
  EXPECT_TRUE(synced.has_value()) << synced.error().Describe();
}

TEST_F(PosixFiles, TolerateUnsupportedDirectorySync) {
  knows_no_directory_sync = true;
  const Result<void> synced = files_.SyncDirectory(directory_.path());
  const Result<void> made = files_.CreateDirectory(directory_ / "sub");
  knows_no_directory_sync = false;
  EXPECT_TRUE(synced.has_value()) << synced.error().Describe();
  EXPECT_TRUE(made.has_value()) << made.error().Describe();
}

TEST_F(PosixFiles, DirectoryHasOneCanonicalPath) {
  const std::string whole = std::filesystem::canonical(directory_.path()).string();
  files_.CreateDirectory(directory_ / "there").value();
  std::filesystem::create_directory_symlink(directory_ / "there", directory_ / "link");
  for (const std::string name : {"there", "there//", "./there/.", "link/../there", "link"}) {
    EXPECT_EQ(files_.CanonicalPath(directory_ / name), whole + "/there") << name;
  }
  for (const std::string name : {"new", "new/", "there/../new//", "link/../new"}) {
    EXPECT_EQ(files_.CanonicalPath(directory_ / name), whole + "/new") << name;
  }
  EXPECT_EQ(files_.CanonicalPath(directory_ / "missing/new"), directory_ / "missing/new");
  EXPECT_EQ(files_.CanonicalPath("/"), "/");
  EXPECT_EQ(files_.CanonicalPath("new"), std::filesystem::current_path() / "new");
}

TEST(ParentOf, IgnoresRedundantSlashes) {
  EXPECT_EQ(posix::ParentOf("/db/SUPER"), "/db");
  EXPECT_EQ(posix::ParentOf("/data//db//"), "/data");
  EXPECT_EQ(posix::ParentOf("/db/"), "/");
  EXPECT_EQ(posix::ParentOf("db/"), ".");
  EXPECT_EQ(posix::ParentOf("/"), "/");
}

TEST_F(PosixFiles, DescriptorEvictionIsTransparentToReaders) {
  constexpr std::size_t kFiles = 8;
  std::vector<std::unique_ptr<ReadableFile>> open;
  for (std::size_t i = 0; i < kFiles; ++i) {
    Put(std::to_string(i), std::string(100, static_cast<char>('a' + i)));
    open.push_back(files_.OpenReadable(directory_ / std::to_string(i)).value());
  }
  std::atomic<bool> stop{false};
  std::vector<std::thread> readers;
  readers.reserve(2);
  for (std::size_t reader = 0; reader < 2; ++reader) {
    readers.emplace_back([&, reader] {
      for (std::size_t i = reader; !stop; ++i) {
        char bytes[100];
        ASSERT_EQ(open[i % kFiles]->Read(0, bytes).value(), 100u);
        ASSERT_EQ(bytes[50], static_cast<char>('a' + i % kFiles));
      }
    });
  }
  int taken = 0;
  for (int i = 0; i < 5000; ++i) {
    taken += posix::CloseIdleReadableFiles() ? 1 : 0;
  }
  stop = true;
  for (std::thread& reader : readers) {
    reader.join();
  }
  EXPECT_GT(taken, 0);
}

}  // namespace
}  // namespace firn::posix_file_system_test
