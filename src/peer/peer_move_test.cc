// SPDX-License-Identifier: Apache-2.0
// Peers that do not match the membership: moved, copied, or from another cluster.
#include <gtest/gtest.h>

#include <memory>

#include "peer/peer_testing.h"

namespace firn::peer_move_test {
namespace {

TEST(PeerMove, FindsAMovedMemberAtItsAdvertisedAddress) {
  TestNode one(1);
  auto two = std::make_unique<TestNode>(2);
  Introduce({&one, two.get()});
  one.Send(kTwo, PeerMessageKind::kRaft, "before");
  EXPECT_EQ(two->Take().bytes, "before");
  const TestNode holder(3);  // Makes it less likely that the old port is reused.
  two = nullptr;
  one.AwaitUnreachable(kTwo);

  TestNode moved(2);
  moved.transport().SetMembers({{kOne, one.member()}, {kTwo, moved.member()}});
  while (!moved.has_received()) {
    one.Send(kTwo, PeerMessageKind::kRaft, "after");
  }
  EXPECT_EQ(moved.Take().bytes, "after");
  EXPECT_EQ(one.transport().ReachOf(kTwo).address, moved.transport().address());
}

TEST(PeerMove, MovedMembersReconnectThroughASuggestedAddress) {
  TestNode one(1);
  TestNode two(2);
  const auto lost = [&](const TestNode& node) {
    Member member = node.member();
    member.peer_address = "127.0.0.1:1";
    return member;
  };
  for (TestNode* node : {&one, &two}) {
    node->transport().SetMembers({{kOne, lost(one)}, {kTwo, lost(two)}});
  }
  two.transport().Suggest(kOne, one.transport().address());
  while (!two.has_received()) {
    one.Send(kTwo, PeerMessageKind::kRaft, "found");
  }
  EXPECT_EQ(two.Take().bytes, "found");
}

TEST(PeerMove, MovedMemberWithoutAMemberListDialsASuggestedAddress) {
  TestNode one(1);
  TestNode two(2);
  Member former = two.member();
  former.peer_address = one.transport().address();  // It refuses a hello for node 2.
  one.transport().SetMembers({{kOne, one.member()}, {kTwo, former}});
  two.transport().Suggest(kOne, one.transport().address());
  while (!two.has_received()) {
    one.Send(kTwo, PeerMessageKind::kRaft, "found");
  }
  EXPECT_EQ(two.Take().bytes, "found");
}

TEST(PeerMove, RejectsACopyOfAConnectedMember) {
  TestNode one(1);
  TestNode two(2);
  Introduce({&one, &two});
  one.Send(kTwo, PeerMessageKind::kRaft, "to two");
  EXPECT_EQ(two.Take().bytes, "to two");
  two.Send(kOne, PeerMessageKind::kRaft, "to one");
  EXPECT_EQ(one.Take().bytes, "to one");

  TestNode copy(2);
  copy.transport().SetMembers({{kOne, one.member()}, {kTwo, copy.member()}});
  copy.AwaitLog("two nodes have a copy of the same directory");
  one.Send(kTwo, PeerMessageKind::kRaft, "still to two");
  EXPECT_EQ(two.Take().bytes, "still to two");
  EXPECT_FALSE(copy.has_received());
}

TEST(PeerMove, ReportsAClaimByAnotherCluster) {
  PeerTransportConfig config = TestNode::Config(1);
  config.identity.cluster = kTestCluster + 1;
  TestNode founder(config);
  TestNode two(2);
  two.transport().SetMembers({{kOne, founder.member()}, {kTwo, two.member()}});
  founder.AwaitLog("claimed by node 2 at " + two.transport().address());
  founder.AwaitLog("refusal: connection from ");
  two.AwaitLog("refusal: peer 1 at ");
}

}  // namespace
}  // namespace firn::peer_move_test
