// SPDX-License-Identifier: Apache-2.0
//
// Tests that striped counters lose no counts when threads start, exit or outnumber the stripes.
#include "base/striped_counters.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "base/wait_testing.h"

namespace firn::striped_counter_test {
namespace {

enum class Event { kOne, kTwo, kCount };

TEST(StripedCounters, KeepCountsOfExitedThreads) {
  StripedCounters<Event> counters;
  for (int round = 0; round < 20; ++round) {
    std::vector<std::thread> threads;
    threads.reserve(4);
    for (int t = 0; t < 4; ++t) {
      threads.emplace_back([&counters] {
        for (int i = 0; i < 1000; ++i) {
          counters.Add(Event::kOne);
          counters.Add(Event::kTwo, 3);
        }
      });
    }
    for (std::thread& thread : threads) {
      thread.join();
    }
  }
  EXPECT_EQ(counters.Sum(Event::kOne), 80'000u);
  EXPECT_EQ(counters.Sum(Event::kTwo), 240'000u);
}

TEST(StripedCounters, LoseNoCountsWithMoreThreadsThanStripes) {
  StripedCounters<Event> counters;
  std::atomic<int> started{0};
  constexpr int kThreads = static_cast<int>(internal::kOwnStripes) + 20;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&] {
      counters.Add(Event::kOne);
      started.fetch_add(1);
      WaitUntil([&] { return started.load() >= kThreads; });
      for (int i = 0; i < 100; ++i) {
        counters.Add(Event::kOne);
      }
    });
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  EXPECT_EQ(counters.Sum(Event::kOne), kThreads * 101u);
}

}  // namespace
}  // namespace firn::striped_counter_test
