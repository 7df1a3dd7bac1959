// SPDX-License-Identifier: Apache-2.0
//
// A replacement takes the archive over from a writer that syncs after each write.
#include "archive/writer/handover.h"

#include "engine/archive/writer_testing.h"

namespace firn::archive_testing::handover {

class ArchiveHandover : public WriterFixture {
 protected:
  TestArchive Replacement() {
    TestArchive other = machine_.Beside();
    other.scheduler = std::make_shared<SteppedScheduler>(2);
    other.scheduler->Advance(machine_.scheduler->clock().Now());
    return other;
  }
  bool WriteAndSync(std::chrono::milliseconds timeout, std::chrono::milliseconds period = 20ms) {
    const std::string key = KeyOf(++writes_);
    machine_.scheduler->Advance(period);
    const bool is_confirmed =
        machine_.database.Put(key, "v") && machine_.database.SyncArchive(timeout);
    if (is_confirmed) {
      model_[key] = "v";
    }
    return is_confirmed;
  }
  // The old writer puts `pieces` for every four requests of its replacement, one per `period`.
  void Race(int pieces, std::chrono::milliseconds period = 20ms) {
    Start();
    TestArchive other = Replacement();
    bool is_old_writer = false;
    int credit = 0;
    store().SetHook([&](StoreRequest, std::string_view) {
      if (!std::exchange(is_old_writer, true)) {
        for (credit += pieces; credit >= 4; credit -= 4) {
          WriteAndSync(1ms, period);
        }
        is_old_writer = false;
      }
      return StoreFault::kNone;
    });
    Result<void> replaced = other.Open();
    replaced = replaced ? other.database.SyncArchive() : replaced;
    store().SetHook(nullptr);
    ASSERT_ARCHIVE_OK(replaced);
    EXPECT_FALSE(WriteAndSync(1min));
    EXPECT_TRUE(machine_.Status().is_stopped);
    EXPECT_GT(model_.size(), 10U);
    ExpectArchived(other);
    EXPECT_TRUE(store().Objects("FIRN-HANDOVER").empty());
    EXPECT_TRUE(other.Verify().value().damage.empty());
  }
  // Calls `change` whenever the replacement publishes a restore, and returns how often that was.
  int ReplaceDuring(const std::function<void()>& change) {
    Start();
    WriteTables(1);
    TestArchive other = Replacement();
    return ReplaceDuring(other, change);
  }
  int ReplaceDuring(TestArchive& other, const std::function<void()>& change) {
    int restores = 0;
    bool was_published = false;
    store().SetHook([&](StoreRequest, std::string_view) {
      const bool is_published =
          other.memory->OpenReadable(JoinPath(kTestDirectory, "SUPER")).has_value();
      if (!std::exchange(was_published, is_published) && is_published) {
        ++restores;
        change();
      }
      return StoreFault::kNone;
    });
    const bool is_open = other.Open().has_value();
    store().SetHook(nullptr);
    if (!is_open) {
      other.Open().value();
    }
    other.database.SyncArchive().value();
    ExpectArchived(other);
    return restores;
  }
  void Load() {
    const std::string key = KeyOf(++writes_);
    BulkLoad load = machine_.database.BeginBulkLoad().value();
    ASSERT_TRUE(load.Put(key, model_[key] = "1") && load.Finish() &&
                machine_.database.SyncArchive());
  }
};

TEST_F(ArchiveHandover, AReplacementCatchesUpWithAWriterThatRestarts) {
  const auto restart = [this] {
    for (int count = 0; count < 3; ++count) {
      ASSERT_ARCHIVE_OK(machine_.Close());
      Start();
      WriteTables(1);
    }
  };
  EXPECT_EQ(ReplaceDuring(restart), 1);
}

TEST_F(ArchiveHandover, AReplacementRestoresAgainAfterABulkLoad) {
  bool has_loaded = false;
  const auto load_once = [&] {
    if (!std::exchange(has_loaded, true)) {
      Load();
    }
  };
  EXPECT_EQ(ReplaceDuring(load_once), 2);
}

TEST_F(ArchiveHandover, AReplacementThatGivesUpCanBeOpenedAgain) {
  EXPECT_EQ(ReplaceDuring([this] { Load(); }), 3);
}

TEST_F(ArchiveHandover, ARestoreBetweenASealAndItsManifestLosesNoLaterWrite) {
  Start();
  WriteTables(1);
  ASSERT_ARCHIVE_OK(machine_.Close());
  store().Deny(StoreRequest::kPut, "manifest/");
  ASSERT_ARCHIVE_OK(machine_.Open());
  TestArchive other = Replacement();
  bool has_written = false;
  ReplaceDuring(other, [&] {
    if (std::exchange(has_written, true)) {
      return;
    }
    store().ClearFaults();
    ASSERT_TRUE(WriteAndSync(1min));
    ArchiveStore archive(machine_.store);
    const std::uint64_t end = FindLogEnd(archive, 1).value();
    const StatePoint last = ReadPieceHeader(archive, end - 1).value().last;
    const PieceHeader failed_claim{.number = end, .writer = 99, .run = end, .last = last};
    ASSERT_TRUE(archive.PutOnce(PieceObject(end), Encode(failed_claim)).value());
  });
}

TEST_F(ArchiveHandover, ALateManifestOfTheReplacedWriterDoesNotRefuseItsReplacement) {
  Start();
  WriteTables(1);
  ASSERT_ARCHIVE_OK(machine_.Close());
  store().Deny(StoreRequest::kPut, "manifest/");
  ASSERT_ARCHIVE_OK(machine_.Open());
  ArchiveStore archive(machine_.store);
  ArchiveManifest late = Newest();
  ++late.number;
  late.epoch = FindLogEnd(archive, 1).value() - 1;
  late.writer = ReadPieceHeader(archive, late.epoch).value().writer;
  TestArchive other = Replacement();
  ASSERT_ARCHIVE_OK(other.Open());
  store().ClearFaults();
  ASSERT_TRUE(archive.PutOnce(ManifestObject(late.number), Encode(late)).value());
  other.Kill();
  ASSERT_TRUE(other.Open() && other.database.SyncArchive());
  ExpectArchived(other);
}

TEST_F(ArchiveHandover, AReplacementWithoutAWalDoesNotForgoConfirmedWrites) {
  Start();
  WriteTables(1);
  TestArchive other = Replacement();
  other.options.wal = false;
  other.files->SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kLink && operation.path.ends_with("SUPER")) {
      ASSERT_TRUE(WriteAndSync(1min));
      store().Deny(StoreRequest::kPut, "log/");
    }
  });
  EXPECT_FALSE(other.Open());
}

TEST_F(ArchiveHandover, AReplacementKeepsItsDirectoryLockedAndSurvivesACrashInADiscard) {
  Start();
  WriteTables(1);
  TestArchive other = Replacement();
  int locks = 0;
  int restores = 0;
  Random random(1);
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  other.files->SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kLock) {
      locks += operation.path == JoinPath(kTestDirectory, "LOCK") ? 1 : 0;
    } else if (operation.kind == OperationKind::kDelete && restores == 1) {
      disks.push_back(other.memory->CloneAfterPowerLoss(random));
      disks.push_back(other.memory->CloneAfterKill());
    }
  });
  ReplaceDuring(other, [&] {
    if (++restores == 1) {
      Load();
    }
  });
  other.files->SetHook(nullptr);
  EXPECT_EQ(locks, 1);
  EXPECT_TRUE(Mentions(other.Open().error(), "handles of this process"));
  for (const auto& disk : disks) {
    TestArchive next = machine_.Beside(disk);
    next.store = store().Clone();
    const bool is_database = disk->OpenReadable(JoinPath(kTestDirectory, "SUPER")).has_value();
    next.extended.archive_take_over = is_database;  // It is intact, but may lack the load.
    ASSERT_ARCHIVE_OK(next.Open());
    EXPECT_GE(ContentOf(next.database).value().size(), model_.size() - (is_database ? 1 : 0));
  }
}

TEST_F(ArchiveHandover, AFasterWriterPausesAndLosesNoConfirmedWrite) { Race(12); }

TEST_F(ArchiveHandover, AWriterThatSeesNoRequestIsOvertaken) {
  store().Deny(StoreRequest::kList, "FIRN-HANDOVER");
  Race(3);
}

TEST_F(ArchiveHandover, AWriterThatIsTooSlowToPauseIsOvertaken) { Race(3, 600ms); }

TEST_F(ArchiveHandover, TheWriterResumesIfTheClaimantHasDied) {
  Start();
  ArchiveStore archive(machine_.store);
  HandoverRequest request(archive);
  ASSERT_TRUE(request.NoteLostRace(10) && request.NoteLostRace(11));
  for (int count = 0; count < 120; ++count) {
    ASSERT_TRUE(WriteAndSync(10s));
  }
  EXPECT_TRUE(HasSaid("uploads pause"));
  EXPECT_EQ(said_.find("uploads pause"), said_.rfind("uploads pause"));
  ExpectArchived(machine_);
}

TEST_F(ArchiveHandover, ABulkLoadThatIsConfirmedAfterTheSealIsNotLost) {
  Start();
  Write(machine_);
  store().Deny(StoreRequest::kPut, "manifest/");
  BulkLoad load = machine_.database.BeginBulkLoad().value();
  ASSERT_TRUE(load.Put("loaded", model_["loaded"] = "1") && load.Finish());
  machine_.Run(2s);
  TestArchive other = Replacement();
  ASSERT_ARCHIVE_OK(other.Open());
  store().ClearFaults();
  machine_.Run(2s);
  ASSERT_EQ(machine_.Status().lag, 0ms);
  EXPECT_EQ(other.Close().error().code, ErrorCode::kBusy);
  EXPECT_EQ(other.Open().error().code, ErrorCode::kBusy);
  TestArchive next = Replacement();
  ASSERT_TRUE(next.Open() && next.database.SyncArchive());
  ExpectArchived(next);
}

}  // namespace firn::archive_testing::handover
