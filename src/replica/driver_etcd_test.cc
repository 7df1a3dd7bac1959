// SPDX-License-Identifier: Apache-2.0
// Large etcd deletes and etcd leases in a simulated cluster.
#include <gtest/gtest.h>

#include "replica/client_testing.h"
#include "replica/state/historical_reader.h"

namespace firn::driver_etcd_test {
namespace {

// Each has three rows, so deleting them takes the revisions of more than two entries.
constexpr std::uint64_t kManyKeys = 45'000;
constexpr std::uint64_t kLease = 7;
constexpr etcd::Delete kDeleteAll{.keys = {.key = "key", .end = "kez"}};

class EtcdDriverTest : public testing::Test {
 protected:
  TestReplica& leader() { return ElectLeader(cluster_); }
  TestReplica& follower() { return cluster_.node(leader().id().value % 2 + 1); }
  const ReplicaState& state() { return leader().machine().state(); }

  etcd::TxnResult Apply(const etcd::Command& command) {
    return ExecuteEtcd(cluster_, leader(), command);
  }
  // Does not wait for the reply.
  void Submit(const etcd::Command& command) {
    const auto bytes = std::make_shared<const std::string>(etcd::Encode(command));
    leader().Submit({.kind = Command::Kind::kEtcd, .operations = *bytes}, false,
                    [bytes](const CommandReply&) {});
  }
  void PutLeasedKeys(std::uint64_t count) {
    Apply(etcd::Grant{.lease = kLease, .seconds = 3'600});
    const std::string value(etcd::kInlineValueBytesMax + 1, 'v');
    for (std::uint64_t next = 0; next < count;) {
      std::deque<std::string> keys;
      etcd::Txn txn;
      while (keys.size() < count / 5) {
        keys.push_back("key" + std::to_string(count * 10 + next++));
        txn.success.push_back({etcd::Put{.key = keys.back(), .value = value, .lease = kLease}});
      }
      ASSERT_EQ(Apply(txn).error, etcd::TxnError::kNone);
    }
  }
  std::size_t LeaseCount() { return leader().machine().lessor().size(); }
  // Grants leases that end together and writes until they are gone. Returns the most entries that
  // were applied during one write.
  std::uint64_t WriteWhileLeasesExpire(std::uint64_t count) {
    for (std::uint64_t lease = 1; lease <= count; ++lease) {
      Submit(etcd::Grant{.lease = lease, .seconds = 1});
    }
    EXPECT_TRUE(cluster_.StepUntil([&] { return LeaseCount() == count; }));
    std::uint64_t most = 0;
    for (std::uint64_t writes = 0; LeaseCount() > 0 && writes < 2 * count; ++writes) {
      const std::uint64_t before = state().index.value;
      Apply(TxnWith({etcd::Put{.key = "key"}}));
      most = std::max(most, state().index.value - before);
    }
    EXPECT_EQ(LeaseCount(), 0u);
    return most;
  }
  bool HasKeys() {
    return OpenRows(leader().machine().engine(), etcd::KeyRowsOf(kDeleteAll.keys))->valid();
  }

  TestCluster cluster_{2, 1};
  Client client_;
};

TEST_F(EtcdDriverTest, DeletesALargeRangeInOneRevision) {
  PutLeasedKeys(kManyKeys);
  const std::uint64_t before = state().etcd.revision;
  const etcd::TxnResult result = ExecuteEtcd(cluster_, follower(), TxnWith({kDeleteAll}));
  ASSERT_EQ(result.error, etcd::TxnError::kNone);
  EXPECT_EQ(result.operations.at(0).deleted, kManyKeys);
  EXPECT_EQ(result.revision, before + 1);
  EXPECT_FALSE(HasKeys());

  // Revisions keep growing, also on a member that restarts while they are ahead of the index.
  follower().machine().engine().Flush().value();
  follower().Kill();
  follower().Start();
  EXPECT_GT(follower().machine().state().revision_floor, state().etcd.sequence);
  std::string put;
  EncodePut(put, "own", "value");
  std::uint64_t last = state().etcd.sequence;
  for (int i = 0; i < 3; ++i) {
    const std::uint64_t revision = Execute(cluster_, leader(), {.operations = put}).revision;
    EXPECT_GT(revision, std::exchange(last, revision));
  }
  EXPECT_EQ(last, state().index.value << kOrdinalBits);
  EXPECT_TRUE(cluster_.StepUntil([&] { return follower().driver().applied() == state().index; }));
}

TEST_F(EtcdDriverTest, RevokesALargeLeaseInOneRevision) {
  PutLeasedKeys(kManyKeys / 2);
  const std::uint64_t before = state().etcd.revision;
  EXPECT_EQ(Apply(etcd::Revoke{.lease = kLease}).error, etcd::TxnError::kNone);
  EXPECT_EQ(state().etcd.revision, before + 1);
  EXPECT_FALSE(HasKeys());
}

TEST_F(EtcdDriverTest, AppliesAPutThatSharesItsEntryWithALargeWrite) {
  client_.Put(leader(), "large", std::string(150'000, 'v'));
  EXPECT_EQ(Apply(TxnWith({etcd::Put{.key = "key"}})).error, etcd::TxnError::kNone);
}

TEST_F(EtcdDriverTest, CountsATtlFromTheGrantOrRenewalNotThePreviousTick) {
  // The request arrives 900 ms into the interval that the next tick reports.
  const auto submit_before_tick = [this](const etcd::Command& command) {
    leader().scheduler().Advance(std::chrono::milliseconds(900));
    Execute(cluster_, leader(),
            {.kind = Command::Kind::kEtcd, .operations = etcd::Encode(command)});
    leader().driver().Tick(900).value();
  };
  const auto expect_two_seconds = [this] {
    cluster_.Steps(199);
    EXPECT_EQ(LeaseCount(), 1u);
    EXPECT_TRUE(cluster_.StepUntil([this] { return LeaseCount() == 0; }, 20));
  };
  for (int phase = 0; phase < 5; ++phase) {
    cluster_.Steps(phase);
    submit_before_tick(etcd::Grant{.lease = kLease, .seconds = 2});
    expect_two_seconds();
    Apply(etcd::Grant{.lease = kLease, .seconds = 2});
    cluster_.Steps(phase);
    submit_before_tick(etcd::AskLease{.lease = kLease, .renews = true});
    expect_two_seconds();
  }
}

TEST_F(EtcdDriverTest, ALeaderThatStopsAnswersAForwardedRenewal) {
  Apply(etcd::Grant{.lease = kLease, .seconds = 3'600});
  const std::string renewal = etcd::Encode(etcd::AskLease{.lease = kLease, .renews = true});
  TestReplica& stopping = leader();
  TestReplica& asking = follower();
  std::optional<CommandStatus> status;
  asking.Submit({.kind = Command::Kind::kEtcd, .operations = renewal}, true,
                [&status](const CommandReply& reply) { status = reply.status; });
  cluster_.Step();  // The leader now confirms its leadership.
  stopping.Stop();
  ASSERT_TRUE(cluster_.StepUntil([&] { return status.has_value(); }, 10));
  EXPECT_NE(status, CommandStatus::kDone);
}

TEST_F(EtcdDriverTest, WritersDoNotQueueBehindExpiringLeases) {
  EXPECT_LE(WriteWhileLeasesExpire(3'000), 2u);
  EXPECT_LT(state().index.value, 150u) << "revocations share entries";
}

TEST_F(EtcdDriverTest, AnExpiryDoesNotEndANewLeaseWithTheSameId) {
  Apply(etcd::Grant{.lease = kLease, .seconds = 1});
  follower().disk_is_stuck = true;
  Submit(etcd::Revoke{.lease = kLease});
  Submit(etcd::Grant{.lease = kLease, .seconds = 3'600});
  leader().scheduler().Advance(std::chrono::seconds(1));
  cluster_.Steps(10);
  follower().disk_is_stuck = false;
  cluster_.Steps(50);
  EXPECT_EQ(LeaseCount(), 1u);
}

class LeaseAcrossLeaders : public EtcdDriverTest {
 protected:
  void Grant() { Apply(etcd::Grant{.lease = kLease, .seconds = 4}); }
  void HandOver() {
    TestReplica& next = follower();
    leader().driver().TransferLeadership(next.id());
    ASSERT_TRUE(cluster_.StepUntil([&] { return cluster_.Leader() == &next; }));
  }
  etcd::LeaseAnswer Ask(bool renews) {
    const std::string question = etcd::Encode(etcd::AskLease{.lease = kLease, .renews = renews});
    const Outcome outcome =
        Execute(cluster_, leader(), {.kind = Command::Kind::kEtcd, .operations = question});
    return etcd::DecodeLeaseAnswer(outcome.details).value();
  }
  // Returns how many terms of half a second the lease lasts, up to 20.
  int CountTerms(const std::function<void()>& change_leader) {
    int terms = 0;
    for (; terms < 20 && LeaseCount() > 0; ++terms) {
      change_leader();
      cluster_.Steps(50);
    }
    return terms;
  }
};

TEST_F(LeaseAcrossLeaders, EndsThoughEveryTermIsShort) {
  Grant();
  const int terms = CountTerms([this] { HandOver(); });
  EXPECT_TRUE(terms >= 8 && terms <= 12) << terms;
}

TEST_F(LeaseAcrossLeaders, EndsThoughAllMembersKeepRestartingAndOutagesDoNotCount) {
  Grant();
  const int terms = CountTerms([this] {
    for (std::uint64_t id = 1; id <= 2; ++id) {
      cluster_.node(id).machine().engine().Flush().value();
      cluster_.node(id).Kill();
      cluster_.Steps(id == 2 ? 200 : 0);
      cluster_.node(id).Start();
    }
    leader();
  });
  EXPECT_TRUE(terms >= 8 && terms <= 14) << terms;
}

TEST_F(LeaseAcrossLeaders, GetsItsFullTimeAfterARenewalWhichIsLoggedOnce) {
  Grant();
  HandOver();
  cluster_.Steps(300);
  ASSERT_TRUE(Ask(true).exists);
  cluster_.Steps(10);
  const LogIndex logged = state().index;
  cluster_.Steps(300);
  ASSERT_TRUE(Ask(true).exists);
  EXPECT_EQ(state().index, logged);
  HandOver();
  cluster_.Steps(390);
  EXPECT_EQ(LeaseCount(), 1u);
}

TEST_F(LeaseAcrossLeaders, KeepsARenewalThatIsOnlyInTheTables) {
  Grant();
  HandOver();
  cluster_.Steps(300);
  ASSERT_TRUE(Ask(true).exists);
  cluster_.Steps(20);
  TestReplica& next = follower();
  next.machine().FlushSoon().value();
  next.machine().engine().Flush().value();
  next.Kill();
  next.Start();
  cluster_.Steps(20);
  HandOver();
  EXPECT_GE(Ask(false).remaining_seconds, 3u);
}

TEST_F(LeaseAcrossLeaders, IsNotRevokedByALeaderThatHasYetToApplyItsRenewal) {
  Grant();
  HandOver();
  cluster_.Steps(370);
  follower().apply_idle = 100;
  ASSERT_TRUE(Ask(true).exists);
  HandOver();
  cluster_.Steps(150);
  leader().apply_idle = 0;
  EXPECT_GE(Ask(false).remaining_seconds, 3u);
}

}  // namespace
}  // namespace firn::driver_etcd_test
