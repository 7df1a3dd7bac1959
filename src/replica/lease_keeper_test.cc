// SPDX-License-Identifier: Apache-2.0
// A TTL runs only while a client could renew it.
#include <gtest/gtest.h>

#include <memory>

#include "replica/client_testing.h"

namespace firn::lease_keeper_test {
namespace {

constexpr std::uint64_t kLease = 7;
constexpr int kOutageSteps = 300;  // Longer than the TTL, and shorter than an election timeout.

class LeaseInAnOutage : public testing::Test {
 protected:
  LeaseInAnOutage() {
    for (TestReplica* node : cluster_.hosts()) {
      node->Stop();
      node->configure = [](ReplicaSetup& setup) { setup.driver.election_ticks = 100; };
      node->Start();
    }
    first_.driver().TransferLeadership(first_.id());
    Execute(cluster_, ElectLeader(cluster_), {.operations = EncodeClusterLevel(kClusterLevel)});
    ExecuteEtcd(cluster_, first_, etcd::Grant{.lease = kLease, .seconds = 2});
    cluster_.Steps(10);
  }

  void HandOver() {
    first_.driver().TransferLeadership(second_.id());
    ASSERT_TRUE(cluster_.StepUntil([&] { return cluster_.Leader() == &second_; }));
  }
  Command Renewal() const { return {.kind = Command::Kind::kEtcd, .operations = renewal_}; }
  void ExpectRenewalAndThenExpiry() {
    cluster_.Steps(30);
    TestReplica& leader = ElectLeader(cluster_);
    const Outcome renewed = Execute(cluster_, leader, Renewal());
    EXPECT_TRUE(etcd::DecodeLeaseAnswer(renewed.details).value().exists);
    EXPECT_TRUE(cluster_.StepUntil([&] { return leader.machine().lessor().size() == 0; }, 230));
  }

  const std::string renewal_ = etcd::Encode(etcd::AskLease{.lease = kLease, .renews = true});
  TestCluster cluster_{2, 1};
  TestReplica& first_ = cluster_.node(1);
  TestReplica& second_ = cluster_.node(2);
};

TEST_F(LeaseInAnOutage, SurvivesALeaderThatCannotCommitItsFirstEntry) {
  HandOver();
  cluster_.link_bytes_per_step = 0;
  cluster_.DropMessagesFrom(second_.host());
  cluster_.Steps(kOutageSteps);
  cluster_.link_bytes_per_step = kWideLink - 1;
  ExpectRenewalAndThenExpiry();
}

TEST_F(LeaseInAnOutage, SurvivesALeaderThatHasLostItsQuorum) {
  cluster_.isolated = {second_.host()};
  cluster_.Steps(kOutageSteps);
  cluster_.isolated.clear();
  ExpectRenewalAndThenExpiry();
}

TEST_F(LeaseInAnOutage, SurvivesARenewalThatCannotCommit) {
  HandOver();
  cluster_.Steps(20);
  first_.disk_is_stuck = true;
  second_.Submit(Renewal(), false, [](const CommandReply&) {});
  cluster_.Steps(kOutageSteps);
  second_.Submit(Renewal(), false, [](const CommandReply& retry) {
    EXPECT_TRUE(etcd::DecodeLeaseAnswer(retry.outcome.details).value().exists);
  });
  cluster_.Steps(10);
  first_.disk_is_stuck = false;
  ExpectRenewalAndThenExpiry();
}

TEST_F(LeaseInAnOutage, IsRenewedThroughAFollowerWhoseDataConnectionsAreBlocked) {
  cluster_.link_bytes_per_step = 0;
  const auto renewals = std::make_shared<int>(0);
  for (int sent = 1; sent <= 6; ++sent) {
    second_.Submit(Renewal(), true, [renewals](const CommandReply& reply) {
      *renewals += reply.status == CommandStatus::kDone ? 1 : 0;
    });
    cluster_.Steps(kOutageSteps / 6);
    ASSERT_EQ(*renewals, sent);
  }
  cluster_.link_bytes_per_step = kWideLink - 1;
  ExpectRenewalAndThenExpiry();
}

TEST(LeaseOnAFullDisk, SurvivesARefusedRenewal) {
  TestCluster cluster{1, 1};
  TestReplica& node = ElectLeader(cluster);
  Execute(cluster, node, {.operations = EncodeClusterLevel(kClusterLevel)});
  ExecuteEtcd(cluster, node, etcd::Grant{.lease = kLease, .seconds = 4});
  node.Stop();
  node.Start();
  ElectLeader(cluster);
  node.files().Plant({.kind = OperationKind::kAllocate,
                      .name_part = ".wal",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  Client client;
  ASSERT_TRUE(cluster.StepUntil([&] {
    client.Put(node, "key", std::string(10'000, 'v'));
    return node.replica().Status().needs_space;
  }));
  const std::string renewal = etcd::Encode(etcd::AskLease{.lease = kLease, .renews = true});
  node.Submit({.kind = Command::Kind::kEtcd, .operations = renewal}, false,
              [](const CommandReply& reply) { EXPECT_EQ(reply.status, CommandStatus::kFull); });
  cluster.Steps(2 * kOutageSteps);
  node.files().ClearFaults();
  const auto has_ended = [&] { return node.machine().lessor().size() == 0; };
  EXPECT_FALSE(cluster.StepUntil(has_ended, 150));
  EXPECT_TRUE(cluster.StepUntil(has_ended));
}

}  // namespace
}  // namespace firn::lease_keeper_test
