// SPDX-License-Identifier: Apache-2.0
//
// One copy of a table goes bad: the cache, the local file or the object.
#include <atomic>
#include <functional>
#include <latch>
#include <thread>

#include "archive/cold/archived_tables.h"
#include "archive/format/local_record.h"
#include "archive/writer/archiver.h"
#include "db/database_handle.h"
#include "db/repair/repair.h"
#include "db/version/local_read_scope.h"
#include "engine/archive/archive_testing.h"
#include "env/thread_scheduler.h"

namespace firn::archive_testing::place {

constexpr std::uint64_t kKeys = 120;

// Every tenth value is in a blob file.
std::string ValueOf(std::uint64_t number) {
  return NoiseOf(number, number % 10 == 0 ? 9000 : 1000);
}

// One table and one blob file, on the disk and in the archive.
class TableCopies : public ::testing::Test {
 protected:
  void SetUp() override {
    machine_.options = {
        .memory_budget_bytes = 8 << 20, .memtable_bytes = 1 << 20, .wal_append = WalAppend::kWrite};
    ASSERT_ARCHIVE_OK(machine_.OpenWithoutArchive());
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      ASSERT_ARCHIVE_OK(database().Put(KeyOf(i), model_[KeyOf(i)] = ValueOf(i)));
    }
    ASSERT_ARCHIVE_OK(database().Keyspace("space")->Put("key", model_["space/key"] = "value"));
    ASSERT_ARCHIVE_OK(database().CompactRange());
    Reopen();
    ASSERT_ARCHIVE_OK(database().SyncArchive());
    Reopen();
  }

  Database& database() { return machine_.database; }

  void Reopen() {
    ASSERT_ARCHIVE_OK(machine_.Close());
    ASSERT_ARCHIVE_OK(machine_.Open());
    machine_.Run(2s);
  }

  // Continues on an empty disk.
  void MakeCold() {
    ASSERT_ARCHIVE_OK(machine_.Close());
    machine_.UseDisk(std::make_shared<MemoryFileSystem>());
    machine_.setup.options.local_bytes_max = 64 << 20;
    ASSERT_ARCHIVE_OK(machine_.Open());
    machine_.Run(2s);
    ASSERT_GT(machine_.Status().cold_bytes, 200'000U);
  }

  std::string PathWith(std::string_view part) const {
    for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
      if (name.find(part) != std::string::npos) {
        return JoinPath(kTestDirectory, name);
      }
    }
    ADD_FAILURE() << "no file with " << part;
    return {};
  }
  std::string ObjectOfTable() const { return machine_.store->Objects(kTablesPrefix).back().name; }
  std::string BytesOf(const std::string& path) const {
    return ReadWholeFile(*machine_.memory, path).value_or("");
  }
  // In place, so that open files see it. A negative offset counts from the end.
  void Flip(const std::string& path, std::int64_t offset) {
    const std::string bytes = BytesOf(path);
    const auto at = static_cast<std::size_t>(offset < 0 ? std::ssize(bytes) + offset : offset);
    const auto file = machine_.memory->OpenSlotted(path).value();
    file->Write(at, std::string(1, static_cast<char>(bytes.at(at) ^ 1))).value();
    file->Sync().value();
  }

  Result<std::optional<std::string>> Get(std::uint64_t number) {
    return database().Get(KeyOf(number), {.fill_cache = false});
  }
  Result<CompactionResult> Rewrite() {
    FIRN_TRY(database().Put(KeyOf(55), ValueOf(55)));
    return database().CompactRange();
  }
  void ExpectModel(const Result<Content>& content) const {
    ASSERT_ARCHIVE_OK(content);
    EXPECT_TRUE(*content == model_);
  }
  void ExpectNoLoss() {
    ExpectModel(ContentOf(database()));
    EXPECT_EQ(database().GetStatistics().damaged_tables, 0U);
    EXPECT_FALSE(database().GetScrubStatus().damage);
    ASSERT_ARCHIVE_OK(database().SyncArchive());
    ExpectModel(machine_.Restore());
  }

  TestArchive machine_;
  Content model_;
};

TEST_F(TableCopies, ABadByteInTheCacheCostsOneRequest) {
  MakeCold();
  ASSERT_ARCHIVE_OK(Get(1));
  Flip(PathWith("CACHE"), 500);
  const std::uint64_t before = machine_.Gets();
  EXPECT_TRUE(Get(1).value() == ValueOf(1));
  EXPECT_TRUE(Get(1).value() == ValueOf(1));
  EXPECT_EQ(machine_.Gets(), before + 1);
}

TEST_F(TableCopies, ACompactionLosesNothingToABadCache) {
  MakeCold();
  ASSERT_ARCHIVE_OK(Get(1));
  Flip(PathWith("CACHE"), 500);
  ASSERT_ARCHIVE_OK(Rewrite());
  ExpectNoLoss();
}

TEST_F(TableCopies, ABadTailIsFetchedAgain) {
  MakeCold();
  const std::string path = PathWith("TAIL-B");
  const std::string intact = BytesOf(path);
  Flip(path, -20);
  EXPECT_TRUE(Get(0).value() == ValueOf(0));
  machine_.Run(2s);
  EXPECT_TRUE(BytesOf(path) == intact);
  ExpectNoLoss();
}

TEST_F(TableCopies, ReadsSurviveAnyDamageOfALocalFileAndHealIt) {
  using Harm = std::function<void(const std::string& path)>;
  const std::string table = PathWith(".sst");
  const std::string blob = PathWith(".blob");
  const std::vector<Harm> harms = {
      [&](auto& path) { Flip(path, 500); }, [&](auto& path) { Flip(path, -10); },
      [&](auto& path) { machine_.memory->SetContent(path, BytesOf(path).substr(0, 5000)); },
      [&](auto& path) { machine_.memory->SetContent(path, BytesOf(path == blob ? table : blob)); },
      [&](auto& path) { machine_.memory->Delete(path).value(); }};
  for (const std::string& path : {table, blob}) {
    const std::string intact = BytesOf(path);
    for (const Harm& harm : harms) {
      SCOPED_TRACE(path + " " + std::to_string(&harm - harms.data()));
      ASSERT_ARCHIVE_OK(machine_.Close());
      harm(path);
      ASSERT_ARCHIVE_OK(machine_.Open());
      ExpectNoLoss();
      machine_.Run(3s);
      ASSERT_TRUE(BytesOf(path) == intact);
    }
  }
}

TEST_F(TableCopies, TheScrubHealsWhatItFinds) {
  const std::string table = PathWith(".sst");
  const std::string blob = PathWith(".blob");
  const std::string intact = BytesOf(table) + BytesOf(blob);
  Flip(table, 50'000);
  machine_.memory->Delete(blob).value();
  ASSERT_ARCHIVE_OK(database().SetScrub({.bytes_per_second = 1 << 30}));
  machine_.Run(5s);
  EXPECT_TRUE(BytesOf(table) + BytesOf(blob) == intact);
  ExpectNoLoss();
}

TEST_F(TableCopies, VerifyHealsTheTailOfAnOpenTable) {
  const std::string path = PathWith(".sst");
  const std::string intact = BytesOf(path);
  ASSERT_ARCHIVE_OK(Get(1));
  Flip(path, -100);
  ASSERT_ARCHIVE_OK(database().Verify());
  machine_.Run(3s);
  EXPECT_TRUE(BytesOf(path) == intact);
}

TEST_F(TableCopies, OneFailedReadDownloadsOnlyItsBlock) {
  const std::uint64_t before = machine_.Status().bytes_downloaded;
  machine_.files->Plant({.kind = OperationKind::kRead, .name_part = ".sst"});
  EXPECT_TRUE(Get(1).value() == ValueOf(1));
  machine_.Run(3s);
  EXPECT_EQ(machine_.files->faults_hit(), 1U);
  EXPECT_LT(machine_.Status().bytes_downloaded - before, 20'000U);
}

TEST_F(TableCopies, CompactionsAndBackupsTakeTheArchivesBlocks) {
  Flip(PathWith(".sst"), 50'000);
  const BackupInfo backup = database().Backup("/backups").value();
  ASSERT_ARCHIVE_OK(Rewrite());
  ExpectNoLoss();
  ExpectModel(ContentOf(DatabaseOf(
      Engine::Open(machine_.environment(), backup.directory, machine_.options).value())));
}

TEST_F(TableCopies, NothingIsSalvagedWhileTheStoreIsDown) {
  Flip(PathWith(".sst"), 500);
  machine_.store->SetUnreachable(true);
  EXPECT_EQ(Get(1).error().code, ErrorCode::kCorruption);
  EXPECT_TRUE(Get(77).value() == ValueOf(77));
  EXPECT_TRUE(database().GetScrubStatus().damage);
  static_cast<void>(Rewrite());
  machine_.Run(6min, 10s);
  machine_.store->SetUnreachable(false);
  machine_.Run(3min, 5s);
  ExpectNoLoss();
}

TEST_F(TableCopies, ABlockThatBothCopiesLackIsGivenUpAfterADay) {
  // The day passes only for the archive, which has far fewer timers than the engine.
  ASSERT_ARCHIVE_OK(machine_.Close());
  const auto archive_time = std::make_shared<SteppedScheduler>(1);
  archive_time->Advance(machine_.scheduler->clock().Now());
  ArchiveSetup setup = machine_.CurrentSetup();
  setup.scheduler = archive_time;
  setup.is_deferred = true;
  database() = DatabaseOf(
      OpenArchivedEngine(machine_.environment(), kTestDirectory, machine_.options, setup).value());
  const std::string path = PathWith(".sst");
  Flip(path, 500);
  machine_.store->Damage(ObjectOfTable(), 500);
  static_cast<void>(Rewrite());
  archive_time->Advance(23h);
  machine_.Run(2min, 5s);
  EXPECT_FALSE(BytesOf(path).empty());
  archive_time->Advance(2h);
  machine_.Run(2min, 5s);
  EXPECT_TRUE(BytesOf(path).empty());
  EXPECT_EQ(Get(1).error().code, ErrorCode::kCorruption);
  EXPECT_TRUE(Get(77).value() == ValueOf(77));
}

TEST_F(TableCopies, APowerLossAtAnyStepOfHealingLosesNothing) {
  Flip(PathWith(".sst"), 500);
  ASSERT_ARCHIVE_OK(Get(1));
  Random random(1);
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  machine_.files->SetHook([&](const Operation& operation) {
    if (operation.kind != OperationKind::kRead && operation.kind != OperationKind::kOpen) {
      disks.push_back(machine_.memory->CloneAfterKill());
      disks.push_back(machine_.memory->CloneAfterPowerLoss(random));
    }
  });
  machine_.Run(2s);
  ASSERT_GE(disks.size(), 14U);
  const auto objects = machine_.store->Clone();
  for (const auto& disk : disks) {
    machine_.Crash(disk, objects->Clone());
    ASSERT_ARCHIVE_OK(machine_.Open());
    ExpectModel(ContentOf(database()));
  }
}

TEST_F(TableCopies, HealingResumesAfterAFailureOfTheDisk) {
  using enum OperationKind;
  const std::string path = PathWith(".sst");
  const std::string intact = BytesOf(path);
  for (const OperationKind kind : {kCreate, kWrite, kSync, kDelete, kLink}) {
    Flip(path, 500);
    machine_.files->Plant({.kind = kind, .name_part = ".sst", .for_ever = true});
    ASSERT_ARCHIVE_OK(Get(1));
    machine_.Run(3s);
    EXPECT_TRUE(Get(1).value() == ValueOf(1));
    machine_.files->ClearFaults();
    machine_.Run(5s);
    ASSERT_TRUE(BytesOf(path) == intact) << Name(kind);
  }
  ExpectNoLoss();
}

TEST_F(TableCopies, ABadObjectIsTheStoresFaultAndIsAskedForAgain) {
  machine_.options.auto_compaction = false;
  MakeCold();
  const std::string object = ObjectOfTable();
  const std::vector<std::function<void()>> harms = {
      [&] { machine_.store->Drop(object); }, [&] { machine_.store->Truncate(object, 100); },
      [&] { machine_.store->Damage(object, 500); },
      [&] { machine_.store->Deny(StoreRequest::kGet, object); }};
  for (const auto& harm : harms) {
    Reopen();
    harm();
    EXPECT_EQ(Get(1).error().code, ErrorCode::kUnavailable);
    EXPECT_TRUE(Mentions(Get(1).error(), object)) << Get(1).error().Describe();
    EXPECT_EQ(Rewrite().error().code, ErrorCode::kUnavailable);
    EXPECT_EQ(database().Checkpoint("/copy").error().code, ErrorCode::kUnavailable);
    EXPECT_FALSE(database().GetScrubStatus().damage);
    EXPECT_TRUE(machine_.Status().error);
    machine_.store->BringBack();
    machine_.store->ClearFaults();
    EXPECT_TRUE(Get(1).value() == ValueOf(1));
    machine_.Run(2s);
    EXPECT_FALSE(machine_.Status().error);
  }
  ExpectNoLoss();
}

TEST_F(TableCopies, AColdObjectThatOnlyTheProofFindsDamagedCountsAsLost) {
  machine_.options.auto_compaction = false;
  machine_.setup.pace.proof_interval = 20s;
  MakeCold();
  ASSERT_ARCHIVE_OK(machine_.Close());
  const auto engine = OpenArchivedEngine(machine_.environment(), kTestDirectory, machine_.options,
                                         machine_.CurrentSetup())
                          .value();
  database() = DatabaseOf(engine);
  const ArchivedTables& tables = dynamic_cast<const Archiver&>(*engine->observer()).tables();
  machine_.store->Damage(ObjectOfTable(), 50'000);
  machine_.Run(1min, 1s);
  EXPECT_TRUE(tables.FindLost(10s));
  machine_.store->BringBack();
  machine_.Run(2min, 1s);
  EXPECT_FALSE(tables.FindLost(0s));
  ExpectNoLoss();
}

TEST_F(TableCopies, CompactionsSkipAnObjectThatStaysAwayUntilItIsBack) {
  MakeCold();
  machine_.store->Drop(ObjectOfTable());
  ASSERT_FALSE(Rewrite());
  machine_.Run(6min, 10s);
  for (int i = 0; i < 40; ++i) {
    ASSERT_ARCHIVE_OK(database().Put(KeyOf(55), ValueOf(55)));
    ASSERT_ARCHIVE_OK(database().Flush());
    machine_.Run(1s, 1s);
  }
  static_cast<void>(Rewrite());
  EXPECT_EQ(database().GetStatistics().damaged_tables, 1U);
  EXPECT_FALSE(database().GetScrubStatus().damage);
  machine_.store->BringBack();
  machine_.Run(3min, 5s);
  ExpectNoLoss();
}

TEST_F(TableCopies, OpeningFlushesAndLocalReadsAskForNoTable) {
  MakeCold();
  ASSERT_ARCHIVE_OK(machine_.Close());
  machine_.options.auto_compaction = false;
  ArchiveSetup setup = machine_.CurrentSetup();
  setup.is_deferred = true;
  const auto engine =
      OpenArchivedEngine(machine_.environment(), kTestDirectory, machine_.options, setup).value();
  const std::uint64_t before = machine_.Gets();
  database() = DatabaseOf(engine);
  ASSERT_ARCHIVE_OK(database().Put(KeyOf(55), ValueOf(55)));
  ASSERT_ARCHIVE_OK(database().Flush());
  EXPECT_TRUE(engine->has_cold_tables());
  const auto is_local = [this](const std::string& key) {
    const LocalReadScope local;
    const bool has_read = database().Get(key).has_value();
    EXPECT_NE(has_read, local.has_given_up());
    return has_read;
  };
  EXPECT_TRUE(is_local(KeyOf(55)));
  EXPECT_TRUE(is_local(KeyOf(1) + "absent"));
  EXPECT_FALSE(is_local(KeyOf(1)));
  EXPECT_EQ(machine_.Gets(), before);

  ASSERT_ARCHIVE_OK(Get(1));
  EXPECT_TRUE(is_local(KeyOf(1)));
  ExpectModel(ContentOf(database()));
}

TEST_F(TableCopies, ALostTableDoesNotPreventOpeningWhileTheStoreIsDown) {
  ASSERT_ARCHIVE_OK(machine_.Close());
  const std::string path = PathWith(".blob");
  machine_.memory->Delete(path).value();
  machine_.store->SetUnreachable(true);
  ASSERT_ARCHIVE_OK(machine_.Open());
  EXPECT_TRUE(Get(1).value() == ValueOf(1));
  EXPECT_EQ(Get(0).error().code, ErrorCode::kUnavailable);
  machine_.store->SetUnreachable(false);
  machine_.Run(3s);
  EXPECT_FALSE(BytesOf(path).empty());
  ExpectNoLoss();
}

TEST_F(TableCopies, ARepairWithoutAManifestReportsTheColdTables) {
  MakeCold();
  ASSERT_ARCHIVE_OK(database().Put("new", "value"));
  ASSERT_ARCHIVE_OK(machine_.Close());
  machine_.memory->Delete(PathWith("MANIFEST")).value();
  const auto report = Repair({.files = machine_.memory, .from = kTestDirectory, .to = "/new"});
  EXPECT_EQ(report.value().losses.size(), 3U) << "the manifest and two tables";
}

// The tier alone, on threads.
class TableCopiesOnThreads : public TableCopies {
 protected:
  std::shared_ptr<ArchivedTables> MakeTier(std::uint64_t local_bytes_max) {
    machine_.Close().value();
    const auto store = std::make_shared<ArchiveStore>(machine_.store);
    const auto tier = std::make_shared<ArchivedTables>(ArchivedTables::Setup{
        machine_.memory, kTestDirectory, MakeThreadScheduler(2), store, local_bytes_max});
    tier->AddRecorded(ReadLocalRecord(*machine_.memory, kTestDirectory).value()->files, store);
    return tier;
  }
};

TEST_F(TableCopiesOnThreads, ARequestThatHangsBlocksOnlyItsReader) {
  machine_.memory->Delete(PathWith(".sst")).value();
  const auto tier = MakeTier(1 << 20);
  const TableName name = tier->ColdTables().at(0);
  const auto file = tier->Open(name);
  const auto read_tail = [&file] {
    char last = 0;
    return file->Read(file->Size().value() - 1, {&last, 1}).has_value();
  };
  std::latch asked(1);
  std::latch answered(1);
  machine_.store->SetHook([&](StoreRequest, std::string_view) {
    asked.count_down();
    answered.wait();
    return StoreFault::kNone;
  });
  const std::jthread reader([&] { EXPECT_TRUE(read_tail()); });
  asked.wait();
  const LocalReadScope local;
  EXPECT_FALSE(read_tail());
  EXPECT_TRUE(local.has_given_up());
  tier->Evict();
  EXPECT_TRUE(tier->Delete(name));
  answered.count_down();
}

// A snapshot transfer does not check blocks as it reads them.
TEST_F(TableCopiesOnThreads, TheCacheNeverReturnsABadByte) {
  const std::string intact = BytesOf(PathWith(".sst"));
  machine_.memory->Delete(PathWith(".sst")).value();
  const auto tier = MakeTier(1 << 20);
  const auto file = tier->Open(tier->ColdTables().at(0));
  std::string bytes(5000, '\0');
  ASSERT_ARCHIVE_OK(file->Read(3000, bytes));
  Flip(PathWith("CACHE"), 7999);
  ASSERT_ARCHIVE_OK(file->Read(3000, bytes));
  EXPECT_TRUE(bytes == intact.substr(3000, 5000));
}

TEST_F(TableCopiesOnThreads, APartitionOfTheIndexIsFetchedAgain) {
  const std::string path = PathWith(".sst");
  const TableName name = *ParseTableName(path.substr(path.rfind('/') + 1));
  const TableDirectory tables(machine_.memory, kTestDirectory, std::make_shared<BlockCache>(0),
                              MakeTier(0));
  const TableSections sections = tables.ReadSections(name).value();
  const PartitionedTable table(sections);
  Flip(path, static_cast<std::int64_t>(sections.source->description.index.offset));
  ReadContext context;
  TableReadTrace trace;
  EXPECT_TRUE(table.Find(Lookup(KeyOf(1), kSequenceMax), context, trace).value()->value ==
              ValueOf(1));
  EXPECT_EQ(tables.PlaceOf(name), TablePlace::kCold);
}

TEST_F(TableCopiesOnThreads, ReadersContinueWhileTheirTableIsHealed) {
  const std::string path = PathWith(".sst");
  const std::string intact = BytesOf(path);
  std::atomic<bool> is_healed = false;
  const auto tier = MakeTier(0);
  tier->set_on_healed([&is_healed](const std::string&) { is_healed = true; });
  const TableDirectory tables(machine_.memory, kTestDirectory, std::make_shared<BlockCache>(0),
                              tier);
  const auto table = tables.Open(*ParseTableName(path.substr(path.rfind('/') + 1))).value();
  Flip(path, 50'000);
  ASSERT_ARCHIVE_OK(table->Verify());
  EXPECT_FALSE(tables.damage().empty()) << "nothing heals it yet";
  const auto read = [&] {
    while (!is_healed) {
      ASSERT_ARCHIVE_OK(table->Verify());
    }
  };
  const std::jthread reader(read);
  tier->StartFetching();
  read();
  EXPECT_TRUE(BytesOf(path) == intact);
  EXPECT_TRUE(tables.damage().empty());
}

}  // namespace firn::archive_testing::place
