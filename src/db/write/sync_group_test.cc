// SPDX-License-Identifier: Apache-2.0
#include "db/write/sync_group.h"

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "db/write/commit_request.h"

namespace firn::sync_group_test {
namespace {

using namespace std::chrono_literals;
using Rounds = std::vector<std::string>;

// Each request is one letter. A round that waits for a writer who never comes would hang the test.
class SyncGroupTest : public testing::Test {
 protected:
  void Write(std::string_view letter) {
    CommitRequest request;
    request.key = letter;
    group_.Join(std::array{&request});
  }
  std::jthread StartWaiting(std::string_view letter) {
    const std::size_t before = group_.waiting_writers();
    std::jthread writer([this, letter] { Write(letter); });
    while (group_.waiting_writers() == before) {
      std::this_thread::yield();
    }
    return writer;
  }

  Rounds rounds_;
  std::function<void()> during_round_;
  std::chrono::nanoseconds wait_max_ = 1h;
  SyncGroup group_{[this](SyncGroup::Requests requests) {
    rounds_.emplace_back();
    for (const CommitRequest* request : requests) {
      rounds_.back() += request->key;
    }
    if (const auto action = std::exchange(during_round_, nullptr)) {
      action();
    }
    return wait_max_;
  }};
};

TEST_F(SyncGroupTest, ALoneWriterNeverWaits) {
  Write("a");
  Write("b");
  Write("c");
  EXPECT_EQ(rounds_, (Rounds{"a", "b", "c"}));
}

TEST_F(SyncGroupTest, ARoundWaitsForTheWritersOfTheLastOne) {
  std::vector<std::jthread> late;
  during_round_ = [&] {
    late.push_back(StartWaiting("b"));
    late.push_back(StartWaiting("c"));
  };
  Write("a");
  Write("d");
  late.clear();
  EXPECT_EQ(rounds_, (Rounds{"a", "bcd"}));
}

TEST_F(SyncGroupTest, AfterAFutileWaitTheNextRoundBeginsAtOnce) {
  std::jthread second;
  std::jthread third;
  wait_max_ = 1us;
  during_round_ = [&] {
    second = StartWaiting("b");
    during_round_ = [&] {
      third = StartWaiting("c");
      wait_max_ = 1h;
    };
  };
  Write("a");
  second.join();
  third.join();
  EXPECT_EQ(rounds_, (Rounds{"a", "b", "c"}));
}

TEST(SyncGroup, RunsEveryRequestOnceAndOneRoundAtATime) {
  constexpr int kThreads = 6;
  constexpr int kEach = 2'000;
  int committed = 0;  // Deliberately unsynchronized, for ThreadSanitizer to check.
  SyncGroup group([&](SyncGroup::Requests requests) {
    for (CommitRequest* request : requests) {
      ++request->sum;
      ++committed;
    }
    return 10us;
  });
  std::vector<std::jthread> threads(kThreads);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&group] {
      CommitRequest request;
      for (int i = 1; i <= kEach; ++i) {
        group.Join(std::array{&request});
        ASSERT_EQ(request.sum, i);
      }
    });
  }
  threads.clear();
  EXPECT_EQ(committed, kThreads * kEach);
}

}  // namespace
}  // namespace firn::sync_group_test
