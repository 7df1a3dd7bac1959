// SPDX-License-Identifier: Apache-2.0
// A write that a crash or a power loss has interrupted is no damage, and damage does not pass for
// such a write. One member of three is down throughout, so an election needs the other two.
#include <gtest/gtest.h>

#include "replica/client_testing.h"
#include "replica/damage_testing.h"

namespace firn::interrupted_write_test {
namespace {

constexpr std::size_t kSector = 512;
constexpr std::size_t kMarker = wal::kRecordHeaderBytes;

class LastWrite : public testing::Test {
 protected:
  // Kills the leader, whose log ends with an entry that no other member has, and a marker.
  void WriteAlone(const std::string& value = std::string(5'000, 'v')) {
    cluster_.Steps(20);
    TestReplica& other = cluster_.node(node_.id().value % 3 + 1);
    cluster_.node(other.id().value % 3 + 1).Kill();
    other.Kill();
    path_ = FilesOf(node_, ".wal").back();
    begin_ = ContentOf(node_, path_).find_last_not_of('\0') + 1;
    client_.Put(node_, "key", value);
    cluster_.Steps(10);
    node_.Kill();
    end_ = ContentOf(node_, path_).find_last_not_of('\0') + 1 - kMarker;
    ASSERT_GT(end_, begin_ + value.size());
    other.Start();
  }
  void Fill(std::size_t begin, std::size_t end, char byte = 0) {
    node_.disk().SetContent(path_,
                            ContentOf(node_, path_).replace(begin, end - begin, end - begin, byte));
  }
  // Where the nth sector of the entry ends.
  std::size_t Boundary(std::size_t nth) const { return (begin_ / kSector + nth) * kSector; }
  void Reboot() {
    node_.disk().Delete(FilesOf(node_, "BOOT-").at(0)).value();
    node_.disk().SetContent("/node/raft/BOOT-earlier", "");
  }
  void RebootWithoutMarker() {
    Fill(end_, end_ + kMarker);
    Reboot();
  }
  std::string Restart() {
    node_.Start();
    const bool has_doubt = node_.driver().doubt() != nullptr;
    const auto has_leader = [this] { return cluster_.Leader() != nullptr; };
    EXPECT_FALSE(has_doubt && cluster_.StepUntil(has_leader, 150));
    if (!cluster_.StepUntil(has_leader, 600)) {
      return "abstains";
    }
    ExecuteEtcd(cluster_, *cluster_.Leader(), TxnWith({etcd::Put{.key = "after"}}));
    EXPECT_EQ(node_.driver().doubt(), nullptr);
    return has_doubt ? "waits" : "votes";
  }

  TestCluster cluster_{3, 5};
  TestReplica& node_ = ElectLeader(cluster_);
  Client client_;
  std::string path_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

TEST_F(LastWrite, CutShortByACrashNeedsNoDoubt) {
  WriteAlone();
  Fill(end_ - 16, end_ + kMarker);
  EXPECT_EQ(Restart(), "votes");
}

TEST_F(LastWrite, WithHalfAHeaderAfterACrashNeedsNoDoubt) {
  WriteAlone();
  Fill(begin_ + 16, begin_ + wal::kRecordHeaderBytes);
  Fill(end_, end_ + kMarker);
  EXPECT_EQ(Restart(), "votes");
}

TEST_F(LastWrite, CutShortByAPowerLossIsDroppedAfterAWait) {
  WriteAlone();
  Fill(Boundary(3), end_);
  RebootWithoutMarker();
  EXPECT_EQ(Restart(), "waits");
}

TEST_F(LastWrite, WithOneUnwrittenSectorIsDroppedAfterAWait) {
  WriteAlone();
  Fill(Boundary(3), Boundary(4));
  RebootWithoutMarker();
  EXPECT_EQ(Restart(), "waits");
}

TEST_F(LastWrite, WithAZeroedSectorAndAWitnessIsDamaged) {
  WriteAlone();
  Fill(Boundary(3), Boundary(4));
  Reboot();
  EXPECT_EQ(Restart(), "abstains");
}

TEST_F(LastWrite, WithZerosThatAreNoWholeSectorIsDamaged) {
  WriteAlone();
  Fill(Boundary(3) + 8, Boundary(5) - 8);
  RebootWithoutMarker();
  EXPECT_EQ(Restart(), "abstains");
}

TEST_F(LastWrite, WithAFlippedBitIsDamagedThoughItsValueIsZeros) {
  WriteAlone(std::string(5'000, 0));
  FlipBit(node_, path_, Boundary(3), 5);
  RebootWithoutMarker();
  EXPECT_EQ(Restart(), "abstains");
}

TEST_F(LastWrite, OverwrittenTogetherWithItsMarkerIsDamagedWithoutAReboot) {
  WriteAlone();
  Fill(end_ - 16, end_ + kMarker, 'x');
  EXPECT_EQ(Restart(), "abstains");
}

TEST_F(LastWrite, ThatOnlyLooksInterruptedIsRefilledByTheLeader) {
  ExecuteEtcd(cluster_, node_, TxnWith({etcd::Put{.key = "key", .value = std::string(999, 'v')}}));
  cluster_.Steps(20);
  TestReplica& follower = cluster_.node(node_.id().value % 3 + 1);
  follower.Kill();
  const std::string path = FilesOf(follower, ".wal").back();
  std::string content = ContentOf(follower, path);
  follower.disk().SetContent(path, content.replace(content.find("vvvv"), 2'000, 2'000, '\0'));
  follower.Start();
  EXPECT_TRUE(
      cluster_.StepUntil([&] { return follower.driver().applied() == node_.driver().applied(); }));
}

}  // namespace
}  // namespace firn::interrupted_write_test
