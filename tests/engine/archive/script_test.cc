// SPDX-License-Identifier: Apache-2.0
//
// Scripts that write to an archived database without its archive (I-A12).
#include <array>
#include <functional>
#include <ostream>
#include <utility>
#include <vector>

#include "db/backup.h"
#include "db/repair/repair.h"
#include "engine/archive/watched_store_testing.h"
#include "engine/archive/writer_testing.h"

namespace firn::archive_testing::script {

// Which of the two programs is of release 0.5.0 or earlier.
enum class Earlier : std::uint8_t { kNeither, kScript, kService };

struct Programs {
  Earlier earlier = Earlier::kNeither;
  bool has_wal = true;
  bool keeps_changes = false;  // Then an open after a crash skips sequences.

  friend std::ostream& operator<<(std::ostream& out, const Programs& programs) {
    constexpr std::array kNames = {"Current", "EarlierScript", "EarlierService"};
    return out << kNames.at(static_cast<std::size_t>(programs.earlier))
               << (programs.has_wal ? "" : "WithoutWal")
               << (programs.keeps_changes ? "WithChanges" : "");
  }
};

Result<void> PutSettings(Database& database, std::uint64_t count) {
  for (; count > 0; --count) {
    FIRN_TRY(database.Put("setting" + std::to_string(count), "on"));
  }
  return {};
}

class ArchiveScript : public WriterFixture {
 protected:
  static constexpr std::uint64_t kOrders = 10;

  // A machine with a snapshot of the service's volume, and a store of its own.
  TestArchive WithDisk(std::shared_ptr<MemoryFileSystem> disk) {
    TestArchive other = machine_.Beside(std::move(disk));
    other.store = store().Clone();
    return other;
  }

  // The service confirms orders that the snapshot, or a restored directory, lacks.
  void FallBehind(bool is_restored = false) {
    Start();
    WriteTables(1);
    ASSERT_ARCHIVE_OK(machine_.database.Sync());
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    snapshot_ = machine_.memory->CloneAfterKill();
    if (is_restored) {
      TestArchive copy = WithDisk(std::make_shared<MemoryFileSystem>());
      ASSERT_ARCHIVE_OK(RestoreFromArchive(copy.environment(), copy.CurrentSetup(), kTestDirectory,
                                           {}, RestoredTables::kDownloaded));
      snapshot_ = copy.memory;
    }
    early_ = model_;
    // Keeps the next flush from getting a base, so that only the log has the orders.
    store().Deny(StoreRequest::kPut, "tables/");
    for (std::uint64_t order = 0; order < kOrders; ++order) {
      const std::string key = "order" + std::to_string(order);
      ASSERT_ARCHIVE_OK(machine_.database.Put(key, model_[key] = "paid"));
    }
    machine_.scheduler->Advance(2ms);
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    machine_.Kill();
    store().ClearFaults();
  }

  TestArchive AfterScript() {
    TestArchive volume = WithDisk(snapshot_->CloneAfterKill());
    EXPECT_TRUE(volume.OpenWithoutArchive() && PutSettings(volume.database, 2 * kOrders) &&
                volume.Close());
    return volume;
  }

  void ExpectRefused(TestArchive& volume) {
    const Result<void> opened = volume.Open();
    ASSERT_FALSE(opened) << "the script's writes pass for the archive's";
    EXPECT_TRUE(Mentions(opened.error(), "is behind this archive")) << opened.error().Describe();
    EXPECT_TRUE(volume.Restore().value() == model_);
  }

  static void ExpectContinues(TestArchive& volume, const Content& expected) {
    ASSERT_ARCHIVE_OK(volume.Open());
    ASSERT_ARCHIVE_OK(volume.database.SyncArchive());
    EXPECT_TRUE(ContentOf(volume.database).value() == expected);
    EXPECT_TRUE(volume.Restore().value() == expected);
  }

  static Content WithSettings(Content content, std::uint64_t count) {
    for (; count > 0; --count) {
      content["setting" + std::to_string(count)] = "on";
    }
    return content;
  }

  std::shared_ptr<MemoryFileSystem> snapshot_;
  Content early_;  // What the snapshot has.
};

class ArchiveScripts : public ArchiveScript, public ::testing::WithParamInterface<Programs> {
 protected:
  ArchiveScripts() {
    machine_.options.wal = GetParam().has_wal;
    machine_.options.keep_changes_for = GetParam().keeps_changes ? 1h : 0h;
  }

  static void BeginScript(TestArchive& volume) {
    if (GetParam().earlier == Earlier::kService) {
      for (const char* name : {"ARCHIVE-UPLOAD", "ARCHIVE-RECOVERY"}) {
        static_cast<void>(volume.memory->Delete(JoinPath(kTestDirectory, name)));
      }
    }
    ASSERT_ARCHIVE_OK(GetParam().earlier == Earlier::kScript ? volume.OpenWithoutArchiveOrNote()
                                                             : volume.OpenWithoutArchive());
  }
};

TEST_P(ArchiveScripts, OnAnOlderSnapshotNeverReplaceConfirmedWrites) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  const std::vector<std::function<Result<void>(Database&)>> scripts = {
      [](Database& database) { return PutSettings(database, 1); },
      [](Database& database) { return PutSettings(database, kOrders); },
      [](Database& database) { return PutSettings(database, 2 * kOrders); },
      [](Database& database) -> Result<void> {
        FIRN_TRY(PutSettings(database, 2 * kOrders));
        FIRN_TRY(database.CompactRange());
        return {};
      },
      [](Database& database) -> Result<void> {
        FIRN_TRY_ASSIGN(BulkLoad load, database.BeginBulkLoad());
        FIRN_TRY(load.Put("setting1", "on"));
        return load.Finish();
      }};
  for (std::size_t index = 0; index < 2 * scripts.size(); ++index) {
    SCOPED_TRACE(index);
    TestArchive volume = WithDisk(snapshot_->CloneAfterKill());
    ASSERT_NO_FATAL_FAILURE(BeginScript(volume));
    ASSERT_ARCHIVE_OK(scripts[index / 2](volume.database));
    ASSERT_ARCHIVE_OK(volume.database.Sync());
    if (index % 2 == 0) {
      volume.Kill();
      ExpectRefused(volume);
    } else {
      ASSERT_ARCHIVE_OK(volume.Close());
    }
    ASSERT_ARCHIVE_OK(volume.OpenWithoutArchive());  // A later script must not move the note.
    EXPECT_EQ(ContentOf(volume.database).value()["setting1"], "on");
    ASSERT_ARCHIVE_OK(volume.Close());
    ExpectRefused(volume);
  }
}

TEST_P(ArchiveScripts, AfterACrashLeaveADirectoryThatContinuesTheArchive) {
  Start();
  for (const bool ends_with_load : {false, true}) {
    Write(machine_);
    if (ends_with_load) {
      BulkLoad load = machine_.database.BeginBulkLoad().value();
      ASSERT_TRUE(load.Put("loaded", model_["loaded"] = "1") && load.Finish());
    }
    machine_.scheduler->Advance(1ms);  // A sync at the instant of the last piece would put none.
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    machine_.Kill();
    ASSERT_NO_FATAL_FAILURE(BeginScript(machine_));
    ASSERT_TRUE(PutSettings(machine_.database, 3) && machine_.Close());
    model_ = WithSettings(model_, 3);
    ASSERT_NO_FATAL_FAILURE(ExpectContinues(machine_, model_));
    EXPECT_FALSE(HasSaid("has lost unflushed writes"));
  }
}

INSTANTIATE_TEST_SUITE_P(
    Each, ArchiveScripts,
    ::testing::Values(Programs{}, Programs{.has_wal = false}, Programs{.keeps_changes = true},
                      Programs{.earlier = Earlier::kScript},
                      Programs{.earlier = Earlier::kScript, .has_wal = false},
                      Programs{.earlier = Earlier::kScript, .keeps_changes = true},
                      Programs{.earlier = Earlier::kService}),
    ::testing::PrintToStringParamName());

TEST_F(ArchiveScript, ThatWritesNothingLetsASnapshotCatchUp) {
  machine_.options.keep_changes_for = 1h;
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  TestArchive volume = WithDisk(snapshot_);
  ASSERT_TRUE(volume.OpenWithoutArchive() && volume.database.CompactRange() && volume.Close());
  ExpectContinues(volume, model_);
}

TEST_F(ArchiveScript, OnASnapshotWithWritesThatWereUploadedLaterIsNotBehind) {
  Start();
  ASSERT_ARCHIVE_OK(machine_.database.Put("late", model_["late"] = "1"));
  snapshot_ = machine_.memory->CloneAfterKill();
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
  TestArchive volume = AfterScript();
  ExpectContinues(volume, WithSettings(model_, 2 * kOrders));
}

// Release 0.5.0 neither updates nor deletes the two files.
TEST_F(ArchiveScript, LeavesNothingThatMisleadsAfterAnEarlierReleaseHasContinuedTheArchive) {
  Start();
  Write(machine_);
  machine_.Kill();
  ASSERT_TRUE(machine_.OpenWithoutArchive() && PutSettings(machine_.database, 3) &&
              machine_.Close());
  Content stale;
  for (const char* name : {"ARCHIVE-UPLOAD", "ARCHIVE-RECOVERY"}) {
    const std::string path = JoinPath(kTestDirectory, name);
    stale[path] = ReadWholeFile(*machine_.memory, path).value();
  }
  Start();
  Write(machine_);
  machine_.Kill();
  for (const auto& [path, content] : stale) {
    machine_.memory->SetContent(path, content);
  }
  ExpectContinues(machine_, WithSettings(model_, 3));
}

TEST_F(ArchiveScript, IsRefusedWithAdviceThatIsSafeToFollow) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  const ArchiveTime confirmed_at = machine_.Now() - 1ms;
  const std::uint64_t confirmed = writes_ + kOrders;
  const Content scripted = WithSettings(early_, 2 * kOrders);
  machine_.Run(1s);
  TestArchive volume = AfterScript();
  const Error refusal = volume.Open().error();
  EXPECT_EQ(refusal.code, ErrorCode::kBusy);
  EXPECT_TRUE(Mentions(refusal, "from sequence " + std::to_string(writes_ + 1) + " to " +
                                    std::to_string(confirmed)));

  ASSERT_TRUE(Mentions(refusal, "restore it into an empty directory, and keep this one"));
  TestArchive empty = WithDisk(std::make_shared<MemoryFileSystem>());
  ExpectContinues(empty, model_);
  ASSERT_ARCHIVE_OK(volume.OpenWithoutArchive());
  EXPECT_TRUE(ContentOf(volume.database).value() == scripted);
  ASSERT_ARCHIVE_OK(volume.Close());

  ASSERT_TRUE(Mentions(refusal, "To keep both databases, give it a new prefix"));
  const auto first = std::exchange(volume.store, std::make_shared<FaultyObjectStore>());
  volume.wrap_store = [](std::shared_ptr<ObjectStore> plain) {
    return std::make_shared<WatchedStore>(std::move(plain), StoreWatch{.url = "memory://second"});
  };
  ExpectContinues(volume, scripted);
  ASSERT_ARCHIVE_OK(volume.Close());
  volume.store = first;
  volume.wrap_store = std::identity();
  ExpectRefused(volume);

  ASSERT_TRUE(Mentions(refusal, "To drop the archive's writes that it lacks, set the option"));
  volume.extended.archive_take_over = true;
  ExpectContinues(volume, scripted);
  EXPECT_TRUE(volume.Restore({.time = confirmed_at}).value() == model_);
}

// The power fails during a script, or during the open that follows it. Another script then runs.
TEST_F(ArchiveScript, IsNotForgottenAfterAPowerLossAtAnyStep) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  // Without the mark, only the note protects.
  ASSERT_ARCHIVE_OK(snapshot_->Delete(JoinPath(kTestDirectory, "ARCHIVE-UPLOAD")));
  ASSERT_ARCHIVE_OK(snapshot_->SyncDirectory(kTestDirectory));
  TestArchive volume = WithDisk(snapshot_);
  Random random(1);
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  volume.files->SetHook([&](const Operation& operation) {
    if (operation.kind != OperationKind::kRead && operation.kind != OperationKind::kOpen) {
      disks.push_back(volume.memory->CloneAfterPowerLoss(random));
    }
  });
  ASSERT_TRUE(volume.OpenWithoutArchive() && PutSettings(volume.database, 2 * kOrders) &&
              volume.database.Sync() && volume.Close());
  ASSERT_FALSE(volume.Open());
  volume.files->SetHook(nullptr);
  EXPECT_GT(disks.size(), 30U);
  for (std::size_t index = 0; index < disks.size(); ++index) {
    SCOPED_TRACE(index);
    snapshot_ = disks[index];
    TestArchive after = AfterScript();
    ASSERT_NO_FATAL_FAILURE(ExpectRefused(after));
  }
}

TEST_F(ArchiveScript, DoesNotOpenUnlessItsNoteIsDurable) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  for (const OperationKind kind : {OperationKind::kWrite, OperationKind::kSync}) {
    TestArchive volume = WithDisk(snapshot_->CloneAfterKill());
    volume.files->Plant({.kind = kind, .nth = 1, .code = ErrorCode::kIo});
    const Result<void> opened = volume.OpenWithoutArchive();
    ASSERT_FALSE(opened);
    EXPECT_TRUE(Mentions(opened.error(), "ARCHIVE-RECOVERY")) << opened.error().Describe();
    ExpectContinues(volume, model_);
  }
}

TEST_F(ArchiveScript, IsNotForgottenIfEitherFileIsDamaged) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  for (const char* name : {"ARCHIVE-UPLOAD", "ARCHIVE-RECOVERY"}) {
    TestArchive volume = AfterScript();
    volume.memory->SetContent(JoinPath(kTestDirectory, name), "garbage");
    ExpectRefused(volume);
  }
}

TEST_F(ArchiveScript, OnASnapshotWithoutAWalDoesNotPassForACrashDuringAnOutage) {
  machine_.options.wal = false;
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  TestArchive volume = AfterScript();
  volume.store->SetUnreachable(true);
  ASSERT_ARCHIVE_OK(volume.Open());
  volume.store->SetUnreachable(false);
  EXPECT_EQ(volume.database.SyncArchive().error().code, ErrorCode::kBusy);
  EXPECT_TRUE(volume.Restore().value() == model_);
}

TEST_F(ArchiveScript, OnARestoredDirectoryWithoutAWalDoesNotPassForACrash) {
  machine_.options.wal = false;
  ASSERT_NO_FATAL_FAILURE(FallBehind(/*is_restored=*/true));
  TestArchive volume = AfterScript();
  ExpectRefused(volume);
  ExpectRefused(volume);

  TestArchive unmarked = AfterScript();
  unmarked.files->Plant(
      {.kind = OperationKind::kWrite, .name_part = "ARCHIVE-UPLOAD", .for_ever = true});
  ExpectRefused(unmarked);

  // This close resets the common state, which the script has left behind.
  TestArchive offline = AfterScript();
  offline.store->SetUnreachable(true);
  ASSERT_ARCHIVE_OK(offline.Open());
  static_cast<void>(offline.Close());
  offline.store->SetUnreachable(false);
  ExpectRefused(offline);
}

TEST_F(ArchiveScript, IsNotNeededForARestoredDirectoryToStayBehindDuringAnOutage) {
  machine_.options.wal = false;
  ASSERT_NO_FATAL_FAILURE(FallBehind(/*is_restored=*/true));
  TestArchive volume = WithDisk(snapshot_);
  volume.store->SetUnreachable(true);
  ASSERT_ARCHIVE_OK(volume.Open());
  volume.store->SetUnreachable(false);
  EXPECT_EQ(volume.database.SyncArchive().error().code, ErrorCode::kBusy);
  static_cast<void>(volume.Close());
  EXPECT_TRUE(volume.Restore().value() == model_);
  ExpectContinues(volume, model_);
}

// The second open of the note is the one for writing.
constexpr std::uint64_t kOpenForWriting = 2;

TEST_F(ArchiveScript, OfAnotherUserLeavesANoteThatIsReplacedAtomically) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  // Without the mark, only the note protects.
  ASSERT_ARCHIVE_OK(snapshot_->Delete(JoinPath(kTestDirectory, "ARCHIVE-UPLOAD")));
  ASSERT_ARCHIVE_OK(snapshot_->SyncDirectory(kTestDirectory));
  TestArchive volume = WithDisk(snapshot_);
  ASSERT_TRUE(volume.OpenWithoutArchive() && PutSettings(volume.database, 2 * kOrders) &&
              volume.database.Sync());
  volume.Kill();
  volume.files->Plant(
      {.kind = OperationKind::kOpen, .name_part = "ARCHIVE-RECOVERY", .nth = kOpenForWriting});
  Random random(1);
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  volume.files->SetHook([&](const Operation& operation) {
    if (operation.path.find("ARCHIVE-RECOVERY") != std::string::npos) {
      disks.push_back(volume.memory->CloneAfterPowerLoss(random));
      disks.push_back(volume.memory->CloneAfterKill());
    }
  });
  ASSERT_TRUE(volume.OpenWithoutArchive() && volume.Close());
  volume.files->SetHook(nullptr);
  EXPECT_EQ(volume.files->faults_hit(), 1U);
  ExpectRefused(volume);
  for (std::size_t index = 0; index < disks.size(); ++index) {
    SCOPED_TRACE(index);
    TestArchive after = WithDisk(disks[index]);
    ASSERT_NO_FATAL_FAILURE(ExpectRefused(after));
  }
}

TEST_F(ArchiveScript, StopsAnOpenThatCannotReadItsNote) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  TestArchive volume = AfterScript();
  volume.files->Plant({.kind = OperationKind::kOpen, .name_part = "ARCHIVE-RECOVERY"});
  const Result<void> opened = volume.Open();
  ASSERT_FALSE(opened);
  EXPECT_TRUE(Mentions(opened.error(), "ARCHIVE-RECOVERY")) << opened.error().Describe();
  ExpectRefused(volume);
}

TEST_F(ArchiveScript, OfAnotherUserLeavesAMarkThatIsReplacedEvenIfUnreadable) {
  Start();
  ASSERT_ARCHIVE_OK(machine_.Close());
  const std::string path = JoinPath(kTestDirectory, "ARCHIVE-UPLOAD");
  const std::string before = ReadWholeFile(*machine_.memory, path).value();
  machine_.files->Plant(
      {.kind = OperationKind::kOpen, .name_part = "ARCHIVE-UPLOAD", .for_ever = true});
  machine_.files->SetHook([this](const Operation& operation) {
    if (operation.kind == OperationKind::kDelete &&
        operation.path.find("ARCHIVE-UPLOAD") != std::string::npos) {
      machine_.files->ClearFaults();  // New files belong to this user.
    }
  });
  Start();
  machine_.files->SetHook(nullptr);
  EXPECT_NE(ReadWholeFile(*machine_.memory, path).value(), before);
}

// The old writer's piece takes the number of the seal.
TEST_F(ArchiveScript, OnASnapshotWithoutAWalDoesNotPassForACrashAfterALostSeal) {
  machine_.options.wal = false;
  Start();
  WriteTables(1);
  ASSERT_TRUE(machine_.database.Sync() && machine_.database.SyncArchive());
  snapshot_ = machine_.memory->CloneAfterKill();
  const std::shared_ptr<FaultyObjectStore> early = store().Clone();
  Write(machine_);
  TestArchive volume = AfterScript();
  volume.store = early;
  bool has_raced = false;
  volume.files->SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kWrite && operation.path.ends_with("ARCHIVE-UPLOAD") &&
        !std::exchange(has_raced, true)) {
      ArchiveStore from(store().Clone());
      ArchiveStore to(early);
      const std::vector<ObjectInfo> pieces = from.List(kLogPrefix, "", 1000).value();
      for (const ObjectInfo& piece : pieces) {
        to.PutOnce(piece.name, from.Get(piece.name).value()).value();
      }
    }
  });
  ExpectRefused(volume);
  volume.files->SetHook(nullptr);
  EXPECT_TRUE(has_raced);
  ExpectRefused(volume);
}

TEST_F(ArchiveScript, LeavesCopiesThatTheArchiveTakesForAnotherDatabase) {
  ASSERT_NO_FATAL_FAILURE(FallBehind());
  TestArchive volume = AfterScript();
  ASSERT_ARCHIVE_OK(Repair({.files = volume.files, .from = kTestDirectory, .to = "/repaired"}));
  ASSERT_TRUE(volume.OpenWithoutArchive() && volume.database.Checkpoint("/checkpoint"));
  const std::string backup = volume.database.Backup("/backups").value().directory;
  ASSERT_ARCHIVE_OK(RestoreBackup(*volume.files, *volume.scheduler, backup, "/restored"));
  for (const char* copy : {"/repaired", "/checkpoint", "/restored"}) {
    const auto opened =
        OpenArchivedEngine(volume.environment(), copy, volume.options, volume.CurrentSetup());
    ASSERT_FALSE(opened) << copy;
    EXPECT_TRUE(Mentions(opened.error(), "archive of another database")) << copy;
  }
  EXPECT_TRUE(volume.Restore().value() == model_);
}

}  // namespace firn::archive_testing::script
