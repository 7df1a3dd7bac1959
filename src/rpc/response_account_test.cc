// SPDX-License-Identifier: Apache-2.0
#include "rpc/response_account.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "limits/limit_testing.h"
#include "rpc/standing_charge.h"

namespace firn::rpc::response_account_test {
namespace {

constexpr std::size_t kMiB = 1 << 20;

class ResponseAccountTest : public testing::Test {
 protected:
  void TearDown() override {
    charges_.clear();
    EXPECT_EQ(budget_.used, 0U);
    EXPECT_FALSE(budget_.is_overdrawn || budget_.is_short());
  }

  ResponseCharge& Of(char name) {
    return charges_.try_emplace(name, std::make_shared<ResponseAccount>(budget_, mailbox_))
        .first->second;
  }
  bool Await(char name, std::size_t bytes) {
    std::uint64_t ticket = 0;
    return Of(name).account()->Await(bytes, ticket, [this, name](ResponseCharge granted) {
      Of(name) = std::move(granted);
      resumed_ += name;
    });
  }
  // Returns who resumes.
  std::string Free(char name) {
    Of(name).Resize(0);
    mailbox_->RunTasks();
    return std::exchange(resumed_, {});
  }

  RequestBudget budget_{40 * kMiB};
  std::shared_ptr<net::LoopMailbox> mailbox_ =
      std::make_shared<net::LoopMailbox>(posix::Descriptor());
  std::map<char, ResponseCharge> charges_;
  std::string resumed_;
};

TEST_F(ResponseAccountTest, LargeResponsesLeaveRoomForSmallerOnesAndForRequests) {
  EXPECT_TRUE(Of('o').TryGrowTo(1'000 * kMiB));
  EXPECT_TRUE(Of('a').TryGrowTo(10 * kMiB));
  EXPECT_TRUE(Of('b').TryGrowTo(10 * kMiB));
  EXPECT_FALSE(Of('c').TryGrowTo(10 * kMiB));
  EXPECT_TRUE(Of('c').TryGrowTo(5 * kMiB));
  EXPECT_EQ(ConnectionBudget(budget_).Room(), 15 * kMiB);
}

TEST_F(ResponseAccountTest, TheOverdraftCoversOneResponse) {
  EXPECT_TRUE(Of('a').TryGrowTo(100 * kMiB));
  EXPECT_TRUE(Of('a').TryGrowTo(200 * kMiB));
  EXPECT_FALSE(ResponseCharge(Of('a').account()).TryGrowTo(kMiB));
  Await('a', kMiB);
  EXPECT_FALSE(budget_.is_short()) << "it waits only for its own client";
  EXPECT_EQ(Free('a'), "a");
}

TEST_F(ResponseAccountTest, TheOverdraftAlternatesBetweenOldestAndNewest) {
  const ExpectedLimit limit(Limit::kResponseMemory);
  ASSERT_TRUE(Of('o').TryGrowTo(100 * kMiB));
  for (const char name : {'a', 'b', 'c'}) {
    Await(name, 100 * kMiB);
  }
  EXPECT_TRUE(budget_.is_short());
  EXPECT_EQ(Free('o'), "a");
  EXPECT_EQ(Free('a'), "c");
  EXPECT_EQ(Free('c'), "b");
}

TEST_F(ResponseAccountTest, SlowReadersThatRetryGetMoreTimeAlsoBesideFastOnes) {
  std::chrono::minutes now{0};
  const auto checks_until_overrun = [this, &now](char holder, char next) {
    Await(next, 40 * kMiB);
    int checks = 1;
    while (!Of(holder).account()->CheckOverrun(now)) {
      ++checks;
    }
    Free(holder);
    return checks;
  };
  ASSERT_TRUE(Of('a').TryGrowTo(40 * kMiB));
  char holder = 'a';
  char next = 'b';
  for (const int expected : {20, 40, 80, 160, 320, 640, 1'280, 1'280}) {
    EXPECT_EQ(checks_until_overrun(holder, next), expected);
    std::swap(holder, next);
  }
  Free(holder);
  ASSERT_TRUE(Of('a').TryGrowTo(40 * kMiB));
  EXPECT_EQ(checks_until_overrun('a', 'b'), 1'280);
  now += std::chrono::minutes(10);
  EXPECT_EQ(checks_until_overrun('b', 'a'), 20);
}

TEST_F(ResponseAccountTest, FreeMemoryGoesToReadersAndThenToTheNewest) {
  ASSERT_TRUE(Of('o').TryGrowTo(100 * kMiB) && Of('p').TryGrowTo(15 * kMiB));
  Of('b').account()->NoteReader();
  for (const char name : {'a', 'b', 'c'}) {
    Await(name, 15 * kMiB);
  }
  Await('d', 100 * kMiB);
  EXPECT_EQ(Free('p'), "b");
  EXPECT_EQ(Free('b'), "c");
  EXPECT_EQ(Free('c'), "a");
}

TEST_F(ResponseAccountTest, AWaitForTheOverdraftThreatensOnlyItsHolder) {
  ASSERT_TRUE(Of('o').TryGrowTo(100 * kMiB) && Of('p').TryGrowTo(kMiB));
  EXPECT_FALSE(Of('o').account()->IsContended());
  Await('a', 100 * kMiB);
  EXPECT_TRUE(Of('o').account()->IsContended());
  EXPECT_FALSE(Of('p').account()->IsContended());
  Await('b', 15 * kMiB);
  EXPECT_TRUE(Of('p').account()->IsContended());
  Of('b').account()->CancelWait();
  EXPECT_FALSE(Of('p').account()->IsContended());
}

TEST_F(ResponseAccountTest, AWaitThatGetsTheOverdraftNoLongerHoldsUpOthers) {
  ASSERT_TRUE(Of('o').TryGrowTo(100 * kMiB) && Of('p').TryGrowTo(15 * kMiB));
  Of('a').account()->NoteReader();
  Await('a', 15 * kMiB);
  Await('b', kMiB);
  EXPECT_EQ(Free('o'), "ab");
}

TEST_F(ResponseAccountTest, ClosingEndsAWaitOnceAndWithoutTheLoop) {
  Await('a', 100 * kMiB);  // Granted, but not yet told.
  Await('b', 100 * kMiB);
  Of('a').account()->Close();
  Of('b').account()->Close();
  EXPECT_EQ(resumed_, "ab");
  EXPECT_EQ(Free('a'), "ab");
  EXPECT_FALSE(Await('b', kMiB));
}

// Each thread produces responses for one loop. No client reads, so only evictions and closed calls
// free memory, and a lost wake-up hangs the test.
TEST_F(ResponseAccountTest, ThreadsWaitCancelAndAreEvicted) {
  std::vector<ResponseCharge> unread;  // Owned by the loop.
  std::atomic<int> running = 4;
  const auto produce = [&](std::size_t round) {
    const auto account = std::make_shared<ResponseAccount>(budget_, mailbox_);
    const auto charge = std::make_shared<ResponseCharge>(account);
    const std::size_t bytes = (round % 7 == 0 ? 100 : 5 + round % 11) * kMiB;
    if (!charge->TryGrowTo(bytes)) {
      const auto granted = std::make_shared<std::promise<ResponseCharge>>();
      std::future<ResponseCharge> grant = granted->get_future();
      std::uint64_t ticket = 0;
      account->Await(bytes, ticket,
                     [granted](ResponseCharge given) { granted->set_value(std::move(given)); });
      if (round % 5 == 0) {
        return account->CancelWait();
      }
      if (round % 5 == 1) {
        mailbox_->Post([account] { account->Close(); });
      }
      *charge = grant.get();
    }
    EXPECT_TRUE(charge->bytes() == bytes || account->is_closed());
    EXPECT_LE(budget_.used, budget_.response_limit());
    mailbox_->Post([&unread, charge] { unread.push_back(std::move(*charge)); });
  };
  std::vector<std::thread> threads(4);
  for (std::thread& thread : threads) {
    thread = std::thread([&] {
      for (std::size_t round = 0; round < 100; ++round) {
        produce(round);
      }
      --running;
    });
  }
  std::size_t evicted = 0;
  while (running > 0) {
    mailbox_->RunTasks();
    evicted += std::erase_if(
        unread, [](const ResponseCharge& each) { return each.account()->IsContended(); });
    std::this_thread::yield();
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  mailbox_->RunTasks();
  EXPECT_GT(evicted, 0U);
}

TEST_F(ResponseAccountTest, OneStreamCannotTakeAllStandingMemory) {
  const ExpectedLimit limit(Limit::kWatchMemory);
  StandingCharge greedy(budget_);
  while (greedy.TryAdd(1'024)) {
  }
  EXPECT_LT(budget_.used, budget_.limit / 2);
  EXPECT_TRUE(StandingCharge(budget_).TryAdd(kMiB));
}

TEST_F(ResponseAccountTest, APassingOverloadRefusesNoWatch) {
  Of('a').Resize(budget_.limit);
  EXPECT_TRUE(StandingCharge(budget_).TryAdd(kMiB));
}

}  // namespace
}  // namespace firn::rpc::response_account_test
