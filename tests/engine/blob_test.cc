// SPDX-License-Identifier: Apache-2.0
//
// Separated values: what they cost, and what happens where they meet other features. The model,
// differential, crash, fault, damage and repair tests have them too.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "db/compaction/blob_rewrite.h"
#include "db/compaction/separated_values.h"
#include "db/engine_core.h"
#include "db/repair/repair.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/script_runner.h"
#include "format/blob_reference.h"

namespace firn::blob_test {
namespace {

using std::chrono::seconds;

class Blobs : public testing::Test {
 protected:
  Blobs() {
    options_.memory_budget_bytes = 16 << 20;
    options_.memtable_bytes = 4 << 20;
    options_.auto_compaction = false;
  }

  void Open() { test_.Open(options_).value(); }
  Engine& engine() { return test_.engine(); }
  std::shared_ptr<const Version> version() { return engine().core().state.tree.version(); }
  static std::string Key(std::uint64_t row) { return std::to_string(1'000'000 + row); }

  // Compresses to half of its size.
  std::string Document(std::size_t bytes) {
    std::string text;
    while (text.size() < bytes) {
      const std::string part = IncompressibleBytes(random_, 128);
      text.append(part).append(part);
    }
    return text.substr(0, bytes);
  }
  void Put(std::uint64_t row, std::size_t bytes) {
    test_.Put(Key(row), expected_[Key(row)] = Document(bytes)).value();
  }
  void Delete(std::uint64_t row) {
    test_.Delete(Key(row)).value();
    expected_.erase(Key(row));
  }
  void PutAndFlush(std::uint64_t rows, std::size_t bytes) {
    for (std::uint64_t row = 0; row < rows; ++row) {
      Put(row, bytes);
    }
    engine().Flush().value();
  }
  void ExpectContent() {
    EXPECT_TRUE(ReadAll(engine()).value() == expected_);
    for (const auto& [key, value] : expected_) {
      ASSERT_TRUE(test_.Get(key).value() == value) << key;
    }
    engine().Verify().value();
  }
  // Flips a bit in the first block of the file, while the database is closed.
  void Damage(const std::string& name) {
    test_.Close().value();
    const std::string path = JoinPath(kTestDirectory, name);
    std::string bytes = ReadWholeFile(test_.memory(), path).value();
    bytes[60] = static_cast<char>(bytes[60] ^ 1);
    test_.memory().SetContent(path, bytes);
    Open();
  }
  Result<CompactionOutcome> Rewrite(BlobFileId id) {
    return RewriteBlobFile(version(), id,
                           {.output = engine().core().state.tree.output_setup(),
                            .directory = kTestDirectory,
                            .pause = [](std::uint64_t) { return Result<void>(); }});
  }

  Options options_;
  Random random_{1};
  TestEngine test_;
  History::Content expected_;
};

TEST_F(Blobs, APinnedValueKeepsNoFile) {
  Open();
  PutAndFlush(20, 50'000);
  const std::string blob_file = JoinPath(kTestDirectory, engine().BlobFiles().front().name);
  test_.Put("frozen", "first").value();
  engine().for_replica().FlushSoon().value();
  test_.Put("active", "second").value();
  ASSERT_EQ(engine().CurrentViewReference()->frozen_newest_first.size(), 1u);
  const PinnedValue frozen = *engine().GetPinned("frozen", {}).value();
  const PinnedValue active = *engine().GetPinned("active", {}).value();
  const PinnedValue separated = *engine().GetPinned(Key(0), {}).value();

  test_.Handle().DeleteRange("", std::nullopt).value();
  engine().CompactRange({}).value();
  test_.scheduler().Advance(seconds(1));
  test_.scheduler().RunUntilIdle();
  EXPECT_FALSE(ReadWholeFile(test_.memory(), blob_file));
  EXPECT_GT(engine().core().state.memory->FrozenBytes(), 0u);
  test_.Close().value();
  EXPECT_EQ(frozen.view(), "first");
  EXPECT_EQ(active.view(), "second");
  EXPECT_TRUE(separated.view() == expected_[Key(0)]);
}

TEST_F(Blobs, ValuesOfEverySizeAreCompressed) {
  Open();
  const CostMeter meter(test_);
  for (const std::size_t bytes : {std::size_t{4'000}, std::size_t{4'097}, std::size_t{100'000},
                                  kBlobChunkBytes, kBlobChunkBytes + 1, std::size_t{1'200'000}}) {
    SCOPED_TRACE(bytes);
    const std::uint64_t before = meter.space();
    Put(bytes, bytes);
    engine().Flush().value();
    EXPECT_LT(meter.space() - before, 700 + bytes * 6 / 10);
    EXPECT_EQ(engine().GetPinned(Key(bytes), {}).value()->view(), expected_[Key(bytes)]);
  }
  EXPECT_EQ(engine().BlobFiles().size(), 5u);
  ExpectContent();
}

TEST_F(Blobs, AKeyspaceKeepsItsOwnCodec) {
  Open();
  Database plain = test_.Handle().Keyspace("plain", {.compression = Compression::kNone}).value();
  plain.Put("k", std::string(50'000, 'v')).value();
  test_.Put("k", std::string(50'000, 'v')).value();
  engine().Flush().value();
  EXPECT_NEAR(static_cast<double>(engine().BlobFiles().at(0).size_bytes), 50'500, 500);
}

TEST_F(Blobs, CompactRangeLeavesNoDeletedValue) {
  options_.compression = Compression::kNone;
  Open();
  PutAndFlush(100, 10'000);
  for (const bool is_frozen : {false, true}) {
    const std::uint64_t row = is_frozen ? 30 : 60;
    const std::string secret = expected_[Key(row)];
    Delete(row);
    if (is_frozen) {
      test_.scheduler().RunUntilIdle();
      engine().for_replica().FlushSoon().value();
    }
    engine().CompactRange({}).value();
    for (const std::string& name : test_.memory().List(kTestDirectory).value()) {
      const std::string bytes =
          ReadWholeFile(test_.memory(), JoinPath(kTestDirectory, name)).value();
      EXPECT_EQ(bytes.find(secret), std::string::npos) << name;
    }
  }
  ExpectContent();
}

// The file ends up as if it had been written with the new codec, around a keyspace that keeps its
// own.
TEST_F(Blobs, CompactRangeLeavesNoOldCodec) {
  const std::string large = Document(600'000);
  const std::string noise = IncompressibleBytes(random_, 10'000);
  const auto fill = [&](TestEngine& test) {
    test.Open(options_).value();
    test.Put("a", noise).value();
    test.Put("b", large).value();
    test.Handle().Keyspace("plain", {.compression = Compression::kNone})->Put("k", large).value();
    test.Put("\xFF\xFE", large).value();
    test.engine().Flush().value();
  };
  fill(test_);
  using enum Compression;
  for (const Compression compression : {kZstd, kNone, kLz4, kZstd, kLz4, kNone, kZstd}) {
    test_.Close().value();
    options_.compression = compression;
    Open();
    test_.Handle().CompactRange().value();
    TestEngine fresh;
    fill(fresh);
    fresh.engine().CompactRange({}).value();  // Settles the file.
    const auto bytes = static_cast<double>(fresh.engine().BlobFiles().at(0).size_bytes);
    EXPECT_NEAR(static_cast<double>(engine().BlobFiles().at(0).size_bytes), bytes, 16);
    EXPECT_NEAR(static_cast<double>(engine().Levels()[1].total_bytes), bytes, 5'000);
    EXPECT_LT(engine().CompactRange({}).value().bytes_written, 5'000u);
    EXPECT_TRUE(test_.Get("a").value() == noise && test_.Get("\xFF\xFE").value() == large);
    engine().Verify().value();
  }
}

// The cache holds a value of several chunks in the slot of its first chunk.
TEST_F(Blobs, CachedValuesSurviveRecompressionRelocationAndFilters) {
  options_.memory_budget_bytes = 64 << 20;
  Open();
  PutAndFlush(2, 600'000);
  test_.Close().value();
  options_.compression = Compression::kZstd;
  options_.callbacks.filter = [](std::string_view, std::string_view key, std::string_view value) {
    EXPECT_EQ(value.size(), 600'000u) << key;
    return FilterVerdict{};
  };
  Open();
  for (const std::size_t files : {1u, 9u}) {
    while (engine().BlobFiles().size() < files) {
      Put(expected_.size(), 600'000);
      engine().Flush().value();
    }
    const std::string first_file = engine().BlobFiles().at(0).name;
    ExpectContent();
    const CostMeter meter(test_);
    test_.Get(Key(0)).value();
    ASSERT_EQ(meter.read(), 0u);
    engine().CompactRange({}).value();
    ASSERT_EQ(engine().BlobFiles().size(), 1u);
    EXPECT_NE(engine().BlobFiles().at(0).name, first_file);
    engine().Verify().value();
    ExpectContent();
  }
}

TEST_F(Blobs, CompactionsNeitherReadNorWriteTheValues) {
  Open();
  PutAndFlush(50, 20'000);
  Put(100, 20'000);
  engine().Flush().value();
  CostMeter meter(test_);
  engine().CompactLevel(0).value();
  EXPECT_LT(meter.written(), 10'000u);
  EXPECT_LT(meter.read(), 20'000u);
  // CompactRange samples the table. It also reads up to 16 values, once, to learn whether settling
  // would shrink their file.
  for (const std::uint64_t probed_bytes : {16 * 10'500u, 0u}) {
    meter.Reset();
    engine().CompactRange({}).value();
    EXPECT_LT(meter.written(), 10'000u);
    EXPECT_LT(meter.read(), 25'000 + probed_bytes);
  }
  ExpectContent();
}

TEST_F(Blobs, AFileGoesWithItsLastReferenceAndItsLastReader) {
  Open();
  PutAndFlush(20, 20'000);
  const std::string old_value = expected_[Key(0)];
  const CostMeter meter(test_);
  const std::uint64_t one_copy = meter.space();
  std::optional<Iterator> reader = engine().NewIterator({});
  PutAndFlush(20, 20'000);
  EXPECT_LT(engine().CompactRange({}).value().bytes_written, 5'000u);
  EXPECT_EQ(engine().BlobFiles().size(), 1u);
  EXPECT_GT(meter.space(), one_copy * 19 / 10);
  reader->SeekToFirst();
  EXPECT_TRUE(reader->value() == old_value);
  reader.reset();
  test_.scheduler().Advance(seconds(1));
  EXPECT_LT(meter.space(), one_copy * 11 / 10);
}

TEST_F(Blobs, ARewriteChangesNoTableAndKeepsWhatASnapshotSees) {
  Open();
  PutAndFlush(40, 20'000);
  for (std::uint64_t row = 0; row < 20; ++row) {
    Delete(2 * row);
  }
  const std::string seen = expected_[Key(1)];
  const Snapshot snapshot = engine().TakeSnapshot();
  Delete(1);
  const BlobFileInfo before = engine().BlobFiles().at(0);
  engine().CompactRange({}).value();
  const BlobFileInfo after = engine().BlobFiles().at(0);
  EXPECT_NE(after.name, before.name);
  EXPECT_NEAR(static_cast<double>(after.size_bytes), static_cast<double>(before.size_bytes) / 2,
              1'000);
  EXPECT_EQ(after.garbage_bytes, 0u);
  EXPECT_TRUE(test_.Get(Key(1), {.snapshot = &snapshot}).value() == seen);
  const VersionEdit edit = Rewrite(version()->blob_files()[0].id).value().edit;
  EXPECT_TRUE(edit.added.size() == 1 && edit.added[0].table.name.is_blob_file());
  ExpectContent();
}

TEST_F(Blobs, ARewriteReadsOnlyLiveValuesHoweverLargeTheTables) {
  Open();
  for (std::uint64_t row = 0; row < 10'000; ++row) {
    Put(row, row % 1'000 == 0 ? 10'000 : 200);
  }
  engine().Flush().value();
  const CostMeter meter(test_);
  Rewrite(version()->blob_files().at(0).id).value();
  EXPECT_LT(meter.read(), meter.written() + 25'000);
}

// The stepped scheduler has no way to run a compaction inside a rewrite, so install it by hand.
TEST_F(Blobs, ARewriteThatOutlivesItsFileLeavesNothing) {
  Open();
  PutAndFlush(2, 20'000);
  VersionEdit edit = Rewrite(version()->blob_files().at(0).id).value().edit;
  Delete(0);
  Delete(1);
  engine().CompactRange({}).value();
  ASSERT_TRUE(engine().core().state.tree.Install({.edit = std::move(edit)}).value());
  test_.scheduler().Advance(seconds(1));
  EXPECT_TRUE(engine().BlobFiles().empty());
  EXPECT_EQ(CostMeter(test_).space(), 0u);
}

TEST_F(Blobs, TablesReferenceABoundedNumberOfFiles) {
  options_.table_bytes = 256 << 10;  // No blob file here is small.
  Open();
  const CostMeter meter(test_);
  for (std::uint64_t flush = 1; flush <= 2 * kBlobFilesPerTableMax + 48; ++flush) {
    Put(flush * 7919 % 10'007, flush == 5 ? 1'100'000 : 10'000);
    engine().Flush().value();
    if (flush % 16 == 0) {
      engine().CompactRange({}).value();
    }
    version()->ForEachTable([](int, const TableMeta& table) {
      EXPECT_LE(table.properties.blob_uses.size(), kBlobFilesPerTableMax);
    });
  }
  EXPECT_LT(engine().BlobFiles().size(), kBlobFilesPerTableMax / 2);
  EXPECT_LT(meter.written(), meter.space() * 5 / 2);
  ExpectContent();
}

TEST_F(Blobs, SmallFilesAreCombined) {
  options_.auto_compaction = true;
  Open();
  CostMeter meter(test_);
  for (std::uint64_t row = 0; row < 300; ++row) {
    Put(row, 8'000);
    engine().Flush().value();
    meter.Run(std::chrono::milliseconds(100));
  }
  EXPECT_LT(engine().BlobFiles().size(), 30u);
  EXPECT_LT(meter.written(), meter.space() * 4);
  ExpectContent();
}

TEST_F(Blobs, ExpiredValuesAreNeitherReadNorKept) {
  options_.auto_compaction = true;
  Open();
  const std::string value = Document(300'000);
  test_.Handle().Put("k", value, {.expire_after = seconds(5)}).value();
  engine().Flush().value();
  EXPECT_TRUE(test_.Get("k").value() == value);
  EXPECT_TRUE(ReadAll(engine()).value().at("k") == value);
  CostMeter meter(test_);
  meter.Run(seconds(8));
  EXPECT_EQ(test_.Get("k").value(), std::nullopt);
  EXPECT_EQ(meter.space(), 0u);
  EXPECT_LT(meter.read(), 10'000u);
}

TEST_F(Blobs, OperandsAreFoldedIntoThem) {
  Open();
  PutAndFlush(1, 20'000);
  test_.Handle().Append(Key(0), "tail").value();
  expected_[Key(0)] += "tail";
  ExpectContent();
  engine().CompactRange({}).value();
  EXPECT_EQ(test_.EntriesInTables(), 1u);
  EXPECT_EQ(engine().BlobFiles().size(), 1u);
  ExpectContent();
}

TEST_F(Blobs, AFilterSeesThemAndKeepsThemInPlace) {
  options_.callbacks.filter = [this](std::string_view, std::string_view key,
                                     std::string_view value) {
    EXPECT_TRUE(value == expected_[std::string(key)]);
    using enum FilterVerdict::Action;
    return FilterVerdict{key == Key(0) ? kDelete : key == Key(1) ? kReplace : kKeep, "short"};
  };
  Open();
  PutAndFlush(100, 10'000);
  EXPECT_LT(engine().CompactLevel(0).value().bytes_written, 10'000u);
  expected_.erase(Key(0));
  expected_[Key(1)] = "short";
  ExpectContent();
}

TEST_F(Blobs, TheyCountInEstimatesLevelsAndBackups) {
  Open();
  PutAndFlush(100, 10'000);
  const std::uint64_t bytes = engine().Estimate({.lower = Key(0), .upper = Key(100)}).value().bytes;
  EXPECT_NEAR(static_cast<double>(bytes), static_cast<double>(CostMeter(test_).space()), 1'000);
  EXPECT_NEAR(static_cast<double>(engine().Levels()[0].total_bytes), static_cast<double>(bytes),
              1'000);
  EXPECT_GT(engine().Backup("/backups").value().bytes_copied, 500'000u);
  const BackupInfo second = engine().Backup("/backups").value();
  EXPECT_EQ(second.bytes_copied, 0u);
  const auto copy =
      Engine::Open({.files = engine().files(), .scheduler = std::make_shared<SteppedScheduler>(1)},
                   second.directory, options_)
          .value();
  EXPECT_TRUE(ReadAll(*copy).value() == expected_);
}

TEST_F(Blobs, AReadThatMustNotBlockGivesUpOnAnUncachedValue) {
  options_.memory_budget_bytes = 64 << 20;
  Open();
  PutAndFlush(2, 600'000);
  ASSERT_TRUE(test_.Get(Key(0)).has_value());  // Caches the table's block.
  EXPECT_FALSE(engine().GetInMemory(Key(1)).value().has_value());
  EXPECT_TRUE(engine().GetInMemory(Key(0)).value().value().value == expected_[Key(0)]);
}

TEST_F(Blobs, RepeatedScansOfMoreThanTheCacheHoldsStillUseIt) {
  Open();
  PutAndFlush(300, 20'000);
  ReadAll(engine()).value();
  const CostMeter meter(test_);
  ReadAll(engine()).value();
  const std::uint64_t scanned = 2 * meter.space();  // Once in each direction.
  EXPECT_GT(meter.read(), scanned / 10);
  EXPECT_LT(meter.read(), scanned * 8 / 10);
}

TEST_F(Blobs, ThatAreInTablesMoveWhenCompacted) {
  test_.set_separates_values(false);
  Open();
  test_.Put("a", expected_["a"] = Document(100'000)).value();
  EXPECT_LT(engine().Flush().value().table.size_bytes, 60'000u);
  test_.Put("b", expected_["b"] = Document(1'500'000)).value();
  engine().CompactRange({}).value();
  EXPECT_TRUE(engine().BlobFiles().empty());
  test_.Close().value();
  test_.set_separates_values(true);
  Open();
  engine().CompactRange({}).value();
  EXPECT_LT(engine().BlobFiles().at(0).size_bytes, 900'000u);
  EXPECT_TRUE(ReadAll(engine()).value() == expected_);
}

TEST_F(Blobs, DamageAffectsOneValueAndEndsWhenThatIsReplaced) {
  Open();
  PutAndFlush(10, 20'000);
  const std::string name = engine().BlobFiles().at(0).name;
  Damage(name);
  EXPECT_NE(test_.Get(Key(0)).error().context.find(name), std::string::npos);
  EXPECT_TRUE(test_.Get(Key(1)).value() == expected_[Key(1)]);
  EXPECT_EQ(engine().GetStatistics().damaged_tables, 1u);
  test_.Handle().Append(Key(0), "x").value();
  Delete(5);
  engine().CompactRange({}).value();
  EXPECT_EQ(test_.Get(Key(0)).error().code, ErrorCode::kCorruption);
  EXPECT_TRUE(engine().damage().has_value());
  Put(0, 20'000);
  engine().CompactRange({}).value();
  EXPECT_FALSE(engine().damage().has_value());
  ExpectContent();
}

TEST_F(Blobs, TheScrubFindsDamageInThem) {
  Open();
  PutAndFlush(10, 20'000);
  const std::string name = engine().BlobFiles().at(0).name;
  Damage(name);
  engine().SetScrub({}).value();
  CostMeter(test_).Run(seconds(3));
  EXPECT_NE(engine().GetScrubStatus().damage.value().context.find(name), std::string::npos);
}

TEST_F(Blobs, ASalvagedTableKeepsTheValuesOfItsIntactBlocks) {
  options_.block_bytes = 1 << 10;
  Open();
  PutAndFlush(400, 600);
  Damage(engine().Levels()[0].tables.at(0).name);
  engine().CompactRange({}).value();
  engine().CompactRange({}).value();
  const auto readable = std::ranges::count_if(expected_, [this](const auto& row) {
    const auto read = test_.Get(row.first);
    EXPECT_TRUE(!read || *read == row.second) << row.first;
    return read.has_value();
  });
  EXPECT_GT(readable, 250);  // A block holds about a hundred references.
  EXPECT_LT(readable, 400);
  EXPECT_EQ(engine().BlobFiles().at(0).garbage_bytes, 0u);
}

TEST_F(Blobs, ARepairNamesTheKeyOfALostValue) {
  for (const bool has_manifest : {true, false}) {
    SCOPED_TRACE(has_manifest);
    TestEngine test;
    test.Open(options_).value();
    for (std::uint64_t row = 0; row < 5; ++row) {
      test.Put(Key(row), expected_[Key(row)] = Document(300'000)).value();
    }
    test.engine().Flush().value();
    const std::string path = JoinPath(kTestDirectory, test.engine().BlobFiles().at(0).name);
    test.Close().value();
    const std::shared_ptr<MemoryFileSystem> files = test.memory().CloneAfterKill();
    std::string bytes = ReadWholeFile(*files, path).value();
    bytes[60] = static_cast<char>(bytes[60] ^ 1);
    files->SetContent(path, bytes);
    for (const std::string& name : files->List(kTestDirectory).value()) {
      if (!has_manifest &&
          (name == "SUPER" || name.starts_with("MANIFEST") || name.ends_with(".wal"))) {
        files->Delete(JoinPath(kTestDirectory, name)).value();
      }
    }
    const RepairReport report =
        Repair({.files = files, .from = kTestDirectory, .to = "/new"}).value();
    ASSERT_EQ(report.losses.size(), has_manifest ? 1u : 2u);
    EXPECT_NE(report.losses.back().find(Key(0)), std::string::npos) << report.losses.back();
    const auto repaired =
        Engine::Open({.files = files, .scheduler = std::make_shared<SteppedScheduler>(1)}, "/new",
                     options_)
            .value();
    expected_.erase(Key(0));
    EXPECT_TRUE(ReadAll(*repaired).value() == expected_);
    repaired->Verify().value();
  }
}

}  // namespace
}  // namespace firn::blob_test
