// SPDX-License-Identifier: Apache-2.0

#include "replica/read_index_queue.h"

#include <gtest/gtest.h>

#include "replica/elected_cluster_testing.h"

namespace firn::read_index_queue_test {
namespace {

TEST(StaleReads, AreServedWithinTheirBoundAndNotBeyond) {
  ElectedCluster cluster(3);
  TestReplica& follower = cluster.world.node(cluster.leader().id().value % 3 + 1);
  const auto ask = [&](std::uint64_t age_ms) {
    std::optional<CommandStatus> status;
    follower.driver().ReadStale(age_ms, [&](CommandStatus came) { status = came; });
    EXPECT_TRUE(cluster.world.StepUntil([&] { return status.has_value(); }));
    return status.value_or(CommandStatus::kStopped);
  };
  EXPECT_EQ(ask(1000), CommandStatus::kDone);
  cluster.world.isolated = {follower.id()};
  cluster.world.Steps(50);  // 500 ms.
  EXPECT_EQ(ask(5000), CommandStatus::kDone);
  cluster.world.Steps(200);
  EXPECT_EQ(ask(1000), CommandStatus::kTooStale);
  EXPECT_EQ(ask(0), CommandStatus::kDone) << "any age will do";
}

}  // namespace

}  // namespace firn::read_index_queue_test
