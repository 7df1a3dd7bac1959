// SPDX-License-Identifier: Apache-2.0
#include "sstable/page_runs.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <span>
#include <vector>

#include "base/page.h"
#include "base/random.h"

namespace firn::page_runs_test {
namespace {

std::ptrdiff_t Mappings() {
  std::ifstream maps("/proc/self/maps");
  return std::count(std::istreambuf_iterator<char>(maps), {}, '\n');
}

// With one mapping per run, freeing every other run would leave hundreds of separate mappings.
TEST(PageRuns, UseFewMappings) {
  constexpr std::size_t kRuns = 1000;
  const std::size_t bytes = SystemPageUp(300'000);
  PageRuns runs;
  const std::ptrdiff_t before = Mappings();
  std::vector<char*> all(kRuns);
  for (char*& run : all) {
    run = runs.Allocate(bytes, PageRuns::Pages::kSmall).data();
    ASSERT_NE(run, nullptr);
  }
  for (std::size_t i = 0; i < kRuns; i += 2) {
    runs.Free({all[i], bytes});
  }
  EXPECT_LT(Mappings() - before, 50);
  for (std::size_t i = 1; i < kRuns; i += 2) {
    runs.Free({all[i], bytes});
  }
}

TEST(PageRuns, NeverOverlapWhenReused) {
  struct Run {
    char* memory = nullptr;
    std::size_t bytes = 0;
    char mark = 0;
  };
  Random random(1);
  PageRuns runs;
  std::vector<Run> live(200);
  for (int step = 0; step < 5000; ++step) {
    Run& run = live[random.Below(live.size())];
    if (run.memory != nullptr) {
      ASSERT_EQ(run.memory[0], run.mark);
      ASSERT_EQ(run.memory[run.bytes - 1], run.mark);
      runs.Free({run.memory, run.bytes});
    }
    const auto pages = random.OneIn(20) ? PageRuns::Pages::kHuge : PageRuns::Pages::kSmall;
    const std::span<char> allocated = runs.Allocate(1 + random.Below(2'000'000), pages);
    run.bytes = allocated.size();
    run.memory = allocated.data();
    run.mark = static_cast<char>(1 + step % 100);
    run.memory[0] = run.memory[run.bytes - 1] = run.mark;
  }
  for (const Run& run : live) {
    if (run.memory != nullptr) {
      runs.Free({run.memory, run.bytes});
    }
  }
}

}  // namespace
}  // namespace firn::page_runs_test
