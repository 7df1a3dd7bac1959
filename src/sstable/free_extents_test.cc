// SPDX-License-Identifier: Apache-2.0
#include "sstable/free_extents.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "base/page.h"
#include "base/random.h"
#include "sstable/page_runs.h"

namespace firn::free_extents_test {
namespace {

TEST(FreeExtents, TakeTheSmallestThatFits) {
  PageRuns runs;
  const std::span<char> run = runs.Allocate(1 << 20, PageRuns::Pages::kSmall);
  FreeExtents extents;
  extents.Add(run.subspan(0, 300 << 10));
  extents.Add(run.subspan(400 << 10, 200 << 10));
  extents.Add(run.subspan(700 << 10, 64));
  EXPECT_EQ(extents.Take(512 << 10), nullptr);
  EXPECT_EQ(extents.Take(128), &run[400 << 10]);
  EXPECT_EQ(extents.Take(64), &run[700 << 10]);
  runs.Free(run);
}

// Uses a whole region, so that extents reach both of its ends.
TEST(FreeExtents, NeverOverlapAndCoalesceAgain) {
  PageRuns runs;
  const std::span<char> run = runs.Allocate(
      PageRuns::kRegionBytes - SystemPageUp(PageRuns::kHeaderBytes), PageRuns::Pages::kSmall);
  FreeExtents extents;
  extents.Add(run);
  Random random(1);
  std::vector<std::span<char>> live(250);
  const auto release = [&](std::size_t index) {
    if (const std::span<char> memory = live[index]; !memory.empty()) {
      ASSERT_EQ(std::ranges::count(memory, static_cast<char>(index)), std::ssize(memory));
      extents.Add(memory);
    }
  };
  for (int step = 0; step < 5000; ++step) {
    const std::size_t index = random.Below(live.size());
    release(index);
    const std::size_t bytes = FreeExtents::ClassBytes(random.Below(64u << random.Below(11)));
    if (random.OneIn(10)) {
      using enum FreeExtents::From;
      live[index] = extents.TakePages(bytes, random.OneIn(2) ? kSmallest : kLargest);
      ASSERT_EQ(reinterpret_cast<std::uintptr_t>(live[index].data()) % SystemPageBytes(), 0u);
      ASSERT_EQ(live[index].size() % SystemPageBytes(), 0u);
    } else {
      live[index] = {extents.Take(bytes), bytes};
    }
    std::ranges::fill(live[index], static_cast<char>(index));
  }
  for (std::size_t index = 0; index < live.size(); ++index) {
    release(index);
  }
  EXPECT_EQ(extents.TakePages(run.size(), FreeExtents::From::kSmallest).size(), run.size());
  EXPECT_FALSE(extents.Fits(FreeExtents::kLineBytes));
  runs.Free(run);
}

}  // namespace
}  // namespace firn::free_extents_test
