// SPDX-License-Identifier: Apache-2.0
//
// What a member needs of the archive when it replaces its store, and when it sends one.
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::handover {

std::shared_ptr<Engine> OpenDeferred(TestArchive& machine) {
  machine.setup.database_id = 7;
  machine.setup.is_deferred = true;
  auto engine = OpenArchivedEngine(machine.environment(), kTestDirectory, machine.options,
                                   machine.CurrentSetup())
                    .value();
  machine.database = DatabaseOf(engine);
  return engine;
}

TEST(ArchiveHandover, AStoreArchivesNothingBeforeItBegins) {
  TestArchive active;
  BeginArchiving(*OpenDeferred(active));
  TestArchive dropped = active.Beside();
  TestArchive next = active.Beside();
  const auto dropped_engine = OpenDeferred(dropped);
  const auto next_engine = OpenDeferred(next);
  ASSERT_ARCHIVE_OK(dropped.database.Put("dropped", "1"));
  ASSERT_ARCHIVE_OK(next.database.Put("next", "1"));
  ASSERT_ARCHIVE_OK(active.database.Put("active", "1"));
  active.Run(2s);
  ASSERT_ARCHIVE_OK(dropped.Close());
  BeginArchiving(*dropped_engine);
  active.Run(2s);
  EXPECT_EQ(active.Restore().value(), (Content{{"active", "1"}}));

  ASSERT_ARCHIVE_OK(active.Close());
  BeginArchiving(*next_engine);
  ASSERT_ARCHIVE_OK(next.database.SyncArchive());
  EXPECT_EQ(next.Restore().value(), (Content{{"next", "1"}}));
}

TEST(ArchiveHandover, ACheckpointsColdTablesNeedNoDiskAndOutliveACompaction) {
  TestArchive machine;
  machine.options = {.memtable_bytes = 256 << 10, .wal_append = WalAppend::kWrite};
  machine.setup.options.local_bytes_max = 1 << 20;
  const auto engine = OpenDeferred(machine);
  BeginArchiving(*engine);
  for (std::uint64_t i = 0; i < 2'000; ++i) {
    ASSERT_ARCHIVE_OK(machine.database.Put(KeyOf(i * 7 % 2'000), NoiseOf(i, 1'000)));
  }
  machine.Run(2s);
  Engine::ColdTables cold;
  ASSERT_ARCHIVE_OK(engine->Checkpoint("/copy", &cold));
  ASSERT_FALSE(cold.empty());
  ASSERT_ARCHIVE_OK(machine.database.CompactRange());
  machine.Run(2s);
  for (const auto& [name, file] : cold) {
    EXPECT_FALSE(machine.memory->OpenReadable(JoinPath("/copy", name)));
    std::string bytes(file->Size().value(), '\0');
    EXPECT_EQ(file->Read(0, bytes).value(), bytes.size());
  }
}

}  // namespace firn::archive_testing::handover
