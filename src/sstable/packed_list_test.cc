// SPDX-License-Identifier: Apache-2.0
//
// Encodes both kinds of lists at the limits of the format, and decodes lists that no encoder would
// write.
#include "sstable/packed_list.h"

#include <gtest/gtest.h>

#include <array>
#include <compare>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "sstable/table_testing.h"
#include "sstable/token_list_encoder.h"

namespace firn::packed_list_test {
namespace {

using namespace table_testing;
using namespace std::string_literals;
using Strings = std::vector<std::string>;

constexpr char kColumns = 1;
constexpr char kTokens = 2;

Strings Generate(std::size_t count, const std::function<std::string(std::size_t)>& make) {
  Strings strings(count);
  for (std::size_t i = 0; i < count; ++i) {
    strings[i] = make(i);
  }
  return strings;
}

// Returns nothing for a list that is rejected.
std::optional<Strings> Decode(std::string_view list, std::size_t count) {
  const WithSlack stored(list);
  PackedListReader reader;
  reader.Open(stored.view(), static_cast<std::uint32_t>(count));
  const Strings strings = Generate(
      count, [&](std::size_t i) { return std::string(reader.At(static_cast<std::uint32_t>(i))); });
  EXPECT_TRUE(reader.ok() || reader.At(0).empty());
  return reader.ok() ? std::optional(strings) : std::nullopt;
}

void ExpectRandomAccess(std::string_view list, const Strings& strings) {
  const WithSlack stored(list);
  PackedListReader reader;
  reader.Open(stored.view(), static_cast<std::uint32_t>(strings.size()));
  Random random(1);
  for (int round = 0; round < 100; ++round) {
    const unsigned shift = random.OneIn(2) ? reader.group_shift() : 0;
    const auto i = static_cast<std::uint32_t>(random.Below(strings.size()) >> shift << shift);
    std::string other = strings[i].substr(0, random.Below(2 * strings[i].size() + 1));
    other += random.OneIn(2) ? "" : RandomBytes(random, random.Below(20), 256);
    ASSERT_TRUE((reader.Compare(i, other) <=> 0) == (strings[i] <=> other)) << i;
    ASSERT_TRUE(reader.At(i) == strings[i]) << i;
  }
}

// Returns the list, or an empty string if this kind cannot hold the strings.
std::string RoundTrip(char kind, const Strings& strings) {
  const std::vector<std::string_view> views(strings.begin(), strings.end());
  std::string list(1, kind);
  if (!(kind == kColumns ? EncodeColumnList(views, list) : EncodeTokenList(views, list))) {
    EXPECT_EQ(list.size(), 1u);
    return "";
  }
  EXPECT_TRUE(Decode(list, strings.size()) == strings);
  ExpectRandomAccess(list, strings);
  return list;
}

class PackedList : public testing::TestWithParam<char> {
 protected:
  static bool Holds(const Strings& strings) { return !RoundTrip(GetParam(), strings).empty(); }
  Strings Sample() {
    return Generate(40, [this](std::size_t i) {
      return RandomBytes(random_, 2, 4) + (i % 3 == 0 ? "/north/" : "/up/") +
             std::to_string(i * i) + ".log";
    });
  }

  Random random_{1};
};

TEST_P(PackedList, HoldsEmptyAndRepeatedStrings) {
  for (const std::size_t count : {1U, 2U, 31U, 32U, 33U, 257U}) {
    for (const std::size_t bytes : {0U, 1U, 32U, 33U, 255U}) {
      Strings strings(count, RandomBytes(random_, bytes, 256));
      EXPECT_TRUE(Holds(strings));
      strings[count / 2].clear();
      EXPECT_TRUE(Holds(strings));
    }
  }
}

TEST(ColumnList, SharesOneAlphabetAmongTheDigitsOfAFewHashes) {
  Random random(1);
  const Strings hashes = Generate(40, [&](std::size_t) {
    std::string hash(64, '\0');
    std::ranges::generate(hash, [&] { return "0123456789abcdef"[random.Below(16)]; });
    return hash;
  });
  EXPECT_LT(RoundTrip(kColumns, hashes).size(), 40 * 32 + 100U);
}

TEST_P(PackedList, HoldsAnyAlphabetAndLength) {
  for (const std::size_t alphabet : {1U, 2U, 3U, 5U, 16U, 17U, 33U, 65U, 129U, 256U}) {
    for (const std::size_t bytes_max : {1U, 8U, 255U}) {
      EXPECT_TRUE(Holds(Generate(20 + 1000 / bytes_max, [&](std::size_t) {
        return RandomBytes(random_, random_.Below(bytes_max + 1), alphabet);
      })));
    }
  }
}

TEST_P(PackedList, HoldsStringsThatShareAnyPart) {
  std::string string = RandomRecord(random_, 100);
  EXPECT_TRUE(Holds(Generate(300, [&](std::size_t) {
    const std::size_t at = random_.Below(string.size() + 1);
    const std::size_t removed = random_.Below(3);
    return string.replace(at, removed, RandomBytes(random_, random_.Below(3), 256));
  })));
}

TEST_P(PackedList, HoldsAsManyStringsAsAPageHasBytes) {
  EXPECT_TRUE(Holds(Generate(UINT16_MAX, [&](std::size_t) { return RandomBytes(random_, 1, 3); })));
}

TEST_P(PackedList, IsRejectedWhenTruncated) {
  const Strings strings = Sample();
  const std::string list = RoundTrip(GetParam(), strings);
  for (std::size_t bytes = 0; bytes < list.size(); ++bytes) {
    EXPECT_FALSE(Decode(list.substr(0, bytes), strings.size())) << bytes;
  }
}

TEST_P(PackedList, IsReadWithinBoundsWhicheverByteChanges) {
  const Strings strings = Sample();
  const std::string list = RoundTrip(GetParam(), strings);
  for (std::size_t at = 0; at < list.size(); ++at) {
    for (const int mask : {1, 4, 0x10, 0x80, 0xFF}) {
      std::string changed = list;
      changed[at] = static_cast<char>(changed[at] ^ mask);
      EXPECT_TRUE(!Decode(changed, strings.size()) || at > 0);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Kinds, PackedList, testing::Values(kColumns, kTokens),
                         [](const auto& kind) {
                           return kind.param == kColumns ? "Columns" : "Tokens";
                         });

TEST(ColumnList, HoldsNoStringAbove255Bytes) {
  EXPECT_EQ(RoundTrip(kColumns, {"a", std::string(256, 'a')}), "");
}

TEST(ColumnList, TakesFourBitsForAHexadecimalDigit) {
  Random random(1);
  const Strings hashes = Generate(200, [&](std::size_t) {
    std::string hash(32, '\0');
    for (char& digit : hash) {
      digit = "0123456789abcdef"[random.Below(16)];
    }
    return "sha:" + hash;
  });
  EXPECT_NEAR(static_cast<double>(RoundTrip(kColumns, hashes).size()), 200 * 16, 100);
}

TEST(ColumnList, HasMoreAlphabetsThanItCanStore) {
  Random random(1);
  Strings strings(256);
  for (std::size_t column = 0; column < kColumnCountMax; ++column) {
    const std::string alphabet = RandomBytes(random, 32, 256);
    for (std::string& string : strings) {
      string += alphabet[random.Below(alphabet.size())];
    }
  }
  EXPECT_NE(RoundTrip(kColumns, strings), "");
}

TEST(ColumnList, RejectsFieldsOutOfBounds) {
  // Each field has one bit a column, and all bits are set.
  const auto decode = [](const std::vector<std::array<std::uint32_t, 3>>& fields) {
    std::string list = "\1\3\3xyz"s + static_cast<char>(fields.size());
    for (const auto& [begin, end, alphabet] : fields) {
      PutLittle<std::uint32_t>(list, begin | end << 8 | alphabet << 19);
    }
    return Decode(list + "\2pq\xff", 1);
  };
  EXPECT_EQ(decode({{0, 1, 'a'}, {2, 3, 256}}), Strings{"byq"});
  EXPECT_EQ(decode({{0, 2, 255}}), Strings{"\0\0z"s});
  EXPECT_FALSE(decode({{2, 4, 'a'}}));
  EXPECT_FALSE(decode({{2, 3, 257}}));
  EXPECT_FALSE(decode({{0, 2, 'a'}, {1, 3, 'a'}}));
  EXPECT_FALSE(decode({{0, 2, 'a'}, {2, 2, 'a'}}));
  EXPECT_FALSE(decode({}));  // The row is left over.
}

TEST(TokenList, HoldsLongStrings) {
  Random random(1);
  for (const std::size_t bytes : {255U, 256U, 511U, 2016U, 2017U, 13'000U}) {
    const std::string text = RandomRecord(random, bytes);
    EXPECT_NE(RoundTrip(kTokens, {text}), "");
    EXPECT_NE(RoundTrip(kTokens, {text, text, "x" + text, "y" + text, "", text}), "");
  }
  EXPECT_NE(RoundTrip(kTokens, {std::string(UINT16_MAX, 'a')}), "");
}

TEST(TokenList, IsCorrectOrNotWrittenAtTheLimitsOfItsTables) {
  Random random(1);
  for (const std::size_t word_bytes : {2U, 4U, 32U}) {
    const Strings words = Generate(
        9000 / word_bytes, [&](std::size_t) { return RandomBytes(random, word_bytes, 256); });
    RoundTrip(kTokens, Generate(UINT16_MAX / word_bytes,
                                [&](std::size_t) { return words[random.Below(words.size())]; }));
  }
  RoundTrip(kTokens,
            Generate(UINT16_MAX, [&](std::size_t) { return RandomBytes(random, 1, 256); }));
}

// A list of one string, which may have five bytes. It is the only token, with a code of one bit.
struct OneToken {
  token_format::Source source = token_format::Source::kText;
  std::uint32_t length = 0;
  std::uint32_t offset = 0;
  std::uint32_t ends_string = 1;
  std::uint16_t slot = 1;
  std::uint16_t group_offset = 0;
  char group_shift = 0;
};

std::string TextOf(const OneToken& token) {
  std::string list = "\2"s + token.group_shift + "\5\0\4base\6stored\1\0"s;
  PutLittle<std::uint32_t>(list, token.length | static_cast<std::uint32_t>(token.source) << 8 |
                                     token.ends_string << 10 | token.offset << 11);
  list.pop_back();
  for (int slot = 0; slot < 32; ++slot) {
    PutLittle(list, token.slot);
  }
  PutLittle(list, token.group_offset);
  return Decode(list + '\0', 1).value_or(Strings{"rejected"})[0];
}

TEST(TokenList, RejectsTokensOutOfBounds) {
  using enum token_format::Source;
  EXPECT_EQ(TextOf({kText, 5, 1}), "tored");
  EXPECT_EQ(TextOf({kText, 5, 2}), "rejected");
  EXPECT_EQ(TextOf({kText, 6, 0}), "rejected");
  EXPECT_EQ(TextOf({kByte, 1, 255}), "\xff");
  EXPECT_EQ(TextOf({kByte, 1, 256}), "rejected");
  EXPECT_EQ(TextOf({kSamePlace, 3}), "bas");
  EXPECT_EQ(TextOf({kSamePlace, 5}), "rejected");
  EXPECT_EQ(TextOf({kSuffix, 3}), "ase");
  EXPECT_EQ(TextOf({kSuffix, 5}), "rejected");
}

TEST(TokenList, RejectsInvalidCodes) {
  EXPECT_EQ(TextOf({.slot = 8, .group_shift = 5}), "");
  EXPECT_EQ(TextOf({.group_shift = 6}), "rejected");
  EXPECT_EQ(TextOf({.ends_string = 0}), "rejected");
  EXPECT_EQ(TextOf({.slot = 0}), "rejected");
  EXPECT_EQ(TextOf({.slot = 9}), "rejected");
  EXPECT_EQ(TextOf({.slot = 1 << 4 | 1}), "rejected");
  EXPECT_EQ(TextOf({.group_offset = 1}), "rejected");
  EXPECT_EQ(TextOf({.group_offset = UINT16_MAX}), "rejected");
}

}  // namespace
}  // namespace firn::packed_list_test
