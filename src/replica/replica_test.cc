// SPDX-License-Identifier: Apache-2.0
// Nodes with real threads, files and clocks, for behavior that driver_test cannot simulate.
#include "replica/replica.h"

#include <gtest/gtest.h>

#include <deque>
#include <future>

#include "base/random.h"
#include "db/engine.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"
#include "replica/log/unsynced_marker.h"
#include "replica/node/node_directory.h"
#include "replica/replica_setup.h"
#include "wal/operations.h"

namespace firn::replica_test {
namespace {

// Hands messages to the other replicas of the process.
class Switchboard {
 public:
  class Line final : public PeerSender {
   public:
    Line(Switchboard& board, NodeId id) : board_(board), id_(id) {}
    void Send(const RaftMessage& message) override {
      Send({.kind = PeerMessageKind::kRaft, .to = message.to, .bytes = std::string(message.bytes)});
    }
    void Send(const PeerMessage& message) override { board_.Pass(id_, message); }
    void SetMembers(const std::map<NodeId, Member>& members) override { (void)members; }

   private:
    Switchboard& board_;
    NodeId id_;
  };

  void Connect(NodeId id, Replica* replica) {
    MutexLock lock(mutex_);
    replicas_[id] = replica;
  }

 private:
  void Pass(NodeId from, const PeerMessage& message) {
    MutexLock lock(mutex_);
    const auto found = replicas_.find(message.to);
    if (found != replicas_.end() && found->second != nullptr) {
      found->second->Receive(from, message.kind, message.bytes);
    }
  }

  Mutex mutex_;
  std::map<NodeId, Replica*> replicas_ FIRN_GUARDED_BY(mutex_);
};

class ReplicaTest : public testing::Test {
 protected:
  ~ReplicaTest() override {
    while (!running_.empty()) {
      Stop(running_.begin()->first);
    }
  }

  ReplicaSetup SetupOf(NodeId id) {
    ReplicaSetup setup;
    setup.node.durability = durability_;
    setup.node.boot_id = boot_id_;
    setup.node.environment = {.files = PosixFileSystem(),
                              .scheduler = schedulers_.emplace_back(MakeThreadScheduler()),
                              .seed = EntropySeed()};
    setup.node.directory = directory_ / ("node" + std::to_string(id.value));
    setup.node.engine.memtable_bytes = std::size_t{1} << 20;
    setup.node.engine.memory_budget_bytes = std::size_t{16} << 20;
    setup.peers = &lines_.try_emplace(id, board_, id).first->second;
    setup.tick = std::chrono::milliseconds(10);
    return setup;
  }

  void Create(NodeId id, const Membership& membership) {
    ReplicaState initial;
    initial.index = {1};
    initial.term = {1};
    initial.membership = membership;
    CreateNode(SetupOf(id).node, {.cluster = 7, .node = id, .directory = EntropySeed()}, initial)
        .value();
  }
  Replica& Start(NodeId id) {
    running_[id] = Replica::Start(SetupOf(id)).value();
    board_.Connect(id, running_[id].get());
    return *running_[id];
  }
  void Stop(NodeId id) {
    board_.Connect(id, nullptr);
    running_.erase(id);
  }

  static CommandReply Put(Replica& replica, const std::string& key, const std::string& value) {
    std::string operations;
    EncodePut(operations, key, value);
    Command command;
    command.operations = operations;
    std::promise<CommandReply> reply;
    replica.Submit(command, false, [&reply](const CommandReply& came) { reply.set_value(came); });
    return reply.get_future().get();
  }
  // Tries each node until the leader applies the write.
  CommandReply PutSomewhere(const std::string& key, const std::string& value) {
    for (;;) {
      for (auto& [id, replica] : running_) {
        const CommandReply reply = Put(*replica, key, value);
        if (reply.status == CommandStatus::kDone) {
          return reply;
        }
      }
    }
  }
  static std::optional<std::string> ReadAt(Replica& replica, const std::string& key) {
    for (;;) {
      std::promise<CommandStatus> status;
      replica.Read([&status](CommandStatus came) { status.set_value(came); });
      if (status.get_future().get() == CommandStatus::kDone) {
        return replica.engine()->Get(key, {}).value().value;
      }
    }
  }

  // Restarts a node as if it had been killed, by restoring its unsynced markers.
  Result<std::unique_ptr<Replica>> StartKilled(NodeId id) {
    const NodeSetup setup = SetupOf(id).node;
    const auto marks = ReadUnsyncedMarks(*setup.environment.files, setup.directory).value();
    Stop(id);
    for (const std::string& mark : marks) {
      MarkUnsynced(*setup.environment.files, setup.directory, mark).value();
    }
    return Replica::Start(SetupOf(id));
  }

  Durability durability_ = Durability::kDisk;
  std::string boot_id_ = "first";
  TemporaryDirectory directory_;
  std::deque<std::shared_ptr<Scheduler>> schedulers_;
  Switchboard board_;
  std::map<NodeId, Switchboard::Line> lines_;
  std::map<NodeId, std::unique_ptr<Replica>> running_;
};

TEST_F(ReplicaTest, SingleNodeKeepsItsDataAcrossRestarts) {
  Create({1}, {.voters = {{1}}, .learners = {}});
  Start({1});
  for (int i = 0; i < 300; ++i) {
    EXPECT_EQ(PutSomewhere("key" + std::to_string(i), std::string(500, 'v')).status,
              CommandStatus::kDone);
  }
  Stop({1});
  EXPECT_EQ(ReadAt(Start({1}), "key299"), std::string(500, 'v'));
  EXPECT_EQ(ReadAt(*running_.at({1}), "key0"), std::string(500, 'v'));
}

TEST_F(ReplicaTest, ThreeNodesSurviveLeaderFailure) {
  const Membership membership{.voters = {{1}, {2}, {3}}, .learners = {}};
  for (const NodeId id : membership.voters) {
    Create(id, membership);
    Start(id);
  }
  EXPECT_EQ(PutSomewhere("a", "1").status, CommandStatus::kDone);
  for (auto& [id, replica] : running_) {
    EXPECT_EQ(ReadAt(*replica, "a"), "1") << id.value;
  }
  const NodeId leader = running_.at({1})->Status().raft.leader;
  ASSERT_NE(leader, NodeId{});
  Stop(leader);
  EXPECT_EQ(PutSomewhere("b", "2").status, CommandStatus::kDone);
  EXPECT_EQ(ReadAt(Start(leader), "b"), "2");
}

class ProcessDurabilityTest : public ReplicaTest {
 protected:
  ProcessDurabilityTest() { durability_ = Durability::kProcess; }
};

TEST_F(ProcessDurabilityTest, NodeRestartsAfterAProcessCrash) {
  Create({1}, {.voters = {{1}, {2}}, .learners = {}});
  Start({1});
  EXPECT_TRUE(StartKilled({1}).has_value());
}

TEST_F(ProcessDurabilityTest, VoterWithPeersIsInDoubtAfterAReboot) {
  Create({1}, {.voters = {{1}, {2}}, .learners = {}});
  Start({1});
  boot_id_ = "second";
  for (const Durability durability : {Durability::kProcess, Durability::kDisk}) {
    durability_ = durability;
    const auto started = StartKilled({1});
    ASSERT_TRUE(started.has_value());
    // The first start finds the marker, and the second the doubt that the first has stored.
    const bool is_first = durability == Durability::kProcess;
    EXPECT_NE((*started)->Status().doubt.find(is_first ? "the machine rebooted" : "were lost"),
              std::string::npos);
    EXPECT_EQ((*started)->Status().doubts.last_damage, (*started)->Status().doubt);
  }
}

TEST_F(ProcessDurabilityTest, SoleVoterStartsWithAWarningAfterAReboot) {
  Create({1}, {.voters = {{1}}, .learners = {}});
  Start({1});
  EXPECT_EQ(PutSomewhere("key", "value").status, CommandStatus::kDone);
  boot_id_ = "second";
  const auto started = StartKilled({1});
  ASSERT_TRUE(started.has_value()) << started.error().Describe();
  EXPECT_NE((*started)->notice(), "");
}

TEST_F(ProcessDurabilityTest, RebootIsSafeAfterACleanStop) {
  Create({1}, {.voters = {{1}, {2}}, .learners = {}});
  Start({1});
  Stop({1});
  boot_id_ = "second";
  EXPECT_EQ(Start({1}).notice(), "");
}

TEST_F(ProcessDurabilityTest, RequiresABootId) {
  boot_id_.clear();
  Create({1}, {.voters = {{1}}, .learners = {}});
  const auto started = Replica::Start(SetupOf({1}));
  ASSERT_FALSE(started.has_value());
  EXPECT_EQ(started.error().code, ErrorCode::kUnsupported);
}

TEST_F(ReplicaTest, AnswersAllRequestsDuringShutdown) {
  Create({1}, {.voters = {{1}}, .learners = {}});
  Replica& replica = Start({1});
  std::atomic<int> answered{0};
  std::string operations;
  EncodePut(operations, "k", "v");
  Command command;
  command.operations = operations;
  for (int i = 0; i < 200; ++i) {
    replica.Submit(command, false, [&](const CommandReply&) { ++answered; });
    replica.Read([&](CommandStatus) { ++answered; });
  }
  replica.RetryLater([&] { ++answered; });
  replica.Stop();
  EXPECT_EQ(answered.load(), 401);
  EXPECT_EQ(Put(replica, "k", "v").status, CommandStatus::kStopped);
  replica.RetryLater([&] { ++answered; });
  EXPECT_EQ(answered.load(), 402);
  EXPECT_TRUE(replica.engine()->Get("k", {}).has_value());
}

TEST_F(ReplicaTest, ANewLeaderTriggersRetriesBeforeTheNextTick) {
  const Membership membership{.voters = {{1}, {2}}, .learners = {}};
  Create({1}, membership);
  Create({2}, membership);
  ReplicaSetup never_ticks = SetupOf({1});
  never_ticks.tick = std::chrono::hours(1);
  Replica& follower = *(running_[{1}] = Replica::Start(std::move(never_ticks)).value());
  board_.Connect({1}, &follower);
  std::promise<NodeId> leader;
  follower.RetryLater([&] { leader.set_value(follower.Status().raft.leader); });
  Start({2});
  EXPECT_EQ(leader.get_future().get(), NodeId{2});
}

TEST_F(ReplicaTest, RetriesAtTheNextTickWithoutALeader) {
  Create({1}, {.voters = {{1}, {2}}, .learners = {}});
  std::promise<void> retried;
  Start({1}).RetryLater([&] { retried.set_value(); });
  retried.get_future().get();
  EXPECT_EQ(running_.at({1})->Status().raft.leader, NodeId{});
}

TEST_F(ReplicaTest, MembershipChangeIsVisibleBeforeItsReply) {
  Create({1}, {.voters = {{1}}, .learners = {}});
  Replica& replica = Start({1});
  PutSomewhere("a", "1");
  std::promise<std::size_t> members;
  MembershipRequest add{.node = {2}, .member = {}};
  add.member = {.directory = "new", .peer_address = "a:1", .client_address = "a:2"};
  replica.ChangeMembership(add, [&](const MembershipReply& reply) {
    EXPECT_EQ(reply.status, CommandStatus::kDone);
    members.set_value(replica.Status().members.size());
  });
  EXPECT_EQ(members.get_future().get(), 2U);
}

TEST_F(ReplicaTest, DirectoryCannotBeCreatedOrOpenedTwice) {
  const Membership membership{.voters = {{1}}, .learners = {}};
  EXPECT_EQ(Replica::Start(SetupOf({1})).error().code, ErrorCode::kNotFound);
  Create({1}, membership);
  EXPECT_EQ(CreateNode(SetupOf({1}).node, {}, {}).error().code, ErrorCode::kAlreadyExists);
  Start({1});
  EXPECT_EQ(Replica::Start(SetupOf({1})).error().code, ErrorCode::kBusy);
}

TEST_F(ReplicaTest, AStaleReadWaitsForARestartedMemberToCatchUpUnlessThereIsNoQuorum) {
  const auto read_stale = [](Replica& replica) {
    std::promise<CommandStatus> status;
    replica.ReadStale(0, [&status](CommandStatus given) { status.set_value(given); });
    return status.get_future().get();
  };
  const Membership membership{.voters = {{1}, {2}, {3}}, .learners = {}};
  for (const NodeId id : membership.voters) {
    Create(id, membership);
  }
  Replica& alone = Start({1});
  EXPECT_EQ(read_stale(alone), CommandStatus::kDone);
  EXPECT_TRUE(alone.Status().is_catching_up);

  Start({2});
  PutSomewhere("key", "value");
  ReplicaSetup patient = SetupOf({3});
  patient.driver.election_ticks = 500;  // Time to find the leader on a slow machine.
  Replica& late = *(running_[{3}] = Replica::Start(std::move(patient)).value());
  board_.Connect({3}, &late);
  EXPECT_EQ(read_stale(late), CommandStatus::kDone);
  EXPECT_EQ(late.engine()->Get("key", {}).value().value, "value");
}

}  // namespace
}  // namespace firn::replica_test
