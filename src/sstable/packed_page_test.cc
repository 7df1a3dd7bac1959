// SPDX-License-Identifier: Apache-2.0
//
// A packed page must answer like its block, and expand to the very same bytes.
#include "sstable/packed_page.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sstable/block_builder.h"
#include "sstable/table_testing.h"

namespace firn::packed_page_test {
namespace {

using namespace table_testing;

std::string BlockOf(const Entries& entries) {
  BlockBuilder builder;
  for (const OwnedEntry& entry : entries) {
    builder.Add(entry.view());
  }
  std::string block;
  builder.Finish(block);
  return block;
}

std::string Encode(const std::string& block, std::size_t room = 1 << 18) {
  std::string page(room, '?');
  const std::size_t bytes = EncodePackedPage(Block::Parse(WithSlack(block).view()).value(), page);
  EXPECT_TRUE(bytes > 0 || page == std::string(room, '?'));
  return page.substr(0, bytes);
}

// Returns an empty string for a page that is rejected.
std::string Expand(std::string_view page, std::size_t raw_bytes) {
  std::vector<char> raw(raw_bytes, '?');
  const Result<void> expanded = ExpandPackedPage(WithSlack(page).view(), raw);
  EXPECT_TRUE(expanded || expanded.error().code == ErrorCode::kCorruption);
  return expanded ? std::string(raw.data(), raw_bytes) : "";
}

void ExpectSameSearch(PackedPageReader& reader, const Block& block, const std::string& key,
                      SequenceNumber as_of) {
  EXPECT_EQ(reader.LowerBound(key, as_of), block.LowerBound(key, as_of));
  EXPECT_EQ(reader.Find(key, as_of), block.Find(key, as_of));
  EXPECT_EQ(reader.UpperBound(key), block.UpperBound(key));
}

void ExpectSameReads(std::string_view page, const Block& block, std::uint32_t stride) {
  const WithSlack stored(page);
  const Block stamps = Block::ParseStamps(stored.view()).value();
  ASSERT_EQ(stamps.count(), block.count());
  EXPECT_EQ(stamps.multi_version(), block.multi_version());
  PackedPageReader reader;
  reader.Open(stored.view(), stamps);
  std::string key;
  for (std::uint32_t i = 0; i < block.count(); i += stride) {
    const Entry entry = block.EntryAt(i, key);
    ASSERT_TRUE(std::string(stamps.prefix()).append(reader.Suffix(i)) == key &&
                reader.Value(i) == entry.value && stamps.sequence(i) == entry.sequence &&
                stamps.kind(i) == entry.kind)
        << i;
    ExpectSameSearch(reader, block, key, entry.sequence);
    ExpectSameSearch(reader, block, key, {entry.sequence.value - 1});
    ExpectSameSearch(reader, block, key + '\0', kSequenceMax);
    key.resize(i % (key.size() + 1));
    ExpectSameSearch(reader, block, key, kSequenceMax);
    ExpectSameSearch(reader, block, key + '\xff', {});
  }
  EXPECT_TRUE(reader.status());
}

std::string RoundTrip(const Entries& entries) {
  const std::string block = BlockOf(entries);
  std::string page = Encode(block);
  EXPECT_TRUE(Expand(page, block.size()) == block);
  ExpectSameReads(page, Block::Parse(WithSlack(block).view()).value(), 1);
  return page;
}

TEST(PackedPage, MatchesABlockOfAnyShape) {
  Random random(1);
  for (const std::size_t key_bytes : {0U, 1U, 2U, 3U, 4U, 5U, 8U, 9U, 40U, 300U}) {
    for (unsigned choices = 0; choices < 16; ++choices) {
      SCOPED_TRACE(std::to_string(key_bytes) + " " + std::to_string(choices));
      RoundTrip(RandomEntries(random, {.count = 1 + random.Below(key_bytes > 40 ? 8 : 40),
                                       .key_bytes_min = (choices & 1) != 0 ? key_bytes : 0,
                                       .key_bytes_max = key_bytes,
                                       .prefix = (choices & 2) != 0 ? "/users/" : "",
                                       .value_bytes_max = (choices & 4) != 0 ? 30U : 0U,
                                       .versions_max = (choices & 8) != 0 ? 5U : 1U}));
    }
  }
}

TEST(PackedPage, FindsVersionsThatSpanSeveralGroups) {
  Random random(1);
  RoundTrip(RandomEntries(random, {.count = 8, .versions_max = 150}));
  RoundTrip(IndexEntries(random, 500));
}

TEST(PackedPage, KeepsAllKindsWithStampsOfAnyWidth) {
  for (const Kind kind : {Kind::kDelete, Kind::kPut, Kind::kMerge, Kind::kPutWithExpiry,
                          Kind::kBlobReference, Kind::kBlobReferenceWithExpiry}) {
    for (const Kind other : {kind, Kind::kDelete}) {
      for (int bits = 0; bits <= 56; ++bits) {
        const std::uint64_t span = (std::uint64_t{1} << bits) - 1;
        const std::string page = RoundTrip(
            {{"a", kSequenceMax.value - span, kind, ""}, {"b", kSequenceMax.value, other, ""}});
        EXPECT_EQ(page[block_format::kStampWidthAt], (bits + (kind == other ? 0 : 3) + 7) / 8);
      }
    }
  }
}

TEST(PackedPage, HoldsABlockOfAtMost65535Bytes) {
  Entries entries = {{"a", 1, Kind::kPut, "x"}, {"b", 1, Kind::kPut, ""}};
  entries[0].value.append(UINT16_MAX - BlockOf(entries).size(), 'x');
  RoundTrip(entries);
  entries[0].value += 'x';
  EXPECT_EQ(Encode(BlockOf(entries)), "");
}

TEST(PackedPage, IsWrittenOnlyIfItFits) {
  Random random(1);
  const std::string block = BlockOf(IndexEntries(random, 50));
  const std::string page = Encode(block);
  EXPECT_EQ(Encode(block, page.size()), page);
  EXPECT_EQ(Encode(block, page.size() - 1), "");
}

// The first has column lists, and the second has token lists.
std::vector<Entries> Samples() {
  Random random(1);
  Entries texts = IndexEntries(random, 30);
  for (OwnedEntry& entry : texts) {
    entry.value = RandomRecord(random, 90);
  }
  return {RandomEntries(
              random, {.count = 12, .key_bytes_max = 10, .value_bytes_max = 4, .versions_max = 2}),
          texts};
}

TEST(PackedPage, IsRejectedWhenTruncatedOrWithAnotherRawSize) {
  for (const Entries& entries : Samples()) {
    const std::string block = BlockOf(entries);
    const std::string page = Encode(block);
    for (std::size_t bytes = 0; bytes < page.size(); ++bytes) {
      EXPECT_EQ(Expand(page.substr(0, bytes), block.size()), "") << bytes;
    }
    for (std::size_t bytes = 0; bytes < block.size() + 10; ++bytes) {
      EXPECT_EQ(Expand(page, bytes).empty(), bytes != block.size()) << bytes;
    }
  }
}

void ExpectReadsInRange(std::string_view page, std::string_view key) {
  const WithSlack stored(page);
  if (const Result<Block> stamps = Block::ParseStamps(stored.view())) {
    PackedPageReader reader;
    reader.Open(stored.view(), *stamps);
    EXPECT_LE(
        std::max({reader.Find(key, {500}), reader.LowerBound(key, {500}), reader.UpperBound(key)}),
        stamps->count());
    EXPECT_LE(reader.Value(stamps->count() - 1).size(), std::size_t{UINT16_MAX});
  }
}

TEST(PackedPage, IsRejectedOrReadsLikeItsBlockWhicheverByteChanges) {
  for (const Entries& entries : Samples()) {
    const std::string intact = BlockOf(entries);
    const std::string page = Encode(intact);
    for (std::size_t at = 0; at < page.size(); ++at) {
      for (const int mask : {1, 2, 4, 0x80, 0xFF}) {
        std::string changed = page;
        changed[at] = static_cast<char>(changed[at] ^ mask);
        const WithSlack raw(Expand(changed, intact.size()));
        const Result<Block> block = Block::Parse(raw.view());
        block ? ExpectSameReads(changed, *block, 13)
              : ExpectReadsInRange(changed, entries[at % entries.size()].key);
      }
    }
  }
}

}  // namespace
}  // namespace firn::packed_page_test
