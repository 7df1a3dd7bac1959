// SPDX-License-Identifier: Apache-2.0
//
// Tests the engine with pages larger than 4 KiB, as on arm64 and ppc64. Built once per page size
// (FIRN_SYSTEM_PAGE_BYTES). Replacements for libc's paging calls emulate such a kernel: they reject
// unaligned addresses and round lengths up to whole pages.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <string>
#include <vector>

#include "base/page.h"
#include "base/random.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"
#include "memtable/arena.h"
#include "sstable/block_memory.h"

namespace {

constexpr std::size_t kSystemPage = FIRN_SYSTEM_PAGE_BYTES;
std::atomic<int> refused{0};  // Calls rejected for an unaligned address.

std::size_t Rounded(std::size_t length) {
  return (length + kSystemPage - 1) / kSystemPage * kSystemPage;
}
bool StartsAPage(const void* address) {
  return reinterpret_cast<std::uintptr_t>(address) % kSystemPage == 0;
}
int Refuse() {
  ++refused;
  errno = EINVAL;
  return -1;
}
void* RealMap(void* address, std::size_t length, int protection, int flags, int file,
              off_t offset) {
  return reinterpret_cast<void*>(
      ::syscall(SYS_mmap, address, length, protection, flags, file, offset));
}

}  // namespace

extern "C" {

// Does not pass other names on, because a static program cannot find libc's function.
long sysconf(int name) { return name == _SC_PAGESIZE ? static_cast<long>(kSystemPage) : -1; }

void* mmap(void* address, std::size_t length, int protection, int flags, int file, off_t offset) {
  if ((flags & MAP_FIXED) != 0) {
    return StartsAPage(address) ? RealMap(address, Rounded(length), protection, flags, file, offset)
                                : reinterpret_cast<void*>(std::intptr_t{Refuse()});
  }
  const std::size_t whole = Rounded(length);
  void* const wide = RealMap(nullptr, whole + kSystemPage, PROT_NONE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (wide == MAP_FAILED) {
    return wide;
  }
  const auto place = Rounded(reinterpret_cast<std::uintptr_t>(wide));
  const bool is_file = (flags & MAP_ANONYMOUS) == 0;
  return RealMap(reinterpret_cast<void*>(place), is_file ? length : whole, protection,
                 flags | MAP_FIXED, file, offset);
}

int munmap(void* address, std::size_t length) {
  return StartsAPage(address) ? static_cast<int>(::syscall(SYS_munmap, address, Rounded(length)))
                              : Refuse();
}

int madvise(void* address, std::size_t length, int advice) {
  return StartsAPage(address)
             ? static_cast<int>(::syscall(SYS_madvise, address, Rounded(length), advice))
             : Refuse();
}

}  // extern "C"

namespace firn {
namespace {

class LargePages : public testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(SystemPageBytes(), kSystemPage); }
  void TearDown() override { EXPECT_EQ(refused, 0); }
};

// Releases the pages of freed blocks that are adjacent to live ones.
TEST_F(LargePages, LiveBlocksKeepEveryByte) {
  struct Block {
    char* memory;
    std::size_t bytes;
    char mark;
  };
  Random random(1);
  std::vector<Block> live;
  for (int round = 0; round < 20; ++round) {
    for (int i = 0; i < 2000; ++i) {
      const std::size_t bytes = 1 + random.Below(i % 100 == 0 ? 600'000 : 20'000);
      const char mark = static_cast<char>('a' + random.Below(26));
      live.push_back({static_cast<char*>(block_memory::Allocate(bytes)), bytes, mark});
      std::memset(live.back().memory, mark, bytes);
    }
    // Free a long run of blocks, keeping one in ten.
    const std::size_t from = random.Below(live.size() / 2);
    std::size_t kept = from;
    for (std::size_t i = from; i < live.size(); ++i) {
      if (random.OneIn(10)) {
        live[kept++] = live[i];
      } else {
        block_memory::Free(live[i].memory, live[i].bytes);
      }
    }
    live.resize(kept);
    block_memory::Trim();
    for (const Block& block : live) {
      ASSERT_EQ(std::count(block.memory, block.memory + block.bytes, block.mark),
                static_cast<std::ptrdiff_t>(block.bytes));
    }
  }
  for (const Block& block : live) {
    block_memory::Free(block.memory, block.bytes);
  }
}

TEST_F(LargePages, MemtableRecordsKeepEveryByte) {
  ChunkPool pool(ChunkPool::kMemtableBytesMin);
  for (int round = 0; round < 2; ++round) {  // The second round reuses the first's chunks.
    Arena arena(8, &pool);
    Random random(2);
    std::vector<std::pair<Arena::Space, std::size_t>> spaces;
    for (int i = 0; i < 500; ++i) {
      const std::size_t bytes = 1 + random.Below(i % 5 == 0 ? 100'000 : 1'000);
      spaces.emplace_back(arena.Allocate(bytes), bytes);
      std::memset(spaces.back().first.bytes, i % 100 + 1, bytes);
    }
    for (std::size_t i = 0; i < spaces.size(); ++i) {
      const auto& [space, bytes] = spaces[i];
      ASSERT_EQ(std::count(space.bytes, space.bytes + bytes, static_cast<char>(i % 100 + 1)),
                static_cast<std::ptrdiff_t>(bytes));
    }
    pool.Prepare();
  }
}

// Preparing pages, dropping them after a sync and unmapping them must not affect any record.
TEST_F(LargePages, ALogSegmentKeepsEveryRecord) {
  const TemporaryDirectory directory;
  FileSystem& files = *PosixFileSystem();
  constexpr std::uint64_t kCapacity = 20 * LogFile::kPartBytes + kPageBytes;
  const auto log = files.CreateLog(directory / "1.wal", kCapacity, WalAppend::kMapped).value();
  Random random(3);
  std::string expected;
  while (expected.size() + 100'000 < kCapacity) {
    const std::size_t length = 8 * (1 + random.Below(random.OneIn(50) ? 10'000 : 60));
    const char mark = static_cast<char>('a' + random.Below(26));
    std::ranges::fill(log->Lend(expected.size(), length).value(), mark);
    log->Commit(expected.size(), length).value();
    expected.append(length, mark);
    if (random.OneIn(2'000)) {
      log->Prepare(expected.size());
    }
    if (random.OneIn(10'000)) {
      log->Sync().value();
    }
  }
  expected.resize(kCapacity);
  EXPECT_TRUE(ReadWholeFile(files, directory / "1.wal").value() == expected);
}

// The cache is far too small, so it evicts constantly.
TEST_F(LargePages, ADatabaseReadsBackEveryWrite) {
  const TemporaryDirectory directory;
  Options options;
  options.memory_budget_bytes = 8 << 20;
  options.durability = Durability::kProcess;
  options.memtable_bytes = 1 << 20;
  options.table_bytes = 1 << 20;
  auto database = Database::Open(directory / "db", options).value();
  constexpr std::uint64_t kEntries = 20'000;
  const auto value_of = [](std::uint64_t number) {
    return std::string(100 + number % 13 * 150, static_cast<char>('a' + number % 26));
  };
  for (std::uint64_t number = 0; number < kEntries; ++number) {
    database.Put("key" + std::to_string(number * 7919 % kEntries), value_of(number)).value();
  }
  database.Flush().value();
  Random random(4);
  for (int i = 0; i < 40'000; ++i) {
    const std::uint64_t number = random.Below(kEntries);
    const std::string key = "key" + std::to_string(number * 7919 % kEntries);
    ASSERT_EQ(database.Get(key).value(), value_of(number)) << key;
  }
}

}  // namespace
}  // namespace firn
