// SPDX-License-Identifier: Apache-2.0
//
// Checks Find, Cursor and Scan against a sorted list, across entry shapes, block sizes, codecs and
// filters, with and without a cache.
#include "sstable/table.h"

#include <gtest/gtest.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/page.h"
#include "base/platform_testing.h"
#include "format/entry.h"
#include "sstable/table_cursor.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"
#include "sstable/table_scan.h"
#include "sstable/table_testing.h"

namespace firn::table_test {
namespace {

using namespace table_testing;

static_assert(VisibleCursor<Table::Cursor>);

struct Case {
  Shape shape = {};
  Making making = {};
  std::size_t cache_bytes = 1 << 20;
  bool is_crowded = false;
};

std::vector<Case> Cases() {
  constexpr auto kLz4 = Compression::kLz4;
  constexpr auto kZstd = Compression::kZstd;
  const Making pages = Dense(Compression::kDense);
  const Shape records = {.count = 400, .value_bytes_max = 500, .has_records = true};
  const Shape versions = {
      .count = 20, .value_bytes_max = 300, .versions_max = 60, .has_records = true};
  const Shape small = {.value_bytes_max = 4};
  const Shape small_versions = {.count = 12, .value_bytes_max = 4, .versions_max = 300};
  return {
      {},
      {.making = {.block_bytes = 100}},
      {.making = {.block_bytes = 100, .compression = kLz4}, .cache_bytes = 0},
      {.shape = {.count = 60, .versions_max = 60}, .making = {.block_bytes = 200}},
      {.shape = {.count = 60, .versions_max = 60},
       .making = {.block_bytes = 200, .compression = kZstd},
       .cache_bytes = 20'000},
      {.shape = {.count = 3, .versions_max = 400}, .making = {.block_bytes = 150}},
      {.shape = {.huge_one_in = 4}, .making = {.bloom_bits_per_key = 0, .compression = kLz4}},
      {.shape = {.key_bytes_min = 16, .key_bytes_max = 16, .alphabet = 256},
       .making = {.compression = kZstd}},
      {.shape = {.count = 30, .key_bytes_max = 65'536, .alphabet = 2},
       .making = {.compression = kLz4}},
      {.shape = {.count = 2000, .prefix = "/users/", .sequences_all_zero = true},
       .making = {.block_bytes = 8192}},
      {.shape = {.tombstone_one_in = 1}},
      {.shape = {.count = 1}},
      {.shape = {.count = 0}},
      {.shape = records, .making = pages},
      {.shape = records, .making = pages, .is_crowded = true},
      {.shape = records, .making = pages, .cache_bytes = 0},
      {.shape = records, .making = pages, .cache_bytes = 50'000},
      {.shape = versions, .making = pages},
      {.shape = versions, .making = pages, .is_crowded = true},
      {.shape = {.count = 60, .value_bytes_max = 3000, .huge_one_in = 9, .has_records = true},
       .making = pages,
       .is_crowded = true},
      {.shape = records, .making = Dense(kZstd)},
      {.shape = records, .making = Dense(kZstd), .cache_bytes = 0},
      {.shape = versions, .making = Dense(kZstd), .cache_bytes = 250'000, .is_crowded = true},
      {.shape = small, .making = Packed()},
      {.shape = small, .making = Packed(), .is_crowded = true},
      {.shape = small, .making = Packed(), .cache_bytes = 0},
      {.shape = small_versions, .making = Packed(), .cache_bytes = 0},
      {.shape = small_versions, .making = Packed(), .cache_bytes = 40'000},
      {.shape = {.prefix = std::string(100, 'p'), .tombstone_one_in = 1},
       .making = Packed(),
       .cache_bytes = 0},
      {.shape = {.count = 60, .key_bytes_max = 400, .huge_one_in = 40, .versions_max = 3},
       .making = Packed({.block_bytes = 4096}),
       .cache_bytes = 0},
  };
}

class Tables {
 public:
  explicit Tables(std::size_t cache_bytes, bool is_crowded = false)
      : cache_(MakeCache(cache_bytes, is_crowded)) {}

  std::shared_ptr<const Table> Make(const Entries& entries, const Making& making = {}) {
    properties_ = WriteTable(files_, entries, making);
    return Table::Open(files_, making.path, cache_).value();
  }
  const TableProperties& properties() const { return properties_; }
  MemoryFileSystem& files() { return files_; }
  const std::shared_ptr<BlockCache>& cache() const { return cache_; }

 private:
  MemoryFileSystem files_;
  std::shared_ptr<BlockCache> cache_;
  TableProperties properties_;
};

template <typename Check>
void ForEachCase(Check&& check) {
  Random random(23);
  const std::vector<Case> cases = Cases();
  for (std::size_t i = 0; i < cases.size(); ++i) {
    SCOPED_TRACE("case " + std::to_string(i));
    Tables tables(cases[i].cache_bytes, cases[i].is_crowded);
    const Entries entries = RandomEntries(random, cases[i].shape);
    check(*tables.Make(entries, cases[i].making), entries, random);
    EXPECT_EQ(tables.properties().dense.has_dictionary, cases[i].shape.has_records);
    EXPECT_EQ(tables.properties().dense.has_packed_pages, cases[i].making.dense.may_pack);
    EXPECT_LE(tables.cache()->used_bytes(), cases[i].cache_bytes);
  }
}

TEST(Table, FindsTheVisibleVersionAtAnySequence) {
  ForEachCase([](const Table& table, const Entries& entries, Random& random) {
    for (std::size_t i = 0; i < 3000; ++i) {
      std::string key = RandomBytes(random, random.Below(8), 4);
      if (!entries.empty() && !random.OneIn(5)) {
        key = entries[random.Below(entries.size())].key;
        if (random.OneIn(5)) {
          key += '\0';
        }
      }
      const std::uint64_t as_of = random.OneIn(3) ? kSequenceMax.value : random.Below(1100);
      Reading reading;
      ASSERT_EQ(reading.Find(table, key, as_of).value(), Expected(entries, key, as_of));
      ASSERT_LE(reading.trace().blocks_searched, 1u);
    }
  });
}

OwnedEntry At(const Table::Cursor& cursor) {
  const KeyState state = cursor.state();
  return {std::string(cursor.key()), state.sequence.value, state.kind, std::string(state.value)};
}

TEST(TableCursor, IteratesVisibleEntriesInBothDirections) {
  ForEachCase([](const Table& table, const Entries& entries, Random& random) {
    for (const std::uint64_t as_of : {kSequenceMax.value, random.Below(1000), std::uint64_t{0}}) {
      const Entries visible = Visible(entries, as_of);
      Table::Cursor cursor(table.shared_from_this(), {as_of});
      cursor.SeekToFirst();
      for (const OwnedEntry& want : visible) {
        ASSERT_TRUE(cursor.valid());
        ASSERT_EQ(At(cursor), want);
        cursor.Next();
      }
      ASSERT_FALSE(cursor.valid());
      cursor.SeekToLast();
      for (std::size_t i = visible.size(); i-- > 0;) {
        ASSERT_TRUE(cursor.valid());
        ASSERT_EQ(At(cursor), visible[i]);
        cursor.Prev();
      }
      ASSERT_FALSE(cursor.valid());
      ASSERT_TRUE(cursor.status());
    }
  });
}

// Moves a cursor and an index into the list in lockstep.
class Walk {
 public:
  Walk(const Table& table, const Entries& visible, std::uint64_t as_of)
      : cursor_(table.shared_from_this(), {as_of}), visible_(visible), at_(visible.size()) {}

  void Seek(const std::string& key) {
    cursor_.Seek(key);
    at_ = Below(key, false);
  }
  void SeekForPrev(const std::string& key) {
    cursor_.SeekForPrev(key);
    at_ = Below(key, true) - 1;
  }
  void Step(bool forward) {
    if (at_ < visible_.size()) {
      forward ? cursor_.Next() : cursor_.Prev();
      at_ += forward ? 1 : std::size_t(-1);
    }
  }
  void RunAhead(const std::string& key) {
    if (at_ >= visible_.size()) {
      return;
    }
    const std::size_t below = Below(key, false);
    const std::size_t forward = cursor_.StepsBefore(key);
    ASSERT_LE(forward, cursor_.StepsForward());
    ASSERT_LE(forward, below > at_ + 1 ? below - at_ - 1 : 0);
    if (cursor_.StepsForward() > forward) {
      ASSERT_EQ(forward, below > at_ + 1 ? below - at_ - 1 : 0);
    }
    const std::size_t above = Below(key, true);
    const std::size_t after = cursor_.StepsAfter(key);
    const std::size_t down_to = cursor_.StepsDownTo(key);
    ASSERT_LE(after, at_ > above ? at_ - above : 0);
    ASSERT_LE(down_to, at_ > below ? at_ - below : 0);
    if (cursor_.StepsBackward() > after) {
      ASSERT_EQ(after, at_ > above ? at_ - above : 0);
    }
    for (std::size_t i = 0; i < forward; ++i, ++at_) {
      cursor_.NextInBlock();
    }
  }
  void ExpectAgreement() {
    ASSERT_EQ(cursor_.valid(), at_ < visible_.size());
    if (cursor_.valid()) {
      ASSERT_EQ(At(cursor_), visible_[at_]);
    }
  }

 private:
  std::size_t Below(const std::string& key, bool or_equal) const {
    std::size_t i = 0;
    while (i < visible_.size() && (visible_[i].key < key || (or_equal && visible_[i].key == key))) {
      ++i;
    }
    return i;
  }

  Table::Cursor cursor_;
  const Entries& visible_;
  std::size_t at_;  // Out of range means invalid.
};

TEST(TableCursor, SeeksAndReversesAnywhere) {
  ForEachCase([](const Table& table, const Entries& entries, Random& random) {
    for (int reader = 0; reader < 3; ++reader) {
      const std::uint64_t as_of = reader == 0 ? kSequenceMax.value : random.Below(1000);
      const Entries visible = Visible(entries, as_of);
      Walk walk(table, visible, as_of);
      for (int i = 0; i < 800; ++i) {
        std::string key = RandomBytes(random, random.Below(8), 4);
        if (!entries.empty() && random.OneIn(2)) {
          key = entries[random.Below(entries.size())].key;
        }
        switch (random.Below(8)) {
          case 0: walk.Seek(key); break;
          case 1: walk.SeekForPrev(key); break;
          case 2: walk.RunAhead(key); break;
          case 3:
          case 4: walk.Step(false); break;
          default: walk.Step(true); break;
        }
        ASSERT_NO_FATAL_FAILURE(walk.ExpectAgreement());
      }
    }
  });
}

TEST(TableScan, YieldsEveryVersionInOrder) {
  ForEachCase([](const Table& table, const Entries& entries, Random& random) {
    Table::Scan scan(table.shared_from_this());
    for (const OwnedEntry& want : entries) {
      ASSERT_TRUE(scan.valid());
      const Entry& got = scan.entry();
      ASSERT_EQ(
          (OwnedEntry{std::string(got.key), got.sequence.value, got.kind, std::string(got.value)}),
          want);
      scan.Next();
    }
    ASSERT_FALSE(scan.valid());
    ASSERT_TRUE(scan.status());
    if (!entries.empty()) {
      const std::string& key = entries[random.Below(entries.size())].key;
      scan.Seek(key);
      ASSERT_TRUE(scan.valid());
      EXPECT_EQ(scan.entry().key, key);
      EXPECT_EQ(scan.entry().sequence.value, Expected(entries, key, kSequenceMax.value)->sequence);
      scan.Seek(entries.back().key + "\xff");
      EXPECT_FALSE(scan.valid());
    }
  });
}

TEST(Table, PassesVerificationAfterWriting) {
  ForEachCase([](const Table& table, const Entries& entries, Random&) {
    const auto bytes = table.Verify();
    ASSERT_TRUE(bytes) << bytes.error().Describe();
    EXPECT_EQ(*bytes > 0, !entries.empty());
  });
}

TEST(Table, ReportsItsProperties) {
  Tables tables(1 << 20);
  const Entries entries = {{"apple", 9, Kind::kPut, "red"},
                           {"apple", 4, Kind::kDelete, ""},
                           {"pear", 7, Kind::kPut, "green"}};
  const auto table = tables.Make(entries, {.path = "/L0_001.sst"});
  const TableProperties& about = table->properties();
  EXPECT_EQ(about, tables.properties());
  EXPECT_EQ(about.entry_count, 3u);
  EXPECT_EQ(about.tombstone_count, 1u);
  EXPECT_EQ(about.key_bytes, 14u);
  EXPECT_EQ(about.value_bytes, 8u);
  EXPECT_EQ(about.block_count, 1u);
  EXPECT_EQ(about.filter_bits, 512u);
  EXPECT_EQ(about.file_bytes, ReadFile(tables.files(), "/L0_001.sst").size());
  EXPECT_EQ(about.smallest_sequence.value, 4u);
  EXPECT_EQ(about.largest_sequence.value, 9u);
  EXPECT_EQ(about.smallest_key, "apple");
  EXPECT_EQ(about.largest_key, "pear");
  EXPECT_EQ(table->name(), "L0_001.sst");
  EXPECT_EQ(table->creation(), 7u);
  EXPECT_GT(table->resident_bytes(), 64u);
}

TEST(Table, MayBeEmpty) {
  Tables tables(1 << 20);
  const auto table = tables.Make({});
  EXPECT_EQ(table->properties().entry_count, 0u);
  EXPECT_EQ(Reading().Find(*table, "").value(), std::nullopt);
  Table::Cursor cursor(table, kSequenceMax);
  cursor.SeekForPrev("a");
  EXPECT_FALSE(cursor.valid());
  EXPECT_FALSE(Table::Scan(table).valid());
}

TEST(Table, ReadsABlockOnceAndThenFromTheCache) {
  Tables tables(1 << 20);
  Random random(3);
  const Entries entries = RandomEntries(random, {});
  const auto table = tables.Make(entries);
  TableCounters& counters = tables.cache()->counters();
  Reading cold;
  cold.Find(*table, entries[0].key).value();
  EXPECT_EQ(cold.trace().file_reads, 1u);
  EXPECT_FALSE(cold.read_context().in_epoch());
  Reading warm;
  warm.Find(*table, entries[0].key).value();
  EXPECT_EQ(warm.trace().file_reads, 0u);
  EXPECT_TRUE(warm.read_context().in_epoch());
  EXPECT_TRUE(warm.read_context().block());
  EXPECT_EQ(counters.Sum(TableCounter::kCacheMisses), 1u);
  EXPECT_EQ(counters.Sum(TableCounter::kCacheHits), 1u);
  EXPECT_EQ(counters.Sum(TableCounter::kBlocksSearched), 2u);
  EXPECT_EQ(counters.Sum(TableCounter::kFilterPassed), 2u);
}

TEST(Table, DoesNotCacheBlocksWhenFillCacheIsOff) {
  Tables tables(1 << 20);
  Random random(3);
  const Entries entries = RandomEntries(random, {});
  const auto table = tables.Make(entries);
  Reading reading;
  reading.read_context().SetFillCache(false);
  EXPECT_EQ(reading.Find(*table, entries[5].key).value(),
            Expected(entries, entries[5].key, kSequenceMax.value));
  Table::Cursor cursor(table, kSequenceMax, false);
  for (cursor.SeekToFirst(); cursor.valid(); cursor.Next()) {
  }
  Table::Scan scan(table);
  EXPECT_EQ(tables.cache()->used_bytes(), 0u);
}

TEST(Table, APinnedValueSurvivesEviction) {
  Tables tables(1 << 20);
  Random random(3);
  const Entries entries = RandomEntries(random, {.tombstone_one_in = 0});
  auto table = tables.Make(entries);
  Reading().Find(*table, entries[7].key).value();
  auto owner = std::make_shared<Owner>();
  ReadContext read_context;
  read_context.SetOwner(owner.get());
  TableReadTrace trace;
  const Found found =
      table->Find(Lookup(entries[7].key, kSequenceMax), read_context, trace).value();
  ASSERT_TRUE(found);
  auto pinned = read_context.block();
  read_context.LeaveEpoch();
  tables.cache()->SetCapacity(0);
  table.reset();
  CollectEpochs();
  EXPECT_EQ(found->value, entries[7].value);
}

TEST(TableCursor, ReadsAheadInBothDirections) {
  Tables tables(std::size_t{256} << 20);  // Readahead scales with the cache size.
  Random random(3);
  const auto table = tables.Make(RandomEntries(random, {.count = 20'000, .key_bytes_max = 30}));
  const std::uint64_t blocks = table->properties().block_count;
  ASSERT_GT(blocks, 300u);
  TableCounters& counters = tables.cache()->counters();
  auto reads = [&] { return counters.Sum(TableCounter::kFileReads); };
  const std::uint64_t before = reads();
  Table::Cursor cursor(table, kSequenceMax, /*fill_cache=*/false);
  for (cursor.SeekToFirst(); cursor.valid(); cursor.Next()) {
  }
  const std::uint64_t forward = reads() - before;
  for (cursor.SeekToLast(); cursor.valid(); cursor.Prev()) {
  }
  const std::uint64_t backward = reads() - before - forward;
  EXPECT_LT(forward, 5 + blocks / 20);
  EXPECT_LT(backward, 5 + blocks / 20);
}

// A mix of large and small values. The first key with a large value has several versions.
Entries LargeEntries(Random& random) {
  const auto value = [&random](std::size_t bytes) { return RandomBytes(random, bytes, 256); };
  return {{"a", 1, Kind::kPut, value(10)},
          {"b", 9, Kind::kPut, value(kLargeValueBytes)},
          {"b", 8, Kind::kPut, value(kLargeValueBytes + 4096)},
          {"b", 7, Kind::kDelete, {}},
          {"c" + std::string(65'535, 'x'), 6, Kind::kPut, value(kLargeValueBytes * 3 + 1)},
          {"d", 5, Kind::kPut, value(20)},
          {"e", 4, Kind::kPut, value(kLargeValueBytes * 2)}};
}

TEST(TableWriter, StoresALargeValueAsAnOrdinarySingleEntryBlock) {
  Random random(5);
  const Entries entries = LargeEntries(random);
  const Making making{.compression = Compression::kLz4};
  Tables tables(0);
  tables.Make(entries, making);
  const std::string file = ReadFile(tables.files(), making.path);
  std::string expected;
  for (std::size_t i = 1; i < 3; ++i) {
    const std::size_t start = file.find(std::string_view(entries[i].value)) - 41;  // Header, key.
    BlockBuilder block;
    block.Add(entries[i].view());
    block.MarkMultiVersion();
    expected.clear();
    block.Finish(expected);
    table_format::PutTrailer(expected, 0, Codec::kNone, {making.table_id, start});
    ASSERT_TRUE(std::string_view(file).substr(start, expected.size()) == expected) << i;
  }
}

TEST(TableScan, ReadsLargeValuesOnDemand) {
  Random random(6);
  const Entries entries = LargeEntries(random);
  Tables tables(1 << 20);
  const std::shared_ptr<const Table> table = tables.Make(entries);
  Table::Scan scan(table, Table::Scan::Cached::kUse, Table::Scan::kReadBytes,
                   Table::Scan::LargeValues::kDeferred);
  std::unique_ptr<ValueSource> last;
  std::string_view last_value;
  const auto expect_last = [&] {
    if (last != nullptr) {
      std::string read(last_value.size(), '\0');
      const std::span<char> all(read);
      ASSERT_TRUE(last->Read(all.first(1000)));
      ASSERT_TRUE(last->Read(all.subspan(1000)));
      ASSERT_TRUE(read == last_value);
    }
  };
  for (const OwnedEntry& want : entries) {
    ASSERT_TRUE(scan.valid());
    EXPECT_EQ(scan.entry().key, want.key);
    EXPECT_EQ(scan.entry().sequence.value, want.sequence);
    EXPECT_EQ(scan.entry().value.size(), want.value.size());
    ASSERT_EQ(scan.value_is_deferred(), want.value.size() >= kLargeValueBytes);
    expect_last();
    last = scan.value_is_deferred() ? scan.OpenValue() : nullptr;
    last_value = want.value;
    scan.Next();
  }
  expect_last();
  EXPECT_FALSE(scan.valid());
  EXPECT_TRUE(scan.status());
}

TEST(TableWriter, DeletesAnAbandonedFile) {
  MemoryFileSystem files;
  auto writer = TableWriter::Create({.files = files, .path = "/t.sst"}).value();
  writer->Add({"a", {1}, Kind::kPut, "x"}).value();
  writer->Abandon();
  EXPECT_EQ(files.OpenReadable("/t.sst").error().code, ErrorCode::kNotFound);
  {
    auto dropped = TableWriter::Create({.files = files, .path = "/t.sst"}).value();
  }
  EXPECT_EQ(files.OpenReadable("/t.sst").error().code, ErrorCode::kNotFound);
}

TEST(TableWriter, EstimatesTheSizeOfTheFile) {
  MemoryFileSystem files;
  Random random(3);
  auto writer =
      TableWriter::Create({.files = files, .path = "/t.sst", .compression = Compression::kNone})
          .value();
  for (const OwnedEntry& entry : RandomEntries(random, {.count = 5000, .key_bytes_max = 16})) {
    writer->Add(entry.view()).value();
  }
  const auto estimated = static_cast<double>(writer->estimated_file_bytes());
  const auto actual = static_cast<double>(writer->Finish().value().file_bytes);
  EXPECT_NEAR(estimated / actual, 1.0, 0.1);
}

std::vector<table_format::BlockExtent> BlocksOf(const std::string& file) {
  const std::uint64_t footer_at = file.size() - table_format::kFooterBytes;
  const auto footer =
      table_format::ParseFooter(std::string_view(file).substr(footer_at), footer_at).value();
  auto content = [&](const table_format::Extent& extent) {
    return std::string_view(file).substr(extent.offset,
                                         extent.stored_bytes - table_format::kTrailerBytes);
  };
  const auto description = table_format::ParseDescription(content(footer.properties)).value();
  const auto index =
      TableIndex::Parse(content(description.index), description.filter.offset).value();
  std::vector<table_format::BlockExtent> blocks;
  blocks.reserve(index.block_count());
  for (std::uint32_t i = 0; i < index.block_count(); ++i) {
    blocks.push_back(index.extent(i));
  }
  return blocks;
}

struct ValuesCase {
  std::size_t value_bytes;
  bool compressible;
  Compression compression;
  bool aligned;
};

TEST(TableWriter, PageAlignsUncompressedBlocksUnlessThatWastesSpace) {
  for (const auto& [value_bytes, compressible, compression, aligned] :
       std::vector<ValuesCase>{{400, false, Compression::kNone, true},
                               {100, true, Compression::kNone, true},
                               {400, false, Compression::kLz4, true},
                               {400, true, Compression::kLz4, false},
                               {3000, false, Compression::kNone, false},     // Half are aligned.
                               {9000, false, Compression::kNone, false}}) {  // One per block.
    SCOPED_TRACE(testing::Message() << value_bytes << " " << compressible << " " << aligned);
    Random random(value_bytes);
    Tables tables(1 << 20);
    Entries entries;
    for (std::uint64_t i = 0; i < 2000; ++i) {
      entries.push_back({"key" + std::to_string(100'000 + i), random.Below(1 << 20), Kind::kPut,
                         RandomBytes(random, value_bytes, compressible ? 2 : 256)});
    }
    const auto table =
        tables.Make(entries, {.block_bytes = std::size_t{8} << 10, .compression = compression});
    EXPECT_GT(table->Verify().value(), 0u);
    const std::string file = ReadFile(tables.files(), Making().path);
    const auto blocks = BlocksOf(file);
    std::size_t at_pages = 0;
    std::size_t pages = 0;
    for (const auto& block : blocks) {
      at_pages += block.offset % kPageBytes == 0 ? 1 : 0;
      pages += (block.end() + kPageBytes - 1) / kPageBytes - block.offset / kPageBytes;
    }
    if (aligned) {
      EXPECT_GE(at_pages + 2, blocks.size());
      EXPECT_LE(pages, 2 * blocks.size() + 2);
    } else {
      EXPECT_LE(at_pages, blocks.size() * 6 / 10);
    }
    EXPECT_LE(blocks.back().end(), (value_bytes + 30) * entries.size() * 17 / 16);
  }
}

TEST(TableWriterDeathTest, AbortsOnOutOfOrderEntries) {
  FIRN_SKIP_IF_EMULATED("cannot start the test program again");
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  MemoryFileSystem files;
  auto writer = TableWriter::Create({.files = files, .path = "/t.sst"}).value();
  writer->Add({"b", {5}, Kind::kPut, ""}).value();
  EXPECT_DEATH(static_cast<void>(writer->Add({"a", {6}, Kind::kPut, ""})), "order");
  EXPECT_DEATH(static_cast<void>(writer->Add({"b", {5}, Kind::kPut, ""})), "order");
}

}  // namespace
}  // namespace firn::table_test
