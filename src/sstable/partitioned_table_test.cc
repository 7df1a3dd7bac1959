// SPDX-License-Identifier: Apache-2.0
//
// Checks a partitioned table against the sorted list it was written from, at various cache sizes.
#include "sstable/partitioned_table.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/epoch.h"
#include "sstable/table_cursor.h"
#include "sstable/table_testing.h"

namespace firn::partitioned_table_test {
namespace {

using namespace table_testing;

struct Case {
  Shape shape = {};
  Making making = {.block_bytes = 100};
  std::size_t cache_bytes = 1 << 20;
  bool is_crowded = false;
};

const Shape kRecords = {
    .count = 3000, .value_bytes_max = 300, .versions_max = 2, .has_records = true};
const Shape kSmallRecords = {.count = 12'000, .value_bytes_max = 2, .versions_max = 2};
const Making kPages = Dense(Compression::kDense, {.block_bytes = 600});

std::vector<Case> Cases() {
  return {
      {.shape = {.count = 20'000}},
      {.shape = {.count = 20'000}, .cache_bytes = 0},
      {.shape = {.count = 20'000, .key_bytes_min = 30, .key_bytes_max = 40}, .cache_bytes = 60'000},
      {.shape = {.count = 8000, .prefix = "/users/", .sequences_all_zero = true}},
      {.shape = {.count = 300, .versions_max = 900}, .cache_bytes = 60'000},
      {.shape = {.count = 20'000, .key_bytes_min = 16, .key_bytes_max = 16, .alphabet = 256},
       .making = {.block_bytes = 100, .bloom_bits_per_key = 0}},
      {.shape = {.count = 1}},
      {.shape = {.count = 0}},
      {.shape = kRecords, .making = kPages},
      {.shape = kRecords, .making = kPages, .is_crowded = true},
      {.shape = kRecords, .making = kPages, .cache_bytes = 60'000},
      {.shape = kRecords,
       .making = Dense(Compression::kZstd, {.block_bytes = 600}),
       .cache_bytes = 300'000},
      {.shape = kSmallRecords, .making = Packed({.block_bytes = 600})},
      {.shape = kSmallRecords, .making = Packed({.block_bytes = 600}), .cache_bytes = 60'000},
  };
}

class PartitionedTables {
 public:
  explicit PartitionedTables(const Case& about)
      : cache_(MakeCache(about.cache_bytes, about.is_crowded)) {}
  ~PartitionedTables() { CollectEpochs(); }

  std::unique_ptr<PartitionedTable> Make(const Entries& entries, const Making& making) {
    const DenseProperties dense = WriteTable(files_, entries, making).dense;
    EXPECT_EQ(dense.has_dictionary, making.dense.has_time && !making.dense.may_pack);
    EXPECT_EQ(dense.has_packed_pages, making.dense.may_pack);
    return std::make_unique<PartitionedTable>(
        ReadTableSections(files_, making.path, cache_).value());
  }
  MemoryFileSystem& files() { return files_; }
  BlockCache& cache() { return *cache_; }

 private:
  MemoryFileSystem files_;
  std::shared_ptr<BlockCache> cache_;
};

template <typename Check>
void ForEachCase(Check&& check) {
  Random random(29);
  const std::vector<Case> cases = Cases();
  for (std::size_t i = 0; i < cases.size(); ++i) {
    SCOPED_TRACE("case " + std::to_string(i));
    PartitionedTables tables(cases[i]);
    const Entries entries = RandomEntries(random, cases[i].shape);
    check(*tables.Make(entries, cases[i].making), entries, random);
    CollectEpochs();  // Destroying the partitions also evicts their blocks.
    EXPECT_EQ(tables.cache().used_bytes(), 0u);
    EXPECT_EQ(tables.cache().resident_bytes(), 0u);
  }
}

std::string AnyKey(const Entries& entries, Random& random) {
  if (entries.empty() || random.OneIn(5)) {
    return RandomBytes(random, random.Below(8), 4);
  }
  return entries[random.Below(entries.size())].key + (random.OneIn(5) ? "a" : "");
}

TEST(PartitionedTable, FindsTheVisibleVersionAtAnySequence) {
  ForEachCase([](const PartitionedTable& table, const Entries& entries, Random& random) {
    for (std::size_t i = 0; i < 3000; ++i) {
      const std::string key = AnyKey(entries, random);
      const std::uint64_t as_of = random.OneIn(3) ? kSequenceMax.value : random.Below(1100);
      Reading reading;
      ASSERT_EQ(reading.Find(table, key, as_of).value(), Expected(entries, key, as_of));
    }
  });
}

// Collects all visible entries, partition by partition.
TEST(PartitionedTable, PartitionsAreOrderedAndDisjoint) {
  ForEachCase([](const PartitionedTable& table, const Entries& entries, Random& random) {
    const std::uint64_t as_of = random.OneIn(2) ? kSequenceMax.value : random.Below(1000);
    Entries seen;
    for (std::size_t i = 0; i < table.partition_count(); ++i) {
      const PartitionReference partition = table.Load(i, true).value();
      Table::Cursor cursor(partition->table(), {as_of}, true);
      for (cursor.SeekToFirst(); cursor.valid(); cursor.Next()) {
        const KeyState state = cursor.state();
        seen.push_back({std::string(cursor.key()), state.sequence.value, state.kind,
                        std::string(state.value)});
        ASSERT_EQ(table.LowerBound(cursor.key()), i);
      }
      ASSERT_TRUE(cursor.status());
    }
    EXPECT_EQ(seen, Visible(entries, as_of));
  });
}

TEST(PartitionedTable, UsesUnderATwentiethOfTheMemoryOfAFullTable) {
  Random random(5);
  PartitionedTables tables({.cache_bytes = 1 << 20});
  const Entries entries = RandomEntries(
      random, {.count = 200'000, .key_bytes_min = 16, .key_bytes_max = 16, .alphabet = 256});
  const auto table = tables.Make(entries, {.block_bytes = 200});
  const auto whole = Table::Open(tables.files(), "/t.sst", std::make_shared<BlockCache>(0)).value();
  EXPECT_LT(table->resident_bytes(), whole->resident_bytes() / 20);
}

// Keys in a group differ only at their end. Values are large, so few keys share a block.
Entries LongKeys(std::size_t key_bytes, std::size_t groups, std::size_t count) {
  Entries entries;
  for (std::size_t i = 0; i < count; ++i) {
    entries.push_back({.key = std::to_string(1000 + i * groups / count) +
                              std::string(key_bytes - 8, 'k') + std::to_string(1000 + i),
                       .sequence = 1,
                       .kind = Kind::kPut,
                       .value = std::string(2 * key_bytes, 'v')});
  }
  return entries;
}

TEST(PartitionedTable, LongKeysKeepReadsAndTheSummarySmall) {
  for (const auto& [key_bytes, count] :
       {std::pair<std::size_t, std::size_t>{1'000, 300}, {1'000, 3'000}, {60'000, 80}}) {
    SCOPED_TRACE(std::to_string(count) + " keys of " + std::to_string(key_bytes));
    PartitionedTables tables({.cache_bytes = 0});
    const Entries entries = LongKeys(key_bytes, 3, count);
    const auto table = tables.Make(entries, {});
    EXPECT_LE(table->properties().block_count, count / 3 + 3);
    EXPECT_LT(table->resident_bytes(), 8 * key_bytes + 4'000);
    for (std::size_t i = 0; i < count; i += 1 + count / 50) {
      const std::uint64_t before = tables.cache().counters().Sum(TableCounter::kFileBytesRead);
      ASSERT_EQ(Reading().Find(*table, entries[i].key).value(), entries[i]);
      EXPECT_LT(tables.cache().counters().Sum(TableCounter::kFileBytesRead) - before,
                20 * key_bytes + 40'000);
      ASSERT_EQ(Reading().Find(*table, entries[i].key + "a").value(), std::nullopt);
    }
  }
}

TEST(PartitionedTable, ReadsItsFilterWhenLookupsMiss) {
  Random random(3);
  PartitionedTables tables({.cache_bytes = 0});  // Each use of the filter is a read.
  const Entries entries = RandomEntries(
      random, {.count = 20'000, .key_bytes_min = 9, .key_bytes_max = 9, .alphabet = 256});
  const auto table = tables.Make(entries, {});
  const auto is_filter_asked = [&](const std::string& key) {
    Reading reading;
    reading.Find(*table, key).value();
    return reading.trace().filter_checked;
  };
  for (std::size_t i = 0; i < 30; ++i) {
    is_filter_asked(entries[i].key);
  }
  EXPECT_FALSE(is_filter_asked(entries[40].key));
  for (std::size_t i = 0; i < 30; ++i) {
    is_filter_asked(entries[i].key + "a");
  }
  EXPECT_TRUE(is_filter_asked(entries[40].key));
}

// The file's checksum covers the whole section, which is never reread in full.
TEST(PartitionedTable, DetectsCorruptionAfterOpen) {
  Random random(7);
  PartitionedTables tables({.cache_bytes = 0});
  const Entries entries = RandomEntries(random, {.count = 20'000});
  const auto table = tables.Make(entries, {.block_bytes = 100});
  const std::string intact = ReadFile(tables.files(), "/t.sst");
  const auto sections =
      ReadTableSections(tables.files(), "/t.sst", std::make_shared<BlockCache>(0)).value();
  const table_format::Description& about = sections.source->description;
  const auto file = tables.files().OpenSlotted("/t.sst").value();
  file->Write(about.filter.offset, std::string(about.index.end() - about.filter.offset, '\1'))
      .value();
  const auto found = Reading().Find(*table, entries.front().key);
  ASSERT_FALSE(found.has_value());
  EXPECT_EQ(found.error().code, ErrorCode::kCorruption);
  file->Write(0, intact).value();
  EXPECT_TRUE(Reading().Find(*table, entries.front().key).value().has_value());
}

void ReadOnThreads(const Case& about) {
  Random random(11);
  PartitionedTables tables(about);
  const Entries entries = RandomEntries(random, about.shape);
  const auto table = tables.Make(entries, about.making);
  std::vector<std::thread> threads;
  threads.reserve(3);
  for (std::uint64_t seed = 0; seed < 3; ++seed) {
    threads.emplace_back([&, seed] {
      Random own(seed);
      for (int i = 0; i < 5000; ++i) {
        const std::string key = AnyKey(entries, own);
        ASSERT_EQ(Reading().Find(*table, key).value(), Expected(entries, key, kSequenceMax.value));
      }
    });
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
}

TEST(PartitionedTable, ThreadsCanReadWhilePartitionsAreEvicted) {
  ReadOnThreads({.shape = {.count = 5000}, .cache_bytes = 40'000});
}

TEST(PartitionedTable, ThreadsCanReadWhileDensePagesAreEvicted) {
  ReadOnThreads({.shape = kRecords, .making = kPages, .cache_bytes = 100'000});
}

}  // namespace
}  // namespace firn::partitioned_table_test
