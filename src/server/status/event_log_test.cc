// SPDX-License-Identifier: Apache-2.0
#include "server/status/event_log.h"

#include <gtest/gtest.h>

#include "server/status/report_testing.h"

namespace firn::server::event_log_test {
namespace {

class EventLogTest : public testing::Test {
 protected:
  // Returns the new events, after checking that a second report adds none.
  std::string Note() {
    const std::size_t before = log_.events().size();
    Observe();
    std::string texts;
    for (std::size_t i = before; i < log_.events().size(); ++i) {
      texts += (texts.empty() ? "" : "; ") + log_.events()[i].text;
    }
    const std::size_t after = log_.events().size();
    Observe();
    EXPECT_EQ(log_.events().size(), after);
    return texts;
  }

  void Observe() {
    log_.NoteConditions(detector_.NoteReport(report_));
    log_.NoteConditions(detector_.NoteStatus(report_.replica));
    log_.Note(report_);
  }

  ManualClock clock_;
  ConditionDetector detector_{clock_};
  EventLog log_;
  NodeReport report_ = ReportOfALeader();
};

TEST_F(EventLogTest, RecordsElectionsAndMembers) {
  report_.activity.recent.ended_at = std::chrono::milliseconds(77);
  EXPECT_EQ(Note(), "this node started with release 0.1.0; node 1 leads in term 3");
  EXPECT_EQ(log_.events().back().unix_time.count(), 77);
  report_.activity.members[{2}] = Replication::kUnreachable;
  report_.replica.raft.leader = {};
  EXPECT_EQ(Note(), "node 2 stopped responding; this node lost its leader");
  report_.activity.members[{2}] = Replication::kSnapshot;
  report_.replica.raft.leader = {1};
  report_.replica.raft.hard.term = {4};
  EXPECT_EQ(Note(), "node 2 is back; node 2 is receiving a snapshot; node 1 leads in term 4");
  report_.activity.members[{2}] = Replication::kUnreachable;
  report_.replica.members[1].is_learner = false;
  EXPECT_EQ(Note(), "node 2 became a voter; node 2 stopped responding");
  report_.activity.members.clear();
  report_.replica.members.pop_back();
  EXPECT_EQ(Note(), "node 2 was removed");
}

TEST_F(EventLogTest, RecordsWhatHappensToTheStore) {
  Note();
  report_.alarms = {{.member = 1}, {.member = 2}};
  EXPECT_EQ(Note(), "the NOSPACE alarm was raised");
  report_.alarms.clear();
  report_.replica.store_damage = "L0_001.sst: missing";
  EXPECT_EQ(Note(), "the NOSPACE alarm was cleared; the store is damaged: L0_001.sst: missing");
  report_.replica.store_damage.clear();
  report_.store = this;
  EXPECT_EQ(Note(), "the repair has finished; this node installed a snapshot");
  report_.activity.recent.stalls[1] = std::chrono::seconds(1);
  EXPECT_EQ(Note(), "writes began to stall behind flushes or compactions");
  report_.activity.recent.stalls = {};
  report_.cluster_level = 2;
  EXPECT_EQ(Note(), "write stalls have ended; the cluster level rose to 2");
}

TEST_F(EventLogTest, SeesTheSameDiskAndRepairsAsTheLog) {
  Note();
  report_.replica.needs_space = true;
  EXPECT_EQ(Note(), "the disk is full");
  report_.replica.needs_space = false;
  EXPECT_EQ(Note(), "");
  clock_.Advance(ConditionDetector::kDiskRecoveryDelay);
  EXPECT_EQ(Note(), "the disk has space again");
  report_.replica.store_repairs = {.count = 1, .last_damage = "L0_006.sst"};
  EXPECT_EQ(Note(), "the store is damaged: L0_006.sst; the repair has finished");
}

TEST_F(EventLogTest, RecordsAnIntermittentWriteObstacleOnceAndThenItsEnd) {
  Note();
  for (int round = 0; round < 10; ++round) {
    report_.replica.write_obstacle = WriteObstacle::kStuckLeader;
    EXPECT_EQ(Note(), round == 0 ? "writes cannot commit: the leader cannot complete writes" : "");
    report_.replica.write_obstacle = WriteObstacle::kNone;
    clock_.Advance(std::chrono::seconds(1));
    EXPECT_EQ(Note(), "");
  }
  clock_.Advance(ConditionDetector::kWriteRecoveryDelay);
  EXPECT_EQ(Note(), "writes can commit again");
}

TEST_F(EventLogTest, KeepsOnlyTheLatestEvents) {
  for (std::uint64_t term = 1; term <= 10 * EventLog::kEventsMax; ++term) {
    report_.replica.raft.hard.term = {term};
    Observe();
  }
  EXPECT_EQ(log_.events().size(), EventLog::kEventsMax);
  EXPECT_EQ(log_.events().back().text, "node 1 leads in term 1000");
}

}  // namespace
}  // namespace firn::server::event_log_test
