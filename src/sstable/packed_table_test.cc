// SPDX-License-Identifier: Apache-2.0
//
// When a writer packs a block, and when a reader expands the page. table_test.cc and
// partitioned_table_test.cc check the reads of packed tables against a model.
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "format/blob_reference.h"
#include "sstable/table.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"
#include "sstable/table_testing.h"

namespace firn::packed_table_test {
namespace {

using namespace table_testing;

class PackedTable : public testing::Test {
 protected:
  TableProperties Write(const Making& making = Packed()) {
    static_cast<void>(files_.Delete(making.path));
    const TableProperties written = WriteTable(files_, entries_, making);
    codecs_ = CodecsOf(files_, making.path);
    const auto damaged = DamagedTable::Open(files_, making.path).value();
    EXPECT_TRUE(Salvage(*damaged) == entries_);
    EXPECT_EQ(written.dense.has_packed_pages, codecs_.contains(Codec::kPackedPage));
    EXPECT_EQ(written.dense.has_packed_pages, (damaged->footer().features & 64) != 0);
    Open(0, false);
    EXPECT_EQ(table_->properties(), written);
    EXPECT_TRUE(table_->Verify());
    return written;
  }
  void Open(std::size_t cache_bytes, bool is_crowded) {
    table_ = Table::Open(files_, Making().path, MakeCache(cache_bytes, is_crowded)).value();
  }
  void Get(std::size_t i, int times = 1) {
    while (times-- > 0) {
      EXPECT_TRUE(Reading().Find(*table_, entries_[i].key).value() == entries_[i]) << i;
    }
  }
  std::string GetSkippingValue(std::size_t i) {
    Lookup lookup(entries_[i].key, kSequenceMax);
    lookup.skips_value = true;
    ReadContext read_context;
    TableReadTrace trace;
    return std::string(table_->Find(lookup, read_context, trace).value().value().value);
  }
  // An expanded page serves the value in place, and a stored one decodes it anew for each read.
  bool IsExpanded(std::size_t i) {
    const auto find = [&] {
      Reading reading;
      reading.read_context().SetFillCache(false);
      reading.Find(*table_, entries_[i].key).value();
      return reading.read_context().block();
    };
    return find().get() == find().get();
  }
  void ExpectContent() {
    Table::Cursor forward(table_, kSequenceMax);
    Table::Cursor backward(table_, kSequenceMax);
    forward.SeekToFirst();
    backward.SeekToLast();
    for (std::size_t i = 0; i < entries_.size(); ++i, forward.Next(), backward.Prev()) {
      ASSERT_TRUE(IsAt(forward, i) && IsAt(backward, entries_.size() - 1 - i)) << i;
      Get(i);
    }
    EXPECT_TRUE(!forward.valid() && forward.status() && !backward.valid() && backward.status());
  }
  bool IsAt(const Table::Cursor& cursor, std::size_t i) const {
    return cursor.valid() && cursor.key() == entries_[i].key && cursor.value() == entries_[i].value;
  }

  MemoryFileSystem files_;
  Random random_{1};
  Entries entries_ = IndexEntries(random_, 1500);
  std::map<Codec, std::size_t> codecs_;
  std::shared_ptr<const Table> table_;
};

TEST_F(PackedTable, IsSmallerThanAQuickOneAndHasNoDictionary) {
  const Making quick = {.block_bytes = 8192, .compression = Compression::kDense};
  const std::uint64_t quick_bytes = Write(quick).file_bytes;
  const TableProperties packed = Write(Packed(quick));
  EXPECT_LT(packed.file_bytes, quick_bytes * 2 / 3);
  EXPECT_EQ(codecs_[Codec::kPackedPage], packed.block_count);
  EXPECT_TRUE(packed.dense.is_settled && !packed.dense.has_dictionary);
  EXPECT_GT(packed.dense.saved_bytes, 0u);
}

TEST_F(PackedTable, NeedsPermissionTimeAndTheDenseCompression) {
  EXPECT_FALSE(Write(Dense(Compression::kDense)).dense.has_packed_pages);
  Making making = Packed();
  for (const Compression compression :
       {Compression::kNone, Compression::kLz4, Compression::kZstd}) {
    making.compression = compression;
    EXPECT_FALSE(Write(making).dense.has_packed_pages);
  }
  making = Packed();
  making.dense.has_time = [] { return false; };
  EXPECT_EQ(Write(making).dense, DenseProperties{});
}

TEST_F(PackedTable, IsNotWrittenForLargeOrRandomValues) {
  entries_ = Records(random_, 200);
  EXPECT_FALSE(Write(Packed({.block_bytes = 8192})).dense.has_packed_pages);
  for (OwnedEntry& entry : entries_) {
    entry.value = RandomBytes(random_, 100, 256);
  }
  EXPECT_FALSE(Write().dense.has_packed_pages);
}

TEST_F(PackedTable, MixesWithDensePagesAndQuickBlocks) {
  const Entries documents = Records(random_, 200);
  entries_.insert(entries_.end(), documents.begin(), documents.end());
  Making making = Packed();
  making.dense.phrases = TrainedOn(documents);
  making.dense.has_time = [calls = 0]() mutable { return ++calls % 5 != 0; };
  EXPECT_TRUE(Write(making).dense.has_dictionary);
  EXPECT_TRUE(codecs_[Codec::kPackedPage] > 0 && codecs_[Codec::kDensePage] > 0 &&
              codecs_[Codec::kLz4] > 0);
  for (const std::size_t cache_bytes : {0U, 60'000U, 4U << 20}) {
    Open(cache_bytes, false);
    ExpectContent();
  }
}

TEST_F(PackedTable, AReadOfKeysDecodesOnlyValuesThatExpireAndOperands) {
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    entries_[i].kind = std::array{Kind::kPut, Kind::kPutWithExpiry, Kind::kMerge}[i % 3];
  }
  const TableProperties written = Write(Packed({.block_bytes = 8192}));
  ASSERT_EQ(codecs_[Codec::kPackedPage], written.block_count);
  Table::Cursor cursor(table_, kSequenceMax);
  cursor.SkipValues();
  cursor.SeekToFirst();
  for (std::size_t i = 0; i < entries_.size(); ++i, cursor.Next()) {
    ASSERT_EQ(cursor.key(), entries_[i].key);
    ASSERT_EQ(cursor.value(), i % 3 == 0 ? "" : entries_[i].value);
    ASSERT_EQ(GetSkippingValue(i), cursor.value());
  }
}

// A scan compares the key buffers of several cursors, and keeps a reference while it peeks further.
TEST_F(PackedTable, PeekedReferencesStayValidUntilTheCursorMoves) {
  for (std::uint32_t i = 0; i < entries_.size(); i += 2) {
    entries_[i].kind = Kind::kBlobReference;
    entries_[i].value.clear();
    PutBlobReference(entries_[i].value, {.file = {1}, .ordinal = i, .bytes = 5000});
  }
  ASSERT_TRUE(Write().dense.has_packed_pages);
  Table::Cursor cursor(table_, kSequenceMax);
  for (std::size_t at = 0; at < entries_.size(); at += 37) {
    const bool forward = at % 2 == 0;
    const auto expected = [&](std::size_t steps) {
      return entries_[forward ? at + steps : at - steps];
    };
    cursor.Seek(entries_[at].key);
    const Entry current = {cursor.key(), {}, {}, cursor.value()};
    std::string key;
    std::vector<std::string_view> values;
    for (std::uint32_t steps = 0; const auto entry = cursor.Peek(steps, forward, key); ++steps) {
      ASSERT_TRUE(key == expected(steps).key && entry->key == key &&
                  entry->kind == expected(steps).kind);
      values.push_back(entry->value);
    }
    EXPECT_EQ(values.size() - 1, forward ? cursor.StepsForward() : cursor.StepsBackward());
    for (std::size_t steps = 0; steps < values.size(); ++steps) {
      EXPECT_EQ(values[steps], IsBlobReference(expected(steps).kind) ? expected(steps).value : "");
    }
    EXPECT_TRUE(current.key == entries_[at].key && current.value == entries_[at].value);
  }
}

TEST_F(PackedTable, APageIsExpandedSoonerIfTheCacheHasRoom) {
  Write();
  for (const bool is_crowded : {false, true}) {
    Open(4 << 20, is_crowded);
    Get(500);
    EXPECT_FALSE(IsExpanded(500));
    Get(500, 8);
    EXPECT_EQ(IsExpanded(500), !is_crowded);
    Get(500, 100);
    EXPECT_TRUE(IsExpanded(500));
  }
}

TEST_F(PackedTable, ReadsOfKeysExpandAHotPageWhileACursorKeepsReadingIt) {
  Write();
  Open(4 << 20, true);
  Table::Cursor cursor(table_, kSequenceMax);
  cursor.SeekToFirst();
  for (int i = 0; i < 100; ++i) {
    GetSkippingValue(0);
  }
  EXPECT_TRUE(IsExpanded(0));
  cursor.Next();
  EXPECT_TRUE(IsAt(cursor, 1));
}

TEST_F(PackedTable, AScanReadsStoredPagesFromTheCache) {
  Write();
  Open(1 << 20, true);
  table_->Preload();
  Table::Scan scan(table_);
  for (const OwnedEntry& entry : entries_) {
    ASSERT_TRUE(scan.valid() && scan.entry().key == entry.key && scan.entry().value == entry.value);
    scan.Next();
  }
  EXPECT_EQ(scan.bytes_read(), 0u);
  EXPECT_FALSE(IsExpanded(500));
}

TEST_F(PackedTable, ThreadsReadWhilePagesAreExpandedAndEvicted) {
  Write();
  Open(50'000, false);
  const std::jthread one([this] { ExpectContent(); });
  const std::jthread two([this] { ExpectContent(); });
  ExpectContent();
}

}  // namespace
}  // namespace firn::packed_table_test
