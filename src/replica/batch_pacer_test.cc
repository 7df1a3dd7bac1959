// SPDX-License-Identifier: Apache-2.0
//
// The decision and its inputs, and then the round trips of whole clusters in virtual time.
#include "replica/batch_pacer.h"

#include <gtest/gtest.h>

#include <array>
#include <map>

#include "golden/golden.h"
#include "replica/elected_cluster_testing.h"

namespace firn::batch_pacer_test {
namespace {

using namespace std::chrono_literals;

std::string Describe(const BatchDecision& decision) {
  constexpr std::array kReasons = {
      "nothing in flight",  "full",    "large", "overlaps", "short round trip", "busy members",
      "too many in flight", "too soon"};
  return std::string(decision.starts() ? "starts" : "waits") +
         (decision.delay > 0ns ? " " + std::to_string(decision.delay / 1us) : "") + ": " +
         kReasons.at(static_cast<std::size_t>(decision.reason)) + "\n";
}

TEST(BatchDecisions, MatchGoldenFile) {
  golden::RunFile("src/replica/testdata/batch_decisions.golden", [](const golden::Command& line) {
    const std::map<std::string, BatchSize> sizes = {
        {"", BatchSize::kSmall}, {"large", BatchSize::kLarge}, {"full", BatchSize::kFull}};
    const BatchSize size = sizes.at(line.Get("size"));
    const auto time = [&line](const char* name) { return std::stoi(line.Get(name)) * 1us; };
    return Describe(DecideBatch({.in_flight = std::stoul(line.Get("in_flight")),
                                 .size = size,
                                 .round_trip = time("round_trip"),
                                 .usual_latency = time("usual"),
                                 .since_last_start = time("since")}));
  });
}

class BatchPacerTest : public testing::Test {
 protected:
  void RunRounds(int count, std::chrono::nanoseconds latency) {
    for (int i = 0; i < count; ++i) {
      const std::chrono::nanoseconds start = pacer_.NoteStart();
      clock_.Advance(latency);
      meter_.AddSample(pacer_.NoteEnd(start));
    }
  }
  bool Overlaps() { return pacer_.IsBatchDue(1, BatchSize::kSmall); }

  ManualClock clock_;
  RoundTripMeter meter_{clock_};
  BatchPacer pacer_{clock_, meter_};
};

TEST_F(BatchPacerTest, TakesASaturatedCpuForNoDistance) {
  for (const std::chrono::nanoseconds luckiest : {60us, 800us}) {
    for (int second = 0; second < 10; ++second) {
      RunRounds(1, luckiest);
      RunRounds(200, 5ms);
      EXPECT_FALSE(Overlaps());
    }
  }
}

TEST_F(BatchPacerTest, FollowsTheNetworkInBothDirections) {
  RunRounds(100, 60us);
  RunRounds(2 * RoundTripMeter::kWindow / 2ms, 2ms);
  EXPECT_TRUE(Overlaps());
  RunRounds(1, 60us);
  EXPECT_FALSE(Overlaps());
}

TEST_F(BatchPacerTest, OverlapsAgainSoonAfterAStall) {
  RunRounds(100, 2ms);
  RunRounds(1, 500ms);
  EXPECT_FALSE(Overlaps());
  RunRounds(30, 2ms);
  EXPECT_TRUE(Overlaps());
}

// A deadline that stayed in the past would keep the driver spinning.
TEST_F(BatchPacerTest, AsksOnceForATurnWhenABatchIsTooSoon) {
  RunRounds(1, 8ms);
  pacer_.NoteStart();
  EXPECT_FALSE(Overlaps());
  EXPECT_EQ(pacer_.TakeDeadline(), clock_.Now() + 1ms);
  EXPECT_EQ(pacer_.TakeDeadline(), std::chrono::nanoseconds::max());
  clock_.Advance(1ms);
  EXPECT_TRUE(Overlaps());
}

// Times are in steps of the cluster.
class DistantCluster : public testing::Test, public ElectedCluster {
 protected:
  static constexpr std::uint64_t kRoundTrip = 32;
  // What a request may wait for its batch. One step is lost to rounding.
  static constexpr std::uint64_t kWaitMax = kRoundTrip / kOverlappingBatchesMax + 1;

  explicit DistantCluster(std::uint64_t voters = 3) : ElectedCluster(voters) {
    world.tasks_per_step = 100;
    MoveApart();
  }
  // The replies to pending requests use this object.
  ~DistantCluster() override {
    for (TestReplica* host : world.hosts()) {
      host->Stop();
    }
  }

  void MoveApart() {
    world.fault_rates.latency = kRoundTrip / 2 - 1;
    for (const std::uint64_t end = world.now() + 3 * RoundTripMeter::kWindow / kStep;
         world.now() < end;) {
      for (TestReplica* host : world.hosts()) {
        Read(*host);
      }
      world.Steps(kRoundTrip);
    }
    world.Steps(kRoundTrip);
  }
  TestReplica& follower() { return world.node(leader().id().value % world.size() + 1); }

  void Read(TestReplica& node) {
    node.driver().Read([this, &node, began = world.now(), due = written_](CommandStatus status) {
      if (status == CommandStatus::kDone) {
        ++reads_;
        slowest_read_ = std::max(slowest_read_, world.now() - began);
        EXPECT_GE(node.inspect().applied().value, due.value) << "a read missed an earlier write";
      }
    });
    world.Turn(node);
  }
  void Write(TestReplica& node) {
    const auto reply = [this, began = world.now()](const CommandReply& given) {
      if (given.status == CommandStatus::kDone) {
        written_ = std::max(written_, LogIndex{given.outcome.revision >> kOrdinalBits});
        slowest_write_ = std::max(slowest_write_, world.now() - began);
      }
    };
    node.Submit({.operations = put_}, false, reply);
    world.Turn(node);
  }
  // Calls `send` every few steps, and waits for the replies.
  void Repeat(int count, int interval, const std::function<void()>& send) {
    slowest_read_ = slowest_write_ = 0;
    for (int i = 0; i < count; ++i) {
      send();
      world.Steps(interval);
    }
    world.Steps(4 * kRoundTrip);
  }
  void ReadEverywhere() {
    for (TestReplica* host : world.hosts()) {
      Read(*host);
    }
  }
  void WriteAndReadEverywhere() {
    if (TestReplica* leads = world.Leader()) {
      Write(*leads);
    }
    ReadEverywhere();
  }
  // The old leader stays ignorant of its successor for a while.
  void CheckReadsAmongFaults() {
    const auto send = [this] { WriteAndReadEverywhere(); };
    Repeat(60, 2, send);
    world.fault_rates.loss = world.fault_rates.duplication = 10;
    world.fault_rates.delay_max = 4;
    Repeat(60, 2, send);
    const NodeId old_leader = leader().id();
    world.isolated = {old_leader};
    Repeat(200, 3, send);
    EXPECT_NE(leader().id(), old_leader);
    world.isolated = {};
    world.Steps(4 * kRoundTrip);
    const LogIndex written_before = written_;
    reads_ = 0;
    Repeat(60, 2, send);
    world.Steps(8 * kRoundTrip);
    EXPECT_GT(written_.value, written_before.value);
    EXPECT_EQ(reads_, 60 * world.size());
  }

  const std::string put_ = [] {
    std::string operations;
    EncodePut(operations, "key", "value");
    return operations;
  }();
  LogIndex written_;  // The last entry that a client knows of.
  std::uint64_t reads_ = 0;
  std::uint64_t slowest_read_ = 0;
  std::uint64_t slowest_write_ = 0;
};

TEST_F(DistantCluster, AReadTakesOneRoundTripBesideOthersOnAnyMember) {
  for (const int interval : {1, 3, 7, 20}) {
    reads_ = 0;
    Repeat(80, interval, [this] { ReadEverywhere(); });
    EXPECT_EQ(reads_, 80 * 3U);
    EXPECT_GE(slowest_read_, kRoundTrip);
    EXPECT_LE(slowest_read_, kRoundTrip + kWaitMax) << interval;
  }
}

TEST_F(DistantCluster, AReadAfterABurstTakesOneRoundTrip) {
  Repeat(2, kRoundTrip / 4, [this] {
    for (int i = 0; i < 100; ++i) {
      Read(leader());
    }
  });
  EXPECT_LE(slowest_read_, kRoundTrip + kWaitMax);
}

// No read is needed to find out that the round trip is long.
TEST_F(DistantCluster, AWriteTakesOneRoundTripBesideOthers) {
  TestReplica& restarted = follower();
  restarted.Start();
  world.Steps(4 * kRoundTrip);
  leader().driver().TransferLeadership(restarted.id());
  ASSERT_TRUE(world.StepUntil([&] { return world.Leader() == &restarted; }));
  world.Steps(4 * kRoundTrip);
  Repeat(1, 1, [this] { Write(leader()); });
  const std::uint64_t alone = slowest_write_;
  EXPECT_GE(alone, kRoundTrip);
  for (const int interval : {1, 3, 7}) {
    const LogIndex before = written_;
    Repeat(160, interval, [this] { Write(leader()); });
    EXPECT_LE(slowest_write_, alone + kWaitMax + 1) << interval;
    EXPECT_LE(written_.value - before.value, 160U * static_cast<unsigned>(interval) / 4 + 4);
  }
}

TEST_F(DistantCluster, AWriteAfterABurstTakesOneRoundTrip) {
  Repeat(1, 1, [this] { Write(leader()); });
  const std::uint64_t alone = slowest_write_;
  Repeat(2, kRoundTrip / 4, [this] {
    for (int i = 0; i < 300; ++i) {
      Write(leader());
    }
  });
  EXPECT_LE(slowest_write_, alone + kWaitMax);
}

TEST_F(DistantCluster, GroupsStayLargeWhileTheDisksAreSlowerThanTheNetwork) {
  world.fault_rates.latency = 0;
  for (TestReplica* host : world.hosts()) {
    host->sync_ms = 100;
  }
  const auto send = [this] { Write(leader()); };
  Repeat(200, 1, send);
  const LogIndex before = written_;
  Repeat(200, 1, send);
  EXPECT_LE(written_.value - before.value, 200U / 8);
}

TEST_F(DistantCluster, ALaterRoundMakesUpForALostOne) {
  TestReplica& node = follower();
  Repeat(1, 1, [&] {
    Read(node);
    world.DropMessagesFrom(node.host());
    world.Steps(kWaitMax);
    Read(node);
  });
  EXPECT_EQ(slowest_read_, kRoundTrip + kWaitMax);
}

TEST_F(DistantCluster, ReadsSeeEarlierWritesAmongFaults) { CheckReadsAmongFaults(); }

TEST_F(DistantCluster, ReadsSeeEarlierWritesAmongFaultsWithLeases) {
  for (TestReplica* host : world.hosts()) {
    // A lease lasts for little more than a round trip, so rounds and leases alternate.
    host->configure = [](ReplicaSetup& setup) { setup.driver.leader_lease = 400ms; };
    host->Start();
  }
  leader();
  MoveApart();
  CheckReadsAmongFaults();
}

class DistantClusterOfFive : public DistantCluster {
 protected:
  DistantClusterOfFive() : DistantCluster(5) {}
};

// The leader must ask a third member before it answers a follower.
TEST_F(DistantClusterOfFive, AReadTakesNoLongerBesideOthers) {
  world.fault_rates.latency = kRoundTrip / 4 - 1;
  const auto send = [this] { ReadEverywhere(); };
  Repeat(20, kRoundTrip, send);
  Repeat(80, 1, send);
  EXPECT_GE(slowest_read_, kRoundTrip);
  EXPECT_LE(slowest_read_, kRoundTrip + kWaitMax);
}

}  // namespace
}  // namespace firn::batch_pacer_test
