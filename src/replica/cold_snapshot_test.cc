// SPDX-License-Identifier: Apache-2.0
//
// State snapshots from a member whose tables are cold.
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "db/directory/directory.h"
#include "replica/archived_cluster_testing.h"
#include "replica/damage_testing.h"

namespace firn::cold_snapshot_test {
namespace {

using namespace std::chrono_literals;

// The values stay in the tables. Checking references to blob files would read the tail too.
TEST(ColdSnapshot, ALeaderHealsTheTailOfAnOpenTableWhenItsSnapshotIsRejected) {
  ArchivedCluster cluster(3, 1);
  TestReplica& leader = cluster.leader();
  TestReplica& away = cluster.follower();
  away.Kill();
  cluster.Fill(500, 400, "new");
  cluster.StepFor(1s);
  leader.machine().engine().CompactRange({}).value();
  cluster.StepFor(3s);
  ASSERT_GT(leader.inspect().raft().log().FirstIndex(), away.durable_last().Next());
  ASSERT_TRUE(ValueAt(leader, "key0"));
  ASSERT_FALSE(FilesOf(leader, kTailFilePrefix).empty());
  for (const std::string& path : FilesOf(leader, kTailFilePrefix)) {
    FlipBit(leader, path, ContentOf(leader, path).size() - 100);
  }

  cluster.configure_archive = [](ArchiveSetup& archive) {
    archive.open_store = [](const std::string&) -> Result<std::shared_ptr<ObjectStore>> {
      return Error{ErrorCode::kUnsupported, "no loans"};
    };
  };
  away.Start();
  cluster.ExpectSame(away.id().value);
  ASSERT_EQ(away.warnings.size(), 2U) << "one snapshot is rejected";
  EXPECT_TRUE(away.warnings[0].starts_with("cannot borrow"));
  EXPECT_NE(away.warnings[1].find("is damaged"), std::string::npos);
  EXPECT_EQ(away.installs(), 1U);
  EXPECT_EQ(&cluster.leader(), &leader);
  EXPECT_FALSE(leader.inspect().store_damage());
}

}  // namespace
}  // namespace firn::cold_snapshot_test
