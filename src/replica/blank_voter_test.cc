// SPDX-License-Identifier: Apache-2.0
// A founder needs the vote and the log of a voter that has no data yet, and is listed as unstarted.
#include <gtest/gtest.h>

#include "replica/client_testing.h"
#include "replica/node/node_directory.h"

namespace firn::blank_voter_test {
namespace {

class BlankVoter : public testing::Test {
 protected:
  BlankVoter() {
    ReplicaState initial;
    initial.index = {1};
    initial.term = {1};
    initial.membership.voters = {founder_.host(), blank_.host()};
    initial.largest_node = blank_.host();
    initial.members[founder_.host()] = TestReplica::MemberOf(founder_.host());
    initial.members[blank_.host()] = {.directory = {},
                                      .peer_address = "node2:1",
                                      .client_address = {},
                                      .peer_urls = "http://node2:1"};
    founder_.StartProcess();
    CreateNode(founder_.setup(), {.cluster = 1, .node = founder_.host(), .directory = 1}, initial)
        .value();
    founder_.Start();
  }

  TestCluster cluster_{0, 1};
  TestReplica& founder_ = cluster_.AddHost({1});
  TestReplica& blank_ = cluster_.AddNode(2);
};

TEST_F(BlankVoter, GetsEntriesBeforeItIsListedAsStarted) {
  ASSERT_TRUE(founder_.machine().state().members.at(blank_.id()).is_unstarted());
  EXPECT_TRUE(cluster_.StepUntil([&] { return blank_.inspect().applied().value > 1; }));
}

TEST_F(BlankVoter, ElectsAFounderThatNamesItselfBeforeAnElectionTimeout) {
  founder_.driver().TransferLeadership(founder_.id());
  EXPECT_TRUE(cluster_.StepUntil([&] { return cluster_.Leader() == &founder_; }, 40));
}

}  // namespace
}  // namespace firn::blank_voter_test
