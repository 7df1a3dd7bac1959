// SPDX-License-Identifier: Apache-2.0
//
// Uses one real voter and a learner whose replies the test fakes.
#include "server/member/cluster_level.h"

#include <gtest/gtest.h>

#include <future>

#include "base/random.h"
#include "cluster/member/blocking_replica.h"
#include "db/engine.h"
#include "db/version/version_set.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"
#include "etcd/command.h"
#include "replica/dense_tables_testing.h"
#include "replica/node/node_directory.h"
#include "replica/replica_setup.h"
#include "replica/state/replica_state.h"
#include "wal/operations.h"

namespace firn::server::cluster_level_test {
namespace {

class NoPeers final : public PeerSender {
 public:
  void Send(const RaftMessage& message) override { static_cast<void>(message); }
  void Send(const PeerMessage& message) override { static_cast<void>(message); }
  void SetMembers(const std::map<NodeId, Member>& members) override { static_cast<void>(members); }
};

class ClusterLevelTest : public testing::Test {
 protected:
  ClusterLevelTest() {
    ReplicaState initial;
    initial.index = {1};
    initial.term = {1};
    initial.membership = {.voters = {{1}}, .learners = {}};
    initial.members[{1}] = {.directory = "one", .peer_address = "p:1", .client_address = "c:1"};
    CreateNode(SetupNow().node, {.cluster = 7, .node = {1}, .directory = 1}, initial).value();
    Start();
    ChangeMembers({.kind = MembershipRequest::Kind::kAdd,
                   .node = {2},
                   .member = {.directory = "two", .peer_address = "p:2", .client_address = "c:2"}});
  }

  void ChangeMembers(const MembershipRequest& add) {
    for (bool is_added = false; !is_added;) {  // Retry until the node is leader.
      std::promise<bool> done;
      replica_->ChangeMembership(add, [&done](const MembershipReply& reply) {
        done.set_value(reply.status == CommandStatus::kDone);
      });
      is_added = done.get_future().get();
    }
  }

  ReplicaSetup SetupNow() {
    ReplicaSetup setup;
    setup.node.environment = {
        .files = PosixFileSystem(), .scheduler = scheduler_, .seed = EntropySeed()};
    setup.node.directory = directory_ / "node";
    setup.node.engine.memtable_bytes = std::size_t{1} << 20;
    setup.node.engine.memory_budget_bytes = std::size_t{16} << 20;
    setup.peers = &peers_;
    setup.tick = std::chrono::milliseconds(10);
    return setup;
  }
  void Start() {
    level_.reset();
    replica_.reset();
    replica_ = Replica::Start(SetupNow()).value();
    level_.emplace(ClusterLevel::Setup{.replica = *replica_,
                                       .scheduler = *scheduler_,
                                       .clock = clock_,
                                       .workers = workers_,
                                       .ask =
                                           [this](const MemberStatus& member) {
                                             asked_.push_back(member.id);
                                             return answer_;
                                           },
                                       .connections = [this] { return connections_; },
                                       .is_stopping = [] { return false; }});
  }

  void RaiseInBackground() {
    clock_.Advance(std::chrono::minutes(1));
    level_->MaybeRaiseInBackground();
    workers_.Drain();
  }
  void Connect(const Result<std::uint64_t>& answer) {
    answer_ = answer;
    connections_[{2}] = ++connection_count_;
    for (asked_.clear(); asked_.empty();) {  // Retry until the node has caught up.
      RaiseInBackground();
    }
  }
  void Disconnect() {
    answer_ = silence_;
    connections_.clear();
  }
  void AnnounceAMember() {
    answer_ = kLevelOfPeerUrls;
    ASSERT_TRUE(level_->Raise());
    ChangeMembers({.kind = MembershipRequest::Kind::kAnnounce,
                   .node = {},
                   .member = {"", "p:3", "", "http://p:3"}});
    answer_ = kClusterLevel;
  }
  void FlushLargeValue() {
    std::string put;
    EncodePut(put, "document", std::string(10'000, 'v'));
    WriteAndFlush(put);
  }
  // None is large enough for a blob file.
  void CompactSimilarValues() {
    std::string puts;
    for (std::uint64_t i = 0; i < 700; ++i) {
      EncodePut(puts, "record" + std::to_string(i), SimilarValue(i, 1'000, kManyWords));
    }
    WriteAndFlush(puts);
    replica_->engine()->CompactRange({}).value();
  }
  void WriteAndFlush(const std::string& operations) {
    const cluster::BlockingReplica replica{*replica_, *scheduler_, std::chrono::seconds(60),
                                           [] { return false; }};
    ASSERT_EQ(replica.Write(operations).status, CommandStatus::kDone);
    replica_->engine()->Flush().value();
  }

  TemporaryDirectory directory_;
  NoPeers peers_;
  ManualClock clock_;
  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  std::unique_ptr<Replica> replica_;
  std::optional<ClusterLevel> level_;
  OwnedLane workers_{*scheduler_, {.name = "test"}};
  Result<std::uint64_t> answer_ = std::uint64_t{0};
  std::vector<NodeId> asked_;
  const Error silence_{ErrorCode::kIo, "nobody answers"};
  MemberLevels::Connections connections_;
  std::uint64_t connection_count_ = 0;
};

TEST_F(ClusterLevelTest, RisesAfterARestartWhileARecordedMemberIsDown) {
  Connect(kClusterLevel);
  RaiseInBackground();
  EXPECT_EQ(asked_.size(), 1U) << "once for each connection";
  EXPECT_FALSE(level_->is_raised()) << "a record does not end rollback";
  Disconnect();
  Start();
  EXPECT_EQ(level_->RaiseTo(kClusterLevel), std::nullopt);
}

TEST_F(ClusterLevelTest, RecordsARollbackAndNoLevelThatOnlyOneMemberHas) {
  Connect(kClusterLevel);
  Connect(kLevelOfBlobFiles);
  const std::string key = std::string(kReservedPrefix) + "m";
  EXPECT_EQ(replica_->engine()->Get(key, {}).value().value, "\1\2\2\2");
  Disconnect();
  EXPECT_NE(level_->RaiseTo(kClusterLevel), std::nullopt);
  EXPECT_EQ(replica_->cluster_level(), kLevelOfBlobFiles);
}

TEST_F(ClusterLevelTest, AnOptionalLevelWaitsForAnOldMemberOnlyOnceForEachConnection) {
  Connect(kLevelOfTransactions);
  EXPECT_FALSE(level_->DeferIfObstructed(kClusterLevel));
  ASSERT_NE(level_->RaiseTo(kClusterLevel), std::nullopt);
  asked_.clear();
  clock_.Advance(std::chrono::minutes(1));
  EXPECT_TRUE(level_->DeferIfObstructed(kClusterLevel));
  workers_.Drain();
  EXPECT_EQ(asked_.size(), 1U) << "in the background";
  connections_[{2}] = ++connection_count_;
  EXPECT_FALSE(level_->DeferIfObstructed(kClusterLevel));
}

TEST_F(ClusterLevelTest, WaitsForTheAnswerOfAMemberThatHasReconnected) {
  Connect(kClusterLevel);
  Connect(silence_);
  EXPECT_FALSE(level_->Raise());
  answer_ = std::uint64_t{0};
  RaiseInBackground();
  Disconnect();
  EXPECT_FALSE(level_->Raise());
}

TEST_F(ClusterLevelTest, RisesWithoutAMemberThatHasNeverStarted) {
  AnnounceAMember();
  EXPECT_EQ(level_->RaiseTo(kLevelOfRangeDeletes), std::nullopt);
  CompactSimilarValues();
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kLevelOfRangeDeletes) << "it may be starting";
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kClusterLevel);
}

TEST_F(ClusterLevelTest, RisesOnceEveryMemberSupportsIt) {
  EXPECT_FALSE(level_->Raise());
  EXPECT_FALSE(level_->is_raised());
  answer_ = Error{ErrorCode::kIo, "nobody answers"};
  clock_.Advance(std::chrono::minutes(1));
  EXPECT_FALSE(level_->Raise());
  answer_ = kClusterLevel;
  EXPECT_FALSE(level_->Raise()) << "it has just been refused";
  EXPECT_EQ(asked_, (std::vector<NodeId>{{2}, {2}})) << "others alone, and not at once again";
  clock_.Advance(std::chrono::minutes(1));
  EXPECT_TRUE(level_->Raise());
  EXPECT_TRUE(level_->is_raised());
}

TEST_F(ClusterLevelTest, StaysRaisedThroughARestart) {
  answer_ = kClusterLevel;
  ASSERT_TRUE(level_->Raise());
  asked_.clear();
  Start();
  EXPECT_TRUE(level_->Raise());
  EXPECT_TRUE(level_->is_raised());
  EXPECT_TRUE(asked_.empty());
}

TEST_F(ClusterLevelTest, NamesTheMemberThatHoldsALevelBack) {
  answer_ = kLevelOfBlobFiles;
  const ClusterLevel::Obstacle older{.member = "member 2 runs an older release",
                                     .needs_upgrade = true};
  EXPECT_EQ(level_->RaiseTo(kLevelOfRangeDeletes), older);
  EXPECT_EQ(replica_->cluster_level(), kLevelOfBlobFiles);
  answer_ = kLevelOfRangeDeletes;
  EXPECT_EQ(level_->RaiseTo(kLevelOfRangeDeletes), older) << "it does not ask again at once";
  clock_.Advance(std::chrono::minutes(1));
  EXPECT_EQ(level_->RaiseTo(kLevelOfRangeDeletes), std::nullopt);
}

TEST_F(ClusterLevelTest, AsksAgainOnceAMemberHasReconnected) {
  Connect(kLevelOfBlobFiles);
  EXPECT_NE(level_->RaiseTo(kClusterLevel), std::nullopt);
  answer_ = kClusterLevel;
  EXPECT_NE(level_->RaiseTo(kClusterLevel), std::nullopt);
  ++connections_[{2}];
  EXPECT_EQ(level_->RaiseTo(kClusterLevel), std::nullopt);
}

TEST_F(ClusterLevelTest, RisesFurtherWhileUsersAreEnabled) {
  answer_ = kLevelOfAuthors;
  ASSERT_TRUE(level_->Raise());
  using enum etcd::ChangeAuth::Kind;
  for (const etcd::ChangeAuth& change :
       {etcd::ChangeAuth{.kind = kAddUser, .name = "root", .text = "hash"},
        etcd::ChangeAuth{.kind = kGrantRole, .name = "root", .text = "root"},
        etcd::ChangeAuth{.kind = kEnable, .text = "secret"}}) {
    const std::string command = etcd::Encode(change, replica_->etcd().state.auth_revision);
    std::promise<void> applied;
    replica_->Submit({.kind = Command::Kind::kEtcd, .operations = command}, false,
                     [&applied](const CommandReply&) { applied.set_value(); });
    applied.get_future().get();
  }
  ASSERT_TRUE(replica_->is_auth_enabled());
  answer_ = kClusterLevel;
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kClusterLevel);
}

TEST_F(ClusterLevelTest, IsNotRaisedWhileEtcdApiIsUnused) {
  answer_ = kClusterLevel;
  RaiseInBackground();
  EXPECT_FALSE(level_->is_raised());
  EXPECT_TRUE(asked_.empty());
}

TEST_F(ClusterLevelTest, IsNotRaisedForFormatsThatItAllowsAlready) {
  answer_ = kLevelOfDenseTables;
  ASSERT_EQ(level_->RaiseTo(kLevelOfDenseTables), std::nullopt);
  answer_ = kClusterLevel;
  FlushLargeValue();
  CompactSimilarValues();
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kLevelOfDenseTables);
}

TEST_F(ClusterLevelTest, LogsAnUnreachableMemberOnlyIfItStaysSo) {
  const auto attempt = [this] {
    testing::internal::CaptureStderr();
    RaiseInBackground();
    return testing::internal::GetCapturedStderr();
  };
  answer_ = Error{ErrorCode::kNotFound, "c:2 now belongs to another node"};
  FlushLargeValue();
  EXPECT_EQ(attempt().find("cannot raise"), std::string::npos);
  EXPECT_NE(attempt().find("start or remove"), std::string::npos);
  answer_ = std::uint64_t{0};
  EXPECT_NE(attempt().find("upgrade every member"), std::string::npos);
}

TEST_F(ClusterLevelTest, AllowsBlobFilesOnlyOnceEveryMemberCanReadThem) {
  answer_ = kLevelOfAuthors;
  FlushLargeValue();
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kLevelOfAuthors);
  FlushLargeValue();
  EXPECT_TRUE(replica_->engine()->BlobFiles().empty());
  answer_ = kLevelOfBlobFiles;
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kLevelOfBlobFiles);
  FlushLargeValue();
  EXPECT_FALSE(replica_->engine()->BlobFiles().empty());
}

TEST_F(ClusterLevelTest, AllowsDenseTablesOnlyOnceEveryMemberCanReadThem) {
  answer_ = kLevelOfDenseTables - 1;
  CompactSimilarValues();
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kLevelOfDenseTables - 1);
  CompactSimilarValues();
  EXPECT_EQ(CountDenseFiles(*replica_->engine()).with_properties, 0);
  answer_ = kLevelOfDenseTables;
  RaiseInBackground();
  EXPECT_EQ(replica_->cluster_level(), kLevelOfDenseTables);
  replica_->engine()->CompactRange({}).value();
  EXPECT_GT(CountDenseFiles(*replica_->engine()).with_phrases, 0);
}

}  // namespace
}  // namespace firn::server::cluster_level_test
