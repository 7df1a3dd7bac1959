// SPDX-License-Identifier: Apache-2.0
//
// Limits at which a replica drops messages. Each is reported, and the same leader recovers from it.
#include <gtest/gtest.h>

#include <string>

#include "limits/limit_testing.h"
#include "replica/elected_cluster_testing.h"
#include "replica/snapshot/checkpoint_transfer.h"

namespace firn::limits_test {
namespace {

class ReplicaLimits : public testing::Test, public ElectedCluster {
 protected:
  ReplicaLimits() : ElectedCluster(3) {}

  void TearDown() override {
    Fill(1, 10, "after");
    ExpectSame(follower_.id().value);
    EXPECT_EQ(leader().machine().state().term, term_);
  }
  void MakeFollowerNeedASnapshot() {
    follower_.Stop();
    leader().driver().PeerUnreachable(follower_.id());
    Fill(300, 3'000, "missed");
    follower_.Start();
  }

  TestReplica& follower_ = world.node(leader().id().value % 3 + 1);
  const Term term_ = leader().machine().state().term;
};

TEST_F(ReplicaLimits, DropsMessagesThatPileUpBetweenTurns) {
  const ExpectedLimit limit(Limit::kPeerReceiveQueue);
  for (int i = 0; i < 34; ++i) {
    leader().replica().Receive(follower_.id(), PeerMessageKind::kForwardReply,
                               std::string(std::size_t{1} << 20, 'x'));
  }
}

TEST_F(ReplicaLimits, DropsExcessRequestsForSnapshotChunks) {
  const ExpectedLimit limit(Limit::kSnapshotRequests);
  MakeFollowerNeedASnapshot();
  for (const std::uint64_t stride : {0u, 1u}) {
    for (std::uint64_t i = 0; i < 65; ++i) {
      const FetchRequest request{.checkpoint = 7, .file = {}, .offset = i * stride};
      leader().replica().Receive(follower_.id(), PeerMessageKind::kFetch, Encode(request));
    }
    world.Step();
    EXPECT_EQ(limit.is_reached(), stride != 0) << "only different requests count";
  }
}

TEST_F(ReplicaLimits, ReportsAndRetriesASnapshotThatCannotBeCreated) {
  const ExpectedLimit limit(Limit::kSnapshotCreation);
  leader().files().Plant({.kind = OperationKind::kLink, .code = ErrorCode::kNoSpace});
  MakeFollowerNeedASnapshot();
  EXPECT_TRUE(CatchesUp(follower_.id().value));
}

}  // namespace
}  // namespace firn::limits_test
