// SPDX-License-Identifier: Apache-2.0
//
// A writer notices what its store loses or refuses, and repairs or reports it.
#include <algorithm>
#include <set>
#include <span>

#include "archive/stores/objects.h"
#include "archive/writer/archive_proof.h"
#include "engine/archive/variants_testing.h"
#include "engine/archive/writer_testing.h"

namespace firn::archive_testing::proof {

using ArchiveProofs = WriterFixture;

TEST_F(ArchiveProofs, AnEmptiedStoreIsFilledAgainBeforeTheNextProofIsDue) {
  Start();
  WriteTables(3);
  store().DropAll();
  WriteTables(1);  // Its manifest must not hide the loss.
  machine_.Run(12s);
  ExpectArchived(machine_);
  EXPECT_EQ(Health().losses, 1U);
  EXPECT_GT(machine_.Status().gaps, 0U);
}

TEST_F(ArchiveProofs, AMissingTableIsRepairedForEarlierMomentsToo) {
  Start();
  WriteTables(3);
  store().Drop(Newest().base->files.front().object);
  machine_.Run(60s);
  ExpectArchived(machine_);
  EXPECT_TRUE(machine_.Verify().value().damage.empty());
  EXPECT_EQ(machine_.Status().gaps, 0U);
}

TEST_F(ArchiveProofs, ADamagedPieceStartsANewRun) {
  Start();
  WriteTables(1);
  store().Damage(store().Objects("log/").back().name, 100);
  machine_.Run(60s);
  ExpectArchived(machine_);
  EXPECT_EQ(Newest().runs.back().cause, RunCause::kRepair);
  EXPECT_EQ(machine_.Status().gaps, 1U);
}

TEST_F(ArchiveProofs, ALossFailsSyncAndCloseUntilItIsRepaired) {
  Start();
  WriteTables(2);
  const std::string object = Newest().base->files.front().object;
  store().Damage(object, 50);
  store().Deny(StoreRequest::kPut, "tables/");
  machine_.Run(60s);
  EXPECT_GT(machine_.Status().lag, 60s);
  EXPECT_EQ(machine_.Status().archived_sequence, 0U);
  EXPECT_TRUE(Mentions(Health().failures.at(ArchiveDuty::kTables), "AccessDenied"));
  EXPECT_TRUE(Mentions(machine_.database.SyncArchive(3s).error(), object));
  EXPECT_TRUE(Mentions(machine_.Close().error(), object));
  store().ClearFaults();
  Start();
  ExpectArchived(machine_);
}

TEST_F(ArchiveProofs, ACloseRightAfterTheOpenRepairsALoss) {
  Start();
  WriteTables(2);
  ASSERT_ARCHIVE_OK(machine_.Close());
  store().DropAll("tables/");
  ASSERT_ARCHIVE_OK(machine_.Open());
  ASSERT_ARCHIVE_OK(machine_.Close());
  EXPECT_TRUE(machine_.Restore().value() == model_);
}

TEST_F(ArchiveProofs, ColdTablesThatReturnAreNotUploadedAgain) {
  machine_.setup.pace.local_bytes_min = machine_.setup.options.local_bytes_max = 1;
  Start();
  WriteTables(2, 40'000);
  ASSERT_GT(machine_.Status().cold_bytes, 0U);
  store().DropAll("tables/");
  machine_.Run(60s);
  EXPECT_TRUE(Health().failures.contains(ArchiveDuty::kProof));
  store().BringBack();
  store().ResetCounts();
  machine_.Run(30s);
  ExpectArchived(machine_);
  EXPECT_LT(store().counts(StoreRequest::kPut).bytes, 10'000U);
}

TEST_F(ArchiveProofs, RestartsNeitherHideNorForgetADamagedColdTable) {
  machine_.setup.pace.local_bytes_min = machine_.setup.options.local_bytes_max = 1;
  Start();
  WriteTables(2, 40'000);
  const std::string object =
      std::ranges::max(Newest().base->files, {}, &ArchivedFile::bytes).object;
  store().Damage(object, 50);
  for (int round = 0; round < 5; ++round) {
    machine_.Kill();
    machine_.setup.pace.read_back_bytes = round < 3 ? 1 << 20 : 0;
    ASSERT_ARCHIVE_OK(machine_.Open());
    machine_.Run(20s, 1s);
    EXPECT_TRUE(round < 2 || Mentions(machine_.Status().error.value(), object));
  }
}

TEST_F(ArchiveProofs, OwnObjectsThatReturnAreNoSuccessor) {
  Start();
  WriteTables(1);
  const std::pair early(machine_.Now() - 1ms, model_);
  WriteTables(1);
  for (int count = 0; count < 8; ++count) {
    Write(machine_);
  }
  machine_.Kill();
  store().DropAll();
  Start();
  store().BringBack();
  Write(machine_);
  machine_.Run(5s);
  ExpectArchived(machine_);
  machine_.Run(60s);
  EXPECT_TRUE(machine_.Restore({.time = early.first}).value() == early.second);
}

TEST_F(ArchiveProofs, ReadingBackKeepsItsBudgetAndReachesEveryTable) {
  Start();
  WriteTables(12);
  machine_.setup.pace.base_interval = 1h;
  ASSERT_ARCHIVE_OK(machine_.Close());
  const std::vector<ArchivedFile> files = Newest().base->files;
  machine_.setup.pace.read_back_bytes = 2 * files.front().bytes;
  std::set<std::string> read;
  store().SetHook([&read](StoreRequest request, std::string_view name) {
    if (request == StoreRequest::kGet && name.starts_with(kTablesPrefix)) {
      read.emplace(name);
    }
    return StoreFault::kNone;
  });
  Start();
  for (std::size_t proofs = 1; proofs <= 6; ++proofs, machine_.Run(60s, 1s)) {
    EXPECT_LE(read.size(), 2 * proofs + 1);
  }
  store().SetHook(nullptr);
  EXPECT_EQ(read.size(), files.size());
}

TEST_F(ArchiveProofs, TheListingSkipsTheTablesOfTheHistory) {
  const auto object = [](std::uint64_t number) {
    return "tables/" + SortableNumber(number) + "-1-L0_001.sst";
  };
  for (std::uint64_t number = 1; number <= 5000; ++number) {
    ASSERT_ARCHIVE_OK(PutBytes(store(), object(number), "x"));
  }
  ArchiveStore archive(machine_.store);
  const LostTables lost = FindUnlistedTables(archive, {{"a", object(1), 1},
                                                       {"b", object(1000), 1},
                                                       {"c", object(4500), 2},
                                                       {"d", object(5001), 1}})
                              .value();
  EXPECT_EQ(lost.damaged.at(0).name + lost.missing.at(0).name, "cd");
  EXPECT_EQ(store().counts(StoreRequest::kList).requests, 2U);
}

TEST_F(ArchiveProofs, ADamagedLocalTableIsNotUploaded) {
  ASSERT_ARCHIVE_OK(machine_.OpenWithoutArchive());
  WriteTables(1);
  ASSERT_ARCHIVE_OK(machine_.Close());
  const std::string path = JoinPath(kTestDirectory, "L0_001.sst");
  std::string bytes = ReadWholeFile(*machine_.memory, path).value();
  bytes[100] ^= 1;
  machine_.memory->SetContent(path, bytes);
  ASSERT_ARCHIVE_OK(machine_.Open());
  EXPECT_TRUE(Mentions(machine_.database.SyncArchive(3s).error(), "L0_001.sst"));
  ASSERT_ARCHIVE_OK(machine_.database.CompactRange());
  machine_.Run(5s);
  EXPECT_TRUE(Mentions(machine_.Status().error.value(), "lost blocks"));
}

class LostBlocks : public WriterFixture {
 protected:
  // A compaction gives up a block of a table that was not uploaded yet. The log has its keys.
  void SetUp() override {
    Start();
    WriteTables(1);
    store().Deny(StoreRequest::kPut, "tables/");
    WriteTables(1);
    const std::vector<std::string> names = machine_.memory->List(kTestDirectory).value();
    for (const std::string& name : names) {
      if (name.ends_with(".sst") && name != Newest().base->files.front().name) {
        FlipLocalBit(machine_, name, 100);
      }
    }
    ASSERT_ARCHIVE_OK(machine_.database.CompactRange());
    ASSERT_EQ(ContentOf(machine_.database).error().code, ErrorCode::kCorruption);
    store().ClearFaults();
    machine_.Run(2min, 1s);
  }
  void UploadThemInARepair() {
    Write(machine_);
    store().Drop(store().Objects("log/").back().name);
    WriteTables(2);
    machine_.Run(10min, 1s);
  }
  void ExpectWholeArchive() {
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive(1min));
    const Result<Content> restored = machine_.Restore();
    ASSERT_ARCHIVE_OK(restored);
    EXPECT_TRUE(*restored == model_);
    EXPECT_TRUE(machine_.Verify().value().damage.empty());
  }
};

TEST_F(LostBlocks, DoNotSpoilAnArchiveThatHasTheirKeys) {
  for (int start = 0; start < 2; ++start) {
    WriteTables(2);
    machine_.Run(2min, 1s);
    ExpectWholeArchive();
    EXPECT_TRUE(Mentions(Health().failures.at(ArchiveDuty::kTables), "no more tables"));
    ASSERT_ARCHIVE_OK(machine_.Close());
    Start();
  }
}

TEST_F(LostBlocks, DoNotPassForArchivedAfterACrash) {
  const Moment moment{.sequence = machine_.database.TakeSnapshot().sequence()};
  ExpectWholeArchive();
  machine_.Kill();
  ASSERT_ARCHIVE_OK(machine_.Open());
  ASSERT_ARCHIVE_OK(machine_.database.Put("later", "1"));
  EXPECT_TRUE(Mentions(machine_.database.SyncArchive(5min).error(), "lost blocks"));
  EXPECT_GT(machine_.Status().lag, 1min);
  EXPECT_TRUE(machine_.Verify().value().damage.empty());
  EXPECT_TRUE(machine_.Restore(moment).value() == model_);
}

TEST_F(LostBlocks, KeepTheLastWholeStateBeyondTheRetention) {
  const Content before = model_;
  const Moment moment{.sequence = machine_.database.TakeSnapshot().sequence()};
  ASSERT_ARCHIVE_OK(machine_.Close());
  machine_.setup.options.retention = 20s;
  machine_.setup.retention_choice = RetentionChoice::kChosen;
  machine_.setup.pace.collection_interval = 10s;
  Start();
  UploadThemInARepair();
  ASSERT_FALSE(machine_.Verify().value().damage.empty());
  EXPECT_TRUE(machine_.Restore(moment).value() == before);
  EXPECT_GT(machine_.Status().lag, 5min);
  EXPECT_TRUE(Mentions(machine_.database.SyncArchive(3s).error(), "lost blocks"));
}

TEST_F(LostBlocks, InTheArchiveAreAnnouncedAndDelayNoClose) {
  ASSERT_ARCHIVE_OK(machine_.Close());
  Start();
  UploadThemInARepair();
  const std::string last_notice = said_.substr(said_.rfind('\n', said_.size() - 2));
  EXPECT_NE(last_notice.find("has lost blocks: restore"), std::string::npos) << said_;
  for (int close = 0; close < 2; ++close) {
    Write(machine_);
    const std::size_t pieces = store().Objects("log/").size();
    const auto began = machine_.Now();
    EXPECT_TRUE(Mentions(machine_.Close().error(), "lost blocks"));
    EXPECT_LT(machine_.Now() - began, 5s);
    EXPECT_GT(store().Objects("log/").size(), pieces);
    ASSERT_ARCHIVE_OK(machine_.Open());
  }
}

TEST_F(ArchiveProofs, ADamagedObjectThatOnlyAReadFindsIsALoss) {
  machine_.setup.pace.local_bytes_min = machine_.setup.options.local_bytes_max = 1;
  machine_.setup.pace.read_back_bytes = 0;
  Start();
  WriteTables(2, 40'000);
  const std::string object =
      std::ranges::max(Newest().base->files, {}, &ArchivedFile::bytes).object;
  store().Damage(object, 50);
  ASSERT_FALSE(ContentOf(machine_.database));
  machine_.Run(2min, 1s);
  EXPECT_TRUE(Mentions(Health().failures.at(ArchiveDuty::kProof), object));
  store().BringBack();
  machine_.Run(2min, 1s);
  ExpectArchived(machine_);
}

TEST_F(ArchiveProofs, NoErrorOfAStorePassesForAnotherWriter) {
  ArchiveStore archive(machine_.store);
  const auto busy = [](std::uint64_t, std::span<char>) -> Result<void> {
    return Error{ErrorCode::kBusy, "too many requests"};
  };
  EXPECT_FALSE(EndsArchiving(archive.Put("object", {.bytes = 1, .read = busy}).error()));
}

TEST_F(ArchiveProofs, APolicyMayDemandConditionalPuts) {
  store().DenyUnconditionalPuts();
  Start();
  WriteTables(2);
  ExpectArchived(machine_);
  EXPECT_EQ(Newest().base->files.size(), 2U);
}

TEST_F(ArchiveProofs, DeniedDeletesShowFromTheStartAndStopNothingElse) {
  store().Deny(StoreRequest::kDelete);
  Start();
  WriteTables(3);
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive(1s));
  EXPECT_EQ(Health().failures.begin()->first, ArchiveDuty::kRetention);
  EXPECT_TRUE(Mentions(machine_.Status().error.value(), "AccessDenied"));
  EXPECT_FALSE(HasSaid("working again"));
  store().ClearFaults();
  machine_.Run(3s);
  ExpectArchived(machine_);
}

TEST_F(ArchiveProofs, HistoryThatIsDeletedEarlyCountsAsOneGap) {
  Start();
  WriteTables(4);
  store().Drop(ManifestObject(3));
  machine_.Run(130s, 1s);
  EXPECT_EQ(machine_.Status().gaps, 1U);
  EXPECT_TRUE(HasSaid(ManifestObject(3)));
  ASSERT_ARCHIVE_OK(machine_.Close());
  Start();
  EXPECT_EQ(machine_.Status().gaps, 0U);
}

TEST_F(ArchiveProofs, ACrashCountsAsAGapOnlyIfTheLogLacksAWrite) {
  Start();
  for (const bool is_synced : {true, false, true}) {
    Write(machine_);
    machine_.database.Put("last", "write").value();
    if (is_synced) {
      machine_.database.SyncArchive().value();
    }
    machine_.Kill();
    Start();
    EXPECT_EQ(machine_.Status().gaps, is_synced ? 0U : 1U);
  }
}

TEST_F(ArchiveProofs, ABulkLoadCountsAsAGapOnlyIfACrashPrecedesItsUpload) {
  Start();
  Write(machine_);
  store().Deny(StoreRequest::kPut, "tables/");
  BulkLoad load = machine_.database.BeginBulkLoad().value();
  ASSERT_TRUE(load.Put("loaded", "1") && load.Finish());
  EXPECT_EQ(machine_.Status().gaps, 0U);
  EXPECT_GT(machine_.Status().lag, 0ms);
  machine_.Kill();
  store().ClearFaults();
  Start();
  EXPECT_EQ(machine_.Status().gaps, 1U);
}

TEST_F(ArchiveProofs, NoBulkLoadIsInstalledOnceCloseHasBegun) {
  Start();
  EngineObserver& observer = *engine_->observer();
  observer.OnClosing();
  BulkLoad load = machine_.database.BeginBulkLoad().value();
  ASSERT_ARCHIVE_OK(load.Put("loaded", "1"));
  EXPECT_EQ(load.Finish().error().code, ErrorCode::kClosed);
  ASSERT_ARCHIVE_OK(machine_.Close());
  EXPECT_EQ(machine_.Restore().value(), Content{});
}

class ArchiveExpiry : public WriterFixture {
 protected:
  void SetUp() override {
    machine_.options.sync_interval = 1min;
    machine_.setup.options.retention = 2h;
    machine_.setup.pace = {.collection_interval = 10min};
  }
  // A process that lives for a moment.
  void Visit() {
    Start();
    Write(machine_);
    machine_.Close().value();
  }
};

TEST_F(ArchiveExpiry, TheDefaultRetentionDoesNotShortenTheStoredOne) {
  for (const auto& [asked, kept] :
       {std::pair(720h, 720h), std::pair(168h, 720h), std::pair(24h, 24h), std::pair(168h, 168h)}) {
    machine_.setup.options.retention = asked;
    Visit();
    EXPECT_EQ(Newest().retention, kept);
  }
  EXPECT_TRUE(HasSaid("keeping the archive's retention"));
}

// As a command, which does not know the program's options.
TEST_F(ArchiveExpiry, AnOpenWithoutAChoiceExpiresOnlyByAStoredRetention) {
  const auto visit_for_hours = [this] {
    machine_.setup.retention_choice = RetentionChoice::kNone;
    for (int hour = 0; hour < 12; ++hour) {
      Visit();
      machine_.scheduler->Advance(1h);
    }
  };
  visit_for_hours();
  EXPECT_EQ(Newest().horizon, 0U);
  machine_.setup.retention_choice = RetentionChoice::kChosen;
  Visit();
  const std::uint64_t chosen_at = Newest().number;
  machine_.setup.options.retention = ArchiveOptions{}.retention;
  visit_for_hours();
  EXPECT_GT(Newest().horizon, chosen_at);
}

TEST_F(ArchiveExpiry, AClockThatIsAheadForAnHourExpiresNothing) {
  Start();
  machine_.Run(40min, 1min);
  machine_.scheduler->SetWallClockError(5h);
  machine_.Run(1h, 1min);
  EXPECT_EQ(Newest().horizon, 0U);
  machine_.Run(3h, 1min);  // It was right after all.
  EXPECT_GT(Newest().horizon, 5U);
}

TEST_F(ArchiveExpiry, AClockThatIsFarAheadSinceARestartExpiresNothing) {
  for (int round = 0; round < 3; ++round) {
    Start();
    machine_.Run(35min, 1min);
    ASSERT_ARCHIVE_OK(machine_.Close());
    machine_.scheduler->SetWallClockError(8760h);
  }
  EXPECT_EQ(Newest().horizon, 0U);
}

TEST_F(ArchiveExpiry, ShortLivedProcessesDeleteOldHistory) {
  for (int hour = 0; hour < 30; ++hour) {
    Visit();
    machine_.scheduler->Advance(1h);
  }
  EXPECT_LT(store().Objects("manifest/").size(), 15U);
  EXPECT_TRUE(machine_.Restore().value() == model_);
  EXPECT_TRUE(machine_.Restore({.time = machine_.Now() - 150min}));
}

}  // namespace firn::archive_testing::proof
