// SPDX-License-Identifier: Apache-2.0
//
// What dense tables promise (decisions 44 and 50). The thresholds are the defaults, so each test
// writes a few megabytes. The model, crash, fault and damage tests cover small dense tables.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/hash.h"
#include "db/directory/directory.h"
#include "db/recorded_options.h"
#include "db/repair/repair.h"
#include "db/tree/lanes.h"
#include "db/version/superblock.h"
#include "engine/archive/archive_testing.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/script_runner.h"
#include "engine/similar_values.h"
#include "readers/reader_testing.h"
#include "sstable/damaged_table.h"
#include "sstable/phrase_table.h"
#include "sstable/table_dictionary.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"

namespace firn::dense_test {
namespace {

using namespace std::chrono_literals;
using enum Compression;

constexpr ValueShape kShape{.seed = 1, .words = 400};
constexpr ValueShape kOtherShape{.seed = 2, .words = 400};
constexpr std::size_t kRecordBytes = 500;
constexpr std::size_t kPageValueBytes = 7'000;  // A flush separates it, but a page can hold it.
constexpr std::size_t kBlobBytes = 60'000;

// Values of one size and shape, for consecutive keys.
struct Rows {
  std::uint64_t first = 0;
  std::size_t bytes = 1'500'000;  // In all.
  std::size_t value_bytes = kRecordBytes;
  ValueShape shape = kShape;

  std::uint64_t end() const { return first + bytes / value_bytes; }
};

std::string Key(std::uint64_t row) { return "row" + std::to_string(10'000'000 + row); }

bool IsQuick(const TableMeta& file) { return file.properties.dense == DenseProperties{}; }
bool HasPages(const TableMeta& file) { return file.properties.dense.phrases_id != 0; }
bool IsPacked(const TableMeta& file) { return file.properties.dense.has_packed_pages; }
bool HasDictionary(const TableMeta& file) { return file.properties.dense.has_dictionary; }
bool IsBlobFile(const TableMeta& file) { return file.name.is_blob_file(); }

std::vector<TableMeta> FilesOf(const Engine& engine) {
  std::vector<TableMeta> files;
  engine.CurrentViewReference()->version->ForEachFile([&files](int, const TableMeta& file) {
    if (!file.empty()) {
      files.push_back(file);
    }
  });
  return files;
}

class Dense : public testing::Test {
 protected:
  void Open() {
    test_.Open(options_).value();
    database_ = test_.Handle();
  }
  void Close() {
    database_ = {};
    test_.Close().value();
  }
  void Reopen() {
    Close();
    Open();
  }
  // Continues with an empty disk.
  void StartOver() {
    Close();
    test_ = TestEngine();
    expected_.clear();
    Open();
  }

  void Put(const std::string& key, std::string value) {
    database_.Put(key, value).value();
    expected_[key] = std::move(value);
  }
  void Write(const Rows& rows) {
    for (std::uint64_t row = rows.first; row < rows.end(); ++row) {
      Put(Key(row), SimilarValue(row, rows.value_bytes, rows.shape));
    }
  }
  void Load(const Rows& rows) {
    Write(rows);
    database_.Flush().value();
  }
  void LoadKeyspace(const std::string& name, const Rows& rows,
                    const KeyspaceOptions& options = {}) {
    Database keyspace = database_.Keyspace(name, options).value();
    for (std::uint64_t row = rows.first; row < rows.end(); ++row) {
      keyspace.Put(Key(row), SimilarValue(row, rows.value_bytes, rows.shape)).value();
    }
  }
  void Rest() { meter_.Run(3s); }
  // Overwrites one key, which is a load for the engine but takes no space in tables.
  void RunUnderLoad(std::chrono::milliseconds duration, std::size_t bytes_per_second) {
    const std::string value(bytes_per_second / 10, 'h');
    meter_.Run(duration, [&] { Put("hot", value); });
  }

  std::vector<TableMeta> Files() { return FilesOf(test_.engine()); }
  std::size_t Count(bool (*matches)(const TableMeta&)) {
    return static_cast<std::size_t>(std::ranges::count_if(Files(), matches));
  }
  std::set<std::uint64_t> PhraseTables() {
    std::set<std::uint64_t> ids;
    for (const TableMeta& file : Files()) {
      ids.insert(file.properties.dense.phrases_id);
    }
    ids.erase(0);
    return ids;
  }

  std::string PathOf(const TableMeta& file) {
    return test_.engine().core().state.tree.PathOf(file.name);
  }
  std::string BytesOf(const TableMeta& file) {
    return ReadWholeFile(test_.memory(), PathOf(file)).value();
  }
  table_format::Footer FooterOf(const TableMeta& file) {
    const std::size_t at = file.bytes() - table_format::kFooterBytes;
    return table_format::ParseFooter(BytesOf(file).substr(at), at).value();
  }
  // The phrases one after another, or Zstd's dictionary. Empty if the file has neither.
  std::string DictionaryOf(const TableMeta& file) {
    if (!HasDictionary(file)) {
      return "";
    }
    const auto readable = test_.memory().OpenReadable(PathOf(file)).value();
    const TableDictionary dictionary = ReadDictionary(*readable, FooterOf(file)).value().dictionary;
    return dictionary.kind == DictionaryKind::kPhrases
               ? PhraseList::Parse(dictionary.content).value().texts
               : dictionary.content;
  }
  void Flip(const std::string& path, std::uint64_t at) {
    const std::string byte(
        1, static_cast<char>(ReadWholeFile(test_.memory(), path).value().at(at) ^ 4));
    test_.memory().OpenSlotted(path).value()->Write(at, byte).value();
  }

  void ExpectContentOf(const Engine& engine) {
    const Result<History::Content> content = ReadAll(engine);
    ASSERT_TRUE(content) << content.error().Describe();
    EXPECT_TRUE(*content == expected_);
  }
  void ExpectContent() {
    ExpectContentOf(test_.engine());
    const Result<std::uint64_t> verified = database_.Verify();
    EXPECT_TRUE(verified) << verified.error().Describe();
  }
  // Also after reopening, which forgets the files that were not worth a rewrite.
  void ExpectNoMoreWork() {
    const auto written = [this] { return database_.GetStatistics().compaction_bytes_written; };
    const std::uint64_t before = written();
    meter_.Reset();
    meter_.Run(130s);
    EXPECT_EQ(written(), before);
    EXPECT_EQ(meter_.read(), 0u);
    Reopen();
    Rest();
    EXPECT_EQ(written(), 0u);
    EXPECT_EQ(database_.GetStatistics().compactions_pending, 0u);
  }
  void ExpectOldFormat() {
    for (const TableMeta& file : Files()) {
      EXPECT_TRUE(IsQuick(file)) << Describe(file.name);
      EXPECT_EQ(FooterOf(file).features & table_format::kDictionary, 0u) << Describe(file.name);
    }
  }

  Options options_;
  TestEngine test_;
  Database database_;
  History::Content expected_;  // Without keyspaces.
  CostMeter meter_{test_};
};

struct Data {
  std::string name;
  Compression compression;
  std::size_t value_bytes;
  double settled_share_max;  // Of the size after the flush.
  ValueShape shape = kShape;

  Rows rows() const { return {.bytes = 1'000'000, .value_bytes = value_bytes, .shape = shape}; }
  friend void PrintTo(const Data& data, std::ostream* out) { *out << data.name; }
};

const Data kPages{"Pages", kDense, kRecordBytes, 0.3};
const Data kReturnedValues{"ReturnedValues", kDense, kPageValueBytes, 0.3};
const Data kLz4HcBlobs{"Lz4HcBlobs", kDense, kBlobBytes, 0.9, {.words = 8}};
const Data kZstdTables{"ZstdTables", kZstd, kRecordBytes, 0.5};
const Data kZstdBlobs{"ZstdBlobs", kZstd, 20'000, 0.7};

class DenseData : public Dense, public testing::WithParamInterface<Data> {
 protected:
  DenseData() { options_.compression = GetParam().compression; }

  // The largest file, which holds the values.
  TableMeta MainFile() { return std::ranges::max(Files(), {}, &TableMeta::bytes); }
  void LoadAndSettle() {
    Open();
    Load(GetParam().rows());
    Rest();
    ASSERT_TRUE(MainFile().properties.dense.is_settled);
  }
};

INSTANTIATE_TEST_SUITE_P(Kinds, DenseData,
                         testing::Values(kPages, kReturnedValues, kLz4HcBlobs, kZstdTables,
                                         kZstdBlobs),
                         testing::PrintToStringParamName());

TEST_P(DenseData, SettlesAtRestAndThenStays) {
  Open();
  Load(GetParam().rows());
  ExpectOldFormat();
  const auto flushed = static_cast<double>(meter_.space());
  Rest();
  EXPECT_LT(static_cast<double>(meter_.space()) / flushed, GetParam().settled_share_max);
  EXPECT_EQ(Count(IsBlobFile), GetParam().value_bytes > 2 * options_.block_bytes ? 1u : 0u);
  ExpectNoMoreWork();
  ExpectContent();
}

TEST_P(DenseData, CompactRangeGivesTheSettledSizeAtOnce) {
  options_.auto_compaction = false;
  Open();
  Load(GetParam().rows());
  const auto flushed = static_cast<double>(meter_.space());
  Rest();
  ExpectOldFormat();
  database_.CompactRange().value();
  EXPECT_LT(static_cast<double>(meter_.space()) / flushed, GetParam().settled_share_max);
  ExpectContent();
}

TEST_P(DenseData, IsConvertedBackByCompactRangeWithLz4) {
  LoadAndSettle();
  options_.compression = kLz4;
  Reopen();
  database_.CompactRange().value();
  ExpectOldFormat();
  ExpectContent();
}

TEST_P(DenseData, IsReadByCheckpointsBackupsAndReaders) {
  Open();
  Load(GetParam().rows());
  TestReader reader(test_.shared_memory());
  reader.Open(options_).value();
  Rest();
  reader.CatchUp().value();
  EXPECT_LT(std::ranges::count_if(FilesOf(reader.engine()), IsQuick), std::ssize(Files()));
  ExpectContentOf(reader.engine());

  database_.Checkpoint("/checkpoint").value();
  const std::string backup = database_.Backup("/backups").value().directory;
  for (const std::string& directory : {std::string("/checkpoint"), backup}) {
    const auto copy = Engine::Open({.files = test_.memory().CloneAfterKill(),
                                    .scheduler = std::make_shared<SteppedScheduler>(1)},
                                   directory, {.read_only = true})
                          .value();
    ExpectContentOf(*copy);
    EXPECT_TRUE(copy->Verify());
  }
}

TEST_P(DenseData, IsArchivedRestoredAndReadCold) {
  archive_testing::TestArchive machine;
  machine.options = options_;
  machine.setup.pace.base_interval = 1s;
  machine.Open().value();
  const Rows rows = GetParam().rows();
  for (std::uint64_t row = 0; row < rows.end(); ++row) {
    machine.database
        .Put(Key(row), expected_[Key(row)] = SimilarValue(row, rows.value_bytes, rows.shape))
        .value();
  }
  machine.database.CompactRange().value();
  machine.Run(5s);
  Reader reader = machine.Beside().OpenReader().value();
  EXPECT_TRUE(archive_testing::ContentOf(reader.database()).value() == expected_);
  reader = {};
  machine.Close().value();
  EXPECT_TRUE(machine.Verify().value().damage.empty());
  EXPECT_TRUE(machine.Restore({}, RestoredTables::kCold).value() == expected_);

  archive_testing::TestArchive other = machine.Beside();
  other.options.auto_compaction = false;
  RestoreFromArchive(other.environment(), other.CurrentSetup(), kTestDirectory, {},
                     RestoredTables::kDownloaded)
      .value();
  const auto restored = Engine::Open(other.environment(), kTestDirectory, other.options).value();
  EXPECT_FALSE(std::ranges::all_of(FilesOf(*restored), IsQuick));
  ExpectContentOf(*restored);
}

// The kinds of data whose main file has a dictionary.
class DenseDictionary : public DenseData {
 protected:
  void LoadAndDamageOneCopy() {
    LoadAndSettle();
    const TableMeta file = MainFile();
    ASSERT_TRUE(HasDictionary(file));
    damaged_ = Describe(file.name);
    Flip(PathOf(file), FooterOf(file).dictionary.offset + 10);
    Reopen();
  }
  bool NamesTheFile(const Error& error) const {
    return error.code == ErrorCode::kCorruption &&
           error.context.find(damaged_) != std::string::npos &&
           error.context.find("dictionary") != std::string::npos;
  }

  // Every third value in the first half of the keys has the secret.
  void LoadWithSecret() {
    const Rows rows = GetParam().rows();
    Write(rows);
    for (std::uint64_t row = 0; row < rows.end() / 2; row += 3) {
      std::string value = expected_[Key(row)];
      for (std::size_t at = 100; at + 200 < value.size(); at += 2'000) {
        value.replace(at, kSecret.size(), kSecret);
      }
      Put(Key(row), value);
      secret_keys_.push_back(Key(row));
    }
    database_.Flush().value();
  }
  void DeleteSecret() {
    for (const std::string& key : secret_keys_) {
      database_.Delete(key).value();
      expected_.erase(key);
    }
  }
  // Only the secret has capitals. A phrase may hold a part of it, so any four in a row count.
  std::size_t DictionariesWithSecret() {
    return static_cast<std::size_t>(std::ranges::count_if(Files(), [this](const TableMeta& file) {
      const std::string dictionary = DictionaryOf(file);
      for (std::size_t at = 0; at + 4 <= kSecret.size(); ++at) {
        if (dictionary.find(kSecret.substr(at, 4)) != std::string::npos) {
          return true;
        }
      }
      return false;
    }));
  }
  void ExpectSecretErased() {
    EXPECT_GT(Count(HasDictionary), 0u);
    EXPECT_EQ(DictionariesWithSecret(), 0u);
    std::uint64_t live_bytes = 0;
    for (const auto& file : test_.engine().CurrentViewReference()->version->AllFiles()) {
      live_bytes += file->meta().bytes();
    }
    EXPECT_EQ(meter_.space(), live_bytes) << "an old file remains";
    ExpectContent();
  }

  static constexpr std::string_view kSecret = "QXJZWKVYBGHMPFDTRLNC";
  std::string damaged_;
  std::vector<std::string> secret_keys_;
};

INSTANTIATE_TEST_SUITE_P(Kinds, DenseDictionary, testing::Values(kPages, kZstdTables, kZstdBlobs),
                         testing::PrintToStringParamName());

TEST_P(DenseDictionary, OneDamagedCopyLosesNothingAndCompactRangeHealsIt) {
  LoadAndDamageOneCopy();
  ExpectContentOf(test_.engine());
  const Result<std::uint64_t> verified = database_.Verify();
  ASSERT_FALSE(verified);
  EXPECT_TRUE(NamesTheFile(verified.error())) << verified.error().Describe();

  Reopen();
  database_.SetScrub({.bytes_per_second = 1 << 30, .pause = 0ms}).value();
  Rest();
  const Error found = database_.GetScrubStatus().damage.value_or(Error{});
  EXPECT_TRUE(NamesTheFile(found)) << found.Describe();

  database_.CompactRange().value();
  ExpectContent();
  EXPECT_FALSE(test_.engine().damage());
  EXPECT_TRUE(HasDictionary(MainFile()));
}

TEST_P(DenseDictionary, RepairLosesNothingWithOneDamagedCopy) {
  LoadAndDamageOneCopy();
  Close();
  const RepairReport report =
      Repair({.files = test_.shared_memory(), .from = kTestDirectory, .to = "/new"}).value();
  EXPECT_TRUE(report.is_whole()) << report.losses.front();
  const auto repaired = Engine::Open({.files = test_.shared_memory(),
                                      .scheduler = std::make_shared<SteppedScheduler>(1)},
                                     "/new", options_)
                            .value();
  ExpectContentOf(*repaired);
  EXPECT_TRUE(repaired->Verify());
}

TEST_P(DenseDictionary, CompactRangeErasesThePhrasesOfDeletedValues) {
  Open();
  LoadWithSecret();
  Rest();
  ASSERT_GT(DictionariesWithSecret(), 0u);
  DeleteSecret();
  database_.CompactRange().value();
  ExpectSecretErased();
}

// The later table never held the secret, but may share its phrase table.
TEST_P(DenseDictionary, CompactingTheirRangeErasesThePhrasesOfDeletedValues) {
  Open();
  LoadWithSecret();
  Rest();
  Load({.first = 100'000, .bytes = 700'000, .value_bytes = GetParam().value_bytes});
  Rest();
  ASSERT_EQ(DictionariesWithSecret(), 1u);
  const TableName later =
      std::ranges::max(Files(), {}, [](const TableMeta& file) { return file.name.number; }).name;
  DeleteSecret();
  database_.CompactRange(secret_keys_.front(), secret_keys_.back() + '\0').value();
  EXPECT_EQ(std::ranges::count(Files(), later, &TableMeta::name), 1);
  ExpectSecretErased();
}

class DenseBlocks : public DenseData {
 protected:
  // Returns the keys whose reads fail. The others must be right.
  std::set<std::string> UnreadableKeys() {
    std::set<std::string> keys;
    for (const auto& [key, value] : expected_) {
      if (const auto read = database_.Get(key)) {
        EXPECT_TRUE(*read == value) << key;
      } else {
        EXPECT_EQ(read.error().code, ErrorCode::kCorruption) << read.error().Describe();
        keys.insert(key);
      }
    }
    return keys;
  }
};

INSTANTIATE_TEST_SUITE_P(Kinds, DenseBlocks, testing::Values(kPages, kReturnedValues, kZstdTables),
                         testing::PrintToStringParamName());

// With more than eight damaged ranges, some intact blocks end up in a table without a dictionary.
TEST_P(DenseBlocks, SalvageKeepsTheIntactOnes) {
  Open();
  Load({.bytes = 3'000'000, .value_bytes = GetParam().value_bytes});
  const std::uint64_t flushed = meter_.space();
  Rest();
  const TableMeta table = MainFile();
  ASSERT_TRUE(HasDictionary(table));
  for (std::uint64_t place = 1; place <= 10; ++place) {
    Flip(PathOf(table), table.bytes() * place / 14);
  }
  Reopen();
  const std::set<std::string> lost = UnreadableKeys();
  EXPECT_GE(lost.size(), 10u);
  EXPECT_LT(lost.size(), expected_.size() / 3);

  database_.CompactRange().value();
  Reopen();
  EXPECT_EQ(std::ranges::count(Files(), table.name, &TableMeta::name), 0);
  EXPECT_TRUE(UnreadableKeys() == lost);
  // The pieces keep their phrases, but most are too small to train a dictionary for Zstd.
  EXPECT_LT(meter_.space(), options_.compression == kZstd ? flushed : flushed / 2);
  Rest();
  ExpectNoMoreWork();
}

// The rest is too small to settle, so it would stay several times as large.
TEST_P(DenseBlocks, StayDenseWhenLittleIsLeft) {
  LoadAndSettle();
  const std::uint64_t settled = meter_.space();
  for (const std::uint64_t rows :
       {GetParam().rows().end() * 9 / 20, GetParam().rows().end() * 2 / 5}) {
    database_.DeleteRange(Key(rows), std::nullopt).value();
    expected_.erase(expected_.find(Key(rows)), expected_.end());
    database_.CompactRange().value();
    EXPECT_LT(meter_.space(), settled * 3 / 4);
  }
  ExpectContent();
}

TEST_F(Dense, ReusesItsPhraseTableWhileTheShapeStays) {
  Open();
  for (std::uint64_t turn = 0; turn < 3; ++turn) {
    Load({.first = turn * 100'000});
    Rest();
    Reopen();
  }
  EXPECT_EQ(Count(HasPages), 3u);
  EXPECT_EQ(PhraseTables().size(), 1u);
  ExpectContent();
}

TEST_F(Dense, FollowsAChangeOfShape) {
  Open();
  Load({});
  Rest();
  const std::uint64_t settled = meter_.space();
  const std::set<std::uint64_t> first = PhraseTables();
  Load({.shape = kOtherShape});
  Rest();
  EXPECT_LT(meter_.space(), settled * 5 / 4);
  ASSERT_EQ(PhraseTables().size(), 1u);
  EXPECT_NE(PhraseTables(), first);
  ExpectContent();
}

TEST_F(Dense, RandomValuesInBlobFilesDoNotSpoilThePhrases) {
  const auto table_bytes_beside = [this](std::uint64_t random_values) {
    test_.is_open() ? StartOver() : Open();
    Random random(1);
    for (std::uint64_t row = 0; row < 600; ++row) {
      std::string value;  // No few values have all 500 fields.
      while (value.size() < kPageValueBytes) {
        value += "," + std::to_string(Mix64(random.Below(500), 1));
      }
      Put(Key(row), value);
    }
    for (std::uint64_t row = 0; row < random_values; ++row) {
      Put("noise" + std::to_string(row), IncompressibleBytes(random, kPageValueBytes));
    }
    database_.CompactRange().value();
    return std::ranges::max(Files(), {}, HasPages).bytes();
  };
  const std::uint64_t alone = table_bytes_beside(0);
  EXPECT_LT(table_bytes_beside(300), alone * 5 / 4);
}

TEST_F(Dense, EstimatesFollowABlobFileThatSettles) {
  options_.compact_when_idle = false;
  Open();
  Load(kLz4HcBlobs.rows());
  database_.CompactRange().value();
  std::uint64_t bytes = 0;
  for (const TableMeta& file : Files()) {
    bytes += file.bytes();
  }
  EXPECT_LE(database_.Estimate("a", "z").value().bytes, bytes);
}

TEST_F(Dense, LearnsEachLargeKeyspaceByItself) {
  options_.table_bytes = 16 << 20;
  Open();
  LoadKeyspace("plain", {.bytes = 1'200'000}, {.compression = kNone});
  LoadKeyspace("first", {.bytes = 2'000'000});
  LoadKeyspace("second", {.bytes = 2'000'000, .shape = kOtherShape});
  database_.Flush().value();
  Rest();
  EXPECT_EQ(PhraseTables().size(), 2u);
  EXPECT_GT(meter_.space(), 1'200'000u);
  EXPECT_LT(meter_.space(), 1'300'000u + 4'000'000 / 5);
  ExpectNoMoreWork();
}

TEST_F(Dense, KeepsPhrasesWithinAnEighthOfTheBudget) {
  options_.memory_budget_bytes = 1 << 20;
  options_.memtable_bytes = 128 << 10;
  Open();
  constexpr std::uint64_t kKeyspaces = 16;
  for (std::uint64_t shape = 0; shape < kKeyspaces; ++shape) {
    database_.Keyspace(std::to_string(shape)).value();
  }
  database_.CompactRange().value();  // Or each compaction would include all earlier keyspaces.
  for (std::uint64_t shape = 0; shape < kKeyspaces; ++shape) {
    LoadKeyspace(std::to_string(shape), {.bytes = 600'000, .shape = {shape, 160}});
    database_.Flush().value();
    database_.Keyspace(std::to_string(shape)).value().CompactRange().value();
  }
  Rest();
  EXPECT_GT(PhraseTables().size(), 3u);
  EXPECT_LT(PhraseTables().size(), kKeyspaces);
  const auto phrase_bytes = [this] {
    return test_.engine()
        .CurrentViewReference()
        ->version->tables(1)
        .front()
        ->Open()
        .value()
        ->cache()
        .phrases()
        .memory_bytes();
  };
  ReadAll(test_.engine()).value();
  EXPECT_GT(phrase_bytes(), options_.memory_budget_bytes / 16);
  EXPECT_LE(phrase_bytes(), options_.memory_budget_bytes / 8);
  ExpectNoMoreWork();
}

TEST_F(Dense, ThousandsOfSmallKeyspacesShareAPhraseTable) {
  Open();
  for (std::uint64_t name = 0; name < 3'000; ++name) {
    LoadKeyspace(std::to_string(name),
                 {.first = name, .bytes = 2 * kRecordBytes, .shape = {name % 100, 8}});
  }
  database_.Flush().value();
  const std::uint64_t flushed = meter_.space();
  Rest();
  EXPECT_EQ(PhraseTables().size(), 1u);
  EXPECT_LT(meter_.space(), flushed);
  EXPECT_EQ(database_.Keyspace("1234").value().Get(Key(1234)).value(),
            SimilarValue(1234, kRecordBytes, {34, 8}));
}

TEST_F(Dense, AHeavyLoadGetsQuickBlocksThatSettleAfterIt) {
  options_.memtable_bytes = 1 << 20;
  options_.level0_tables_max = 2;
  Open();
  RunUnderLoad(500ms, 16 << 20);
  Random random(1);
  meter_.Run(1s, [&] {
    for (int i = 0; i < 2'000; ++i) {
      const std::uint64_t row = random.Below(5'000);
      Put(Key(row), SimilarValue(row, kRecordBytes, kShape));
    }
  });
  EXPECT_GT(database_.GetStatistics().compactions, 2u);
  EXPECT_EQ(test_.dense_files().with_phrases, 0u);
  database_.Flush().value();
  const std::uint64_t loaded = meter_.space();
  Rest();
  EXPECT_LT(meter_.space(), loaded / 3);
  ExpectContent();
}

TEST_F(Dense, ALightLoadGetsPagesAtOnce) {
  options_.memtable_bytes = 512 << 10;
  options_.level0_tables_max = 2;
  Open();
  Random random(1);
  meter_.Run(1500ms, [&] {
    for (int i = 0; i < 300; ++i) {
      const std::uint64_t row = random.Below(5'000);
      Put(Key(row), SimilarValue(row, kRecordBytes, kShape));
    }
  });
  EXPECT_GT(Count(HasPages), 0u);
  ExpectContent();
}

TEST_F(Dense, FilesSettleUnderASteadyLoadOnceTheyHaveLastedAMinute) {
  options_.memtable_bytes = 48 << 20;  // Holds the whole load.
  options_.wal = false;
  options_.level0_tables_max = 1;  // Moves the table down as it is.
  Open();
  Load({});
  RunUnderLoad(55s, 512 << 10);
  EXPECT_EQ(Count(HasPages), 0u);
  RunUnderLoad(10s, 512 << 10);
  EXPECT_EQ(Count(HasPages), 1u);
  ExpectContent();
}

// Writers fill level 0 while the first output of the settling job is being created.
TEST_F(Dense, SettlingYieldsWhenLevel0FillsAndResumesLater) {
  options_.level0_tables_max = 2;
  Open();
  Load({.bytes = 3'000'000});
  std::string output;
  std::optional<bool> was_abandoned;
  test_.files().SetHook([&](const Operation& operation) {
    if (output.empty() && operation.kind == OperationKind::kCreate &&
        operation.path.find("L1_") != std::string::npos) {
      output = operation.path;
      test_.scheduler().HoldLane(kCompactionLane, true);
      for (const char* value : {"1", "2"}) {
        Put(Key(7), value);
        database_.Flush().value();
      }
      test_.scheduler().ReleaseLanes();
    } else if (operation.path == output && !was_abandoned &&
               (operation.kind == OperationKind::kDelete ||
                operation.kind == OperationKind::kSync)) {
      was_abandoned = operation.kind == OperationKind::kDelete;
    }
  });
  Rest();
  test_.files().SetHook(nullptr);
  EXPECT_EQ(was_abandoned, true);
  EXPECT_EQ(Count(HasPages), 1u);
  ExpectContent();
}

TEST_F(Dense, NoneAndLz4WriteWhatTheyNameInTheOldFormat) {
  for (const Compression compression : {kNone, kLz4}) {
    options_.compression = compression;
    test_.is_open() ? StartOver() : Open();
    Write({});
    Load({.first = 100'000, .value_bytes = kBlobBytes});
    const std::uint64_t flushed = meter_.space();
    EXPECT_EQ(flushed > 3'000'000, compression == kNone);
    Rest();
    EXPECT_EQ(database_.GetStatistics().compaction_bytes_written, 0u);
    database_.CompactRange().value();
    EXPECT_NEAR(static_cast<double>(meter_.space()), static_cast<double>(flushed), 10'000);
    ExpectOldFormat();
  }
}

TEST_F(Dense, KeyspacesOfNoneAndLz4WriteWhatTheyNameInTheOldFormat) {
  for (const Compression compression : {kNone, kLz4}) {
    test_.is_open() ? StartOver() : Open();
    LoadKeyspace("named", {}, {.compression = compression});
    LoadKeyspace("named", {.first = 100'000, .value_bytes = kBlobBytes});
    database_.Flush().value();
    const std::uint64_t flushed = meter_.space();
    EXPECT_EQ(flushed > 3'000'000, compression == kNone);
    Reopen();
    Rest();
    EXPECT_EQ(database_.GetStatistics().compaction_bytes_written, 0u);
    database_.CompactRange().value();
    EXPECT_NEAR(static_cast<double>(meter_.space()), static_cast<double>(flushed), 10'000);
    ExpectOldFormat();
  }
}

TEST_F(Dense, ADenseKeyspaceSettlesInADatabaseOfLz4) {
  options_.compression = kLz4;
  Open();
  LoadKeyspace("dense", {}, {.compression = kDense});
  database_.Flush().value();
  const std::uint64_t flushed = meter_.space();
  Rest();
  EXPECT_LT(meter_.space(), flushed / 3);
  ExpectNoMoreWork();
}

TEST_F(Dense, BlobFilesSettleByTheCompressionOfTheirKeyspace) {
  for (const Compression of_database : {kLz4, kDense}) {
    options_.compression = of_database;
    test_.is_open() ? StartOver() : Open();
    database_.Keyspace("dense", {.compression = kDense}).value();
    database_.Keyspace("lz4", {.compression = kLz4}).value();
    database_.CompactRange().value();  // Or a table would share the rows that list them.
    for (const char* name : {"lz4", "dense"}) {
      LoadKeyspace(name, kLz4HcBlobs.rows());
      database_.Flush().value();
    }
    Rest();
    std::vector<TableMeta> blobs = Files();
    std::erase_if(blobs, [](const TableMeta& file) { return !IsBlobFile(file); });
    std::ranges::sort(blobs, {}, [](const TableMeta& file) { return file.name.blob; });
    ASSERT_EQ(blobs.size(), 2u);
    EXPECT_TRUE(IsQuick(blobs[0]));
    EXPECT_LT(blobs[1].bytes(), blobs[0].bytes() * 9 / 10);
    ExpectNoMoreWork();
  }
}

TEST_F(Dense, RandomValuesAreNotRewrittenAndTakeNoMoreSpace) {
  for (const std::size_t value_bytes : {std::size_t{100}, kPageValueBytes, kBlobBytes}) {
    SCOPED_TRACE(value_bytes);
    std::map<Compression, std::uint64_t> space;
    for (const Compression compression : {Compression::kZstd, kLz4, kDense}) {
      options_.compression = compression;
      test_.is_open() ? StartOver() : Open();
      Random random(1);
      for (std::uint64_t row = 0; row * value_bytes < 1'000'000; ++row) {
        Put(Key(row), IncompressibleBytes(random, value_bytes));
      }
      database_.Flush().value();
      Rest();
      EXPECT_EQ(database_.GetStatistics().compaction_bytes_written, 0u);
      database_.CompactRange().value();
      space[compression] = meter_.space();
    }
    EXPECT_EQ(space[kDense], space[kLz4]);
    Rest();
    ExpectNoMoreWork();
    ExpectOldFormat();
  }
}

// Quick tables of the same data would not fit.
TEST_F(Dense, ANearlyFullDiskTakesDeletesAndCompactsUnderAHeavyLoad) {
  options_.memtable_bytes = 512 << 10;
  options_.table_bytes = 1 << 20;
  options_.level0_tables_max = 2;
  Open();
  const Rows rows{.bytes = 10'000'000};
  Load(rows);
  database_.CompactRange().value();
  Rest();
  const std::uint64_t settled = meter_.space();
  ASSERT_LT(settled, rows.bytes / 5);
  test_.files().LeaveFree(kTestDirectory, 4 << 20);
  const std::string hot(20'000, 'h');
  std::uint64_t turn = 0;
  std::uint64_t most = 0;
  meter_.Run(3s, [&] {
    for (std::uint64_t row = turn++; row < rows.end(); row += 60) {
      database_.Delete(Key(row)).value();
      expected_.erase(Key(row));
    }
    for (int i = 0; i < 50; ++i) {
      if (database_.Put("hot", hot)) {
        expected_["hot"] = hot;
      }
      test_.scheduler().RunUntilIdle();
    }
    most = std::max(most, meter_.space());
  });
  EXPECT_GT(database_.GetStatistics().user_bytes, rows.bytes + 20'000'000) << "not a heavy load";
  EXPECT_LT(most, settled * 3 / 2);
  EXPECT_LT(test_.EntriesInTables(), rows.end() * 3 / 4);
  test_.files().LeaveFree(kTestDirectory, 0);
  database_.CompactRange().value();
  EXPECT_LT(meter_.space(), settled * 2 / 3);
  ExpectContent();
}

TEST_F(Dense, AFullDiskFreesDeletedKeysAfterAChangeToLz4) {
  Open();
  const Rows rows{.bytes = 8'000'000};
  Load(rows);
  database_.CompactRange().value();
  const std::uint64_t settled = meter_.space();
  options_.compression = kLz4;
  Reopen();
  test_.files().LeaveFree(kTestDirectory, settled);
  for (std::uint64_t row = 0; row < rows.end(); row += 2) {
    database_.Delete(Key(row)).value();
    expected_.erase(Key(row));
  }
  ASSERT_TRUE(database_.CompactRange());
  EXPECT_EQ(test_.EntriesInTables(), rows.end() / 2);
  ExpectContent();
}

TEST_F(Dense, AChangeToZstdOnAFullDiskGetsADictionary) {
  Open();
  Load({.bytes = 8'000'000});
  database_.CompactRange().value();
  const std::uint64_t settled = meter_.space();
  options_.compression = Compression::kZstd;
  Reopen();
  test_.files().LeaveFree(kTestDirectory, 2 * settled);
  ASSERT_TRUE(database_.CompactRange());
  EXPECT_EQ(Count(HasPages), 0u);
  EXPECT_GT(Count([](const TableMeta& file) { return file.properties.dense.has_dictionary; }), 0u);
  ExpectContent();
}

TEST_F(Dense, SeparatedValuesSettleWithLessFreeSpaceThanTheyTake) {
  Open();
  Load({.bytes = 16'000'000, .value_bytes = kPageValueBytes});
  const std::uint64_t quick = std::ranges::max(Files(), {}, &TableMeta::bytes).bytes();
  test_.files().LeaveFree(kTestDirectory, quick / 2);
  Rest();
  EXPECT_EQ(Count(IsBlobFile), 0u);
  EXPECT_LT(meter_.space(), quick / 2);
  ExpectNoMoreWork();
  ExpectContent();
}

TEST_F(Dense, SmallTablesSettleTogether) {
  options_.memtable_bytes = 256 << 10;
  Open();
  Load({.bytes = 1'200'000});
  Rest();
  EXPECT_EQ(Count(HasPages), 1u);
  EXPECT_EQ(Count(IsQuick), 0u);
  ExpectNoMoreWork();
  ExpectContent();
}

TEST_F(Dense, ABlobFileThatIsNearlyDrainedIsRewritten) {
  Open();
  Random random(1);
  for (std::uint64_t row = 0; row < 40; ++row) {  // Keeps the garbage small beside the live data.
    Put("large" + std::to_string(row), IncompressibleBytes(random, 250'000));
  }
  database_.CompactRange().value();
  Put(Key(1'000'000), IncompressibleBytes(random, 20'000));
  Load({.value_bytes = kPageValueBytes});
  Rest();
  for (const BlobFileInfo& file : test_.engine().BlobFiles()) {
    EXPECT_LT(file.garbage_bytes, 20'000u) << file.name;
  }
  ExpectContent();
}

TEST_F(Dense, ASmallCacheHoldsPagesThatDecodedWouldNotFit) {
  Open();
  const Rows rows{.bytes = 4'000'000};
  Load(rows);
  Rest();
  options_.memory_budget_bytes = 2 << 20;
  options_.memtable_bytes = 64 << 10;
  Reopen();
  Random random(1);
  for (int pass = 0; pass < 2; ++pass) {
    meter_.Reset();
    for (int i = 0; i < 5'000; ++i) {
      const std::string key = Key(random.Below(rows.end()));
      ASSERT_EQ(database_.Get(key).value(), expected_[key]);
    }
  }
  EXPECT_LT(meter_.read(), meter_.space() / 2);
  ExpectContent();
}

class Packed : public Dense {
 protected:
  static constexpr std::uint64_t kReadings = 15'000;

  static std::string ReadingKey(std::uint64_t row) {
    return "metrics/cpu.user,host=web-1/" + std::to_string(1'700'000'000 + 10 * row);
  }
  static std::string ReadingValue(std::uint64_t row) {
    return std::to_string(1'000'000 + Mix64(1, row) % 100'000);
  }
  void WriteReadings(std::uint64_t count = kReadings) {
    for (std::uint64_t row = 0; row < count; ++row) {
      Put(ReadingKey(row), ReadingValue(row));
    }
  }
  void OpenAndCompact(std::uint64_t count = kReadings) {
    Open();
    WriteReadings(count);
    database_.CompactRange().value();
  }
  // The table has phrases at any level that allows them.
  void OpenAndCompactWithDocuments() {
    Open();
    WriteReadings();
    Write({.bytes = 700'000});
    database_.CompactRange().value();
  }
  TableMeta table() { return Files().at(0); }
  std::set<Codec> CodecsOf(const TableMeta& file) {
    const auto opened =
        DamagedTable::Open(test_.memory().OpenReadable(PathOf(file)).value()).value();
    const table_format::Description about = opened->description().value();
    const TableIndex index =
        TableIndex::Parse(opened->ReadSection(about.index).value(), about.filter.offset).value();
    const std::string bytes = BytesOf(file);
    std::set<Codec> codecs;
    for (std::uint32_t i = 0; i < index.block_count(); ++i) {
      const std::uint64_t end = index.extent(i).offset + index.extent(i).stored_bytes;
      codecs.insert(static_cast<Codec>(bytes.at(end - table_format::kTrailerBytes)));
    }
    return codecs;
  }
};

TEST_F(Packed, SmallRecordsSettleWithoutPhrasesAndReportTheSaving) {
  Open();
  WriteReadings();
  database_.Flush().value();
  Rest();
  const TableMeta packed = table();
  EXPECT_TRUE(IsPacked(packed) && !HasDictionary(packed));
  ExpectNoMoreWork();
  ExpectContent();

  options_.compression = kLz4;
  Reopen();
  database_.CompactRange().value();
  ExpectOldFormat();
  EXPECT_LT(packed.bytes(), table().bytes() * 3 / 4);
  EXPECT_NEAR(static_cast<double>(packed.quick_bytes()) / static_cast<double>(table().bytes()), 1,
              0.1);
}

TEST_F(Packed, TheEncoderTakesItsMemoryFromTheCache) {
  Open();
  WriteReadings();
  MemoryBudget& memory = *test_.engine().core().state.memory;
  const auto cache_bytes = [&memory] {
    memory.ReleaseSpareMemory();
    return memory.cache()->capacity();
  };
  std::map<OperationKind, std::size_t> cache_bytes_at;
  test_.files().SetHook([&](const Operation& operation) {
    if (operation.path.find("L1_") != std::string::npos) {
      cache_bytes_at[operation.kind] = cache_bytes();
      if (operation.kind == OperationKind::kCreate) {
        memory.packing()->ResetPeak();  // Tells the writer's charge from the probe's.
      }
    }
  });
  database_.CompactRange().value();
  test_.files().SetHook(nullptr);
  for (const OperationKind kind : {OperationKind::kCreate, OperationKind::kSync}) {
    EXPECT_EQ(cache_bytes_at.at(kind) + PackingMemory::kEncoderBytes, cache_bytes());
  }
}

TEST(Concurrent, PageEncodersTakeTurnsWithinTheirMemory) {
  PackingMemory memory;
  memory.set_bytes_max(1);
  const auto encode = [&memory] {
    for (int page = 0; page < 20; ++page) {
      const PackingMemory::Reservation reservation(&memory);
      std::this_thread::yield();
    }
  };
  std::thread other(encode);
  encode();
  other.join();
  EXPECT_EQ(memory.peak_bytes(), PackingMemory::kEncoderBytes);
}

TEST_F(Packed, SmallRecordsThatPhrasesSuitBetterSettleOnlyOnce) {
  Open();
  for (std::uint64_t row = 0; row < 12'000; ++row) {
    Put(Key(row), SimilarValue(Mix64(1, row) % 200, 120, kShape));
  }
  database_.Flush().value();
  Rest();
  EXPECT_TRUE(HasPages(table()) && !IsPacked(table()));
  ExpectNoMoreWork();
}

TEST_F(Packed, SmallRecordsAndDocumentsShareATable) {
  Open();
  WriteReadings();
  Load({.bytes = 1'000'000});
  Rest();
  EXPECT_TRUE(HasPages(table()) && IsPacked(table()));
  ExpectContent();
}

TEST_F(Packed, AKeyspaceOfSmallRecordsIsPackedBesideDocuments) {
  Open();
  Database readings = database_.Keyspace("readings").value();
  for (std::uint64_t row = 0; row < kReadings; ++row) {
    readings.Put(ReadingKey(row), ReadingValue(row)).value();
  }
  Load({.bytes = 1'000'000});
  Rest();
  EXPECT_EQ(Count(HasPages), 1u);
  EXPECT_EQ(Count(IsPacked), 1u);
}

TEST_F(Packed, SmallRecordsArePackedBesideRandomValues) {
  Open();
  WriteReadings();
  Random random(1);
  for (std::uint64_t row = 0; row < 1'500; ++row) {
    Put(Key(row), IncompressibleBytes(random, 1'000));
  }
  database_.CompactRange().value();
  EXPECT_TRUE(IsPacked(table()));
}

// LZ4 shrinks each value, but they have no phrases in common.
TEST_F(Packed, SmallRecordsArePackedAmongSeparatedValues) {
  Open();
  WriteReadings();
  for (std::uint64_t row = 0; row < kReadings; row += 100) {
    Put(ReadingKey(row), SimilarValue(row, kPageValueBytes, {.seed = row, .words = 100}));
  }
  database_.CompactRange().value();
  EXPECT_EQ(Count(IsPacked), 1u);
  EXPECT_EQ(Count(IsBlobFile), 1u);
  ExpectContent();
}

// LZ4 shrinks these values so much that their blocks would otherwise grow to the limit.
TEST_F(Packed, BlocksThatFallBackToLz4HaveTheNormalSize) {
  const auto writer =
      TableWriter::Create({.files = test_.memory(), .path = "/table", .compression = kDense})
          .value();
  writer->SetDense({.has_time = [] { return true; }, .may_pack = true});
  const std::string value(kRecordBytes, 'v');
  for (std::uint64_t row = 0; row < 1'000; ++row) {
    writer->Add({.key = Key(row), .sequence = {1}, .value = value}).value();
  }
  const TableProperties about = writer->Finish().value();
  EXPECT_LT(about.value_bytes / about.block_count, options_.block_bytes * 9 / 8);
}

TEST_F(Packed, PagesStayWhenLittleIsLeft) {
  OpenAndCompact();
  database_.DeleteRange(ReadingKey(2'000), std::nullopt).value();
  database_.CompactRange().value();
  database_.CompactRange().value();
  EXPECT_TRUE(IsPacked(table()));
}

TEST_F(Packed, PagesStayWhileTheDiskLacksRoomForAnotherCompression) {
  OpenAndCompact(4 * kReadings);
  for (const Compression compression : {kLz4, kZstd}) {
    test_.files().SetQuota(std::nullopt);
    options_.compression = compression;
    Reopen();
    const TableMeta before = table();
    test_.files().LeaveFree(kTestDirectory, before.bytes() * 3 / 2);
    ASSERT_TRUE(database_.CompactRange());
    EXPECT_TRUE(table().name != before.name && IsPacked(table()));
  }
  ExpectContent();
}

TEST_F(Packed, SalvageKeepsTheIntactPagesPacked) {
  OpenAndCompact();
  Flip(PathOf(table()), table().bytes() / 3);
  Reopen();
  database_.CompactRange().value();
  EXPECT_GE(Count(IsPacked), 2u);
  for (const std::uint64_t row : {std::uint64_t{0}, kReadings - 1}) {
    EXPECT_EQ(database_.Get(ReadingKey(row)).value(), ReadingValue(row));
  }
}

// Salvage joins so many damaged ranges, together with the intact pages between them.
TEST_F(Packed, ATableOfLostBlocksHasNoFormatThatTheManifestOmits) {
  OpenAndCompact(4 * kReadings);
  for (std::uint64_t i = 0; i < 10; ++i) {
    Flip(PathOf(table()), table().bytes() * i / 16);
  }
  Reopen();
  database_.CompactRange().value();
  bool has_joined_ranges = false;
  for (const TableMeta& file : Files()) {
    const std::set<Codec> codecs = CodecsOf(file);
    EXPECT_EQ((FooterOf(file).features & table_format::kPackedPages) != 0, IsPacked(file));
    EXPECT_EQ(codecs.contains(Codec::kPackedPage), IsPacked(file));
    has_joined_ranges = has_joined_ranges || (codecs.contains(Codec::kLost) && codecs.size() > 1);
  }
  EXPECT_TRUE(has_joined_ranges);
}

}  // namespace
}  // namespace firn::dense_test
