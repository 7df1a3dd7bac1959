// SPDX-License-Identifier: Apache-2.0
//
// The promise about data: what any release stored opens whole in every later one, and goes on from
// there.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "archive/archived_engine.h"
#include "archive/format/local_record.h"
#include "archive/format/object_list.h"
#include "compat/sample.h"
#include "compat/sample_of_archive.h"
#include "compat/sample_of_blobs.h"
#include "compat/sample_of_dense.h"
#include "compat/sample_of_kinds.h"
#include "compat/sample_of_merges.h"
#include "compat/sample_of_packed.h"
#include "db/database_handle.h"
#include "db/recorded_options.h"
#include "db/repair/repair.h"
#include "engine/archive/watched_store_testing.h"
#include "env/posix_file_system.h"
#include "env/testing/stepped_scheduler.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"
#include "firn/database.h"
#include "golden/golden.h"
#include "sstable/table_format.h"

namespace firn::compat {
namespace {

// One line for each version of a format, and its archive beside this file.
constexpr const char* kStored[] = {
    "engine-0.1.0",
    "super-640777a",
    "narrowed-cbe8edc",
};

void Unpack(const std::string& name, const std::string& directory) {
  const std::string command = "cd '" + directory + "' && '" FIRN_CMAKE "' -E tar xf '" +
                              golden::SourcePath("tests/compat/" + name) + ".tar.xz'";
  ASSERT_EQ(std::system(command.c_str()), 0) << command;
}

Entries Everything(const Database& database) {
  Entries entries;
  ScanRange range = database.Scan();
  for (auto [key, value] : range) {
    entries.emplace(key, value);
  }
  range.status().value();
  return entries;
}

// By scan and by get, with a message that names one key instead of printing thousands.
void ExpectHolds(const Database& database, const Entries& expected) {
  const Entries entries = Everything(database);
  EXPECT_EQ(entries.size(), expected.size());
  for (const auto& [key, value] : expected) {
    const auto found = entries.find(key);
    ASSERT_TRUE(found != entries.end()) << "no scan finds " << key;
    ASSERT_TRUE(found->second == value) << "a scan gives another value of " << key;
    ASSERT_TRUE(database.Get(key).value() == value) << "a get gives another value of " << key;
  }
}

// Writes over what is there, once in the log and once merged with all older tables.
void GoOn(const std::string& directory, Entries expected) {
  for (const bool merged : {false, true}) {
    Database database = Database::Open(directory).value();
    ExpectHolds(database, expected);
    const std::string now = merged ? "merged" : "written";
    database.Put("last", now).value();
    database.Put("new/" + now, now).value();
    database.Delete(SampleKey(merged ? 2 : 4)).value();
    expected["last"] = expected["new/" + now] = now;
    expected.erase(SampleKey(merged ? 2 : 4));
    if (merged) {
      database.CompactRange().value();
      database.Verify().value();
    }
    ExpectHolds(database, expected);
    database.Close().value();
  }
  ExpectHolds(Database::Open(directory).value(), expected);
}

class Stored : public testing::TestWithParam<const char*> {};

TEST_P(Stored, OpensWholeAndGoesOn) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack(GetParam(), directory.path()));
  ExpectHolds(Database::Open(directory.path(), {.read_only = true}).value(), Sample());
  GoOn(directory.path(), Sample());
}

INSTANTIATE_TEST_SUITE_P(Archives, Stored, testing::ValuesIn(kStored), [](const auto& stored) {
  std::string name = stored.param;
  std::ranges::replace_if(name, [](char each) { return each == '-' || each == '.'; }, '_');
  return name;
});

void ExpectHoldsKinds(const std::string& directory) {
  for (const bool merged : {false, true}) {
    Database database = Database::Open(directory).value();
    if (merged) {
      database.CompactRange().value();
    }
    ExpectHolds(database, SampleOfKinds());
    ExpectHolds(database.Keyspace("users").value(), SampleOfUsers());
    EXPECT_EQ(database.Keyspaces().value(), std::vector<std::string>{"users"});
    database.Verify().value();
  }
}

TEST(StoredKinds, OpenWholeAndAreMerged) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("kinds-1fe4e26", directory.path()));
  ExpectHoldsKinds(directory.path());
}

TEST(StoredKinds, AreWrittenTheSameToday) {
  const TemporaryDirectory directory;
  {
    Database database = Database::Open(directory.path(), {.auto_compaction = false}).value();
    WriteKinds(database).value();
  }
  ExpectHoldsKinds(directory.path());
}

TEST(StoredMerges, OpenWholeAndAreFolded) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("merges-9b99730", directory.path()));
  Database database = OpenWithMerges(directory.path());
  ExpectHolds(database, SampleOfMerges());
  database.CompactRange().value();
  ExpectHolds(database, SampleOfMerges());
  database.Verify().value();
}

TEST(StoredBlobs, OpenWholeAndSurviveCompaction) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("blobs-c81e602", directory.path()));
  Database database = Database::Open(directory.path(), {.create_if_missing = false}).value();
  EXPECT_EQ(database.BlobFiles().size(), 3u);
  ExpectHolds(database, SampleOfBlobs());
  database.CompactRange().value();
  ExpectHolds(database, SampleOfBlobs());
  database.Verify().value();
}

// The database was created while its clock was a year behind, so its time lags by that year.
TEST(StoredTime, ContinuesInTheDirectoryAndInARestore) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("time-739b450", directory.path()));
  const std::string root = directory.path() + "/";
  RestoreArchive(OpenDirectoryStore(root + "archive").value(), root + "restored").value();
  for (const char* name : {"db", "restored"}) {
    SCOPED_TRACE(name);
    const Database database = Database::Open(root + name, {.read_only = true}).value();
    ExpectHolds(database, {{"until 2100", "lives"}});
    Iterator rows = database.NewIterator();
    rows.SeekToFirst();
    EXPECT_EQ(rows.expires(), std::chrono::sys_days(std::chrono::year(2100) / 1 / 1));
  }
}

// Its time lags by a year too. Without SUPER, only field 18 of the manifest says so.
TEST(StoredTime, ContinuesInARepairWithoutSuper) {
  const TemporaryDirectory directory;
  const std::string path = directory / "db";
  std::filesystem::create_directory(path);
  ASSERT_NO_FATAL_FAILURE(Unpack("manifest-a0b0058", path));
  const auto expect_times = [](const std::string& opened) {
    const Database database = Database::Open(opened, {.read_only = true}).value();
    ExpectHolds(database, {{"permanent", "stays"}, {"until 2100", "lives"}});
    Iterator rows = database.NewIterator();
    rows.Seek("until 2100");
    EXPECT_EQ(rows.expires(), std::chrono::sys_days(std::chrono::year(2100) / 1 / 1)) << opened;
  };
  expect_times(path);
  ASSERT_TRUE(std::filesystem::remove(path + "/SUPER"));
  Repair({.files = PosixFileSystem(), .from = path, .to = directory / "repaired"}).value();
  expect_times(directory / "repaired");
}

// Counts the tables and blob files that have a dictionary.
int FilesWithFeature(const std::string& directory, std::uint32_t feature) {
  int count = 0;
  for (const auto& file : std::filesystem::directory_iterator(directory)) {
    if (file.path().extension() == ".sst" || file.path().extension() == ".blob") {
      std::string footer(table_format::kFooterBytes, '\0');
      const std::uint64_t offset = file.file_size() - footer.size();
      std::ifstream(file.path())
          .seekg(static_cast<std::streamoff>(offset))
          .read(footer.data(), std::ssize(footer));
      const auto parsed = table_format::ParseFooter(footer, offset);  // Fails for a torn file.
      count += parsed && (parsed->features & feature) != 0 ? 1 : 0;
    }
  }
  return count;
}

int DictionariesIn(const std::string& directory) {
  return FilesWithFeature(directory, table_format::kDictionary);
}

TEST(StoredPacked, OpensWholeAndGoesOn) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("packed-c310aba", directory.path()));
  EXPECT_EQ(FilesWithFeature(directory.path(), table_format::kPackedPages), 1);
  GoOn(directory.path(), SampleOfPacked());
}

// The table has settled in the format of 0.4.0, which has no packed pages.
TEST(StoredUnpacked, IsPackedOnceAtRest) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("unpacked-level-6", directory.path()));
  ASSERT_EQ(FilesWithFeature(directory.path(), table_format::kPackedPages), 0);
  Entries expected = SampleOfDense();
  for (int row = 0; row < 15'000; ++row) {
    expected["stations/alpine/readings/snow-depth/" + std::to_string(1'700'000'000 + 10 * row)] =
        std::to_string(100 + row * row % 900);
  }
  for (const bool is_first : {true, false}) {
    const auto scheduler = std::make_shared<SteppedScheduler>(1);
    Database database = DatabaseOf(
        Engine::Open({.files = PosixFileSystem(), .scheduler = scheduler}, directory.path(), {})
            .value());
    for (int second = 0; second < 10; ++second) {
      scheduler->Advance(std::chrono::seconds(1));
      scheduler->RunUntilIdle();
    }
    EXPECT_EQ(database.GetStatistics().compaction_bytes_written > 0, is_first);
    ExpectHolds(database, expected);
    database.Close().value();
    EXPECT_EQ(FilesWithFeature(directory.path(), table_format::kPackedPages), 1);
  }
}

TEST(StoredDense, OpenWholeAndGoOn) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("dense-c926c6f", directory.path()));
  for (const auto& [name, dictionaries] : {std::pair("/dense", 1), std::pair("/zstd", 2)}) {
    SCOPED_TRACE(name);
    const std::string path = directory.path() + name;
    EXPECT_EQ(DictionariesIn(path), dictionaries);
    Database database = Database::Open(path, {.read_only = true}).value();
    EXPECT_EQ(database.BlobFiles().size(), 1u);
    ExpectHolds(database, SampleOfDense());
    database.Verify().value();
    database.Close().value();
    GoOn(path, SampleOfDense());
  }
}

// The old tables are too small for a dictionary, until they are compacted with more data.
TEST(StoredBy010, BecomesDenseAsItIsCompacted) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.1.0", directory.path()));
  ASSERT_EQ(DictionariesIn(directory.path()), 0);
  Database database = Database::Open(directory.path()).value();
  Entries expected = Sample();
  for (std::uint64_t number = 0; number < 2'000; ++number) {
    const std::string key = SampleKey(static_cast<int>(number)) + "/report";
    database.Put(key, expected[key] = Report(number, 1'000)).value();
  }
  database.CompactRange().value();
  ExpectHolds(database, expected);
  database.Verify().value();
  database.Close().value();
  EXPECT_EQ(DictionariesIn(directory.path()), 1);
}

class StoredArchiveFormat : public ::testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Each, StoredArchiveFormat,
                         ::testing::Values("archive-7614ebb", "archive-format-2", "engine-0.4.0",
                                           "engine-0.5.0"));

TEST_P(StoredArchiveFormat, RestoresItsMomentsAndGoesOn) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack(GetParam(), directory.path()));
  const std::string root = directory.path() + "/";
  const ArchiveOptions archive{.store = OpenDirectoryStore(root + "bucket").value(),
                               .local_bytes_max = std::uint64_t{1} << 20};
  EXPECT_TRUE(VerifyArchive(archive.store).value().damage.empty());
  EXPECT_EQ(ListArchive(archive.store).value().back().cause, "bulk load");
  const ArchiveTime closed =
      ListArchive(archive.store)->back().last.time + std::chrono::milliseconds(1);
  EXPECT_TRUE(RestoreArchive(archive.store, root + "end", {.time = closed}));
  RestoreArchive(archive.store, root + "past", {.sequence = kSequenceOfBlobs}).value();
  ExpectHolds(Database::Open(root + "past").value(), SampleOfBlobs());

  Entries newest = SampleOfBlobs();
  newest.insert({{"loaded", "in bulk"}, {"logged", "only"}, {"new", "today"}});
  Database cold = Database::Open(root + "cold", {}, {}, archive).value();
  EXPECT_GT(cold.GetArchiveStatus()->cold_bytes, 0u);
  cold.Put("new", "today").value();
  ExpectHolds(cold, newest);
  cold.Close().value();
  RestoreArchive(archive.store, root + "newest").value();
  ExpectHolds(Database::Open(root + "newest").value(), newest);
}

// The lists name the archive where it was written, so both folders count as other archives.
TEST(StoredLoan, ABorrowerReadsBothFoldersAndFinishesItsCopy) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("loan-7a55f15", directory.path()));
  const std::string root = directory.path() + "/";
  const auto open = [&](const std::string& url) {
    return OpenDirectoryStore(root + "archive" + url.substr(url.rfind('/')));
  };
  ASSERT_EQ(ReadObjectLists(*PosixFileSystem(), root + "store").value().size(), 2u);
  ArchiveStore lender(open("/4dec267cbfcdc71a-1").value());
  EXPECT_EQ(ReadLoan(lender, "FIRN-LOAN-2-d5d48f938c05cd22").value().files.size(), 8u);

  const ArchiveSetup setup{.options = {.store = OpenDirectoryStore(root + "new").value(),
                                       .local_bytes_max = std::uint64_t{1} << 20},
                           .database_id = 1,
                           .open_store = open};
  const auto engine =
      OpenArchivedEngine({.files = PosixFileSystem(), .scheduler = MakeThreadScheduler()},
                         root + "store", {.wal = false}, setup)
          .value();
  SyncArchiveOf(*engine, std::chrono::minutes(1)).value();
  std::filesystem::remove_all(root + "archive");
  engine->Verify().value();
  const Database database = DatabaseOf(engine);
  for (int number = 0; number < 3000; ++number) {
    const std::string digits = std::to_string(10'000 + number).substr(1);
    const std::string value = database.Get("k" + digits).value().value_or("");
    ASSERT_TRUE(value.size() == 1000 && value.ends_with(digits)) << digits;
  }
}

// Counts and hashes (FNV-1a) the entries of every keyspace. Merge operands are appended.
std::string Digest(const std::string& directory, bool compacts) {
  const auto append = [](std::string_view, std::optional<std::string_view> value,
                         std::string_view operand) {
    return std::string(value.value_or("")).append(operand);
  };
  Database database = Database::Open(directory, {.callbacks = {.merge = append}}).value();
  if (compacts) {
    database.CompactRange().value();
  }
  std::size_t count = 0;
  std::uint64_t hash = 0xCBF29CE484222325;
  const auto add = [&](const Database& keyspace, const std::string& name) {
    for (const auto& [key, value] : Everything(keyspace)) {
      ++count;
      for (const std::string& field : {name, key, value}) {
        for (const char byte : field + '\0') {
          hash = (hash ^ static_cast<std::uint8_t>(byte)) * 0x100000001B3;
        }
      }
    }
  };
  add(database, "");
  const std::vector<std::string> names = database.Keyspaces().value();
  for (const std::string& name : names) {
    add(database.Keyspace(name).value(), name);
  }
  database.Verify().value();
  return std::to_string(count) + " " + std::to_string(hash);
}

// The library of 0.2.0-pre computed these digests. No entry expires before 2066.
TEST(StoredBy020Pre, ReadsAsInThatRelease) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.2.0-pre", directory.path()));
  const std::string root = directory.path() + "/";
  Database::Restore(root + "backups/000001", root + "first").value();
  Database::Restore(root + "backups/000002", root + "second").value();
  for (const bool compacts : {false, true}) {
    EXPECT_EQ(Digest(root + "main", compacts), "2956 1566117786679575005");
    EXPECT_EQ(Digest(root + "replica", compacts), "90 10544244372858949761");
    EXPECT_EQ(Digest(root + "first", compacts), "3177 1942865787305774999");
    EXPECT_EQ(Digest(root + "second", compacts), "3076 16643090467076933367");
  }
}

// The library of 0.2.0 computed this digest. Puts, range deletes and a merge operand are
// still in the log.
TEST(StoredBy020, ReadsAsInThatRelease) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.2.0", directory.path()));
  for (const bool compacts : {false, true, false}) {
    EXPECT_EQ(Digest(directory.path(), compacts), "736 11851652636343952518");
  }
}

// The library of 0.3.0 computed these digests.
TEST(StoredBy030, ReadsAsInThatRelease) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.3.0", directory.path()));
  const std::string root = directory.path() + "/";
  const auto archive = OpenDirectoryStore(root + "archive").value();
  RestoreArchive(archive, root + "first", {.sequence = 601}).value();
  RestoreArchive(archive, root + "second", {.sequence = 902}).value();
  RestoreArchive(archive, root + "newest").value();
  for (const bool compacts : {false, true}) {
    EXPECT_EQ(Digest(root + "db", compacts), "560 16911058213194870410");
    EXPECT_EQ(Digest(root + "newest", compacts), "560 16911058213194870410");
    EXPECT_EQ(Digest(root + "first", compacts), "580 15326829320723616346");
    EXPECT_EQ(Digest(root + "second", compacts), "570 14646411871564823354");
  }
}

// By its own directory, by an empty one, and by an empty one that leaves the tables cold.
TEST(StoredBy030, ArchiveIsContinuedAndKeepsItsMoments) {
  using namespace std::chrono_literals;
  const ArchiveTime first = std::chrono::sys_days(2026y / 12 / 26) + 19h + 15min + 18'650ms;
  for (const std::string writer : {"db", "empty", "cold"}) {
    SCOPED_TRACE(writer);
    const TemporaryDirectory directory;
    ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.3.0", directory.path()));
    const std::string root = directory.path() + "/";
    const ArchiveOptions archive{.store = OpenDirectoryStore(root + "archive").value(),
                                 .retention = 100 * 365 * 24h,
                                 .local_bytes_max = writer == "cold" ? 1U << 20 : 0};
    RestoreArchive(archive.store, root + "stored").value();
    Entries expected = Everything(Database::Open(root + "stored").value());
    for (const std::string turn : {"logged", "compacted"}) {
      Database database = Database::Open(root + writer, {}, {}, archive).value();
      database.Put(turn, expected[turn] = "today").value();
      if (turn == "compacted") {
        database.CompactRange().value();
      }
      database.SyncArchive().value();
      EXPECT_FALSE(database.GetArchiveStatus()->error);
      if (writer == "db") {  // It was killed, but had archived every write.
        EXPECT_EQ(database.GetArchiveStatus()->gaps, 0u);
      }
      database.Close().value();
      RestoreArchive(archive.store, root + turn).value();
      ExpectHolds(Database::Open(root + turn).value(), expected);
    }
    EXPECT_TRUE(VerifyArchive(archive.store).value().damage.empty());
    RestoreArchive(archive.store, root + "first", {.time = first}).value();
    RestoreArchive(archive.store, root + "second", {.sequence = 902}).value();
    EXPECT_EQ(Digest(root + "first", false), "580 15326829320723616346");
    EXPECT_EQ(Digest(root + "second", false), "570 14646411871564823354");
  }
}

struct StoredWriter {
  std::string fixture;
  std::string directory;
  std::string bucket;
  std::uint64_t gaps = 0;
  bool has_unarchived_write = false;
};

// An unpacked archive has moved, but an upgrade keeps the URL that the directory has recorded.
void ExpectContinuesAtItsUrl(const StoredWriter& stored) {
  SCOPED_TRACE(stored.fixture + "/" + stored.directory);
  const TemporaryDirectory root;
  ASSERT_NO_FATAL_FAILURE(Unpack(stored.fixture, root.path()));
  const std::string directory = root / stored.directory;
  const archive_testing::StoreWatch recorded{
      .url = ReadLocalRecord(*PosixFileSystem(), directory).value()->url};
  const ArchiveOptions archive{.store = std::make_shared<archive_testing::WatchedStore>(
                                   OpenDirectoryStore(root / stored.bucket).value(), recorded),
                               .retention = std::chrono::hours(100 * 365 * 24),
                               .local_bytes_max = stored.directory == "cold" ? 1U << 20 : 0};
  const ArchivePoint end = RestoreArchive(archive.store, root / "before").value();
  const Entries before = Everything(Database::Open(root / "before").value());
  Entries expected = before;
  if (stored.has_unarchived_write) {
    EXPECT_TRUE(before == SampleOfBlobs());
    expected["logged"] = "only";
  }
  for (const std::string turn : {"upgrade", "restart"}) {
    Database database = Database::Open(directory, {}, {}, archive).value();
    database.Put(turn, expected[turn] = "today").value();
    database.SyncArchive().value();
    EXPECT_EQ(database.GetArchiveStatus()->gaps, turn == "upgrade" ? stored.gaps : 0);
    ExpectHolds(database, expected);
    database.Close().value();
  }
  EXPECT_TRUE(VerifyArchive(archive.store).value().damage.empty());
  RestoreArchive(archive.store, root / "newest").value();
  ExpectHolds(Database::Open(root / "newest").value(), expected);
  RestoreArchive(archive.store, root / "past", {.sequence = end.sequence}).value();
  ExpectHolds(Database::Open(root / "past").value(), before);
}

TEST(StoredBy030, ArchiveIsContinuedAtItsUrl) {
  ExpectContinuesAtItsUrl({"engine-0.3.0", "db", "archive"});
}

void ExpectContinuesAfterEachKindOfExit(const std::string& release) {
  for (const std::string exit : {"closed", "killed", "outage"}) {
    ExpectContinuesAtItsUrl({.fixture = "archive-exits-" + release,
                             .directory = exit,
                             .bucket = exit + "-bucket",
                             .gaps = exit == "killed" ? 1U : 0U,
                             .has_unarchived_write = exit != "closed"});
  }
}

TEST(StoredBy040, ArchiveIsContinuedAtItsUrlAfterEachKindOfExit) {
  ExpectContinuesAtItsUrl({"engine-0.4.0", "cold", "bucket"});
  ExpectContinuesAfterEachKindOfExit("0.4.0");
}

TEST(StoredBy050, ArchiveIsContinuedAtItsUrlAfterEachKindOfExit) {
  ExpectContinuesAtItsUrl({"engine-0.5.0", "cold", "bucket"});
  ExpectContinuesAfterEachKindOfExit("0.5.0");
}

TEST(StoredWithRecoveryNote, ArchiveIsContinuedAtItsUrlAfterEachKindOfExit) {
  ExpectContinuesAfterEachKindOfExit("0c4c50e");
}

TEST(StoredBy040, OpensWholeAndGoesOn) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.4.0", directory.path()));
  const std::string root = directory.path() + "/";
  Database::Restore(root + "backups/000001", root + "restored").value();
  for (const char* name : {"dense", "zstd", "restored"}) {
    SCOPED_TRACE(name);
    GoOn(root + name, SampleOfDense());
  }
  GoOn(root + "killed", Sample());
}

TEST(StoredBy050, OpensWholeAndGoesOn) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.5.0", directory.path()));
  const std::string root = directory.path() + "/";
  Database::Restore(root + "backups/000001", root + "restored").value();
  for (const char* name : {"packed", "restored"}) {
    SCOPED_TRACE(name);
    EXPECT_EQ(FilesWithFeature(root + name, table_format::kPackedPages), 1);
    GoOn(root + name, SampleOfPacked());
  }
  ExpectHoldsKinds(root + "killed");
}

// The program of 0.6.0 computed these digests. No entry expires before 2076.
TEST(StoredBy060, ReadsAsInThatReleaseAndContinuesItsArchive) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("engine-0.6.0", directory.path()));
  const std::string root = directory.path() + "/";
  const auto archive = OpenDirectoryStore(root + "archive").value();
  RestoreArchive(archive, root + "first", {.sequence = 40016}).value();
  RestoreArchive(archive, root + "second", {.sequence = 40070}).value();
  RestoreArchive(archive, root + "newest").value();
  for (const bool compacts : {false, true}) {
    EXPECT_EQ(Digest(root + "db", compacts), "39864 14296352979652877961");
    EXPECT_EQ(Digest(root + "newest", compacts), "39864 14296352979652877961");
    EXPECT_EQ(Digest(root + "first", compacts), "39958 2922654582478487969");
    EXPECT_EQ(Digest(root + "second", compacts), "39911 2706468818071119516");
  }
  ExpectContinuesAtItsUrl({"engine-0.6.0", "db", "archive"});
}

TEST(StoredSuper, HasItsWritersOptionsAndShowsADeletedLog) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("super-640777a", directory.path()));
  const Options adopted = AdoptOptions(PosixFileSystem(), directory.path(), {}).value().options;
  EXPECT_EQ(adopted.compression, Compression::kLz4);
  EXPECT_FALSE(adopted.auto_compaction);
  for (const auto& entry : std::filesystem::directory_iterator(directory.path())) {
    if (entry.path().extension() == ".wal") {
      std::filesystem::remove(entry);
    }
  }
  const Result<Database> opened = Database::Open(directory.path());
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ErrorCode::kCorruption);
}

TEST(StoredToday, HoldsTheSameSample) {
  const TemporaryDirectory directory;
  {
    Database database = Database::Open(directory.path(), {.auto_compaction = false}).value();
    WriteSample(database).value();
    EXPECT_FALSE(database.Levels().at(0).tables.empty());
    EXPECT_FALSE(database.Levels().at(1).tables.empty());
  }
  GoOn(directory.path(), Sample());
}

}  // namespace
}  // namespace firn::compat
