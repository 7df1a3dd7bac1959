// SPDX-License-Identifier: Apache-2.0
#include "replica/forwarder.h"

#include <gtest/gtest.h>

#include "limits/limit_testing.h"
#include "replica/client_testing.h"
#include "replica/elected_cluster_testing.h"

namespace firn::forwarder_test {
namespace {

TEST(Forwarding, FollowerForwardsWritesToTheLeader) {
  ElectedCluster cluster(3);
  cluster.client.forwards = true;
  TestReplica& follower = cluster.world.node(cluster.leader().id().value % 3 + 1);
  cluster.world.fault_rates.duplication = 50;
  for (int i = 0; i < 50; ++i) {
    Write& write = cluster.client.Put(follower, "k" + std::to_string(i), "v");
    ASSERT_TRUE(cluster.world.StepUntil([&] { return write.reply.has_value(); }));
    EXPECT_EQ(write.reply->status, CommandStatus::kDone);
    EXPECT_EQ(ValueAt(cluster.leader(), write.key), "v");
  }
  // Each write was applied once, despite duplicate messages.
  const std::uint64_t last = cluster.client.writes().back().reply->outcome.revision;
  const std::uint64_t first = cluster.client.writes().front().reply->outcome.revision;
  EXPECT_EQ((last >> kOrdinalBits) - (first >> kOrdinalBits), 49u);
}

TEST(Forwarding, StatusIsUnknownWithoutAReply) {
  ElectedCluster cluster(3);
  cluster.client.forwards = true;
  TestReplica& follower = cluster.world.node(cluster.leader().id().value % 3 + 1);
  cluster.world.fault_rates.loss = 100;
  Write& write = cluster.client.Put(follower, "k", "v");
  ASSERT_TRUE(cluster.world.StepUntil([&] { return write.reply.has_value(); }));
  EXPECT_EQ(write.reply->status, CommandStatus::kUnknown);
}

TEST(Forwarding, LostMessagesCostNeitherAWriteNorTheLeader) {
  ElectedCluster cluster(3);
  cluster.client.forwards = true;
  const NodeId leader = cluster.leader().id();
  TestReplica& follower = cluster.world.node(leader.value % 3 + 1);
  const Write& delivered = cluster.client.Put(follower, "a", "1");
  cluster.world.fault_rates.loss = 100;
  const Write& lost = cluster.client.Put(follower, "b", "2");
  cluster.world.fault_rates.loss = 0;
  follower.driver().MessagesLost(leader);
  EXPECT_EQ(follower.driver().state().leader, leader);
  const Write& later = cluster.client.Put(follower, "c", "3");
  for (const Write* write : {&delivered, &lost, &later}) {
    ASSERT_TRUE(cluster.world.StepUntil([&] { return write->reply.has_value(); }));
    EXPECT_EQ(write->reply->status, CommandStatus::kDone) << write->key;
  }
}

class SentMessages final : public PeerSender {
 public:
  void Send(const RaftMessage&) override {}
  void Send(const PeerMessage& message) override { messages.push_back(message); }
  void SetMembers(const std::map<NodeId, Member>&) override {}

  // The status of the last reply sent, if any.
  std::optional<CommandStatus> LastStatus() {
    if (messages.empty()) {
      return std::nullopt;
    }
    const ForwardedReply answer = DecodeForwardedReply(messages.back().bytes).value();
    messages.clear();
    return answer.reply.status;
  }

  std::vector<PeerMessage> messages;
};

TEST(Forwarding, OneOversizedCommandTravelsBesideSmallOnesAndGetsMoreTime) {
  std::vector<std::pair<std::string, CommandStatus>> ended;
  SentMessages to_leader;
  Forwarder follower(to_leader, 1, Term{});
  const auto put = [&](const std::string& key, std::size_t bytes) {
    std::string operations;
    EncodePut(operations, key, std::string(bytes, 'x'));
    follower.Send({.operations = operations}, Term{2}, NodeId{2},
                  NewWaiter([&ended, key](const CommandReply& reply) {
                    ended.emplace_back(key, reply.status);
                  }));
  };
  put("before", 1);
  put("large", 15 << 20);
  put("behind", 1);
  put("too much", 15 << 20);
  for (int tick = 0; tick < 200; ++tick) {
    follower.Tick();
  }
  EXPECT_EQ(ended, (decltype(ended){{"too much", CommandStatus::kOverloaded},
                                    {"before", CommandStatus::kUnknown}}));
  for (int tick = 0; tick < 200; ++tick) {
    follower.Tick();
  }
  EXPECT_EQ(ended.size(), 4u);
  put("next", 15 << 20);
  EXPECT_EQ(to_leader.messages.size(), 4u);
}

TEST(Forwarding, RepeatsItsLatestRepliesOnceAfterALoss) {
  SentMessages replies;
  Forwarder leader(replies, 2, Term{1});
  GroupBuilder group({});
  group.Add({.kind = Command::Kind::kOpenSession});
  ForwardedCommand command{.id = {}, .term = Term{2}, .group = group.Take()};
  for (command.id.number = 1; command.id.number <= 20'000; ++command.id.number) {
    leader.Receive({1}, Encode(command), Term{2})->reply({.status = CommandStatus::kDone});
  }
  const std::string last = std::exchange(replies.messages, {}).back().bytes;
  leader.Resend({3});
  EXPECT_TRUE(replies.messages.empty());
  leader.Resend({1});
  ASSERT_GT(replies.messages.size(), 1'000u);
  EXPECT_LT(replies.messages.size(), 10'000u);
  EXPECT_EQ(std::exchange(replies.messages, {}).back().bytes, last);
  leader.Resend({1});
  EXPECT_TRUE(replies.messages.empty());
}

TEST(Forwarding, DelayedDuplicateNeverReportsAnAcceptedCommandAsRejected) {
  std::string operations;
  EncodePut(operations, "k", "v");
  SentMessages to_leader;
  Forwarder follower(to_leader, 1, Term{});
  follower.Send({.operations = operations}, Term{2}, NodeId{2},
                NewWaiter([](const CommandReply&) {}));
  const std::string copy = to_leader.messages.front().bytes;

  SentMessages answers;
  Forwarder leader(answers, 2, Term{1});
  EXPECT_TRUE(leader.Receive({1}, copy, Term{2}));
  EXPECT_FALSE(leader.Receive({1}, copy, Term{}));
  EXPECT_FALSE(leader.Receive({1}, copy, Term{3}));
  EXPECT_EQ(answers.LastStatus(), std::nullopt) << "the first copy is answered when it ends";

  Forwarder reborn(answers, 3, Term{2});
  EXPECT_FALSE(reborn.Receive({1}, copy, Term{}));
  EXPECT_EQ(answers.LastStatus(), CommandStatus::kUnknown) << "an earlier life may have taken it";
  Forwarder other(answers, 4, Term{1});
  EXPECT_FALSE(other.Receive({1}, copy, Term{}));
  EXPECT_EQ(answers.LastStatus(), CommandStatus::kNotLeader);
}

std::string Forwarded(ForwardId id) {
  GroupBuilder group({});
  group.Add({.kind = Command::Kind::kOpenSession});
  return Encode(ForwardedCommand{.id = id, .term = Term{2}, .group = group.Take()});
}

TEST(Forwarding, LeaderAcceptsCommandsAfterAnyNumberOfRestarts) {
  SentMessages replies;
  Forwarder leader(replies, 2, Term{1});
  ASSERT_TRUE(leader.Receive({3}, Forwarded({0, 1}), Term{2}));
  for (std::uint64_t boot = 1; boot <= 4'200; ++boot) {
    ASSERT_TRUE(leader.Receive({1}, Forwarded({boot, 1}), Term{2})) << boot;
    ASSERT_TRUE(leader.Receive({3}, Forwarded({0, 1 + boot}), Term{2})) << boot;
  }
  EXPECT_FALSE(leader.Receive({3}, Forwarded({0, 1}), Term{2})) << "a busy sender is remembered";
  EXPECT_EQ(replies.LastStatus(), std::nullopt);
}

TEST(Forwarding, RetiredSenderGoesOnButRepeatsNoCommand) {
  const ExpectedLimit limit(Limit::kForwardWindow);
  SentMessages replies;
  Forwarder leader(replies, 2, Term{1});
  ASSERT_TRUE(leader.Receive({3}, Forwarded({0, 2}), Term{2}));
  for (std::uint64_t boot = 1; boot <= 100; ++boot) {
    ASSERT_TRUE(leader.Receive({1}, Forwarded({boot, 1}), Term{2}));
  }
  EXPECT_TRUE(leader.Receive({3}, Forwarded({0, 3}), Term{2}));
  for (const ForwardId old : {ForwardId{0, 1}, ForwardId{0, 2}}) {
    EXPECT_FALSE(leader.Receive({3}, Forwarded(old), Term{2}));
    EXPECT_EQ(replies.LastStatus(), CommandStatus::kUnknown);
  }
}

TEST(Forwarding, UnreadableCommandGetsAReply) {
  SentMessages replies;
  Forwarder leader(replies, 2, Term{1});
  EXPECT_FALSE(leader.Receive({1}, Forwarded({1, 1}).substr(0, 17), Term{2}));
  EXPECT_EQ(replies.LastStatus(), CommandStatus::kUnknown);
}

}  // namespace

}  // namespace firn::forwarder_test
