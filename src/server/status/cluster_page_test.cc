// SPDX-License-Identifier: Apache-2.0
#include "server/status/cluster_page.h"

#include <gtest/gtest.h>

#include "server/status/report_testing.h"

namespace firn::server::cluster_page_test {
namespace {

constexpr NodeId kThird{18'446'744'073'709'551'557U};

NodeReport ReportOf(NodeId node) {
  NodeReport report = ReportOfALeader();
  report.replica.members[1].is_learner = false;
  report.replica.members.push_back({.id = kThird, .member = {}, .match = {30}});
  report.identity.node = node;
  report.page_url = "http://db" + std::to_string(node.value) + ":7301/";
  report.replica.raft.role = node == NodeId{1} ? RaftRole::kLeader : RaftRole::kFollower;
  return report;
}

class ClusterPageTest : public testing::Test {
 protected:
  void Hear(const NodeReport& other) {
    report_.others[other.identity.node] = {
        DecodeMemberSummary(Encode(SummarizeMember(other))).value(), true};
  }
  nlohmann::json Page() const { return nlohmann::json::parse(RenderCluster(report_)); }

  ClusterReport report_{.node = ReportOf({2})};
};

TEST_F(ClusterPageTest, FollowerShowsTheLagThatTheLeaderSees) {
  EXPECT_EQ(Page()["members"][0]["state"], "connected");
  EXPECT_TRUE(Page()["members"][2]["lag"].is_null());
  NodeReport leader = ReportOf({1});
  leader.activity.members[kThird] = Replication::kLagging;
  Hear(leader);
  nlohmann::json page = Page();
  EXPECT_EQ(page["members"][0]["role"], "leader");
  EXPECT_EQ(page["members"][0]["state"], "healthy");
  EXPECT_EQ(page["members"][0]["url"], "http://db1:7301/");
  EXPECT_EQ(page["members"][2]["id"], "18446744073709551557");
  EXPECT_EQ(page["members"][2]["lag"], 32);
  EXPECT_EQ(page["members"][2]["state"], "lagging");
  EXPECT_EQ(page["health"]["problems"].size(), 1U);
}

TEST_F(ClusterPageTest, DeadMemberKeepsItsLinkButNotItsHealth) {
  Hear(ReportOf(kThird));
  EXPECT_EQ(Page()["health"]["state"], "healthy");
  report_.node.activity.members[kThird] = Replication::kUnreachable;
  nlohmann::json page = Page();
  EXPECT_EQ(page["health"]["state"], "degraded");
  EXPECT_EQ(page["members"][2]["state"], "unreachable");
  EXPECT_FALSE(page["members"][2]["url"].is_null());
  EXPECT_FALSE(page["members"][2].contains("applied"));
}

TEST_F(ClusterPageTest, DeadMemberIsNamedByAddressAndHasNoLagUnderANewLeader) {
  NodeReport leader = ReportOf({1});
  leader.replica.members[2].match = {};
  leader.activity.members[kThird] = Replication::kUnreachable;
  Hear(leader);
  report_.node.replica.members[2].member.peer_address = "db3:7201";
  report_.node.replica.members[2].member.client_address = "db3:7101";
  nlohmann::json page = Page();
  EXPECT_TRUE(page["members"][2]["lag"].is_null());
  EXPECT_EQ(page["health"]["problems"][0]["next_step"],
            "check that it is running at db3:7101 and that its peer address db3:7201 is reachable");
  leader.replica.members[2].gets_snapshot = true;
  Hear(leader);
  EXPECT_EQ(Page()["members"][2]["lag"], 62);
}

TEST_F(ClusterPageTest, DeadMemberKeepsOnlyTheUrlOfItsArchive) {
  report_.node.archive.reset();
  Hear(ReportOf(kThird));
  EXPECT_TRUE(Page()["members"][1]["archive"].is_null());
  EXPECT_EQ(Page()["members"][2]["archive"]["lag_seconds"], 0.25);
  EXPECT_EQ(Page()["members"][2]["archive"]["proof_age_seconds"], 7);
  report_.node.activity.members[kThird] = Replication::kUnreachable;
  EXPECT_EQ(Page()["members"][2]["archive"].dump(),
            R"({"state":"unreachable","url":"s3://bucket/firn"})");
}

TEST_F(ClusterPageTest, ProblemOfAnotherMemberDegradesTheVerdictWhileItIsFresh) {
  NodeReport third = ReportOf(kThird);
  third.replica.failure = Error{ErrorCode::kIo, std::string(1 << 20, '\xff')};
  EXPECT_LT(Encode(SummarizeMember(third)).size(), 2'000U);
  Hear(third);
  EXPECT_EQ(Page()["members"][2]["state"], "failed");
  EXPECT_EQ(Page()["health"]["state"], "degraded");
  report_.others[kThird].is_fresh = false;
  EXPECT_EQ(Page()["members"][2]["state"], "connected");
}

TEST_F(ClusterPageTest, WithoutQuorumNobodyLeads) {
  report_.node.replica.raft.leader = {};
  Hear(ReportOf({1}));
  NodeReport third = ReportOf(kThird);
  third.replica.raft = {.hard = {}, .leader = {}, .role = RaftRole::kPreCandidate};
  Hear(third);
  nlohmann::json page = Page();
  EXPECT_EQ(page["health"]["state"], "no_quorum");
  EXPECT_EQ(page["health"]["problems"].size(), 1U);
  EXPECT_EQ(page["members"][0]["role"], "voter");
  EXPECT_EQ(page["members"][2]["role"], "candidate");
}

TEST_F(ClusterPageTest, OlderMemberIsConnectedButNotKnownToBeHealthy) {
  report_.others[{1}] = {{.applied = 7}, true};
  nlohmann::json older = Page()["members"][0];
  EXPECT_EQ(older["state"], "connected");
  EXPECT_EQ(older["is_older"], true);
  EXPECT_EQ(older["applied"], 7);
}

TEST(MemberSummary, DecodesLongerButNotShorterBytes) {
  NodeReport report = ReportOf({1});
  report.is_draining = true;
  const MemberSummary summary = SummarizeMember(report);
  const std::string bytes = Encode(summary);
  EXPECT_TRUE(DecodeMemberSummary(bytes + "later fields").value() == summary);
  for (std::size_t length = 0; length < bytes.size(); ++length) {
    EXPECT_FALSE(DecodeMemberSummary(bytes.substr(0, length))) << length;
  }
}

}  // namespace
}  // namespace firn::server::cluster_page_test
