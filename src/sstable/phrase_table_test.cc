// SPDX-License-Identifier: Apache-2.0
//
// Phrase lists and tables, and how they are parsed with, trained and shared.
#include "sstable/phrase_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "sstable/phrase_parser.h"
#include "sstable/phrase_registry.h"
#include "sstable/phrase_trainer.h"
#include "sstable/table_testing.h"

namespace firn::phrase_table_test {
namespace {

using namespace table_testing;
using Codes = std::vector<PhraseCode>;

constexpr std::size_t kPhrasesMax = kPhraseCodesMax - kFirstPhraseCode;

Codes Parse(const PhraseParser& parser, const std::string& text) {
  const std::string padded = text + std::string(kPhraseBytesMax, '\0');
  const std::string_view value(padded.data(), text.size());
  ParsedValues parsed;
  parser.Parse({&value, 1}, parsed);
  return {parsed.codes_of(0).begin(), parsed.codes_of(0).end()};
}

TEST(PhraseList, SurvivesEncoding) {
  const PhraseList list = ListOf({"ab", "", std::string(kPhraseBytesMax, '\xff'), ""}, UINT64_MAX);
  const PhraseList parsed = PhraseList::Parse(list.Encode()).value();
  EXPECT_EQ(parsed.id, list.id);
  EXPECT_EQ(parsed.lengths, list.lengths);
  EXPECT_EQ(parsed.texts, list.texts);
  EXPECT_TRUE(PhraseList::Parse(ListOf({}).Encode()));
  EXPECT_TRUE(PhraseList::Parse(ListOf(std::vector<std::string>(kPhrasesMax)).Encode()));
}

TEST(PhraseList, RejectsMalformedBytes) {
  const std::string intact = ListOf({"ab", "", "cde"}).Encode();
  std::vector<std::string> malformed = {intact + "x", ListOf({"ab"}, 0).Encode(),
                                        ListOf({std::string(kPhraseBytesMax + 1, 'a')}).Encode(),
                                        ListOf(std::vector<std::string>(kPhrasesMax + 1)).Encode()};
  for (std::size_t length = 0; length < intact.size(); ++length) {
    malformed.push_back(intact.substr(0, length));
  }
  for (const std::string& bytes : malformed) {
    EXPECT_EQ(PhraseList::Parse(bytes).error().code, ErrorCode::kCorruption);
  }
}

TEST(PhraseTable, NeverWritesBeyondItsOutput) {
  const std::string longest(kPhraseBytesMax, 'L');
  const PhraseTable table(ListOf({longest, "xy"}));
  const Codes codes = {256, 'a', 257, 256, 256, 0, 257};
  const std::string text = longest + "axy" + longest + longest + '\0' + "xy";
  for (std::size_t room = 0; room < text.size() + 40; ++room) {
    std::string out(room + 64, '#');
    const std::size_t bytes = table.Decode(codes, {out.data(), room});
    ASSERT_EQ(bytes, room < text.size() ? SIZE_MAX : text.size()) << room;
    ASSERT_EQ(out.substr(room), std::string(64, '#')) << room;
    ASSERT_TRUE(room < text.size() || out.starts_with(text)) << room;
  }
}

TEST(PhraseTable, MergesAllPhrasesOrNone) {
  PhraseTable table(ListOf({"", "two", ""}));
  const std::size_t before = table.memory_bytes();
  EXPECT_FALSE(table.Merge(ListOf({"one", "TWO", ""})));
  EXPECT_FALSE(table.Merge(ListOf({"one", "two", ""}, 2)));
  EXPECT_FALSE(table.Merge(ListOf({"one", "two"})));
  EXPECT_TRUE(table.Merge(ListOf({"", "two", ""})));
  EXPECT_EQ(table.TextOf(256), "");
  EXPECT_EQ(table.memory_bytes(), before);
  EXPECT_TRUE(table.Merge(ListOf({"1", "", "three"})));
  EXPECT_EQ(table.Only(~PhraseSet()).Encode(), ListOf({"1", "two", "three"}).Encode());
  EXPECT_GT(table.memory_bytes(), before);
}

// The worst case for the memory that a table maps.
TEST(PhraseTable, HoldsPhrasesThatArriveOneByOne) {
  Random random(1);
  std::vector<std::string> all(2000);
  PhraseList one = ListOf(all);
  PhraseTable table(one);
  for (std::size_t i = 0; i < all.size(); ++i) {
    one.lengths.assign(all.size(), '\0')[i] = kPhraseBytesMax;
    one.texts = all[i] = RandomBytes(random, kPhraseBytesMax, 256);
    ASSERT_TRUE(table.Merge(one));
  }
  EXPECT_TRUE(table.Only(~PhraseSet()).Encode() == ListOf(all).Encode());
}

TEST(PhraseParser, TakesTheLongestPhraseAtEachPosition) {
  Random random(2);
  const std::string text = RandomBytes(random, 3000, 2);
  std::vector<std::string> phrases;
  phrases.reserve(310);
  for (std::size_t i = 0; i < 310; ++i) {
    phrases.push_back(text.substr(random.Below(text.size() - kPhraseBytesMax), 2 + i % 31));
  }
  const auto parser = ParserOf(ListOf(phrases));
  std::string_view rest = text;
  for (const PhraseCode code : Parse(*parser, text)) {
    std::size_t longest = 1;
    for (const std::string& phrase : phrases) {
      longest = std::max(longest, rest.starts_with(phrase) ? phrase.size() : 0);
    }
    ASSERT_EQ(parser->table().TextOf(code), rest.substr(0, longest));
    rest.remove_prefix(longest);
  }
  EXPECT_TRUE(rest.empty());
}

TEST(PhraseParser, DoesNotMatchTheBytesAfterItsText) {
  for (std::size_t length = 2; length <= kPhraseBytesMax; ++length) {
    const auto parser = ParserOf(ListOf({std::string(length, '\0')}));
    EXPECT_EQ(Parse(*parser, std::string(length - 1, '\0')), Codes(length - 1, 0));
    EXPECT_EQ(Parse(*parser, std::string(length, '\0')), Codes{256});
  }
}

// In such text, a parse that starts inside a phrase never meets the true one.
TEST(PhraseParser, KeepsPhrasesWholeThroughALongRepetition) {
  for (std::size_t length = 2; length <= kPhraseBytesMax; ++length) {
    const auto parser = ParserOf(ListOf({std::string(length, 'a')}));
    EXPECT_EQ(Parse(*parser, std::string(205 * length, 'a')), Codes(205, 256));
  }
}

// A full table has hash collisions, and its filter has false positives.
TEST(PhraseParser, EncodesAdjacentValuesExactlyWithAFullTable) {
  Random random(5);
  const std::string text = RandomBytes(random, 300'000, 4);
  std::vector<std::string> phrases(kPhrasesMax);
  for (std::string& phrase : phrases) {
    phrase = text.substr(random.Below(text.size()), random.Below(kPhraseBytesMax + 1));
  }
  std::vector<std::string_view> values;
  for (std::size_t at = 0; at < text.size() - 4000; at += values.back().size()) {
    values.emplace_back(&text[at], random.Below(values.size() % 2 == 0 ? 4 : 3000));
  }
  const auto parser = ParserOf(ListOf(phrases));
  ParsedValues parsed;
  parser->Parse(values, parsed);
  for (std::size_t i = 0; i < values.size(); ++i) {
    std::string out(values[i].size(), '\0');
    ASSERT_EQ(parser->table().Decode(parsed.codes_of(i), out), out.size());
    ASSERT_EQ(out, values[i]);
  }
}

TEST(PhraseTrainer, LearnsBothKindsOfAlternatingValues) {
  Random random(6);
  const std::vector kinds = {RandomBytes(random, 320, 256), RandomBytes(random, 320, 256)};
  TrainingText sample;
  for (std::size_t i = 0; i < 180; ++i) {  // Makes the early rounds parse every fourth value.
    sample.Add(kinds[i % 2]);
  }
  const PhraseParser parser(TrainPhrases(sample, {}).value());
  EXPECT_LT(Parse(parser, kinds[0]).size(), 20u);
  EXPECT_LT(Parse(parser, kinds[1]).size(), 20u);
}

TEST(PhraseTrainer, LearnsTheSamePhrasesFromTheSameSample) {
  Random random(3);
  const Entries entries = Records(random, 100);
  const auto parser = TrainedOn(entries);
  EXPECT_EQ(TrainedOn(entries)->table().Only(~PhraseSet()).Encode(),
            parser->table().Only(~PhraseSet()).Encode());
  EXPECT_NE(TrainedOn(Records(random, 100))->table().id(), parser->table().id());
  EXPECT_LT(Parse(*parser, RandomRecord(random, 4000)).size(), 400u);
}

TEST(PhraseTrainer, KeepsItsLimitsAndStopsAtAnError) {
  Random random(3);
  const TrainingText sample = SampleOf(Records(random, 100));
  EXPECT_LE(TrainPhrases(sample, {.codes_max = 266}).value()->code_count(), 266u);
  EXPECT_EQ(TrainPhrases({}, {}).value()->code_count(), kFirstPhraseCode);
  const auto fail = []() -> Result<void> { return Error{ErrorCode::kBusy, "closing"}; };
  EXPECT_EQ(TrainPhrases(sample, {.pause = fail}).error().code, ErrorCode::kBusy);
}

void ExpectCharge(BlockCache& cache, std::size_t bytes) {
  EXPECT_EQ(cache.phrases().memory_bytes(), bytes);
  EXPECT_EQ(cache.resident_bytes(), bytes);
}

TEST(PhraseRegistry, SharesATableAndChargesItOnce) {
  const auto cache = std::make_shared<BlockCache>(1 << 20);
  auto first = PhraseRegistry::Share(ListOf({"one", ""}), cache);
  ExpectCharge(*cache, first->memory_bytes());
  auto second = PhraseRegistry::Share(ListOf({"", "two"}), cache);
  EXPECT_EQ(first, second);
  auto other = PhraseRegistry::Share(ListOf({"one", ""}, 2), cache);
  EXPECT_NE(other, first);
  first.reset();
  ExpectCharge(*cache, second->memory_bytes() + other->memory_bytes());
  second.reset();
  other.reset();
  ExpectCharge(*cache, 0);
  EXPECT_EQ(PhraseRegistry::Share(ListOf({"", "two"}), cache)->TextOf(256), "");
}

TEST(PhraseRegistry, KeepsConflictingListsOfOneIdApart) {
  const auto cache = std::make_shared<BlockCache>(1 << 20);
  {
    const auto first = PhraseRegistry::Share(ListOf({"one"}), cache);
    const auto other_text = PhraseRegistry::Share(ListOf({"uno"}), cache);
    const auto other_count = PhraseRegistry::Share(ListOf({"uno", "due"}), cache);
    EXPECT_EQ(first->TextOf(256), "one");
    EXPECT_EQ(other_text->TextOf(256), "uno");
    EXPECT_EQ(other_count->TextOf(257), "due");
    ExpectCharge(*cache,
                 first->memory_bytes() + other_text->memory_bytes() + other_count->memory_bytes());
  }
  ExpectCharge(*cache, 0);
}

TEST(PhraseRegistry, ATableMayOutliveTheOwnerOfItsCache) {
  const auto table = PhraseRegistry::Share(ListOf({"one"}), std::make_shared<BlockCache>(0));
  EXPECT_EQ(table->TextOf(256), "one");
}

// Shares a few of the phrases, as a file does, and decodes them while others add theirs.
void ShareAndDecode(const std::vector<std::string>& all, const std::shared_ptr<BlockCache>& cache,
                    Random& random) {
  std::vector<std::string> some(all.size());
  Codes codes;
  std::string text;
  for (int i = 0; i < 4; ++i) {
    const std::size_t pick = random.Below(all.size());
    codes.push_back(static_cast<PhraseCode>(kFirstPhraseCode + pick));
    text += some[pick] = all[pick];
  }
  const auto table = PhraseRegistry::Share(ListOf(some), cache);
  for (int i = 0; i < 50; ++i) {
    std::string out(text.size(), '\0');
    ASSERT_EQ(table->Decode(codes, out), text.size());
    ASSERT_EQ(out, text);
  }
}

TEST(PhraseRegistry, ThreadsMergeAndDecodeAtOnce) {
  Random random(4);
  std::vector<std::string> all(600);
  for (std::string& phrase : all) {
    phrase = RandomBytes(random, 2 + random.Below(kPhraseBytesMax - 1), 256);
  }
  const auto cache = std::make_shared<BlockCache>(1 << 20);
  // With a table that stays, and with one that its last user destroys again and again.
  for (const bool is_held : {true, false}) {
    const auto held =
        is_held ? PhraseRegistry::Share(ListOf(std::vector<std::string>(all.size())), cache)
                : nullptr;
    std::vector<std::jthread> threads;
    threads.reserve(4);
    for (std::uint64_t seed = 0; seed < 4; ++seed) {
      threads.emplace_back([&, seed] {
        Random own(seed);
        for (int i = 0; i < 200; ++i) {
          ShareAndDecode(all, cache, own);
        }
      });
    }
  }
  ExpectCharge(*cache, 0);
}

}  // namespace
}  // namespace firn::phrase_table_test
