// SPDX-License-Identifier: Apache-2.0
#include "db/directory/file_jobs.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "env/testing/stepped_scheduler.h"

namespace firn {
namespace {

constexpr std::size_t kJobMebibyte = std::size_t{1} << 20;
constexpr FileJobs kLargeJobs{
    .count = 200, .total_bytes = 12'800 * kJobMebibyte, .memory_bytes = kJobMebibyte};

unsigned MostJobsAtOnce(unsigned threads, std::size_t budget_bytes, const FileJobs& jobs,
                        bool leaves_threads = false) {
  unsigned most = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SteppedScheduler scheduler(seed, threads);
    unsigned running = 0;
    std::vector<int> calls(jobs.count);
    const auto run = [&](std::size_t index) {
      ++calls[index];
      most = std::max(most, ++running);
      scheduler.RunUntilIdle();
      --running;
      return Result<void>();
    };
    EXPECT_TRUE(RunFileJobs({scheduler, budget_bytes, leaves_threads}, jobs, run).has_value());
    EXPECT_EQ(calls, std::vector<int>(jobs.count, 1));
  }
  return most;
}

TEST(FileJobs, UseASixteenthOfTheMemoryBudget) {
  EXPECT_EQ(MostJobsAtOnce(64, 64 * kJobMebibyte, kLargeJobs), 4U);
  EXPECT_EQ(MostJobsAtOnce(64, kJobMebibyte, kLargeJobs), 1U);
}

TEST(FileJobs, LeaveThreadsToCompactions) {
  EXPECT_EQ(MostJobsAtOnce(8, 4096 * kJobMebibyte, kLargeJobs, true), 5U);
  EXPECT_GT(MostJobsAtOnce(8, 4096 * kJobMebibyte, kLargeJobs, false), 5U);
}

TEST(FileJobs, OnLittleDataRunOnTheCallingThread) {
  EXPECT_EQ(MostJobsAtOnce(64, 4096 * kJobMebibyte, {.count = 20, .total_bytes = 900'000}), 1U);
  EXPECT_EQ(MostJobsAtOnce(64, 4096 * kJobMebibyte, {}), 0U);
}

TEST(FileJobs, ReturnTheErrorOfTheLowestIndex) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    SteppedScheduler scheduler(seed, 8);
    const auto run = [&](std::size_t index) -> Result<void> {
      scheduler.Yield();
      EXPECT_LT(index, 20U);
      return index < 5 ? Result<void>() : Error{ErrorCode::kIo, std::to_string(index)};
    };
    EXPECT_EQ(RunFileJobs({scheduler, 4096 * kJobMebibyte}, kLargeJobs, run).error().context, "5");
  }
}

}  // namespace
}  // namespace firn
