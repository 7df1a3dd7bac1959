// SPDX-License-Identifier: Apache-2.0
//
// When the members of a simulated cluster write dense tables, and how they exchange them.
#include <gtest/gtest.h>

#include "replica/backup/backup_source.h"
#include "replica/backup/restoration.h"
#include "replica/damage_testing.h"
#include "replica/dense_tables_testing.h"
#include "replica/elected_cluster_testing.h"
#include "replica/node/node_opener.h"

namespace firn::dense_tables_test {
namespace {

constexpr std::uint64_t kKeys = 600;

std::string KeyOf(std::uint64_t number) { return "key" + std::to_string(number); }
// Flushes separate the larger two sizes, and dense tables take the smaller of those back.
std::string ValueOf(std::uint64_t number) {
  return SimilarValue(number,
                      number % 50 == 0   ? 30'000
                      : number % 10 == 0 ? 6'000
                                         : 1'500,
                      kManyWords);
}

// The usual small tables are not worth a phrase table.
void UseLargerTables(ReplicaSetup& setup) {
  setup.node.engine = {.memory_budget_bytes = 32 << 20, .memtable_bytes = 4 << 20};
}

void ExpectDenseAndComplete(Engine& engine) {
  EXPECT_GT(CountDenseFiles(engine).with_phrases, 0);
  EXPECT_TRUE(engine.Verify().has_value());
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    ASSERT_EQ(engine.Get(KeyOf(i), {}).value().value, ValueOf(i)) << i;
  }
}

class DenseTables : public testing::Test {
 protected:
  DenseTables() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      world_.node(id).configure = &UseLargerTables;
      world_.node(id).Start();
    }
  }

  TestReplica& Follower() { return world_.node(cluster_.leader().id().value % 3 + 1); }
  void FillAndCompact() {
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      ASSERT_EQ(cluster_.Put(KeyOf(i), ValueOf(i)).status, CommandStatus::kDone);
    }
    world_.Steps(20);
    for (std::uint64_t id = 1; id <= 3; ++id) {
      if (world_.node(id).is_up()) {
        world_.node(id).machine().engine().Flush().value();
        world_.node(id).machine().engine().CompactRange({}).value();
      }
    }
  }

  ElectedCluster cluster_{3};
  TestCluster& world_ = cluster_.world;
};

TEST_F(DenseTables, IdleMembersHaveDenseTables) {
  FillAndCompact();
  Follower().Start();
  world_.Steps(1'000);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    ExpectDenseAndComplete(world_.node(id).machine().engine());
  }
}

TEST_F(DenseTables, ReachALaggingMemberInASnapshot) {
  TestReplica& away = Follower();
  away.LosePower(world_.random());
  FillAndCompact();
  away.Start();
  cluster_.ExpectSame(away.id().value);
  EXPECT_EQ(away.installs(), 1U);
  ExpectDenseAndComplete(away.machine().engine());
  away.LosePower(world_.random());
  away.Start();
  ExpectDenseAndComplete(away.machine().engine());
}

TEST_F(DenseTables, ReplaceTheStoreOfADamagedMember) {
  FillAndCompact();
  TestReplica& damaged = Follower();
  ASSERT_GT(CountDenseFiles(damaged.machine().engine()).with_phrases, 0);
  for (const std::string& path : FilesOf(damaged, ".sst")) {
    FlipBit(damaged, path, 100);
  }
  ASSERT_FALSE(damaged.machine().engine().Verify());
  ASSERT_TRUE(world_.StepUntil([&] { return damaged.driver().store_repairs().count == 1; }));
  cluster_.ExpectSame(damaged.id().value);
  ExpectDenseAndComplete(damaged.machine().engine());
}

TEST_F(DenseTables, AreBackedUpAndRestored) {
  FillAndCompact();
  const auto source = BackupSource::Begin(cluster_.leader().machine().engine(), "/node", 1).value();
  const NodeSetup setup{.environment = {.files = std::make_shared<MemoryFileSystem>(),
                                        .scheduler = std::make_shared<SteppedScheduler>(1),
                                        .seed = 1},
                        .directory = "/new",
                        .engine = SmallOptions()};
  Restoration restoration(setup, "it");
  for (std::string part = source->Next().value(); !part.empty(); part = source->Next().value()) {
    restoration.Take(part).value();
  }
  restoration.Finish().value();
  const NodeParts parts = OpenNode(setup).value();
  ExpectDenseAndComplete(parts.machine->engine());
}

}  // namespace
}  // namespace firn::dense_tables_test
