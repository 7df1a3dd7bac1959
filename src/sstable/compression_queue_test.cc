// SPDX-License-Identifier: Apache-2.0
#include "sstable/compression_queue.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/random.h"
#include "env/testing/stepped_scheduler.h"
#include "env/thread_scheduler.h"

namespace firn::compression_queue_test {
namespace {

constexpr std::size_t kMemoryBytes = 512 << 10;

// Of any size, and a third of them do not shrink.
std::string MakeBlock(Random& random) {
  std::string block(1 + random.Below(random.Below(20) == 0 ? 200'000 : 10'000), 'x');
  const std::size_t step = random.Below(3) == 0 ? 1 : 16;
  for (std::size_t i = 0; i < block.size(); i += step) {
    block[i] = static_cast<char>(random.Below(256));
  }
  return block;
}

void ExpectRoundTrip(Scheduler& scheduler, std::uint64_t seed, int count) {
  Random random(seed);
  std::vector<std::string> given;
  std::size_t taken = 0;
  std::size_t held_bytes = 0;
  CompressionQueue queue({.scheduler = &scheduler, .memory_bytes = kMemoryBytes},
                         [&](const StoredBlock& block) {
                           std::string raw(block.content);
                           if (block.codec != Codec::kNone) {
                             raw.resize(block.raw_bytes);
                             Decompress(block.codec, block.content, raw).value();
                           }
                           EXPECT_TRUE(raw == given.at(taken++));
                           held_bytes -= raw.size();
                           return Result<void>();
                         });
  for (int i = 0; i < count; ++i) {
    const std::string_view block = given.emplace_back(MakeBlock(random));
    held_bytes += given.back().size();
    queue
        .Push(block.substr(0, 1), block.substr(1),
              {.compression = random.Below(2) == 0 ? Compression::kLz4 : Compression::kZstd,
               .is_thorough = i % 7 == 0})
        .value();
    EXPECT_LE(held_bytes, kMemoryBytes + (64 << 10));
  }
  queue.Drain().value();
  EXPECT_EQ(taken, given.size());
  EXPECT_EQ(queue.estimated_bytes(), 0u);
}

TEST(CompressionQueue, ReturnsBlocksInOrderWhoeverCompressesThem) {
  for (const unsigned threads : {1U, 2U, 16U}) {
    SteppedScheduler scheduler(threads, threads);
    ExpectRoundTrip(scheduler, threads, 300);
    EXPECT_EQ(scheduler.steps_helped() > 0, threads > 1);
  }
}

TEST(CompressionQueue, WorksOnRealThreads) { ExpectRoundTrip(*MakeThreadScheduler(16), 1, 1000); }

TEST(CompressionQueue, MayBeAbandonedWhileThreadsCompress) {
  const auto scheduler = MakeThreadScheduler(8);
  Random random(1);
  for (int round = 0; round < 20; ++round) {
    int left = round;
    CompressionQueue queue(
        {.scheduler = scheduler.get(), .memory_bytes = kMemoryBytes}, [&](const StoredBlock&) {
          return left-- > 0 ? Result<void>() : Error{ErrorCode::kNoSpace, "full"};
        });
    Result<void> pushed;
    while (pushed) {
      pushed = queue.Push(MakeBlock(random), {}, {.compression = Compression::kZstd});
    }
    EXPECT_EQ(pushed.error().code, ErrorCode::kNoSpace);
  }
}

}  // namespace
}  // namespace firn::compression_queue_test
