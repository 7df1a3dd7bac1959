// SPDX-License-Identifier: Apache-2.0
//
// An assertion fires for a bug of this process, and never for what a peer sends.
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <string>

#include "base/random.h"
#include "raft/node_testing.h"

namespace firn::invariants_test {
namespace {

TestNode FirstOfThree(std::uint64_t seed) {
  return {{.id = {1}, .seed = seed, .pre_vote = seed % 2 == 0},
          {{1}, {1}, {.voters = {{1}, {2}, {3}}}},
          {1}};
}

// The numbers are close to the node's own, so that it acts on most messages.
std::string ArbitraryMessage(const Raft& raft, Random& random) {
  using enum RaftMessageKind;
  constexpr std::array kKinds = {kAppend,   kAppendReply,  kVote,      kVoteReply,
                                 kPreVote,  kPreVoteReply, kHeartbeat, kHeartbeatReply,
                                 kSnapshot, kTimeoutNow,   kReadIndex};
  const auto near = [&random](std::uint64_t value) {
    return random.OneIn(3) ? value + 1 - random.Below(4) : value;
  };
  const LogPosition last = raft.log().last();
  const std::string round{static_cast<char>(random.Below(4)), 0, 0, 0, 0, 0, 0, 0};
  const RaftMessage message{.kind = kKinds[random.Below(kKinds.size())],
                            .to = {1},
                            .from = {2 + random.Below(3)},
                            .term = {near(raft.term().value)},
                            .log_term = {near(last.term.value)},
                            .index = {near(last.index.value)},
                            .commit = {near(raft.commit().value)},
                            .is_rejection = random.OneIn(4),
                            .hint = {random.Below(3)},
                            .context = round};
  std::string bytes;
  MessageWriter writer(message, bytes);
  const MembershipChange change{.steps = {{MembershipChange::Kind::kAddLearner, {4}}}};
  for (LogIndex index = message.index.Next(); random.OneIn(2); index = index.Next()) {
    writer.Add({.term = {near(message.term.value)},
                .index = index,
                .kind = random.OneIn(4) ? EntryKindOf(change) : EntryKind::kData,
                .data = Encode(change)});
  }
  const StateSnapshot snapshot{message.index, message.log_term, raft.membership()};
  writer.Finish(message.kind == kSnapshot ? &snapshot : nullptr);
  return bytes;
}

void TakeLocalStep(TestNode& node, Random& random) {
  switch (random.Below(8)) {
    case 0: node.raft->Tick(); break;
    case 1: node.raft->Propose("x"); break;
    case 2:
      node.raft->ProposeChange({.steps = {{MembershipChange::Kind::kAddLearner, {5}}}});
      break;
    case 3: node.BeginWrite(); break;
    default:
      if (!node.writes.empty()) {
        node.FinishWrite();
      } else if (node.CanApply()) {
        node.Apply();
      }
  }
}

TEST(RaftInvariants, HoldWhateverPeersSend) {
  int steps_as_leader = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    TestNode node = FirstOfThree(seed);
    if (random.OneIn(3)) {
      node.loss = {static_cast<PossibleLoss::Kind>(1 + random.Below(3)), {{3}, {5}}};
      node.Restart();
    }
    for (int step = 0; step < 1'000; ++step) {
      const std::string bytes = ArbitraryMessage(*node.raft, random);
      if (const auto message = DecodeRaftMessage(bytes)) {
        node.raft->Step(*message);
      }
      while (!random.OneIn(4)) {
        TakeLocalStep(node, random);
      }
      steps_as_leader += node.raft->is_leader() ? 1 : 0;
    }
  }
  EXPECT_GT(steps_as_leader, 1'000);
}

TEST(RaftInvariantsDeathTest, AWriteThatLacksItsVoteAborts) {
  TestNode node = FirstOfThree(1);
  node.raft->Campaign();
  node.BeginWrite().hard.vote = {};
  EXPECT_DEATH(node.FinishWrite(), "invariant I-R2: ");
}

}  // namespace
}  // namespace firn::invariants_test
