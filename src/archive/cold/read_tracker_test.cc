// SPDX-License-Identifier: Apache-2.0
//
// Which reads a ReadTracker counts, and for how long.
#include "archive/cold/read_tracker.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <thread>
#include <vector>

#include "archive/cold/untracked_read_scope.h"

namespace firn::read_tracker_test {

constexpr std::uint64_t kChunk = 1 << 20;
constexpr std::uint64_t kLimitChunks = 64;
constexpr std::uint64_t kPeriodChunks = 2 * kLimitChunks;

struct Table {
  // Reads one block, too far from those of other chunks to continue a stream.
  void Get(std::uint64_t chunk) { tracker.NoteRead({chunk * kChunk, chunk * kChunk + 4096}); }

  Alarm alarm;
  ReadClock clock{kLimitChunks * kChunk, kChunk, alarm};
  ReadTracker tracker{clock};
};

TEST(ReadTracker, CountsEachChunkUpToThreeTimes) {
  Table table;
  for (const std::uint64_t chunk : {3U, 7U, 3U, 5U, 3U, 5U, 3U}) {
    table.Get(chunk);
  }
  EXPECT_EQ(table.tracker.Recent().once_bytes, 3 * kChunk);
  EXPECT_EQ(table.tracker.Recent().twice_bytes, 2 * kChunk);
  EXPECT_EQ(table.tracker.Recent().thrice_bytes, kChunk);
}

TEST(ReadTracker, IsNewForHalfAPeriod) {
  Table old;
  old.clock.Advance(kPeriodChunks);
  const ReadTracker tracker(old.clock);
  old.clock.Advance(kPeriodChunks / 2 - 1);
  EXPECT_TRUE(tracker.is_new());
  old.clock.Advance(1);
  EXPECT_FALSE(tracker.is_new());
}

TEST(ReadTracker, CountsOnlyTheFirstReadOfAScan) {
  constexpr std::uint64_t kBlock = 32 << 10;
  constexpr std::uint64_t kBlocks = 2 * kPeriodChunks * kChunk / kBlock;
  for (const bool reverse : {false, true}) {
    Table table;
    for (std::uint64_t i = 0; i < kBlocks; ++i) {
      const std::uint64_t offset = (reverse ? kBlocks - 1 - i : i) * kBlock;
      table.tracker.NoteRead({offset, offset + kBlock});
    }
    EXPECT_EQ(table.tracker.Recent().once_bytes, kChunk);
    EXPECT_FALSE(table.clock.TakeDueReview());
  }
}

TEST(ReadTracker, IgnoresReadsInAnUntrackedScope) {
  Table table;
  {
    const UntrackedReadScope untracked;
    table.Get(0);
  }
  table.Get(1);
  EXPECT_EQ(table.tracker.Recent().once_bytes, kChunk);
}

TEST(ReadTracker, ForgetsAReadAfterTwoPeriods) {
  Table table;
  table.Get(0);
  table.clock.Advance(kPeriodChunks);
  EXPECT_EQ(table.tracker.Recent().once_bytes, kChunk);
  table.clock.Advance(kPeriodChunks);
  EXPECT_EQ(table.tracker.Recent().once_bytes, 0U);
}

TEST(ReadClock, AsksForEachReviewOnce) {
  Table table;
  table.clock.Advance(kLimitChunks / 8 - 1);
  EXPECT_FALSE(table.clock.TakeDueReview());
  table.clock.Advance(1);
  EXPECT_TRUE(table.clock.TakeDueReview());
  EXPECT_FALSE(table.clock.TakeDueReview());
}

TEST(ReadTrackerOnThreads, StaysConsistentWhilePeriodsEnd) {
  constexpr std::uint64_t kThreads = 4;
  constexpr std::uint64_t kChunks = 16;
  constexpr std::uint64_t kPeriodsPerThread = 20;
  Table table;
  std::vector<std::jthread> threads;
  threads.reserve(kThreads);
  for (std::uint64_t thread = 0; thread < kThreads; ++thread) {
    threads.emplace_back([&table] {
      for (std::uint64_t i = 0; i < kPeriodsPerThread * kPeriodChunks; ++i) {
        table.Get(i % kChunks);
        const RecentReads reads = table.tracker.Recent();
        ASSERT_LE(reads.twice_bytes, reads.once_bytes);
        ASSERT_LE(reads.once_bytes, kChunks * kChunk);
      }
    });
  }
  threads.clear();
  EXPECT_EQ(table.clock.period(), kThreads * kPeriodsPerThread);
}

}  // namespace firn::read_tracker_test
