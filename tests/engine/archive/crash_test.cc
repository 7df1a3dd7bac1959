// SPDX-License-Identifier: Apache-2.0
//
// Power losses and failures of the local disk, at each operation.
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::crash {

// Has tables, and log after them.
Content Fill(TestArchive& machine, std::uint64_t keys, std::size_t bytes) {
  Content model;
  for (std::uint64_t i = 0; i < keys; ++i) {
    EXPECT_TRUE(machine.database.Put(KeyOf(i), model[KeyOf(i)] = NoiseOf(i, bytes)));
  }
  machine.Run(61s, 1s);
  EXPECT_TRUE(machine.database.Put("last", model["last"] = "1"));
  EXPECT_TRUE(machine.database.SyncArchive());
  return model;
}

TEST(ArchiveCrash, AnInterruptedRestoreLeavesNoPartialDatabaseAndCanBeRepeated) {
  TestArchive source;
  ASSERT_ARCHIVE_OK(source.Open());
  const Content model = Fill(source, 30, 700);
  ASSERT_ARCHIVE_OK(source.Close());
  const auto restore = [](TestArchive& machine) {
    return RestoreFromArchive(machine.environment(), machine.CurrentSetup(), kTestDirectory, {},
                              RestoredTables::kDownloaded);
  };
  TestArchive target = source.Beside();
  Random random(1);
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  target.files->SetHook([&](const Operation& operation) {
    if (operation.kind != OperationKind::kRead && operation.kind != OperationKind::kOpen) {
      disks.push_back(target.memory->CloneAfterPowerLoss(random));
    }
  });
  ASSERT_ARCHIVE_OK(restore(target));
  target.files->SetHook(nullptr);
  EXPECT_GT(disks.size(), 50U);
  for (const auto& disk : disks) {
    TestArchive after = source.Beside(disk);
    after.options.create_if_missing = false;
    if (!disk->OpenReadable(JoinPath(kTestDirectory, "SUPER"))) {
      ASSERT_ARCHIVE_OK(restore(after));
    }
    ASSERT_ARCHIVE_OK(after.OpenWithoutArchive());
    ASSERT_TRUE(ContentOf(after.database).value() == model);
  }
}

TEST(ArchiveCrash, AFailedRestoreLeavesNothing) {
  TestArchive source;
  ASSERT_ARCHIVE_OK(source.Open());
  const Content model = Fill(source, 30, 700);
  ASSERT_ARCHIVE_OK(source.Close());
  for (const OperationKind kind : {OperationKind::kCreate, OperationKind::kWrite,
                                   OperationKind::kSync, OperationKind::kLink}) {
    for (std::uint64_t nth = 1;; ++nth) {
      TestArchive target = source.Beside();
      target.files->Plant({.kind = kind, .nth = nth, .code = ErrorCode::kNoSpace});
      const auto restored = RestoreFromArchive(target.environment(), target.CurrentSetup(),
                                               kTestDirectory, {}, RestoredTables::kDownloaded);
      if (target.files->faults_hit() == 0) {
        break;
      }
      if (!restored) {
        ASSERT_FALSE(target.memory->List(kTestDirectory)) << Name(kind) << " " << nth;
        continue;
      }
      ASSERT_ARCHIVE_OK(target.OpenWithoutArchive());
      ASSERT_TRUE(ContentOf(target.database).value() == model) << Name(kind) << " " << nth;
    }
  }
}

TEST(ArchiveCrash, ARestoreRefusesADirectoryThatIsInUse) {
  TestArchive machine;
  ASSERT_ARCHIVE_OK(machine.Open());
  const Content model = Fill(machine, 3, 10);
  EXPECT_EQ(RestoreFromArchive(machine.environment(), machine.CurrentSetup(), kTestDirectory, {},
                               RestoredTables::kDownloaded)
                .error()
                .code,
            ErrorCode::kAlreadyExists);
  EXPECT_TRUE(ContentOf(machine.database).value() == model);
}

TEST(ArchiveCrash, APowerLossWhileTablesLeaveTheDiskLosesNone) {
  TestArchive machine;
  machine.options = {.memtable_bytes = 256 << 10, .table_bytes = 256 << 10};
  machine.options.auto_compaction = false;
  ASSERT_ARCHIVE_OK(machine.Open());
  const Content model = Fill(machine, 150, 10'000);
  ASSERT_ARCHIVE_OK(machine.Close());
  machine.setup.options.local_bytes_max = 1 << 20;
  Random random(1);
  std::vector<std::pair<std::shared_ptr<MemoryFileSystem>, std::shared_ptr<FaultyObjectStore>>> all;
  machine.files->SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kDelete || operation.kind == OperationKind::kSync) {
      all.emplace_back(machine.memory->CloneAfterPowerLoss(random), machine.store->Clone());
    }
  });
  ASSERT_ARCHIVE_OK(machine.Open());
  machine.Run(61s, 1s);
  machine.files->SetHook(nullptr);
  EXPECT_GT(machine.Status().cold_bytes, 0U);
  for (const auto& [disk, objects] : all) {
    TestArchive after = machine.Beside(disk);
    after.store = objects;
    ASSERT_ARCHIVE_OK(after.Open());
    ASSERT_TRUE(ContentOf(after.database).value() == model);
  }
}

}  // namespace firn::archive_testing::crash
