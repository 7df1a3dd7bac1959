// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <algorithm>

#include "base/random.h"
#include "cluster/membership/initial_cluster.h"
#include "cluster/membership/machine_testing.h"

namespace firn::cluster::bootstrapper_test {
namespace {

using namespace std::chrono_literals;

// Five nodes, a to e, among which no leader is ever elected.
class FoundingTest : public testing::Test {
 protected:
  // Replaces any node of that name by one with an empty disk.
  ScriptedNode& Prepare(char letter) {
    nodes_.erase(letter);
    ScriptedNode& node = nodes_[letter];
    const std::string name(1, letter);
    node.settings = {
        .name = name,
        .initial_cluster = "a=http://a:1,b=http://b:1,c=http://c:1,d=http://d:1,e=http://e:1",
        .uses_peer_urls = true,
        .advertised = {name + ":2", name + ":1"},
        .new_cluster = ++last_id_ << 16,
        .new_directory = ++last_id_};
    node.answer = [this](const Call& call) { return Answer(call); };
    return node;
  }
  void Start(std::string_view letters) {
    for (const char letter : letters) {
      Prepare(letter).Start();
    }
  }
  // Each node lists itself first.
  ScriptedNode& PrepareListed(char letter) {
    ScriptedNode& node = Prepare(letter);
    node.settings.uses_peer_urls = false;
    node.settings.needs_majority = true;
    for (int offset = 0; offset < 5; ++offset) {
      node.settings.join += static_cast<char>('a' + (letter - 'a' + offset) % 5);
      node.settings.join += ":2,";
    }
    return node;
  }
  void StartListed(std::string_view letters) {
    for (const char letter : letters) {
      PrepareListed(letter).Start();
    }
  }
  // The member e is a learner.
  void TakeOver(char letter, std::uint64_t applied, std::uint64_t last_write) {
    ScriptedNode& node = Prepare(letter);
    EtcdMember etcd{.self = IdOf(letter), .position = {7, applied, last_write, applied}};
    const auto listed = ParseInitialCluster(node.settings.initial_cluster);
    for (Member member : *listed) {
      member.wants_vote = member.name != "e";
      etcd.members[IdOf(member.name.front())] = member;
    }
    node.settings.etcd = etcd;
    node.Start();
  }
  static NodeId IdOf(char letter) { return {static_cast<std::uint64_t>(letter - 'a' + 1)}; }

  Result<PeerReply> Answer(const Call& call) {
    const char letter = call.addresses.front().front();
    Error silence{ErrorCode::kIo, "no answer"};
    if (!nodes_.contains(letter) || random_.Below(100) < loss_percent_) {
      return silence;
    }
    ScriptedNode& node = nodes_[letter];
    if (const auto& made = node.created) {
      PeerReply view{.cluster = made->identity.cluster,
                     .node = made->identity.node,
                     .change = {CommandStatus::kNotLeader}};
      if (node.progress.start_kind == StartKind::kFounded) {
        view.members = made->initial.members;
      }
      if (node.settings.etcd) {
        view.origin = node.settings.etcd->position;
      }
      return view;
    }
    std::optional<PeerReply> reply = node.ports[call.port];
    if (reply && levels_.contains(letter)) {
      reply->supported_level = levels_[letter];
    }
    return reply ? Result<PeerReply>(*reply) : silence;
  }
  void Run(int rounds = 12) {
    for (int round = 0; round < rounds; ++round) {
      for (auto& [letter, node] : nodes_) {
        node.Run(50ms);
      }
    }
  }
  std::string Those(StartKind kind) const {
    std::string letters;
    for (const auto& [letter, node] : nodes_) {
      letters.append(node.progress.start_kind == kind ? 1 : 0, letter);
    }
    return letters;
  }
  bool Says(char letter, const char* text) {
    return nodes_[letter].progress.why.find(text) != std::string::npos;
  }

  std::map<char, ScriptedNode> nodes_;
  std::map<char, std::uint64_t> levels_;  // Of the nodes that run another release.
  std::uint64_t last_id_ = 0;
  std::uint64_t loss_percent_ = 0;
  Random random_{1};
};

TEST_F(FoundingTest, FirstEntryHasEveryVoterAndTheDirectoriesOfAMajority) {
  Start("bd");
  Run();
  EXPECT_EQ(Those(StartKind::kFounded), "");
  Start("e");
  Run();
  ASSERT_EQ(Those(StartKind::kFounded), "b");
  EXPECT_EQ(Those(StartKind::kJoined), "de");
  const ReplicaState& first = nodes_['b'].created->initial;
  EXPECT_EQ(first.membership.voters.size(), 5U);
  EXPECT_TRUE(first.members.at({1}).is_unstarted());
  EXPECT_EQ(first.members.at({4}).directory, FormatId(nodes_['d'].progress.identity.directory));
}

TEST_F(FoundingTest, OnlyTheFounderCanCampaign) {
  Start("abc");
  Run();
  EXPECT_EQ(nodes_['b'].created.value().initial.membership, Membership());
  EXPECT_LT(nodes_['b'].created->initial.index, nodes_['a'].created->initial.index);
}

TEST_F(FoundingTest, WipedAndLateNodesGetNoVoteWithoutALeader) {
  Start("abc");
  Run();
  Start("cde");
  Run();
  EXPECT_TRUE(Says('c', "no leader to admit"));
  nodes_.erase('a');
  nodes_.erase('b');
  Run();
  EXPECT_EQ(Those(StartKind::kFounded) + Those(StartKind::kJoined), "");
}

TEST_F(FoundingTest, LostCallsAndAnyOrderYieldOneFounder) {
  for (int trial = 0; trial < 30; ++trial) {
    nodes_.clear();
    loss_percent_ = 40;
    while (nodes_.size() < 5) {
      if (const auto letter = static_cast<char>('a' + random_.Below(5)); !nodes_.contains(letter)) {
        Prepare(letter).Start();
      }
      Run(1);
    }
    loss_percent_ = 0;
    Run();
    ASSERT_EQ(Those(StartKind::kFounded).size(), 1U) << trial;
    ASSERT_GE(Those(StartKind::kJoined).size(), 2U) << trial;
  }
}

TEST_F(FoundingTest, NobodyWaitsForANodeThatLeftBeforeThereWasAMajority) {
  Start("ab");
  Run();
  nodes_.erase('a');
  Start("cd");
  Run();
  EXPECT_EQ(Those(StartKind::kFounded), "b");
}

TEST_F(FoundingTest, NobodyReplacesAChosenFounderThatMayHaveCreatedTheCluster) {
  Start("abcd");
  Run(2);
  nodes_.erase('a');
  Run();
  EXPECT_EQ(Those(StartKind::kFounded), "");
  EXPECT_TRUE(Says('b', "does not respond: start it"));
  Start("a");
  Run();
  EXPECT_EQ(Those(StartKind::kJoined), "bcd");
}

TEST_F(FoundingTest, DeferralCountsOnlyOnceItIsDurable) {
  Start("c");
  Run();
  nodes_['c'].storing = Error{ErrorCode::kNoSpace, "full"};
  Start("ab");
  Run();
  EXPECT_EQ(nodes_['c'].progress.phase, Phase::kFailed);
  EXPECT_EQ(Those(StartKind::kFounded), "");
}

TEST_F(FoundingTest, AClusterBeginsAtTheNewestLevelUnlessAnEarlierReleaseFoundsItToo) {
  for (const std::uint64_t level : {kBaseLevel, kClusterLevel}) {
    levels_['c'] = level;
    Start("abc");
    Run();
    ASSERT_EQ(Those(StartKind::kFounded), "a");
    nodes_['a'].Deliver(event::ReplicaStarted{"a:1"});
    EXPECT_EQ(nodes_['a'].All<action::AllowNewestLevel>().size(), level == kClusterLevel ? 1U : 0U);
  }
}

TEST_F(FoundingTest, NoNodeFoundsAClusterWithAnOlderRelease) {
  levels_['c'] = kBaseLevel - 1;
  Start("abc");
  Run();
  EXPECT_EQ(nodes_['a'].progress.phase, Phase::kFailed);
  EXPECT_FALSE(nodes_['a'].created);
}

TEST_F(FoundingTest, NodeThatAFormerPeerDialsFoundsNothing) {
  ScriptedNode& node = Prepare('a');
  node.settings.uses_peer_urls = false;
  node.Start();
  Run(1);
  node.Deliver(event::Claimed{.dialler = {2}});
  Run();
  EXPECT_EQ(node.progress.phase, Phase::kRefusing);
}

TEST_F(FoundingTest, DiallerThatFailsTlsCountsAsAFormerPeerOnlyWhileTheNodeListens) {
  for (const int rounds : {20, 40}) {
    ScriptedNode& node = Prepare('a');
    node.settings.peer_port_has_tls = true;
    node.settings.uses_peer_urls = false;
    node.Start();
    Run(rounds);
    node.Deliver(event::TlsFailed{"b:9 (expired)"});
    Run();
    EXPECT_EQ(node.progress.phase == Phase::kRefusing, rounds == 20);
    EXPECT_EQ(Says('a', "b:9 (expired)"), rounds == 20);
    EXPECT_EQ(node.progress.claimed_by, "");
  }
}

TEST_F(FoundingTest, MajorityFoundsDespiteADiallerThatFailsTls) {
  Start("abc");
  for (int round = 0; round < 12; ++round) {
    Run(1);
    nodes_['a'].Deliver(event::TlsFailed{"d:9 (expired)"});
  }
  EXPECT_EQ(Those(StartKind::kFounded), "a");
}

TEST_F(FoundingTest, FirstListedNodeAwaitsEveryAnswerOnceTlsHasFailed) {
  ScriptedNode& node = Prepare('a');
  node.settings.uses_peer_urls = false;
  node.settings.join = "a:2,b:2";
  Result<PeerReply> reply = Error{ErrorCode::kUnavailable, "expired"};
  node.answer = [&reply](const Call&) { return reply; };
  node.Start();
  Run(400);
  reply = Error{ErrorCode::kIo, "no answer"};
  Run(400);
  EXPECT_EQ(Those(StartKind::kFounded), "");
  reply = PeerReply{};
  Run(400);
  EXPECT_EQ(Those(StartKind::kFounded), "a");
}

TEST_F(FoundingTest, FormerPeerCountsUntilTheLastProbeHasEnded) {
  Start("abc");
  ScriptedNode& founder = nodes_['a'];
  founder.answer = [this, &founder](const Call& call) {
    if (founder.progress.phase == Phase::kListening) {
      founder.Deliver(event::Claimed{.dialler = {4}});
    }
    return Answer(call);
  };
  Run();
  EXPECT_EQ(founder.progress.phase, Phase::kRefusing);
}

TEST_F(FoundingTest, TakeoverExplainsItsWaitEverywhereAndKeepsEtcdsVoters) {
  for (const char letter : {'a', 'b', 'c', 'e'}) {
    TakeOver(letter, 10, 11);
  }
  Run();
  for (const auto& [letter, node] : nodes_) {
    EXPECT_TRUE(node.progress.why.starts_with("the logs may have committed writes")) << letter;
  }
  TakeOver('d', 11, 11);
  Run();
  ASSERT_EQ(Those(StartKind::kFounded), "d");
  EXPECT_EQ(Those(StartKind::kJoined), "abce");
  EXPECT_EQ(nodes_['d'].created->initial.membership,
            (Membership{.voters = {{1}, {2}, {3}, {4}}, .learners = {{5}}}));
}

TEST_F(FoundingTest, AMajorityThatWaitsForTheOthersDoesNotClaimToLackNodes) {
  StartListed("bde");
  Run(4);
  ASSERT_EQ(Those(StartKind::kFounded), "");
  EXPECT_TRUE(Says('b', "3 empty nodes are enough")) << nodes_['b'].progress.why;
}

TEST_F(FoundingTest, MajorityOfAListFoundsWithoutItsFirstNodeAndVotesFromTheFirstEntry) {
  StartListed("bd");
  Run(2'000);
  EXPECT_EQ(Those(StartKind::kFounded), "");
  EXPECT_TRUE(Says('b', "needs 3 empty nodes, and has 2"));
  StartListed("e");
  Run(200);
  ASSERT_EQ(Those(StartKind::kFounded), "b");
  EXPECT_EQ(Those(StartKind::kJoined), "de");
  EXPECT_EQ(nodes_['b'].created->initial.membership, (Membership{.voters = {{1}, {2}, {3}}}));
  EXPECT_EQ(nodes_['b'].progress.provisional_list, "");
}

TEST_F(FoundingTest, MajoritiesOfAListThatOverlapYieldOneFounder) {
  for (int trial = 0; trial < 30; ++trial) {
    nodes_.clear();
    loss_percent_ = 50;
    StartListed("abcde");
    Run(300);
    loss_percent_ = 0;
    Run(100);
    ASSERT_EQ(Those(StartKind::kFounded).size(), 1U) << trial;
  }
}

TEST_F(FoundingTest, OnlyDistinctNodesWithTheSameListAndRuleCountTowardAMajority) {
  const std::vector<std::function<void(MembershipSettings&)>> mistakes = {
      [](MembershipSettings& settings) { settings.join += "f:2"; },
      [](MembershipSettings& settings) { settings.advertised.peer = "b:1"; },
      [](MembershipSettings& settings) {
        settings.join = "a:2,b:2,c:2,d:2,e:2";
        settings.needs_majority = false;
      },
      [this](MembershipSettings& settings) {
        settings.new_directory = nodes_['b'].settings.new_directory;
      }};
  for (const auto& mistake : mistakes) {
    StartListed("ab");
    mistake(PrepareListed('c').settings);
    nodes_['c'].Start();
    Run(400);
    EXPECT_EQ(Those(StartKind::kFounded), "");
    EXPECT_TRUE(Says('a', "and has 2; c:2 "));
  }
}

TEST_F(FoundingTest, ListedLearnerCountsAsEmptyButNeitherFoundsNorVotes) {
  PrepareListed('a').settings.stays_learner = true;
  nodes_['a'].Start();
  StartListed("bc");
  Run(200);
  ASSERT_EQ(Those(StartKind::kFounded), "b");
  EXPECT_EQ(nodes_['b'].created->initial.members.size(), 2U);
}

TEST_F(FoundingTest, NodeThatJoinsARecoveredClusterNeverYieldsToTheOldOne) {
  for (const bool may_be_second : {false, true}) {
    ScriptedNode& node = PrepareListed('e');
    node.answer = [may_be_second](const Call&) {
      return PeerReply{
          .cluster = 7, .change = {CommandStatus::kDone, {9}}, .may_be_second = may_be_second};
    };
    node.Start();
    Run();
    EXPECT_EQ(node.All<action::StoreFile>().back().name, may_be_second ? "FIRST_START" : "JOIN");
    EXPECT_EQ(node.progress.may_be_second, may_be_second);
  }
}

TEST_F(FoundingTest, NewNodePassesOverAProvisionalCluster) {
  ScriptedNode& node = PrepareListed('e');
  node.answer = [](const Call& call) {
    const bool is_old = call.addresses.front() == "d:2";
    return PeerReply{.cluster = is_old ? 7U : 8U,
                     .change = {CommandStatus::kDone, {9}},
                     .provisional_list = is_old ? "" : "x:2,y:2"};
  };
  node.Start();
  Run();
  EXPECT_EQ(node.progress.identity.cluster, 7U);
}

TEST_F(FoundingTest, LateMemberOfATakeoverNeedsNoLeaderIfItHasNeverVoted) {
  for (const char letter : {'a', 'b', 'c'}) {
    TakeOver(letter, 10, 10);
  }
  Run();
  const std::uint64_t cluster = nodes_['a'].progress.identity.cluster;
  const auto joins = [this](char letter, bool is_restored, std::uint64_t joined) {
    TakeOver(letter, 10, 10);
    ScriptedNode& node = nodes_[letter];
    node.settings.etcd->is_restored = is_restored;
    node.settings.etcd->joined_clusters = {joined};
    node.Start();
    Run();
    return node.created.has_value();
  };
  EXPECT_FALSE(joins('d', false, cluster)) << "it has lost Firn's directory";
  EXPECT_FALSE(joins('d', true, 0)) << "the restore may have been repeated";
  EXPECT_FALSE(joins('c', false, 0)) << "another directory has its place";
  EXPECT_TRUE(joins('d', false, cluster + 1)) << "its mark is of an earlier takeover";
}

TEST_F(FoundingTest, JoinRetriesALostRequestAndEndsAtARefusal) {
  for (const CommandStatus verdict : {CommandStatus::kDone, CommandStatus::kRefused}) {
    ScriptedNode& node = Prepare('b');
    node.settings.uses_peer_urls = false;
    node.settings.join = "a:2";
    node.answer = [verdict, requests = 0](const Call& call) mutable -> Result<PeerReply> {
      if (call.request.change && ++requests == 1) {
        return Error{ErrorCode::kIo, "lost"};
      }
      return PeerReply{.cluster = 9, .change = {verdict, {2}}};
    };
    node.Start();
    Run();
    EXPECT_EQ(node.progress.phase,
              verdict == CommandStatus::kDone ? Phase::kOpening : Phase::kFailed);
  }
}

}  // namespace
}  // namespace firn::cluster::bootstrapper_test
