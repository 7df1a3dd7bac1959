// SPDX-License-Identifier: Apache-2.0
//
// A member that gets a state snapshot must still notice that the disks have gone back.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "archive/restore/restore_planner.h"
#include "replica/archive/folder_store.h"
#include "replica/archived_cluster_testing.h"

namespace firn::archive_handover_test {

using namespace std::chrono_literals;

class ArchiveHandoverTest : public testing::Test {
 protected:
  static TestReplica& Prepare(ArchivedCluster& cluster) {
    cluster.RaiseLevel();
    cluster.Put("k", "shared");
    cluster.StepFor(2s);
    return cluster.follower();
  }
  // Returns the revision of the last write.
  static std::uint64_t WriteAndArchive(ArchivedCluster& cluster) {
    for (int write = 0; write < 5; ++write) {
      cluster.Put("k", "old");
    }
    const std::uint64_t revision = cluster.leader().machine().engine().LatestSequence().value;
    cluster.StepFor(2s);
    return revision;
  }

  // The seed makes a second cluster repeat the first. Its history becomes the abandoned one.
  std::uint64_t ArchiveAbandonedHistory() {
    ArchivedCluster twin(3);
    const TestReplica& same_member = Prepare(twin);
    const std::uint64_t revision = WriteAndArchive(twin);
    member_.Kill();
    cluster_.store(member_)->DropAll();
    cluster_.store(member_)->AddObjectsOf(*twin.store(same_member));
    cluster_.StepFor(5s);
    return revision;
  }

  void DamageStore() {
    member_.may_be_damaged = true;
    member_.disk()
        .Delete(JoinPath(StorePath(member_.setup(), kFirstStore), kSuperFileName))
        .value();
  }

  void InstallSnapshotDuringOutage() {
    cluster_.store(member_)->SetUnreachable(true);
    cluster_.Fill(200, 1'000, "new");
    cluster_.StepFor(1s);
    cluster_.leader().machine().engine().Flush().value();
    cluster_.StepFor(1s);
    member_.Start();
    ASSERT_TRUE(cluster_.world.StepUntil([this] { return member_.installs() == 1; }));
  }

  void EndOutage() {
    cluster_.store(member_)->SetUnreachable(false);
    cluster_.Put("k", "newest");
    cluster_.StepFor(20s);
    const ArchiveStatus status =
        member_.setup().archive->StatusOf(member_.machine().engine(), {}).health.status;
    ASSERT_FALSE(status.error) << status.error->context;
    ASSERT_TRUE(Restores({}));
  }

  bool Restores(const ExactMoment& moment) {
    ArchiveStore folder(
        OpenFolder(cluster_.store(member_), ArchivedCluster::FolderOf(member_).name()));
    return PlanRestore(folder, {.moment = moment}).has_value();
  }

  ArchivedCluster cluster_{3};
  TestReplica& member_ = Prepare(cluster_);
};

TEST_F(ArchiveHandoverTest, ARewindIsFoundAfterAKillRightAfterTheInstall) {
  const std::uint64_t abandoned = ArchiveAbandonedHistory();
  InstallSnapshotDuringOutage();
  member_.Kill();
  member_.Start();
  EndOutage();
  EXPECT_FALSE(Restores({.sequence = abandoned}));
}

TEST_F(ArchiveHandoverTest, AKillRightAfterTheInstallIsNoRewind) {
  const std::uint64_t earlier = WriteAndArchive(cluster_);
  member_.Kill();
  InstallSnapshotDuringOutage();
  member_.Kill();
  member_.Start();
  EndOutage();
  EXPECT_TRUE(Restores({.sequence = earlier}));
}

TEST_F(ArchiveHandoverTest, ARewindIsFoundIfTheCopyOfTheStoreIsDamaged) {
  const std::uint64_t abandoned = ArchiveAbandonedHistory();
  DamageStore();
  InstallSnapshotDuringOutage();
  EndOutage();
  EXPECT_FALSE(Restores({.sequence = abandoned}));
}

TEST_F(ArchiveHandoverTest, ARewindIsFoundAfterAKillRightAfterTheRepairOfADamagedCopy) {
  const std::uint64_t abandoned = ArchiveAbandonedHistory();
  DamageStore();
  InstallSnapshotDuringOutage();
  member_.Kill();
  member_.Start();
  EndOutage();
  EXPECT_FALSE(Restores({.sequence = abandoned}));
}

}  // namespace firn::archive_handover_test
