// SPDX-License-Identifier: Apache-2.0
#include "server/service/outbox.h"

#include <gtest/gtest.h>

namespace firn::server::outbox_test {
namespace {

class OutboxTest : public testing::Test {
 protected:
  std::shared_ptr<rpc::ResponseAccount> NewAccount() {
    return std::make_shared<rpc::ResponseAccount>(budget, mailbox);
  }

  rpc::RequestBudget budget{1 << 20};
  std::shared_ptr<net::LoopMailbox> mailbox =
      std::make_shared<net::LoopMailbox>(posix::Descriptor());
  std::shared_ptr<Outbox> owner = std::make_shared<Outbox>(NewAccount());
  Outbox& outbox = *owner;
};

TEST_F(OutboxTest, CountsAMessageUntilTheSenderHasIt) {
  outbox.Put(rpc::Rope(std::string(10'240, 'x')));
  Outbox::Next next = outbox.Take();
  EXPECT_EQ(budget.used, 10'240U);
  next = {};
  EXPECT_EQ(budget.used, 0U);
}

TEST_F(OutboxTest, SetsMemoryAsideForARefusedProducerUntilItActs) {
  int resumed = 0;
  outbox.Open({.wake = [] {}, .has_room_again = [&resumed] { ++resumed; }});
  const std::function<void()> acts[] = {[this] { EXPECT_TRUE(outbox.Admit(budget.limit)); },
                                        [this] { outbox.Withdraw(); }, [this] { outbox.End({}); }};
  for (const auto& act : acts) {
    rpc::ResponseCharge other(NewAccount());
    ASSERT_TRUE(other.TryGrowTo(budget.limit));
    EXPECT_FALSE(outbox.Admit(budget.limit));
    EXPECT_FALSE(outbox.HasRoom());
    other.Resize(0);
    mailbox->RunTasks();
    outbox.Take();
    EXPECT_EQ(std::exchange(resumed, 0), 1);
    EXPECT_TRUE(budget.is_overdrawn);
    act();
    EXPECT_FALSE(budget.is_overdrawn);
    outbox.Take();
  }
}

TEST_F(OutboxTest, KeepsAWaitAndItsMemoryForTheProducerThatWasRefused) {
  int resumed = 0;
  outbox.Open({.wake = [] {}, .has_room_again = [&resumed] { ++resumed; }});
  const auto interfere = [this] {
    outbox.Put(rpc::Rope(std::string("progress")));
    outbox.Withdraw(2);
    while (outbox.Take().message) {
    }
    EXPECT_FALSE(outbox.HasRoom(2));
    EXPECT_FALSE(outbox.Admit(1, 2));
  };
  const std::function<void()> acts[] = {[this] { EXPECT_TRUE(outbox.Admit(budget.limit, 1)); },
                                        [this] { outbox.Withdraw(1); }};
  for (const auto& act : acts) {
    rpc::ResponseCharge other(NewAccount());
    ASSERT_TRUE(other.TryGrowTo(budget.limit));
    EXPECT_FALSE(outbox.Admit(budget.limit, 1));
    interfere();
    other.Resize(0);
    mailbox->RunTasks();
    interfere();
    EXPECT_TRUE(budget.is_overdrawn && outbox.HasRoom(1));
    act();
    EXPECT_FALSE(budget.is_overdrawn || outbox.HasRoom(1));
    outbox.Take();
    EXPECT_EQ(std::exchange(resumed, 0), 2);
    EXPECT_TRUE(outbox.HasRoom(1) && outbox.HasRoom(2));
  }
}

TEST_F(OutboxTest, ResumesAPausedProducerOnceTheSenderAsksForMore) {
  int resumed = 0;
  outbox.Open({.wake = [] {}, .has_room_again = [&resumed] { ++resumed; }});
  outbox.PutAndPause(rpc::Rope(std::string("page")));
  EXPECT_TRUE(outbox.Take().message);
  EXPECT_EQ(resumed, 0);
  EXPECT_FALSE(outbox.Take().message);
  EXPECT_FALSE(outbox.Take().message);
  EXPECT_EQ(resumed, 1);
}

TEST_F(OutboxTest, ResumesAProducerAtHalfOfItsCapacity) {
  int resumed = 0;
  outbox.Open({.wake = [] {}, .has_room_again = [&resumed] { ++resumed; }});
  outbox.SetCapacity(4);
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(outbox.HasRoom());
    outbox.Put(rpc::Rope(std::string("x")));
  }
  EXPECT_FALSE(outbox.HasRoom());
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(resumed, 0);
    EXPECT_TRUE(outbox.Take().message);
  }
  EXPECT_EQ(resumed, 1);
}

TEST_F(OutboxTest, AbortReachesASenderThatTakesNothing) {
  rpc::RpcCode aborted = rpc::RpcCode::kOk;
  outbox.Open({.wake = [] {},
               .has_room_again = [] {},
               .abort = [&aborted](const rpc::RpcStatus& status) { aborted = status.code; }});
  outbox.Put(rpc::Rope(std::string("page")));
  outbox.Abort({rpc::RpcCode::kCancelled});
  EXPECT_EQ(aborted, rpc::RpcCode::kCancelled);
  EXPECT_EQ(outbox.Take().end.value().code, rpc::RpcCode::kCancelled);
}

}  // namespace
}  // namespace firn::server::outbox_test
