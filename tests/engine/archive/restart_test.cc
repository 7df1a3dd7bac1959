// SPDX-License-Identifier: Apache-2.0
//
// Opening a directory that is ahead of its archive, or behind it.
#include <utility>
#include <vector>

#include "engine/archive/writer_testing.h"

namespace firn::archive_testing::restart {

using ArchiveRestart = WriterFixture;

TEST_F(ArchiveRestart, TheBacklogAndItsAgeSurviveCleanStops) {
  machine_.setup.pace.backlog_memory_bytes = 1 << 10;
  Start();
  for (const StoreFault fault : {StoreFault::kFail, StoreFault::kLoseAnswer, StoreFault::kDelay}) {
    store().SetHook([fault](StoreRequest, std::string_view) { return fault; });
    std::vector<std::pair<ArchiveTime, Content>> states;
    for (unsigned second = 1; second <= 12; ++second) {
      Write(machine_, 900);
      states.emplace_back(machine_.Now() - 1ms, model_);
      if (second % 4 == 0) {
        EXPECT_EQ(machine_.Close().error().code, ErrorCode::kUnavailable);
        ASSERT_ARCHIVE_OK(machine_.Open());
        EXPECT_GE(machine_.Status().lag, second * 1s);
        EXPECT_GT(machine_.Status().backlog_bytes, second * 900U);
      }
    }
    store().SetHook(nullptr);
    machine_.Run(2s);
    ExpectArchived(machine_);
    EXPECT_EQ(machine_.Status().gaps + machine_.Status().backlog_bytes, 0U);
    for (const auto& [time, content] : states) {
      EXPECT_TRUE(machine_.Restore({.time = time}).value() == content);
    }
  }
}

TEST_F(ArchiveRestart, ADamagedSavedPieceIsACountedGap) {
  Start();
  Write(machine_);
  store().SetUnreachable(true);
  Write(machine_);
  EXPECT_FALSE(machine_.Close());
  for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
    if (name.starts_with("ARCHIVE-PIECE")) {
      machine_.memory->SetContent(JoinPath(kTestDirectory, name), "garbage");
    }
  }
  store().SetUnreachable(false);
  Start();
  ExpectArchived(machine_);
  EXPECT_EQ(machine_.Status().gaps, 1U);
  EXPECT_TRUE(machine_.Verify().value().damage.empty());
}

TEST_F(ArchiveRestart, APowerLossKeepsConfirmedWritesEvenWithoutTheStore) {
  machine_.options.sync_interval = 0ms;
  Random random(1);
  for (int round = 0; round < 8; ++round) {
    machine_.options.wal = round >= 4;
    Start();
    Write(machine_);
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    machine_.Crash(machine_.memory->CloneAfterPowerLoss(random), store().Clone());
    store().SetUnreachable(true);
    ASSERT_ARCHIVE_OK(machine_.Open());
    store().SetUnreachable(false);
    machine_.Run(2s);
    ExpectArchived(machine_);
    ASSERT_ARCHIVE_OK(machine_.Close());
  }
}

TEST_F(ArchiveRestart, ADirectoryWithoutAWalCatchesUp) {
  machine_.options.wal = false;
  for (const auto changes : {0h, 1h}) {  // With them, an open skips sequences.
    machine_.options.keep_changes_for = changes;
    Start();
    ASSERT_ARCHIVE_OK(machine_.database.Keyspace("side")->Append("once", "+"));
    model_["side/once"] += "+";
    Write(machine_);
    machine_.Kill();
    store().SetUnreachable(true);
    ASSERT_ARCHIVE_OK(machine_.Open());
    machine_.Kill();
    Start();
    ExpectArchived(machine_);
    ASSERT_ARCHIVE_OK(machine_.Close());
  }
}

TEST_F(ArchiveRestart, UnflushedWritesThatCannotBeFetchedAreAReportedGap) {
  machine_.options.wal = false;
  Start();
  Write(machine_);
  const ArchiveTime before = machine_.Now() - 1ms;
  const Content lost = std::exchange(model_, {});
  machine_.Kill();
  store().SetUnreachable(true);
  ASSERT_ARCHIVE_OK(machine_.Open());
  Write(machine_);
  store().SetUnreachable(false);
  machine_.Run(2s);
  ExpectArchived(machine_);
  EXPECT_TRUE(HasSaid("has lost unflushed writes"));
  EXPECT_TRUE(machine_.Restore({.time = before}).value() == lost);
}

TEST_F(ArchiveRestart, AnOlderCopyCatchesUpThroughPowerLossesAndFencesItsOriginal) {
  Start();
  TestArchive copy = machine_.Beside(machine_.memory->CloneAfterKill());
  ASSERT_ARCHIVE_OK(machine_.database.Append("once", model_["once"] = "+"));
  WriteTables(3);
  Random random(1);
  std::vector<TestArchive> crashed;
  copy.files->SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync) {
      crashed.push_back(copy.Beside(copy.memory->CloneAfterPowerLoss(random)));
      crashed.back().store = store().Clone();
    }
  });
  ASSERT_TRUE(copy.Open() && copy.database.SyncArchive());
  copy.files->SetHook(nullptr);
  ASSERT_ARCHIVE_OK(machine_.database.Put("late", "1"));
  EXPECT_EQ(machine_.database.SyncArchive().error().code, ErrorCode::kBusy);
  ExpectArchived(copy);
  for (TestArchive& after : crashed) {
    ASSERT_ARCHIVE_OK(after.Open());
    ASSERT_ARCHIVE_OK(after.Close());
    EXPECT_TRUE(after.Restore().value() == model_);
  }
}

TEST_F(ArchiveRestart, ACopyThatCannotCatchUpIsRefused) {
  Start();
  TestArchive changed = machine_.Beside(machine_.memory->CloneAfterKill());
  ASSERT_TRUE(changed.OpenWithoutArchive() && changed.database.Put("other", "1") &&
              changed.Close());
  WriteTables(1);
  EXPECT_EQ(changed.Open().error().code, ErrorCode::kBusy);

  BulkLoad load = machine_.database.BeginBulkLoad().value();
  TestArchive without_load = machine_.Beside(machine_.memory->CloneAfterKill());
  ASSERT_TRUE(load.Put("loaded", model_["loaded"] = "1") && load.Finish());
  machine_.Run(2s);
  EXPECT_EQ(without_load.Open().error().code, ErrorCode::kBusy);
  Write(machine_);
  ExpectArchived(machine_);
}

TEST_F(ArchiveRestart, AnOlderCopyWithMoreWritesOfItsOwnIsStillBehind) {
  Start();
  TestArchive copy = machine_.Beside(machine_.memory->CloneAfterKill());
  WriteTables(1);
  ASSERT_ARCHIVE_OK(copy.OpenWithoutArchive());
  for (int count = 0; count < 5; ++count) {
    ASSERT_ARCHIVE_OK(copy.database.Put("other", "1"));
  }
  ASSERT_ARCHIVE_OK(copy.Close());
  EXPECT_FALSE(copy.Open());
  Write(machine_);
  ExpectArchived(machine_);
}

TEST_F(ArchiveRestart, ACopyWhoseHistoryIsBeingDeletedDoesNotFenceItsOriginal) {
  machine_.setup.options.retention = 1s;
  machine_.setup.pace.collection_interval = 5s;
  Start();
  WriteTables(1);
  const auto disk = machine_.memory->CloneAfterKill();
  const std::uint64_t copied = Newest().number;
  const auto early = store().Clone();
  WriteTables(6);
  ASSERT_GT(Newest().horizon, copied);
  early->DropAll(kLogPrefix);
  store().AddObjectsOf(*early);  // Manifests are deleted last.
  EXPECT_EQ(machine_.Beside(disk).Open().error().code, ErrorCode::kBusy);
  Write(machine_);
  ExpectArchived(machine_);
}

TEST_F(ArchiveRestart, ACatchUpThatIsKilledAppliesNoWriteTwice) {
  for (int variant = 0; variant < 4; ++variant) {
    machine_.options.wal = variant % 2 == 0;
    machine_.options.keep_changes_for = variant < 2 ? 0h : 1h;
    Start();
    TestArchive copy = machine_.Beside(machine_.memory->CloneAfterKill());
    for (int count = 0; count < 3; ++count) {
      ASSERT_ARCHIVE_OK(machine_.database.Append("once", "+"));
      model_["once"] += "+";
    }
    WriteTables(1);
    copy.store = store().Clone();
    std::vector<TestArchive> killed;
    copy.files->SetHook([&](const Operation& operation) {
      if (operation.kind == OperationKind::kSync) {
        killed.push_back(copy.Beside(copy.memory->CloneAfterKill()));
        killed.back().store = copy.store->Clone();
      }
    });
    ASSERT_ARCHIVE_OK(copy.Open());
    copy.files->SetHook(nullptr);
    for (TestArchive& after : killed) {
      const Result<void> opened = after.Open();
      // With a change log, the sequences of the two differ, so it cannot tell where to resume.
      EXPECT_TRUE(opened ? after.Close().has_value()
                         : variant >= 2 && opened.error().code == ErrorCode::kBusy)
          << variant;
      EXPECT_TRUE(after.Restore().value() == model_) << variant;
    }
    ASSERT_ARCHIVE_OK(machine_.database.Flush());
    ASSERT_ARCHIVE_OK(machine_.Close());
  }
}

TEST_F(ArchiveRestart, AReplacedMachineTakesTheArchiveBackOnlyOnRequest) {
  Start();
  Write(machine_);
  ASSERT_ARCHIVE_OK(machine_.Close());
  const Content old = model_;
  TestArchive replacement = machine_.Beside();
  ASSERT_ARCHIVE_OK(replacement.Open());
  Write(replacement);
  EXPECT_TRUE(Mentions(machine_.Open().error(), "archive_take_over"));

  ASSERT_ARCHIVE_OK(replacement.Close());
  store().Deny(StoreRequest::kList);
  ASSERT_ARCHIVE_OK(machine_.Open());
  store().ClearFaults();
  store().ResetCounts();
  machine_.Run(2s);
  EXPECT_TRUE(machine_.Status().is_stopped);
  EXPECT_EQ(machine_.Close().error().code, ErrorCode::kBusy);
  EXPECT_EQ(store().counts(StoreRequest::kPut).requests, 0U);
  ASSERT_ARCHIVE_OK(replacement.Open());
  Write(replacement);
  ExpectArchived(replacement);

  machine_.extended.archive_take_over = true;
  Start();
  model_ = old;
  ExpectArchived(machine_);
}

TEST_F(ArchiveRestart, ASuccessorThatWroteNothingIsNoObstacle) {
  Start();
  Write(machine_);
  ASSERT_ARCHIVE_OK(machine_.Close());
  TestArchive visitor = machine_.Beside();
  ASSERT_TRUE(visitor.Open() && visitor.Close());
  Start();
  ExpectArchived(machine_);
}

TEST_F(ArchiveRestart, OnlyARestoreOfAPastMomentTakesTheArchiveBackInTime) {
  const auto restore = [this](const Moment& moment) {
    TestArchive other = machine_.Beside();
    RestoreFromArchive(other.environment(), other.CurrentSetup(), kTestDirectory,
                       {.moment = ExactMoment::Of(moment)}, RestoredTables::kDownloaded)
        .value();
    return other;
  };
  Start();
  Write(machine_);
  const Content first = model_;
  TestArchive newest = restore({});
  Write(machine_);
  TestArchive past = restore({.sequence = 1});
  ASSERT_TRUE(newest.Open() && newest.database.SyncArchive());
  ExpectArchived(newest);
  ASSERT_TRUE(past.Open() && past.database.SyncArchive());
  model_ = first;
  ExpectArchived(past);
}

TEST_F(ArchiveRestart, AReaderFollowsAWriterThatWasKilledJustAfterAManifest) {
  Start();
  std::shared_ptr<MemoryFileSystem> disk;
  store().SetHook([&](StoreRequest request, std::string_view name) {
    if (request == StoreRequest::kPut && name.starts_with(kManifestPrefix)) {
      disk = machine_.memory->CloneAfterKill();
    }
    return StoreFault::kNone;
  });
  Write(machine_);
  ASSERT_ARCHIVE_OK(machine_.database.Flush());
  machine_.Run(3s);
  machine_.Crash(disk, store().Clone());
  Reader reader = machine_.Beside().OpenReader().value();
  Start();
  Write(machine_);
  ASSERT_ARCHIVE_OK(reader.CatchUp());
  EXPECT_TRUE(ContentOf(reader.database()).value() == model_);
  EXPECT_EQ(store().Objects("tables/").size(), 1U);
}

}  // namespace firn::archive_testing::restart
