// SPDX-License-Identifier: Apache-2.0
#include "env/parallel.h"

#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <vector>

#include "env/testing/stepped_scheduler.h"
#include "env/thread_scheduler.h"

namespace firn::parallel_test {
namespace {

constexpr Lane kJobs{"jobs", Lane::Work::kBackground, Lane::Order::kSideBySide};

TEST(ForEachInParallel, RunsAsManyPiecesAtOnceAsThereAreThreads) {
  const auto scheduler = MakeThreadScheduler(16);
  std::latch all_inside(16);
  std::vector<int> calls(100);
  ASSERT_TRUE(ForEachInParallel(*scheduler, Lane::Work::kLong, calls.size(), [&](std::size_t i) {
    if (i < 16) {
      all_inside.arrive_and_wait();
    }
    ++calls[i];
    return Result<void>();
  }));
  EXPECT_EQ(calls, std::vector<int>(100, 1));
}

TEST(ForEachInParallel, NeedsNoHelpWhileThePoolIsBusy) {
  std::latch busy(2);
  std::latch done(1);
  const auto scheduler = MakeThreadScheduler(2);
  for (int i = 0; i < 2; ++i) {
    scheduler->Submit(kJobs, [&] {
      busy.count_down();
      done.wait();
    });
  }
  busy.wait();
  int calls = 0;
  EXPECT_TRUE(ForEachInParallel(*scheduler, Lane::Work::kBackground, 10, [&](std::size_t) {
    ++calls;
    return Result<void>();
  }));
  EXPECT_EQ(calls, 10);
  done.count_down();
}

TEST(ForEachInParallel, StartsNothingAfterAnErrorAndReturnsTheFirst) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    SteppedScheduler scheduler(seed, 4);
    std::size_t calls = 0;
    std::string first;
    const Result<void> ran =
        ForEachInParallel(scheduler, Lane::Work::kLong, 100, [&](std::size_t i) -> Result<void> {
          ++calls;
          scheduler.Yield();
          if (i < 10) {
            return {};
          }
          first = first.empty() ? std::to_string(i) : first;
          return Error{ErrorCode::kIo, std::to_string(i)};
        });
    EXPECT_EQ(ran.error().context, first);
    const std::size_t calls_at_return = calls;
    scheduler.RunUntilIdle();
    EXPECT_EQ(calls, calls_at_return);
    EXPECT_LE(calls, 15u);
  }
}

TEST(ForEachInParallel, HelpersPassTheGate) {
  const auto scheduler = MakeThreadScheduler(8);
  std::atomic<int> permits{2};
  std::atomic<int> inside{0};
  std::latch three_inside(3);
  const HelperGate gate{.try_enter = [&] { return permits-- > 0 || (++permits, false); },
                        .leave = [&] { ++permits; }};
  const auto run = [&](std::size_t i) {
    EXPECT_LE(++inside, 3);
    if (i < 3) {
      three_inside.arrive_and_wait();
    }
    --inside;
    return Result<void>();
  };
  ASSERT_TRUE(ForEachInParallel(*scheduler, [] { return Lane::Work::kLong; }, 1000, run, gate));
  EXPECT_EQ(permits, 2);
}

}  // namespace
}  // namespace firn::parallel_test
