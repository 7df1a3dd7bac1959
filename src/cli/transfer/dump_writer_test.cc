// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/dump_writer.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "cli/transfer/records_testing.h"
#include "cli/transfer/spreadsheet_guard.h"

namespace firn::transfer::dump_writer_test {
namespace {

using namespace std::string_view_literals;

constexpr FileFormat kFormats[] = {FileFormat::kJsonLines, FileFormat::kCsv, FileFormat::kTsv};

DumpWriter WriterTo(std::string& file, const DumpOptions& options) {
  return DumpWriter(options, [&file](std::string_view bytes) -> Result<void> {
    file += bytes;
    return {};
  });
}

std::string Dump(const Record& record, const DumpOptions& options) {
  std::string file;
  DumpWriter writer = WriterTo(file, options);
  const Result<void> added = writer.Add(record);
  writer.Finish().value();
  return added ? file : added.error().context;
}

TEST(DumpWriter, WritesOneLineOfJsonForEachKey) {
  EXPECT_EQ(Dump({.keyspace = "s", .key = "é\n", .value = "\xff", .expires_at_ms = 7}, {}),
            R"({"keyspace":"s","key":"é\n","value_base64":"/w==","expires_at_ms":7})"
            "\n");
  EXPECT_EQ(Dump({.key = "k", .value = "\0\"\\"sv, .lease = -255, .lease_ttl = 9}, {}),
            R"({"key":"k","value":"\u0000\"\\","lease":"-ff","lease_ttl":9})"
            "\n");
}

TEST(DumpWriter, GuardsWhatASpreadsheetWouldRunOrConvert) {
  for (const char* text : {"=1+1",
                           "+1",
                           "-5",
                           "@SUM(A1)",
                           "\tx",
                           "\rx",
                           " =1",
                           "\n=1",
                           "007",
                           "1e5",
                           "1E-5",
                           "1.50",
                           "1,000",
                           "123456789012",
                           "2024-01-02",
                           "1/2",
                           "12:30",
                           "3 PM",
                           "2024-01-02T03:04:05Z",
                           "MARCH1",
                           "Sept 2",
                           "1-Okt",
                           "50%",
                           "$5",
                           "5 €",
                           "(5)",
                           ".5",
                           " 7",
                           "true",
                           "FALSE",
                           "#N/A",
                           "2024年1月2日",
                           "'007",
                           "''=1"}) {
    EXPECT_TRUE(NeedsGuard(text)) << text;
  }
  for (const char* text : {"", "0", "42", "12345678901", "user:1", "a1", "e5", "march", "'tis", "'",
                           "12 Main Street", "3f2a9c", "a=b", "{\"n\":1}", "Zoë", "truest"}) {
    EXPECT_FALSE(NeedsGuard(text)) << text;
  }
  EXPECT_EQ(Dump({.key = "007", .value = "=A1,\"x\""}, {.format = FileFormat::kCsv}),
            "\xef\xbb\xbfkey,value\n'007,\"'=A1,\"\"x\"\"\"\n");
  EXPECT_EQ(Dump({.key = "007", .value = "=A1"}, {.format = FileFormat::kTsv, .is_plain = true}),
            "key\tvalue\n007\t=A1\n");
}

TEST(DumpWriter, RefusesWhatATableCannotHold) {
  const DumpOptions csv{.format = FileFormat::kCsv, .is_plain = true};
  for (const Record& record : {Record{.key = "\xff"}, Record{.key = "k", .value = "\0"sv},
                               Record{.key = "k", .expires_at_ms = 1},
                               Record{.key = "k", .lease = 1}, Record{.key = "'007"}}) {
    EXPECT_TRUE(Dump(record, csv).starts_with("the key ")) << Dump(record, csv);
  }
  std::string file;
  EXPECT_FALSE(WriterTo(file, csv).AddKeyspace("s", {}).has_value());
}

std::string AwkwardText(Random& random) {
  constexpr std::string_view kPieces[] = {"key",   "value", "sep=", "\xef\xbb\xbf",
                                          "\"",    "'",     ",",    ";",
                                          "|",     "\t",    "\r",   "\n",
                                          " ",     "=",     "0",    "7",
                                          "e",     "{",     "\\",   "é",
                                          "total", "\xff",  "\0"sv};
  std::string text;
  for (std::uint64_t count = random.Below(4); count > 0; --count) {
    text += kPieces[random.Below(std::size(kPieces))];
  }
  return text;
}

TEST(DumpWriter, WhatItAcceptsLoadsBackToTheSameBytes) {
  Random random(1);
  for (const FileFormat format : kFormats) {
    for (const bool is_plain : {false, true}) {
      std::string file;
      DumpWriter writer = WriterTo(file, {.format = format, .is_plain = is_plain});
      ListingSink expected;
      const auto add = [&](const std::string& key, const std::string& value) {
        const Record record{.key = key, .value = value};
        if (Dump(record, {.format = format, .is_plain = is_plain}).starts_with("the key ")) {
          EXPECT_NE(format, FileFormat::kJsonLines);
          return;
        }
        writer.Add(record).value();
        expected.Add(record).value();
      };
      for (int i = 0; i < 4000; ++i) {
        add(AwkwardText(random), AwkwardText(random));
      }
      for (const char* key : {"", "key", "\xef\xbb\xbfkey", "total"}) {
        add(key, "");
        add(key, "value");
      }
      writer.Finish().value();
      EXPECT_TRUE(ListFile(SourceOfBytes(file)) == expected.text)
          << ListFile(SourceOfBytes(file)).substr(0, 200);
    }
  }
}

TEST(DumpWriter, TheOutputOfAnUnfinishedDumpDoesNotLoad) {
  for (const FileFormat format : kFormats) {
    std::string file;
    DumpWriter writer = WriterTo(file, {.format = format});
    EXPECT_TRUE(ListFile(SourceOfBytes(file)).starts_with("error: f is empty"));
    for (int i = 0; i < 6; ++i) {
      writer.Add({.key = std::to_string(i), .value = std::string(100'000, 'v')}).value();
      EXPECT_TRUE(ListFile(SourceOfBytes(file)).starts_with("error: "));
    }
    EXPECT_TRUE(ListFile(SourceOfBytes(file)).ends_with("the file may be truncated\n"));
  }
}

}  // namespace
}  // namespace firn::transfer::dump_writer_test
