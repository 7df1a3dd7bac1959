// SPDX-License-Identifier: Apache-2.0
#include "cli/store/batch_lines.h"

#include <gtest/gtest.h>

#include <map>

#include "base/random.h"
#include "cli/common/input.h"

namespace firn::cli::batch_lines_test {
namespace {

using Entries = std::map<std::string, std::string>;

Result<Entries> ReadBack(std::string text, const LineFormat& format, int operations_max = 10'000) {
  std::FILE* file =
      text.empty() ? std::fopen("/dev/null", "r") : ::fmemopen(text.data(), text.size(), "r");
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> closer(file, std::fclose);
  BatchLines lines(InputLines::Open("", file).value(), format,
                   {.operations = operations_max, .bytes = 1'000});
  Entries entries;
  while (true) {
    const Result<v1::BatchWriteRequest> batch = lines.Next();
    if (!batch) {
      return batch.error();
    }
    if (batch->operations_size() == 0) {
      return entries;
    }
    EXPECT_LE(batch->operations_size(), operations_max);
    for (const v1::Operation& operation : batch->operations()) {
      EXPECT_TRUE(entries.emplace(operation.put().key(), operation.put().value()).second);
    }
  }
}

std::string RandomBytes(Random& random) {
  static const std::string words[] = {"put", "del", "#", " ", "\t", "\r",
                                      "\n",  "\\",  "{", "ü", "a"};
  std::string bytes;
  for (std::uint64_t left = random.Below(6); left > 0; --left) {
    bytes += random.OneIn(3) ? std::string(1, static_cast<char>(random.Below(256)))
                             : words[random.Below(std::size(words))];
  }
  return bytes;
}

TEST(BatchLines, RoundTripsScanOutput) {
  Random random(1);
  for (int round = 0; round < 2'000; ++round) {
    Entries entries{{"a", ""}};
    for (std::uint64_t left = random.Below(8); left > 0; --left) {
      if (const std::string key = RandomBytes(random); !key.empty()) {
        entries.emplace(key, RandomBytes(random));
      }
    }
    for (const Notation notation :
         {Notation::kLiteral, Notation::kEscaped, Notation::kHex, Notation::kBase64}) {
      for (const bool is_json : {false, true}) {
        const LineFormat format{.notation = notation, .is_json = is_json};
        std::string text;
        for (const auto& [key, value] : entries) {
          v1::KeyValue entry;
          entry.set_key(key);
          entry.set_value(value);
          text += EntryLine(format, entry);
        }
        const Result<Entries> read = ReadBack(text, format, 3);
        ASSERT_TRUE(read) << read.error().Describe() << "\n" << text;
        EXPECT_EQ(*read, entries) << text;
      }
    }
  }
}

TEST(BatchLines, AcceptsAnOperationLargerThanABatch) {
  const std::string large(5'000, 'v');
  EXPECT_EQ(ReadBack("a\t1\nb\t" + large + "\nc\t3", {}).value(),
            (Entries{{"a", "1"}, {"b", large}, {"c", "3"}}));
}

TEST(BatchLines, HandlesByteOrderMarksAndCrlf) {
  EXPECT_EQ(ReadBack("\xef\xbb\xbfput a 1\r\nput b 2\r\n", {}).value(),
            (Entries{{"a", "1"}, {"b", "2"}}));
  EXPECT_EQ(ReadBack("x\t1\r\n\xef\xbb\xbfy\t2\r\n", {}).value(),
            (Entries{{"x", "1"}, {"y", "2"}}));
  EXPECT_TRUE(ReadBack("put a 1\rput b 2\r", {}).error().context.ends_with("save them with LF"));
  EXPECT_EQ(ReadBack(std::string("\xff\xfep\0u\0t\0", 8), {}).error().context,
            "line 1: the text is UTF-16; save it as UTF-8");
}

TEST(BatchLines, DistinguishesKeysFromCommentsByContext) {
  EXPECT_EQ(ReadBack("#red\t1\nblue\t2\n", {}).value(), (Entries{{"#red", "1"}, {"blue", "2"}}));
  EXPECT_EQ(ReadBack("#put\ta\nput b 2\n", {}).value(), (Entries{{"b", "2"}}));
  EXPECT_FALSE(ReadBack("#red\t1\n", {}));
}

TEST(BatchLines, DoesNotTreatAMisspelledOperationAsAKey) {
  EXPECT_FALSE(ReadBack("put a 1\ndell\tb\n", {}));
  EXPECT_FALSE(ReadBack("dell\tb\nput a 1\n", {}));
}

}  // namespace
}  // namespace firn::cli::batch_lines_test
