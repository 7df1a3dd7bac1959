// SPDX-License-Identifier: Apache-2.0
#include "db/directory/reserve_files.h"

#include <gtest/gtest.h>

#include "env/testing/memory_file_system.h"

namespace firn::reserve_files_test {
namespace {

constexpr std::uint64_t kFileBytes = 1'088 << 10;  // As release 0.3.0 writes them.

class ReserveFilesTest : public ::testing::Test {
 protected:
  ReserveFilesTest() { disk->CreateDirectory("/raft").value(); }

  std::shared_ptr<MemoryFileSystem> disk = std::make_shared<MemoryFileSystem>();
  ReserveFiles reserve{disk, "/raft", ReserveFiles::LogLayout(3)};
};

TEST_F(ReserveFilesTest, AdoptsWholeFilesAndReplacesAShortOne) {
  ASSERT_TRUE(disk->CreateLog("/raft/RESERVE-0", kFileBytes, WalAppend::kWrite));
  ASSERT_TRUE(disk->CreateAppendable("/raft/RESERVE-1"));
  reserve.Adopt();
  EXPECT_EQ(reserve.held_bytes(), kFileBytes);
  reserve.Refill();
  EXPECT_TRUE(reserve.is_complete());
  EXPECT_EQ(disk->OpenReadable("/raft/RESERVE-1").value()->Size().value(), kFileBytes);
}

TEST_F(ReserveFilesTest, DoesNotTakeBackTheSpaceThatARetryReleased) {
  reserve.Refill();
  int attempts = 0;
  EXPECT_TRUE(reserve.Retry([&]() -> Result<void> {
    reserve.Refill();
    return ++attempts < 3 ? Error{ErrorCode::kNoSpace, "full"} : Result<void>();
  }));
  EXPECT_EQ(reserve.held_bytes(), kFileBytes);
  reserve.Refill();
  EXPECT_TRUE(reserve.is_complete());
}

TEST_F(ReserveFilesTest, IsSpentOnlyOnAFullDisk) {
  reserve.Refill();
  EXPECT_FALSE(reserve.Retry([]() -> Result<void> { return Error{ErrorCode::kIo, "broken"}; }));
  EXPECT_TRUE(reserve.is_complete());
  EXPECT_FALSE(reserve.Retry([]() -> Result<void> { return Error{ErrorCode::kNoSpace, "full"}; }));
  EXPECT_TRUE(disk->List("/raft").value().empty());
}

}  // namespace
}  // namespace firn::reserve_files_test
