// SPDX-License-Identifier: Apache-2.0
#include "replica/proposals.h"

#include <gtest/gtest.h>

#include "wal/operations.h"

namespace firn::proposals_test {
namespace {

class ProposalsTest : public testing::Test, public CommandWaiter {
 protected:
  void OnReply(const CommandReply& reply) override {
    EXPECT_EQ(reply.status, CommandStatus::kDone);
    ++answered_;
  }
  void Add(int count) {
    for (int i = 0; i < count; ++i) {
      Command command;
      command.operations = operations_;
      proposals_.Add(command, *this);
    }
  }
  // Returns the number of commands proposed; 0 if no group is due.
  std::size_t ProposeIfDue() {
    if (!proposals_.IsGroupDue()) {
      return 0;
    }
    const std::string bytes = proposals_.BuildGroup();
    std::vector<Command> commands;
    const GroupHeader header = DecodeGroup(bytes, commands).value();
    const std::size_t count = commands.size();
    groups_.push_back({.proposal = header.proposal, .outcomes = {}});
    groups_.back().outcomes.resize(count);
    proposals_.OnProposed(ProposalStatus::kAppended);
    return count;
  }
  void ApplyOldest() {
    proposals_.CompleteApplied(groups_.front());
    groups_.pop_front();
  }

  std::string operations_ = [] {
    std::string operations;
    EncodePut(operations, "key", "value");
    return operations;
  }();
  ManualClock clock_;
  RoundTripMeter round_trips_{clock_};  // Without samples, the round trip counts as short.
  BatchPacer pacer_{clock_, round_trips_};
  Proposals proposals_{{.boot = 1, .group_bytes_max = 1 << 20, .waiting_bytes_max = 1 << 20},
                       pacer_};
  std::deque<StateMachine::Applied> groups_;
  int answered_ = 0;
};

TEST_F(ProposalsTest, SingleCommandNeverWaits) {
  for (int i = 0; i < 10; ++i) {
    Add(1);
    EXPECT_EQ(ProposeIfDue(), 1U);
    ApplyOldest();
  }
  EXPECT_EQ(answered_, 10);
}

TEST_F(ProposalsTest, GroupWaitsUntilItMatchesTheCommandsInFlight) {
  Add(1);
  EXPECT_EQ(ProposeIfDue(), 1U);
  Add(1);
  EXPECT_EQ(ProposeIfDue(), 1U);
  Add(1);
  EXPECT_EQ(ProposeIfDue(), 0U);
  Add(1);
  EXPECT_EQ(ProposeIfDue(), 2U);
  Add(3);
  EXPECT_EQ(ProposeIfDue(), 0U);
  ApplyOldest();
  EXPECT_EQ(ProposeIfDue(), 3U) << "three are under way";
}

TEST_F(ProposalsTest, ProposesQueuedCommandsWhenNoneAreInFlight) {
  Add(5);
  EXPECT_EQ(ProposeIfDue(), 5U);
  Add(4);
  EXPECT_EQ(ProposeIfDue(), 0U);
  ApplyOldest();
  EXPECT_EQ(ProposeIfDue(), 4U);
}

TEST_F(ProposalsTest, LoneCommandAfterABurstDoesNotWait) {
  Add(100);
  EXPECT_EQ(ProposeIfDue(), 100U);
  ApplyOldest();
  Add(1);
  EXPECT_EQ(ProposeIfDue(), 1U);
}

TEST_F(ProposalsTest, ThrottledGroupWaitsUntilAnEntryIsApplied) {
  Add(2);
  proposals_.BuildGroup();
  proposals_.OnProposed(ProposalStatus::kThrottled);
  EXPECT_EQ(answered_, 0);
  EXPECT_FALSE(proposals_.IsGroupDue());
  proposals_.NoteApplied();
  EXPECT_EQ(ProposeIfDue(), 2U);
  ApplyOldest();
  EXPECT_EQ(answered_, 2);
}

TEST_F(ProposalsTest, LargeCommandsAlternateWithSmallOnes) {
  Proposals proposals({.boot = 1, .group_bytes_max = 1'000, .waiting_bytes_max = 10'000}, pacer_);
  std::string small;
  std::string large;
  EncodePut(small, "key", "value");
  EncodePut(large, "key", std::string(2'000, 'v'));
  int refused = 0;
  const auto add = [&](const std::string& operations) {
    Command command;
    command.operations = operations;
    proposals.Add(command, NewWaiter([&](const CommandReply& reply) {
                    refused += reply.status == CommandStatus::kOverloaded ? 1 : 0;
                  }));
  };
  for (int i = 0; i < 5; ++i) {
    add(large);
  }
  EXPECT_EQ(refused, 2) << "there is room left for small ones";
  for (int i = 0; i < 5; ++i) {
    add(small);
  }
  EXPECT_EQ(refused, 2);
  std::string order;
  for (int i = 0; i < 4; ++i) {
    order += proposals.BuildGroup().size() > 1'000 ? 'L' : 's';
    proposals.OnProposed(ProposalStatus::kAppended);
  }
  EXPECT_EQ(order, "LsLL");
  proposals.AbortPending();
}

TEST_F(ProposalsTest, CommandsThatNeedAnEntryEachAreNotSpacedOnALongRoundTrip) {
  round_trips_.AddSample(std::chrono::milliseconds(10));
  Proposals proposals({.boot = 1, .group_bytes_max = 1}, pacer_);
  for (int i = 0; i < 8; ++i) {
    proposals.Add({.operations = operations_}, *this);
  }
  int groups = 0;
  for (; proposals.IsGroupDue(); ++groups) {
    proposals.BuildGroup();
    proposals.OnProposed(ProposalStatus::kAppended);
  }
  EXPECT_EQ(groups, 5) << "as many as on loopback";
}

TEST_F(ProposalsTest, GroupHasNoSpareCapacity) {
  const std::string text(200, 't');
  using enum Command::Kind;
  for (const Command::Kind kind : {kOpenSession, kCloseSession, kWrite, kEtcd, kDeleteRange}) {
    for (const Condition::Kind condition : {Condition::Kind::kNone, Condition::Kind::kAbsent,
                                            Condition::Kind::kValue, Condition::Kind::kRevision}) {
      for (const Author& author : {Author{}, Author{"ann", 300}}) {
        proposals_.Add({kind, {70'000, 200}, {condition, "key", text, 300}, text, author}, *this);
      }
    }
  }
  const std::string group = proposals_.BuildGroup();
  EXPECT_EQ(proposals_.waiting_bytes(), 0U);
  EXPECT_LT(group.capacity(), group.size() + 16);
}

TEST_F(ProposalsTest, LargeBatchDoesNotWait) {
  Add(100);
  EXPECT_EQ(ProposeIfDue(), 100U);
  operations_.clear();
  EncodePut(operations_, "key", std::string(300 << 10, 'v'));
  Add(1);
  EXPECT_EQ(ProposeIfDue(), 1U);
}

}  // namespace
}  // namespace firn::proposals_test
