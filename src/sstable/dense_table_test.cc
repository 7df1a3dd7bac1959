// SPDX-License-Identifier: Apache-2.0
//
// What a writer puts into a dense table, and what the cache keeps of one.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "env/testing/stepped_scheduler.h"
#include "sstable/blob_file.h"
#include "sstable/table.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"
#include "sstable/table_testing.h"

namespace firn::dense_table_test {
namespace {

using namespace table_testing;

void ExpectContent(const Table& table, const Entries& entries) {
  Table::Cursor cursor(table, kSequenceMax, true);
  cursor.SeekToFirst();
  for (const OwnedEntry& entry : entries) {
    ASSERT_TRUE(cursor.valid() && cursor.key() == entry.key && cursor.value() == entry.value)
        << entry.key;
    cursor.Next();
  }
  EXPECT_TRUE(!cursor.valid() && cursor.status());
  for (const OwnedEntry& entry : entries) {
    ASSERT_TRUE(Reading().Find(table, entry.key).value() == entry) << entry.key;
  }
  EXPECT_TRUE(table.Verify());
}

class DenseTable : public testing::Test {
 protected:
  // Also reads the file alone, with a fresh cache in either state.
  TableProperties Write(const Entries& entries, const Making& making) {
    static_cast<void>(files_.Delete(making.path));
    const TableProperties written = WriteTable(files_, entries, making);
    for (const bool is_crowded : {false, true}) {
      const auto table = Open(MakeCache(4 << 20, is_crowded), making.path);
      EXPECT_EQ(table->properties(), written);
      ExpectContent(*table, entries);
    }
    codecs_ = CodecsOf(files_, making.path);
    return written;
  }
  std::shared_ptr<const Table> Open(const std::shared_ptr<BlockCache>& cache,
                                    const std::string& path = Making().path) {
    return Table::Open(files_, path, cache).value();
  }
  static Making With(std::shared_ptr<const PhraseParser> phrases, const Making& base = {}) {
    Making making = Dense(Compression::kDense, base);
    making.dense.phrases = std::move(phrases);
    return making;
  }

  MemoryFileSystem files_;
  Random random_{1};
  std::map<Codec, std::size_t> codecs_;
};

TEST_F(DenseTable, IsSmallerThanAQuickOneAndEstimatesByHowMuch) {
  const Entries entries = Records(random_, 1000);
  for (const Compression compression : {Compression::kDense, Compression::kZstd}) {
    const TableProperties quick = Write(entries, {.compression = compression});
    EXPECT_EQ(quick.dense, DenseProperties{});
    EXPECT_EQ(codecs_[QuickCodecOf(compression)], quick.block_count);
    const TableProperties dense = Write(entries, Dense(compression));
    EXPECT_LT(dense.file_bytes, quick.file_bytes / 2);
    EXPECT_TRUE(dense.dense.is_settled && dense.dense.has_dictionary);
    EXPECT_EQ(dense.dense.phrases_id != 0, compression == Compression::kDense);
    EXPECT_NEAR(static_cast<double>(dense.dense.saved_bytes) /
                    static_cast<double>(quick.file_bytes - dense.file_bytes),
                1, 0.4);
  }
}

TEST_F(DenseTable, IsNotWrittenForCodecsWithoutADenseForm) {
  const Entries entries = Records(random_, 100);
  for (const Compression compression : {Compression::kNone, Compression::kLz4}) {
    Write(entries, {.compression = compression});
    const std::string quick = ReadFile(files_, Making().path);
    Making making = With(TrainedOn(entries));
    making.compression = compression;
    Write(entries, making);
    EXPECT_TRUE(ReadFile(files_, making.path) == quick);
  }
}

TEST_F(DenseTable, MayHoldNoValueBytes) {
  const auto phrases = TrainedOn(Records(random_, 50));
  for (const Kind kind : {Kind::kPut, Kind::kDelete}) {
    for (const std::size_t count : {0U, 1U, 2000U}) {
      Entries entries = Records(random_, count, 0);
      for (OwnedEntry& entry : entries) {
        entry = {entry.key, 1, kind, ""};
      }
      EXPECT_FALSE(Write(entries, With(phrases)).dense.has_dictionary);
      Write(entries, Dense(Compression::kZstd));
    }
  }
}

TEST_F(DenseTable, AReadOfKeysDecodesOnlyExpiryTimesAndOperands) {
  for (const auto& [kind, bytes] : std::map<Kind, std::size_t>{
           {Kind::kPut, 0}, {Kind::kPutWithExpiry, 8}, {Kind::kMerge, SIZE_MAX}}) {
    Entries entries = Records(random_, 100);
    for (OwnedEntry& entry : entries) {
      entry.kind = kind;
    }
    entries[1].value = "12345678";
    entries[2].value = RandomBytes(random_, 9, 256);
    Write(entries, Dense(Compression::kDense));
    const auto probed = Open(MakeCache(4 << 20, false));
    Table::Cursor cursor(Open(MakeCache(4 << 20, false)), kSequenceMax);
    cursor.SkipValues();
    for (const OwnedEntry& entry : entries) {
      cursor.Seek(entry.key);
      ASSERT_EQ(cursor.value(), entry.value.substr(0, bytes));
      Lookup lookup(entry.key, kSequenceMax);
      lookup.skips_value = true;
      ReadContext read_context;
      TableReadTrace trace;
      ASSERT_EQ(probed->Find(lookup, read_context, trace).value()->value, cursor.value());
    }
  }
}

TEST_F(DenseTable, AValueThatIsTooLargeForAPageGetsLz4) {
  Entries entries = Records(random_, 2);
  entries[0].value = RandomRecord(random_, 65'535);
  entries[1].value = RandomRecord(random_, 65'536);
  Write(entries, Dense(Compression::kDense));
  EXPECT_EQ(codecs_, (std::map<Codec, std::size_t>{{Codec::kLz4, 1}, {Codec::kDensePage, 1}}));
}

TEST_F(DenseTable, HasPagesAtAnyBlockSize) {
  const Entries entries = Records(random_, 400);
  const auto phrases = TrainedOn(entries);
  for (const std::size_t block_bytes : {1U, 8192U, 1U << 20}) {
    const TableProperties about = Write(entries, With(phrases, {.block_bytes = block_bytes}));
    EXPECT_EQ(codecs_[Codec::kDensePage], about.block_count) << block_bytes;
  }
}

Entries RandomValues(Random& random, std::size_t count) {
  Entries entries = Records(random, count, 0);
  for (OwnedEntry& entry : entries) {
    entry.value = RandomBytes(random, 400, 256);
  }
  return entries;
}

TEST_F(DenseTable, RandomBytesTakeNoMoreSpace) {
  const Entries entries = RandomValues(random_, 1000);
  const Making base = {.block_bytes = 8192};
  const TableProperties plain = Write(entries, base);
  for (const Making& making :
       {Dense(Compression::kDense, base), With(TrainedOn(Records(random_, 50)), base),
        Dense(Compression::kZstd, base)}) {
    const TableProperties dense = Write(entries, making);
    EXPECT_FALSE(dense.dense.has_dictionary);
    EXPECT_EQ(codecs_[Codec::kNone], dense.block_count);
    EXPECT_LE(dense.file_bytes, plain.file_bytes + plain.file_bytes / 100);
  }
}

TEST_F(DenseTable, ZstdStoresRandomDigitsInNoMoreSpaceThanAFlush) {
  Entries entries = RandomValues(random_, 1000);
  for (OwnedEntry& entry : entries) {
    for (char& byte : entry.value) {
      byte = "0123456789abcdef"[byte & 15];
    }
  }
  const Making quick = {.block_bytes = 8192, .compression = Compression::kZstd};
  const std::uint64_t quick_bytes = Write(entries, quick).file_bytes;
  EXPECT_LE(Write(entries, Dense(Compression::kZstd, quick)).file_bytes,
            quick_bytes + quick_bytes / 100);
}

TEST_F(DenseTable, StoresNoPhraseThatItsValuesLack) {
  Entries sample = Records(random_, 200);
  const Entries entries(sample.begin(), sample.begin() + 50);
  for (std::size_t i = entries.size(); i < sample.size(); ++i) {
    sample[i].value += "secret-of-another-file";
  }
  const auto phrases = TrainedOn(sample);
  ASSERT_NE(phrases->table().Only(~PhraseSet()).texts.find("secret"), std::string::npos);
  Write(entries, With(phrases));
  const auto stored = DamagedTable::Open(files_, Making().path).value()->phrases();
  ASSERT_NE(stored, nullptr);
  for (std::uint32_t code = kFirstPhraseCode; code < stored->code_count(); ++code) {
    EXPECT_TRUE(std::ranges::any_of(entries, [&](const OwnedEntry& entry) {
      return entry.value.find(stored->TextOf(code)) != std::string::npos;
    })) << stored->TextOf(code);
  }
}

TEST_F(DenseTable, FilesOfOnePhraseTableShareItWhileTheyAreOpen) {
  const Entries first = Records(random_, 100);
  const Entries second = Records(random_, 100);
  Entries both = first;
  both.insert(both.end(), second.begin(), second.end());
  const auto phrases = TrainedOn(both);
  Write(first, With(phrases, {.path = "/1.sst", .table_id = 1}));
  Write(second, With(phrases, {.path = "/2.sst", .table_id = 2}));
  const auto cache = MakeCache(1 << 20, false);
  auto one = Open(cache, "/1.sst");
  const std::size_t alone = cache->resident_bytes();
  auto two = Open(cache, "/2.sst");
  EXPECT_EQ(one->phrases(), two->phrases());
  EXPECT_GT(cache->resident_bytes(), alone);
  EXPECT_EQ(cache->resident_bytes(), two->phrases()->memory_bytes());
  ExpectContent(*one, first);
  one.reset();
  ExpectContent(*two, second);
  two.reset();
  EXPECT_EQ(cache->resident_bytes(), 0u);
  EXPECT_EQ(cache->used_bytes(), 0u);
}

TEST_F(DenseTable, FilesWithCollidingPhraseIdsReadTheirOwnValues) {
  const auto cache = MakeCache(1 << 20, true);
  std::vector<std::pair<std::shared_ptr<const Table>, Entries>> open;
  for (const char* path : {"/1.sst", "/2.sst"}) {
    std::vector<std::string> words(40);
    Entries entries = Records(random_, words.size(), 0);
    for (std::size_t i = 0; i < words.size(); ++i) {
      entries[i].value = words[i] = RandomBytes(random_, kPhraseBytesMax, 256);
    }
    EXPECT_EQ(Write(entries, With(ParserOf(ListOf(words, 77)), {.path = path})).dense.phrases_id,
              77u);
    open.emplace_back(Open(cache, path), entries);
  }
  for (const auto& [table, entries] : open) {
    ExpectContent(*table, entries);
  }
}

TEST_F(DenseTable, MixesQuickAndDenseBlocksAsTimeAllows) {
  const Entries entries = Records(random_, 600);
  for (const Compression compression : {Compression::kDense, Compression::kZstd}) {
    for (const int period : {1, 15, 25}) {
      SCOPED_TRACE(period);
      Making making = Dense(compression);
      making.dense.has_time = [period, calls = 0]() mutable { return calls++ / period % 2 == 1; };
      const TableProperties about = Write(entries, making);
      EXPECT_GT(codecs_[QuickCodecOf(compression)], 0u);
      // Zstd does not train on a few blocks.
      EXPECT_TRUE(about.dense.has_dictionary || (compression == Compression::kZstd && period == 1));
      EXPECT_FALSE(about.dense.is_settled);
    }
  }
}

TEST_F(DenseTable, KeepsItsBlocksInOrderWhenHelpersCompressThem) {
  const Entries entries = Records(random_, 2000);
  for (const Compression compression : {Compression::kDense, Compression::kZstd}) {
    SteppedScheduler scheduler(4, 4);
    const std::string path = compression == Compression::kDense ? "/1.sst" : "/2.sst";
    const auto writer =
        TableWriter::Create({.files = files_,
                             .path = path,
                             .block_bytes = 1024,
                             .compression = compression,
                             .help = {.scheduler = &scheduler, .memory_bytes = 256 << 10}})
            .value();
    writer->SetDense(
        {.has_time = [calls = 0]() mutable { return calls++ % 30 < 20; },
         .phrases = compression == Compression::kDense ? TrainedOn(Records(random_, 100)) : nullptr,
         .zstd_sample_bytes = 32 << 10});
    for (const OwnedEntry& entry : entries) {
      writer->Add(entry.view()).value();
    }
    EXPECT_TRUE(writer->Finish().value().dense.has_dictionary);
    EXPECT_GT(scheduler.steps_helped(), 0u);
    ExpectContent(*Open(MakeCache(1 << 20, true), path), entries);
  }
}

// Returns the size of a blob file with these values, and reads them back.
std::uint64_t WriteChunks(const Entries& entries, const Making& making, Codec expected) {
  MemoryFileSystem files;
  const auto writer =
      TableWriter::Create({.files = files, .path = making.path, .bloom_bits_per_key = 0}).value();
  writer->SetDense(making.dense);
  for (std::uint32_t i = 0; i < entries.size(); ++i) {
    writer->AddBlock(ChunkKey(i).EntryFor(entries[i].value), making.compression).value();
  }
  const std::uint64_t bytes = writer->Finish().value().file_bytes;
  const TableSections file =
      ReadTableSections(files, making.path, MakeCache(1 << 20, false)).value();
  ChunkReader reader(file);
  for (std::uint32_t i = 0; i < entries.size(); ++i) {
    EXPECT_EQ(reader.Read(i).value().codec, expected);
    EXPECT_TRUE(reader.Expand().value() == entries[i].value);
  }
  return bytes;
}

TEST_F(DenseTable, BlobChunksGetLz4HcOrAZstdDictionary) {
  const Entries entries = Records(random_, 100, 3000);
  EXPECT_LT(WriteChunks(entries, Dense(Compression::kDense), Codec::kLz4),
            WriteChunks(entries, {.compression = Compression::kDense}, Codec::kLz4));
  EXPECT_LT(WriteChunks(entries, Dense(Compression::kZstd), Codec::kZstdWithDictionary),
            WriteChunks(entries, {.compression = Compression::kZstd}, Codec::kZstd));
}

class DenseCache : public DenseTable {
 protected:
  void OpenWith(std::size_t cache_bytes, bool is_crowded,
                Compression compression = Compression::kDense) {
    Making making = With(TrainedOn(Records(random_, 300)), {.block_bytes = 2048});
    making.compression = compression;
    making.dense.phrases = compression == Compression::kDense ? making.dense.phrases : nullptr;
    making.path = "/" + std::to_string(++tables_) + ".sst";
    WriteTable(files_, entries_, making);
    cache_ = MakeCache(cache_bytes, is_crowded);
    table_ = Open(cache_, making.path);
  }
  // Returns whether the cache had the entry.
  bool Get(std::size_t i, bool fill_cache = true) {
    Reading reading;
    reading.read_context().SetFillCache(fill_cache);
    EXPECT_TRUE(reading.Find(*table_, entries_[i].key).value() == entries_[i]) << i;
    return reading.trace().file_reads == 0;
  }
  // Returns false if the read has given up.
  bool GetInMemory(std::size_t i) {
    Reading reading;
    reading.read_context().StayInMemory();
    const auto found = reading.Find(*table_, entries_[i].key);
    EXPECT_TRUE(reading.read_context().has_given_up() || found.value() == entries_[i]);
    EXPECT_TRUE(reading.read_context().in_epoch());
    return found.has_value();
  }
  // Caches the entry, and reads it often as a server does.
  int CountRepeatedReads(std::size_t i) {
    Get(i);
    int repeated = 0;
    for (int read = 0; read < 300; ++read) {
      if (!GetInMemory(i)) {
        Get(i);
        ++repeated;
      }
    }
    return repeated;
  }
  // An expanded page serves the value in place, and a stored one decodes it anew for each read.
  bool IsExpanded(std::size_t i) {
    const auto find = [&](Reading& reading) {
      reading.read_context().SetFillCache(false);
      reading.Find(*table_, entries_[i].key).value();
      return reading.read_context().block();
    };
    const auto first = find(*std::make_unique<Reading>());
    return first.get() == find(*std::make_unique<Reading>()).get();
  }
  void GetAtRandom(std::size_t count) {
    while (count-- > 0) {
      Get(random_.Below(entries_.size()));
    }
  }
  std::size_t CountCached() {
    std::size_t cached = 0;
    for (std::size_t i = 0; i < entries_.size(); i += 10) {
      cached += Get(i, false) ? 10U : 0U;
    }
    return cached;
  }

  const Entries entries_ = Records(random_, 6000);
  int tables_ = 0;
  std::shared_ptr<BlockCache> cache_;
  std::shared_ptr<const Table> table_;
};

TEST_F(DenseCache, ExpandsPagesWhileItHasRoom) {
  OpenWith(8 << 20, false);
  EXPECT_FALSE(Get(0));
  EXPECT_TRUE(IsExpanded(0));
  table_->Preload();
  EXPECT_EQ(CountCached(), entries_.size());
  EXPECT_TRUE(IsExpanded(entries_.size() - 1));
}

TEST_F(DenseCache, PreloadsStoredPagesIfTheirBlocksWouldNotFit) {
  OpenWith(1 << 20, false);
  table_->Preload();
  EXPECT_EQ(CountCached(), entries_.size());
  EXPECT_FALSE(IsExpanded(0));
}

TEST_F(DenseCache, HoldsSeveralTimesAsManyEntriesOnceItIsFull) {
  OpenWith(200'000, false, Compression::kLz4);
  GetAtRandom(10'000);
  const std::size_t blocks = CountCached();
  OpenWith(200'000, false);
  GetAtRandom(10'000);
  EXPECT_GT(blocks, 300u);
  EXPECT_GT(CountCached(), 5 * blocks);
  EXPECT_LE(cache_->used_bytes() + cache_->resident_bytes(), cache_->capacity());
}

TEST_F(DenseCache, ExpandsAPageThatGetsUseOften) {
  OpenWith(1 << 20, true);
  for (int i = 0; i < 10; ++i) {
    Get(500);
  }
  const std::size_t stored_bytes = cache_->used_bytes();
  for (int i = 0; i < 100; ++i) {
    EXPECT_TRUE(Get(500, false));
  }
  EXPECT_FALSE(IsExpanded(500));
  for (int i = 0; i < 100; ++i) {
    EXPECT_TRUE(Get(500));
  }
  EXPECT_TRUE(IsExpanded(500));
  EXPECT_GT(cache_->used_bytes(), 4 * stored_bytes);
  table_.reset();
  EXPECT_EQ(cache_->used_bytes(), 0u);
}

TEST_F(DenseCache, ExpandsAPageThatCursorsVisitOften) {
  OpenWith(1 << 20, true);
  Table::Cursor first(table_, kSequenceMax);
  first.Seek(entries_[500].key);
  const std::string_view value = first.value();
  EXPECT_FALSE(IsExpanded(500));
  for (int i = 0; i < 30; ++i) {
    Table::Cursor cursor(table_, kSequenceMax);
    cursor.Seek(entries_[500].key);
    EXPECT_EQ(cursor.value(), entries_[500].value);
  }
  EXPECT_TRUE(IsExpanded(500));
  first.Next();
  EXPECT_EQ(first.value(), entries_[501].value);
  EXPECT_EQ(value, entries_[500].value);
}

TEST_F(DenseCache, AReadThatMustStayInItsEpochExpandsNothing) {
  OpenWith(1 << 20, true);
  Get(500);
  for (int i = 0; i < 100; ++i) {
    GetInMemory(500);
  }
  EXPECT_FALSE(IsExpanded(500));
}

TEST_F(DenseCache, AReadInMemoryGivesUpOnceToHaveAHotPageExpanded) {
  OpenWith(1 << 20, true);
  EXPECT_EQ(CountRepeatedReads(500), 1);
  EXPECT_TRUE(IsExpanded(500));
}

TEST_F(DenseCache, AReadInMemoryKeepsDecodingAPageThatIsTooLargeToExpand) {
  OpenWith(1 << 20, true);
  Get(500);
  cache_->SetCapacity(16 * cache_->used_bytes());
  EXPECT_EQ(CountRepeatedReads(500), 0);
  EXPECT_FALSE(IsExpanded(500));
}

TEST_F(DenseCache, KeepsAPageExpandedOnlyWhileItIsHot) {
  OpenWith(200'000, false);
  GetAtRandom(5000);
  for (int i = 0; i < 2000; ++i) {
    Get(500);
    GetAtRandom(1);
  }
  EXPECT_TRUE(IsExpanded(500));
  GetAtRandom(10'000);
  Get(500);
  Get(500);
  EXPECT_TRUE(Get(500));
  EXPECT_FALSE(IsExpanded(500));
}

TEST_F(DenseCache, ExpandsPagesAgainAfterItGrows) {
  OpenWith(200'000, true);
  Get(0);
  cache_->SetCapacity(8 << 20);
  Get(500);
  EXPECT_FALSE(IsExpanded(0));
  EXPECT_TRUE(IsExpanded(500));
}

TEST_F(DenseCache, AScanReadsStoredPagesFromIt) {
  OpenWith(1 << 20, true);
  table_->Preload();
  Table::Scan scan(table_);
  for (const OwnedEntry& entry : entries_) {
    ASSERT_TRUE(scan.valid() && scan.entry().value == entry.value) << entry.key;
    scan.Next();
  }
  EXPECT_EQ(scan.bytes_read(), 0u);
  EXPECT_FALSE(IsExpanded(500));
}

TEST_F(DenseCache, HoldsAZstdDictionaryLikeABlock) {
  OpenWith(1 << 20, false, Compression::kZstd);
  const auto reads_for = [this](std::size_t i) {
    const std::uint64_t before = cache_->counters().Sum(TableCounter::kFileReads);
    Get(i);
    return cache_->counters().Sum(TableCounter::kFileReads) - before;
  };
  EXPECT_EQ(reads_for(0), 2u);
  EXPECT_EQ(reads_for(1000), 1u);
  cache_->SetCapacity(0);
  cache_->SetCapacity(1 << 20);
  EXPECT_EQ(reads_for(2000), 2u);
  EXPECT_EQ(cache_->resident_bytes(), 0u);
  table_.reset();
  EXPECT_EQ(cache_->used_bytes(), 0u);
}

TEST_F(DenseCache, ThreadsReadWhilePagesAreExpandedAndEvicted) {
  for (const Compression compression : {Compression::kDense, Compression::kZstd}) {
    OpenWith(250'000, false, compression);
    std::vector<std::jthread> threads;
    threads.reserve(3);
    for (std::uint64_t seed = 0; seed < 3; ++seed) {
      threads.emplace_back([this, seed] {
        Random own(seed);
        Table::Cursor cursor(table_, kSequenceMax);
        for (std::size_t i = 0; i < 1500; ++i) {
          Get(i / 100 * 400 + own.Below(40));  // The hot keys move.
          const OwnedEntry& entry = entries_[own.Below(entries_.size())];
          cursor.Seek(entry.key);
          ASSERT_TRUE(cursor.valid() && cursor.value() == entry.value);
        }
      });
    }
  }
}

}  // namespace
}  // namespace firn::dense_table_test
