// SPDX-License-Identifier: Apache-2.0
#include "cli/store/batch_lines.h"

#include <gtest/gtest.h>

#include <map>

#include "base/check.h"
#include "base/random.h"
#include "cli/common/input.h"

namespace firn::cli::batch_lines_test {
namespace {

using Entries = std::map<std::string, std::string>;

Result<Entries> ReadBack(std::string text, const LineFormat& format) {
  std::FILE* file =
      text.empty() ? std::fopen("/dev/null", "r") : ::fmemopen(text.data(), text.size(), "r");
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> closer(file, std::fclose);
  InputLines lines = InputLines::Open("", file).value();
  FIRN_TRY_ASSIGN(const BatchInput input, ReadBatchLines(lines, format));
  Entries entries;
  for (const BatchLine& operation : input.operations) {
    EXPECT_TRUE(entries.emplace(operation.key, operation.value).second);
  }
  return entries;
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
        const Result<Entries> read = ReadBack(text, format);
        ASSERT_TRUE(read) << read.error().Describe() << "\n" << text;
        EXPECT_EQ(*read, entries) << text;
      }
    }
  }
}

TEST(BatchLines, RefusesTextWithTwoReadingsUnlessAFlagDecides) {
  for (const std::string value : {R"(C:\temp)", R"(a\\b)", "Zo\xeb"}) {
    const std::string text = "put a 1\nput k " + value;
    EXPECT_TRUE(ReadBack(text, {}).error().context.starts_with("line 2: ")) << value;
    EXPECT_EQ(ReadBack(text, {.keeps_backslashes = true}).value().at("k"), value);
  }
  EXPECT_EQ(ReadBack(R"(put k a\tb)", {.notation = Notation::kEscaped}).value().at("k"), "a\tb");
  EXPECT_TRUE(ReadBack("#a\t\\n\nb\t1\n", {}).error().context.starts_with("line 1: "));
}

TEST(BatchLines, HandlesByteOrderMarksAndCrlf) {
  EXPECT_EQ(ReadBack("\xef\xbb\xbfput a 1\r\nput b 2\r\n", {}).value(),
            (Entries{{"a", "1"}, {"b", "2"}}));
  EXPECT_EQ(ReadBack("x\t1\r\n\xef\xbb\xbfy\t2\r\n", {}).value(),
            (Entries{{"x", "1"}, {"y", "2"}}));
  EXPECT_TRUE(ReadBack("put a 1\rput b 2\r", {}).error().context.ends_with("save them with LF"));
  EXPECT_EQ(ReadBack(std::string("\xff\xfep\0u\0t\0 \0k\0 \0\x0a\x01\r\0\n\0", 20), {}).value(),
            (Entries{{"k", "\u010a"}}));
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
