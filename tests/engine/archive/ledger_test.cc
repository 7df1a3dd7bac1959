// SPDX-License-Identifier: Apache-2.0
//
// Proofs remember across restarts: short jobs are cheap and still cover everything, and a loss
// leads to a check of all that a restore needs.
#include <algorithm>
#include <iostream>
#include <map>
#include <set>

#include "archive/stores/archive_marks.h"
#include "engine/archive/variants_testing.h"
#include "engine/archive/writer_testing.h"
#include "firn/encryption.h"

namespace firn::archive_testing::ledger {

// What a bucket knows besides the objects.
struct BucketState {
  std::set<std::string, std::less<>> in_glacier;  // The listing shows their class.
  std::set<std::string, std::less<>> offline;     // Their gets fail.
  std::size_t largest_get = 0;
};

class TieredStore final : public ObjectStore {
 public:
  TieredStore(std::shared_ptr<ObjectStore> store, std::shared_ptr<BucketState> state)
      : store_(std::move(store)), state_(std::move(state)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    return store_->Put(name, content, overwrite);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    if (state_->offline.contains(name)) {
      return Error{ErrorCode::kInvalidArgument, std::string(name) + ": InvalidObjectState"};
    }
    FIRN_TRY_ASSIGN(std::string bytes, store_->Get(name, offset, length));
    state_->largest_get = std::max(state_->largest_get, bytes.size());
    return bytes;
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    FIRN_TRY_ASSIGN(std::vector<ObjectInfo> objects, store_->List(prefix, after, limit));
    for (ObjectInfo& object : objects) {
      if (MarksOfflineObjects(prefix) && state_->in_glacier.contains(object.name)) {
        object.bytes = 0;
      }
    }
    return objects;
  }
  Result<void> Delete(std::string_view name) override { return store_->Delete(name); }
  std::string Url() const override { return store_->Url(); }

 private:
  const std::shared_ptr<ObjectStore> store_;
  const std::shared_ptr<BucketState> state_;
};

class ProofMemory : public WriterFixture {
 protected:
  ProofMemory() {
    machine_.setup.pace = {.base_interval = 2s, .read_back_bytes = 1};
    machine_.wrap_store = [bucket = bucket_](std::shared_ptr<ObjectStore> plain) {
      return std::make_shared<TieredStore>(std::move(plain), bucket);
    };
  }

  void Prepare(int tables) {
    Start();
    WriteTables(tables);
    machine_.Close().value();
  }
  void UseLargeTables() {
    machine_.options = {.auto_compaction = false};
    machine_.setup.pace.read_back_bytes = 64 << 20;
  }
  void WriteMegabytes(int count) {
    for (int write = 0; write < 16 * count; ++write) {
      const std::string key = KeyOf(++writes_);
      machine_.database.Put(key, model_[key] = NoiseOf(writes_, 64 << 10)).value();
    }
  }
  // Returns an object that is damaged in its last MiB, at the time of the next sample.
  std::string PrepareLargeDamagedTable() {
    UseLargeTables();
    Start();
    WriteMegabytes(4);
    WriteTables(1);
    machine_.Close().value();
    const ObjectInfo table = std::ranges::max(store().Objects("tables/"), {}, &ObjectInfo::bytes);
    store().Damage(table.name, 7 << 19);
    machine_.scheduler->Advance(1h);
    return table.name;
  }

  // A minute later, a job writes one key and syncs. Returns its requests.
  std::uint64_t RunJob(bool closes = true) {
    machine_.scheduler->Advance(1min);
    store().ResetCounts();
    machine_.Open().value();
    const std::string key = KeyOf(++writes_);
    machine_.database.Put(key, model_[key] = "done").value();
    machine_.database.SyncArchive(1min).value();
    closes ? machine_.Close().value() : machine_.Run(0s);
    std::uint64_t requests = 0;
    for (const StoreRequest kind :
         {StoreRequest::kPut, StoreRequest::kGet, StoreRequest::kList, StoreRequest::kDelete}) {
      requests += store().counts(kind).requests;
      totals_[kind] += store().counts(kind).requests;
    }
    machine_.Kill();
    return requests;
  }
  int CountCostlyJobs(int jobs, bool closes = true) {
    int costly = 0;
    for (; jobs > 0; --jobs) {
      costly += RunJob(closes) > 15 ? 1 : 0;
    }
    return costly;
  }
  // A job that neither syncs nor closes, and is killed after so many gets of tables.
  void RunKilledJob(int gets) {
    std::shared_ptr<MemoryFileSystem> disk;
    std::shared_ptr<FaultyObjectStore> objects;
    store().SetHook([&](StoreRequest request, std::string_view name) {
      if (request == StoreRequest::kGet && name.starts_with(kTablesPrefix) && gets-- == 0) {
        disk = machine_.memory->CloneAfterKill();
        objects = store().Clone();
      }
      return StoreFault::kNone;
    });
    machine_.Open().value();
    machine_.Run(3s);
    disk != nullptr ? machine_.Crash(disk, objects) : machine_.Kill();
  }
  void UseTestKey(std::uint64_t key) {
    machine_.wrap_store = [key, bucket = bucket_,
                           seed = 100 * key](std::shared_ptr<ObjectStore> plain) mutable {
      return encryption::WithKey(std::make_shared<TieredStore>(std::move(plain), bucket),
                                 encryption::TestKey(key), encryption::SeededSource(++seed));
    };
  }
  void RotateTo(std::uint64_t key) {
    RotateArchiveKey(machine_.store, encryption::TestKey(key - 1).secret,
                     encryption::TestKey(key).secret)
        .value();
    UseTestKey(key);
  }
  void MoveOffline(std::string_view prefix) {
    for (const ObjectInfo& object : store().Objects(prefix)) {
      bucket_->offline.insert(object.name);
    }
  }
  std::string Table(std::size_t index) const { return store().Objects("tables/").at(index).name; }
  bool Restores() { return machine_.Restore().value_or(Content{}) == model_; }

  const std::shared_ptr<BucketState> bucket_ = std::make_shared<BucketState>();
  std::map<StoreRequest, std::uint64_t> totals_;
};

TEST_F(ProofMemory, AJobTakesAtMost15RequestsBesidesTheHourlyProof) {
  UseKey(machine_);
  Prepare(3);
  machine_.scheduler->Advance(50min);
  EXPECT_EQ(CountCostlyJobs(20), 1);
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, AJobThatNeverClosesTakesAtMost15Requests) {
  UseKey(machine_);
  Prepare(3);
  EXPECT_EQ(CountCostlyJobs(8, /*closes=*/false), 0);
  EXPECT_TRUE(Restores());
}

// Prints the figures of docs/reference/buckets.md.
using MonthlyJobRequests = ProofMemory;
TEST_F(MonthlyJobRequests, OfOneRunEveryMinute) {
  constexpr int kRuns = 600;
  machine_.options = {};
  machine_.setup.pace = {};
  Prepare(1);
  CountCostlyJobs(kRuns);
  const auto monthly = [this](StoreRequest kind) { return totals_[kind] * 30 * 24 * 60 / kRuns; };
  std::cout << monthly(StoreRequest::kPut) << " puts, " << monthly(StoreRequest::kGet) << " gets, "
            << monthly(StoreRequest::kList) << " lists\n";
  EXPECT_LT(monthly(StoreRequest::kGet), 300'000U);
}

TEST_F(ProofMemory, ADamagedLedgerOrAStepOfTheClockCostsOneProof) {
  Prepare(3);
  FlipLocalBit(machine_, "ARCHIVE-PROOF", 30);
  EXPECT_EQ(CountCostlyJobs(3), 1);
  for (const std::chrono::hours error : {8760h, 0h}) {
    machine_.scheduler->SetWallClockError(error);
    EXPECT_EQ(CountCostlyJobs(3), 1);
  }
}

TEST_F(ProofMemory, JobsReadEachTableInTurn) {
  Prepare(5);
  machine_.setup.pace.read_back_bytes = store().Objects("tables/").front().bytes;
  store().Damage(Table(4), 50);
  for (int hour = 0; hour < 6; ++hour) {
    EXPECT_TRUE(hour > 3 || !Restores());
    machine_.scheduler->Advance(1h);
    RunJob();
    RunJob();
  }
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, JobsThatCloseAtOnceReadALargeTableInParts) {
  const std::string table = PrepareLargeDamagedTable();
  for (int job = 0; job < 4; ++job) {
    EXPECT_FALSE(HasSaid(table));
    ASSERT_ARCHIVE_OK(machine_.Open());
    ASSERT_ARCHIVE_OK(machine_.Close());
  }
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, JobsThatAreKilledReadALargeTableInParts) {
  PrepareLargeDamagedTable();
  for (int job = 0; job < 8 && !Restores(); ++job) {
    RunKilledJob(3);
  }
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, AnOpenNoticesADeletedObjectAndThenChecksAllOthers) {
  Prepare(4);
  std::size_t damaged = 0;
  for (const bool closes : {true, false}) {
    RunJob(closes);
    store().Damage(Table(++damaged), 50);
    store().Drop(Table(0));
    RunJob();
    EXPECT_TRUE(Restores());
  }
  RunJob();
  store().Damage(Table(++damaged), 50);
  store().Drop(store().Objects("log/").rbegin()[1].name);
  RunJob();
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, AFullCheckOutlivesItsProcessAndItsLedger) {
  Prepare(20);  // The check has several parts.
  store().Damage(Table(19), 50);
  store().Drop(store().Objects("manifest/").front().name);
  RunKilledJob(2);
  FlipLocalBit(machine_, "ARCHIVE-PROOF", 30);
  RunJob();
  EXPECT_TRUE(Restores());
  EXPECT_EQ(CountCostlyJobs(2), 0);
}

TEST_F(ProofMemory, ALossThatAColdReadFindsStartsAFullCheck) {
  machine_.setup.pace.local_bytes_min = machine_.setup.options.local_bytes_max = 1;
  Start();
  WriteTables(2, 40'000);
  store().Damage(Table(0), 50);
  ASSERT_FALSE(ContentOf(machine_.database));
  machine_.Run(3s);
  machine_.Kill();
  store().BringBack();
  store().Damage(Table(1), 50);
  ASSERT_ARCHIVE_OK(machine_.Open());
  machine_.Run(3s);
  EXPECT_TRUE(HasSaid(Table(1))) << said_;
}

TEST_F(ProofMemory, AllTablesOfLostDataKeysAreReplacedBeforeASyncSucceeds) {
  UseKey(machine_);
  Prepare(4);
  store().DropAll("FIRN-KEYS/");
  RunJob();
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, AnOpenNoticesTheLossOfADataKeyThatOnlyOldTablesNeed) {
  UseTestKey(1);
  Prepare(2);
  const std::string copy = store().Objects("FIRN-KEYS/").front().name;
  RotateTo(2);
  Prepare(1);
  store().DropAll(copy.substr(0, copy.find('-', copy.find('/'))));
  ASSERT_FALSE(Restores());
  RunJob();
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, OfflineObjectsAreReplaced) {
  Prepare(3);
  bucket_->in_glacier = {Table(0)};  // It still has a readable copy.
  RunJob();
  EXPECT_EQ(said_, "");
  bucket_->offline = {Table(0), Table(2)};
  EXPECT_TRUE(Mentions(machine_.Restore().error(), "InvalidObjectState"));
  RunJob();
  EXPECT_TRUE(Restores());
  RunJob();
  bucket_->in_glacier = bucket_->offline = {store().Objects("log/").rbegin()[1].name};
  RunJob();
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, ALargePieceIsCheckedFrameByFrame) {
  UseLargeTables();
  machine_.setup.pace.proof_interval = 5s;
  Start();
  WriteMegabytes(4);
  machine_.Run(7s);
  EXPECT_EQ(Health().losses, 0U);
  const ObjectInfo piece = std::ranges::max(store().Objects("log/"), {}, &ObjectInfo::bytes);
  store().Damage(piece.name, piece.bytes - 100);
  machine_.Run(7s);
  EXPECT_TRUE(HasSaid(piece.name));
  EXPECT_LT(bucket_->largest_get, piece.bytes / 2);
}

TEST_F(ProofMemory, JobsThatExitRightAfterTheirSyncDeleteExpiredHistory) {
  machine_.setup.options.retention = 1h;
  Prepare(1);
  for (int job = 0; job < 12; ++job) {
    machine_.scheduler->Advance(1h);
    ASSERT_ARCHIVE_OK(machine_.Open());
    ASSERT_ARCHIVE_OK(machine_.database.Put("job", model_["job"] = std::to_string(job)));
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive(1min));
    machine_.Kill();
  }
  EXPECT_LE(store().Objects("manifest/").size(), 12U);
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, JobsThatStartWithAnEmptyDirectoryShareTheHourlyDuties) {
  Prepare(1);
  for (int job = 0; job < 12; ++job) {
    machine_.UseDisk(std::make_shared<MemoryFileSystem>());
    machine_.scheduler->Advance(9min);
    RunJob();
  }
  // Each collection tries one delete.
  EXPECT_GE(totals_[StoreRequest::kDelete], 2U);
  EXPECT_LE(totals_[StoreRequest::kDelete], 3U);
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, AJobReadsOneCopyOfEachDataKeyAndTheHourlyProofReadsAll) {
  UseTestKey(1);
  Prepare(1);
  for (const std::uint64_t key : {2U, 3U}) {
    RotateTo(key);
    RunJob();
  }
  store().Damage(store().Objects("FIRN-KEYS/").back().name, 40);
  EXPECT_EQ(CountCostlyJobs(3), 0);
  machine_.scheduler->Advance(1h);
  RunJob();
  EXPECT_EQ(store().Objects("FIRN-KEYS/").size(), 7U);
}

TEST_F(ProofMemory, ARunningWriterReplacesOfflineKeyObjects) {
  UseTestKey(1);
  machine_.setup.pace.proof_interval = 5s;
  Start();
  WriteTables(1);
  MoveOffline("FIRN-KEYS/");
  EXPECT_TRUE(Mentions(machine_.Restore().error(), "InvalidObjectState"));
  machine_.Run(7s);
  ExpectArchived(machine_);
  EXPECT_EQ(Health().losses, 0U);
}

TEST_F(ProofMemory, AJobReplacesAllThatNeedsAnOfflineDataKey) {
  UseTestKey(1);
  Prepare(3);
  MoveOffline("FIRN-KEYS/");
  RunJob();
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, OfflineManifestsAreReportedUntilTheyExpire) {
  machine_.setup.options.retention = 1h;
  Prepare(8);
  MoveOffline("manifest/");
  bucket_->offline.erase(bucket_->offline.begin());  // The newest stays readable.
  for (int hour = 0; hour < 4; ++hour) {
    machine_.scheduler->Advance(1h);
    RunJob();
    EXPECT_TRUE(HasSaid("cannot delete expired history")) << said_;
  }
  EXPECT_FALSE(bucket_->offline.contains(store().Objects("manifest/").back().name));
}

TEST_F(ProofMemory, AStaleDirectoryDoesNotReplaceNewerWritesThatAreOffline) {
  Prepare(1);
  const std::shared_ptr<MemoryFileSystem> stale = machine_.memory->CloneAfterKill();
  RunJob();
  machine_.UseDisk(stale);
  MoveOffline("");
  ASSERT_ARCHIVE_OK(machine_.Open());
  const Result<void> synced = machine_.database.SyncArchive(3s);
  ASSERT_FALSE(synced);
  EXPECT_TRUE(Mentions(synced.error(), "archive_take_over"));
  machine_.Kill();
  bucket_->offline.clear();
  EXPECT_TRUE(Restores());
}

TEST_F(ProofMemory, ADamagedLastPieceDoesNotHideANewerManifestThatIsOffline) {
  Prepare(1);
  const std::shared_ptr<MemoryFileSystem> stale = machine_.memory->CloneAfterKill();
  RunJob();
  machine_.UseDisk(stale);
  MoveOffline("manifest/");
  store().Damage(store().Objects("log/").back().name, 20);
  ASSERT_ARCHIVE_OK(machine_.Open());
  const Result<void> synced = machine_.database.SyncArchive(3s);
  ASSERT_FALSE(synced);
  EXPECT_TRUE(Mentions(synced.error(), "archive_take_over"));
}

TEST_F(ProofMemory, AJobWithoutADirectoryDoesTheDutiesOfAPeriodThatBeginsDuringIt) {
  constexpr std::chrono::milliseconds kPeriod = 1h - 3'600'000ms / 61;
  machine_.scheduler->Advance(2 * kPeriod - machine_.scheduler->clock().UnixNow() % kPeriod - 20s);
  Prepare(1);
  machine_.UseDisk(std::make_shared<MemoryFileSystem>());
  Start();
  store().ResetCounts();
  machine_.Run(30s);
  EXPECT_EQ(store().counts(StoreRequest::kDelete).requests, 1U);
}

TEST_F(ProofMemory, ASyncFailsIfAProofFailsWhileItAwaitsACollection) {
  machine_.setup.options.retention = 1h;
  machine_.setup.pace = {.proof_interval = 2s};
  Prepare(1);
  int failed_syncs = 0;
  for (int job = 0; job < 12; ++job) {
    machine_.scheduler->Advance(1h);
    ASSERT_ARCHIVE_OK(machine_.Open());
    ASSERT_ARCHIVE_OK(machine_.database.Put("job", std::to_string(job)));
    // A write makes the collection's base wait for the log. Meanwhile, a second proof fails.
    bool is_collecting = false;
    store().SetHook([&](StoreRequest request, std::string_view name) {
      if (request == StoreRequest::kDelete && !std::exchange(is_collecting, true)) {
        machine_.database.Put("later", "write").value();
      } else if (job % 2 == 1 && is_collecting && request == StoreRequest::kPut &&
                 name.starts_with(kLogPrefix)) {
        machine_.scheduler->Advance(2s);
        store().Deny(StoreRequest::kList, "tables/");
      }
      return StoreFault::kNone;
    });
    const bool is_synced = machine_.database.SyncArchive(20s).has_value();
    const std::optional<Error> error = machine_.Status().error;
    EXPECT_FALSE(is_synced && error && Mentions(*error, "cannot check")) << job;
    failed_syncs += is_synced ? 0 : 1;
    machine_.Kill();
  }
  EXPECT_GT(failed_syncs, 0);
}

}  // namespace firn::archive_testing::ledger
