// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>

#include "archive/restore/restore.h"
#include "replica/archive/folder_store.h"
#include "replica/archived_cluster_testing.h"

namespace firn::entry_clock_test {

using namespace std::chrono_literals;

class EntryClockTest : public testing::Test, public ArchivedCluster {
 protected:
  EntryClockTest() : ArchivedCluster(3) {}

  // Returns a time at which "k" had the value.
  UnixTime Set(const std::string& value) {
    EXPECT_EQ(Put("k", value).status, CommandStatus::kDone);
    StepFor(500ms);
    const UnixTime time = leader().scheduler().clock().UnixNow();
    StepFor(500ms);
    return time;
  }
  std::string Restored(const TestReplica& node, UnixTime time) {
    NodeSetup copy;
    copy.environment = {.files = std::make_shared<MemoryFileSystem>(),
                        .scheduler = std::make_shared<SteppedScheduler>(1)};
    copy.directory = kNodeDirectory;
    copy.environment.files->CreateDirectory(copy.directory).value();
    const ArchiveSetup archive{.options = {.store = OpenFolder(store(node), FolderOf(node).name())},
                               .scheduler = copy.environment.scheduler};
    const auto restored =
        RestoreFromArchive(StoreEnvironment(copy), archive, StorePath(copy, kFirstStore),
                           {.moment = {.time = ClockTick::Of(time)}}, RestoredTables::kDownloaded);
    if (!restored) {
      return restored.error().code == ErrorCode::kNotFound ? "refused" : restored.error().context;
    }
    return OpenStore(copy, kFirstStore).value()->engine().Get("k", {})->value.value_or("absent");
  }
  static Stamp StampAt(const TestReplica& node) { return node.inspect().replica_state().stamp; }
};

TEST_F(EntryClockTest, AMemberThatWasAwayArchivesTheLeadersTimes) {
  RaiseLevel();
  TestReplica& away = follower();
  const UnixTime before = Set("before");
  away.machine().engine().Flush().value();
  away.Stop();
  const UnixTime meanwhile = Set("meanwhile");
  Set("after");
  away.Start();
  away.scheduler().SetWallClockError(1h);
  StepFor(5s);
  EXPECT_EQ(StampAt(away), StampAt(leader()));
  EXPECT_EQ(Restored(away, before), "before");
  EXPECT_EQ(Restored(away, meanwhile), "meanwhile");
}

TEST_F(EntryClockTest, AnIdleMemberMarksTimeUnlessItIsCutOff) {
  RaiseLevel();
  TestReplica& cut_off = follower();
  const UnixTime idle = Set("v");
  world.isolated = {cut_off.host()};
  StepFor(2s);
  EXPECT_EQ(Restored(follower(1), idle), "refused");
  StepFor(10s);
  EXPECT_EQ(Restored(follower(1), idle), "v");
  EXPECT_EQ(follower(1).replica().Status().behind_for, 0s);
  EXPECT_EQ(Restored(cut_off, idle), "refused");
  EXPECT_GE(cut_off.replica().Status().behind_for, 12s);

  cut_off.machine().engine().Flush().value();
  cut_off.Start();
  EXPECT_GE(cut_off.replica().Status().behind_for, 12s);
  world.isolated.clear();
  StepFor(5s);
  EXPECT_EQ(cut_off.replica().Status().behind_for, 0s);
  EXPECT_EQ(Restored(cut_off, idle), "v");
}

TEST_F(EntryClockTest, AMemberLagsAfterAStartUntilItHasMarkedTheTime) {
  RaiseLevel();
  Set("v");
  TestReplica& node = follower();
  const Stamp before = StampAt(node);
  node.Stop();
  node.Start();
  for (int step = 0; step < 300 && (step < 20 || StampAt(node) <= before); ++step) {
    ASSERT_TRUE(StampAt(node) > before || node.replica().Status().behind_for > 0s) << step;
    world.Step();
  }
  const Stamp marked = StampAt(node);
  EXPECT_GT(marked, before);
  StepFor(2s);
  EXPECT_EQ(node.replica().Status().behind_for, 0s);
  EXPECT_EQ(StampAt(node), marked);
}

TEST_F(EntryClockTest, EachStepOfTheTimeStartsOneEra) {
  RaiseLevel();
  EXPECT_EQ(StampAt(leader()).era, 1U);
  leader().scheduler().SetWallClockError(10min);
  Set("ahead");
  Set("still ahead");
  EXPECT_EQ(StampAt(follower()).era, 2U);
  leader().driver().TransferLeadership({});
  StepFor(1s);
  const UnixTime corrected = Set("corrected");
  Set("end");
  StepFor(2s);
  EXPECT_EQ(StampAt(follower()).era, 3U);
  EXPECT_EQ(Restored(follower(), corrected), "corrected");
}

TEST_F(EntryClockTest, AMemberDeletesHistoryOnlyByTimeThatHasPassed) {
  configure_archive = [](ArchiveSetup& archive) {
    archive.options.retention = 1h;
    archive.retention_choice = RetentionChoice::kChosen;
    archive.pace.collection_interval = 2s;
  };
  Restart();
  TestReplica& node = follower();
  const UnixTime first = Set("first");
  for (const bool reboots : {false, true, true, false}) {
    reboots ? node.Reboot() : node.Stop();
    node.StartProcess();
    node.scheduler().SetWallClockError(reboots ? 48h : 24h);
    node.OpenReplica().value();
    Set("later");
    StepFor(10s);
  }
  EXPECT_EQ(Restored(node, first), "first");
  EXPECT_EQ(store(node)->Objects(FolderOf(node).name() + "/FIRN-TIME-").size(), 1U);

  for (TestReplica* each : world.hosts()) {
    each->Stop();
    each->PassTime(2h);
  }
  Restart();
  StepFor(10s);
  EXPECT_EQ(Restored(node, first), "refused");
}

TEST(EntryClock, AnIdleClusterWithoutAnArchiveWritesNothing) {
  ElectedCluster cluster(1);
  Execute(cluster.world, cluster.leader(), {.operations = EncodeClusterLevel(kClusterLevel)});
  const LogIndex last = cluster.leader().inspect().applied();
  cluster.world.Steps(static_cast<int>(70s / kStep));
  EXPECT_EQ(cluster.leader().inspect().applied(), last);
}

}  // namespace firn::entry_clock_test
