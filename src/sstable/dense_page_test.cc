// SPDX-License-Identifier: Apache-2.0
//
// Encodes single pages at the limits of the format, and decodes pages that no encoder would write.
#include "sstable/dense_page.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "sstable/block_builder.h"
#include "sstable/table_testing.h"

namespace firn::dense_page_test {
namespace {

using namespace table_testing;
using Codes = std::vector<PhraseCode>;
using Values = std::vector<std::string>;

constexpr PhraseCode RunOf(unsigned length, unsigned distance) {
  return static_cast<PhraseCode>(0xC000 + (distance - 1) * 8 + (length - 2));
}

std::string BlockOf(const Values& values, Kind kind = Kind::kPut) {
  BlockBuilder builder;
  for (std::size_t i = 0; i < values.size(); ++i) {
    builder.Add({std::to_string(100'000 + i), {1}, kind, values[i]});
  }
  std::string block;
  builder.Finish(block);
  return block;
}

std::string Encode(const std::string& block, const PhraseParser& parser,
                   std::size_t room = 1 << 18) {
  std::vector<char> page(room);
  return {page.data(),
          PageEncoder().Encode(WithSlack(block, block_format::kSlackBytes).view(), parser, page)};
}

// Returns nothing for a page that is rejected. Both ways to decode it must agree.
std::optional<Values> Decode(std::string_view page, const std::string& block,
                             const PhraseTable& table) {
  const WithSlack stored(page, kPageSlackBytes);
  const Result<Block> keys = ParseDensePage(stored.view(), block.size());
  if (!keys) {
    EXPECT_EQ(keys.error().code, ErrorCode::kCorruption);
    return std::nullopt;
  }
  Values values;
  std::string joined(keys->keys());
  bool is_intact = true;
  for (std::uint32_t i = 0; i < keys->count(); ++i) {
    std::vector<char> value(keys->ValueBytes(i));
    is_intact &= DecodeValue(*keys, i, table, value).has_value();
    joined += values.emplace_back(value.begin(), value.end());
  }
  std::vector<char> raw(block.size());
  EXPECT_EQ(ExpandPage(*keys, table, raw).has_value(), is_intact);
  EXPECT_TRUE(!is_intact || (std::ranges::equal(raw, joined) && joined == block));
  return is_intact ? std::optional(values) : std::nullopt;
}

std::size_t KeyBytesOf(const std::string& block) {
  return Block::Parse(WithSlack(block, block_format::kSlackBytes).view()).value().keys().size();
}

// Returns the codes of all values.
Codes RoundTrip(const Values& values, const PhraseParser& parser, Kind kind = Kind::kPut) {
  const std::string block = BlockOf(values, kind);
  const std::string page = Encode(block, parser);
  EXPECT_TRUE(Decode(page, block, parser.table()) == values);
  Codes codes;
  for (std::size_t at = KeyBytesOf(block) + 2 * values.size(); at < page.size(); at += 2) {
    codes.push_back(LoadLittle<PhraseCode>(&page[at]));
  }
  return codes;
}

// Whether a page with these columns decodes to the values. Code 256 is "abc", and 257 is absent.
bool Accepts(const Values& values, const Codes& ends, const Codes& codes) {
  const std::string block = BlockOf(values);
  std::string page = block.substr(0, KeyBytesOf(block));
  for (const Codes* column : {&ends, &codes}) {
    for (const PhraseCode number : *column) {
      PutLittle(page, number);
    }
  }
  return Decode(page, block, PhraseTable(ListOf({"abc", ""}))).has_value();
}

TEST(DensePage, EmptyValuesAndTombstonesTakeNoCodes) {
  const auto parser = ParserOf(ListOf({"abc"}));
  EXPECT_EQ(RoundTrip({""}, *parser), Codes{});
  EXPECT_EQ(RoundTrip(Values(3000), *parser, Kind::kDelete), Codes{});
  EXPECT_EQ(RoundTrip({"", "abc", "", "", "x", ""}, *parser), (Codes{256, 'x'}));
}

TEST(DensePage, HoldsUpTo65535BytesOfValues) {
  Random random(1);
  const auto parser = TrainedOn(Records(random, 50));
  for (const std::string& text : {RandomRecord(random, 65'535), RandomBytes(random, 65'535, 256),
                                  std::string(65'535, '\0')}) {
    RoundTrip({text}, *parser);
    RoundTrip({text.substr(0, 65'534), text.substr(65'534), ""}, *parser);
    EXPECT_EQ(Encode(BlockOf({text, "x"}), *parser), "");
  }
}

TEST(DensePage, RestoresValuesOfEveryLength) {
  Random random(2);
  const auto parser = TrainedOn(Records(random, 50));
  for (const std::size_t alphabet : {0U, 1U, 2U, 256U}) {
    Values values;
    for (std::size_t length = 0; length < 300; ++length) {
      values.push_back(alphabet == 0 ? RandomRecord(random, length)
                                     : RandomBytes(random, length, alphabet));
    }
    RoundTrip(values, *parser);
  }
}

TEST(DensePage, UsesTheLastPhraseCode) {
  std::vector<std::string> phrases(kPhraseCodesMax - kFirstPhraseCode);
  phrases.back() = "last";
  EXPECT_EQ(RoundTrip({"last!", "last!"}, *ParserOf(ListOf(phrases))),
            (Codes{0xBFFF, '!', RunOf(2, 2)}));
}

// Nine letters, `distance` - 9 codes that never repeat, and the letters again.
Codes RepeatAtDistance(std::size_t distance) {
  std::vector<std::string> phrases;
  std::string filler;
  for (std::size_t i = 9; i < distance; ++i) {
    filler += phrases.emplace_back(std::to_string(10'000 + i));
  }
  const Codes codes = RoundTrip({"abcdefghi", filler, "abcdefghi"}, *ParserOf(ListOf(phrases)));
  return {codes.begin() + static_cast<std::ptrdiff_t>(distance), codes.end()};
}

TEST(DensePage, ARunRepeatsUpToNineCodesFromUpTo2048Back) {
  EXPECT_EQ(RepeatAtDistance(9), Codes{RunOf(9, 9)});
  EXPECT_EQ(RepeatAtDistance(2048), Codes{0xFFFF});
  EXPECT_EQ(RepeatAtDistance(2049).size(), 9u);
  const Codes codes = RoundTrip({"abcdefghijk", "abcdefghijk"}, *ParserOf(ListOf({})));
  EXPECT_EQ(Codes(codes.begin() + 11, codes.end()), (Codes{RunOf(9, 11), RunOf(2, 3)}));
}

TEST(DensePage, DecodesAValueOfNothingButLongestRuns) {
  Codes codes(9, 256);
  std::string value;
  for (unsigned i = 0; i < 1000; ++i) {
    codes.push_back(RunOf(9, 9 + i));
    value += "abcabcabcabcabcabcabcabcabc";
  }
  EXPECT_TRUE(Accepts({value.substr(0, 27), value}, {9, 1009}, codes));
}

TEST(DensePage, IsNotEncodedIntoLessRoomThanItNeeds) {
  const auto parser = ParserOf(ListOf({"abc"}));
  const std::string block = BlockOf({"abcx", "", "yabc"});
  const std::string page = Encode(block, *parser);
  for (std::size_t room = 0; room < page.size(); ++room) {
    EXPECT_EQ(Encode(block, *parser, room), "") << room;
  }
  EXPECT_EQ(Encode(block, *parser, page.size()), page);
}

TEST(DensePage, RejectsARunOutsideTheEarlierCodes) {
  EXPECT_TRUE(Accepts({"ab", "ab"}, {2, 3}, {'a', 'b', RunOf(2, 2)}));
  EXPECT_FALSE(Accepts({"ab", "ab"}, {2, 3}, {'a', 'b', RunOf(2, 3)}));
  EXPECT_FALSE(Accepts({"ab", "ab"}, {2, 3}, {'a', 'b', RunOf(2, 2048)}));
  EXPECT_FALSE(Accepts({"ab", "bb"}, {2, 3}, {'a', 'b', RunOf(2, 1)}));
  EXPECT_FALSE(Accepts({"ab", "bc"}, {2, 4}, {'a', 'b', RunOf(2, 1), 'c'}));
  EXPECT_FALSE(Accepts({"ab"}, {1}, {RunOf(9, 1)}));
}

TEST(DensePage, RejectsARunOfRuns) {
  EXPECT_FALSE(Accepts({"ab", "ab", "bab"}, {2, 3, 4}, {'a', 'b', RunOf(2, 2), RunOf(2, 2)}));
}

TEST(DensePage, RejectsCodesThatDoNotYieldTheSizeOfTheirValue) {
  EXPECT_TRUE(Accepts({"abc", "x"}, {1, 2}, {256, 'x'}));
  EXPECT_FALSE(Accepts({"ab", "cx"}, {1, 2}, {256, 'x'}));
  EXPECT_FALSE(Accepts({"abcx", ""}, {1, 2}, {256, 'x'}));
  EXPECT_FALSE(Accepts({"abc", "x"}, {1, 2}, {257, 'x'}));
  EXPECT_FALSE(Accepts({"abc", "x"}, {1, 2}, {0xBFFF, 'x'}));
}

TEST(DensePage, RejectsColumnsThatDoNotMatchItsSize) {
  EXPECT_FALSE(Accepts({"a", "b", ""}, {2, 1, 2}, {'a', 'b'}));
  EXPECT_FALSE(Accepts({"a", "b"}, {1, 3}, {'a', 'b'}));
  EXPECT_FALSE(Accepts({"a", "b"}, {1, 2}, {'a', 'b', 'c'}));
  EXPECT_FALSE(Accepts({"a", "b"}, {1}, {}));
  EXPECT_FALSE(Accepts({}, {}, {}));
  const auto parser = ParserOf(ListOf({}));
  const std::string block = BlockOf({"one", "three"});
  const std::string page = Encode(block, *parser);
  EXPECT_FALSE(Decode(page, block + '\0', parser->table()));
  for (std::size_t length = 0; length < page.size(); ++length) {
    EXPECT_FALSE(Decode(page.substr(0, length), block, parser->table())) << length;
  }
}

}  // namespace
}  // namespace firn::dense_page_test
