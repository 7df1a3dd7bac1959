// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_writer.h"

#include <gtest/gtest.h>

#include "base/check.h"
#include "base/random.h"
#include "cli/transfer/records_testing.h"

namespace firn::transfer::table_writer_test {
namespace {

constexpr DumpOptions kPlain{.format = FileFormat::kCsv, .is_plain = true};

// The table of these values, whose keys are k0, k1, …, and its note. Or else the error.
std::string Table(const std::vector<std::string>& values, TableLayout layout = {},
                  const DumpOptions& options = kPlain) {
  std::string file;
  layout.temp_directory = testing::TempDir();
  TableWriter writer(options, layout, [&file](std::string_view bytes) -> Result<void> {
    file += bytes;
    return {};
  });
  const Result<void> written = [&]() -> Result<void> {
    for (const std::string& value : values) {
      FIRN_TRY(writer.Add({.key = "k" + std::to_string(writer.keys()), .value = value}));
    }
    return writer.Finish();
  }();
  return file + (written ? writer.Note() : written.error().context);
}

TEST(TableWriter, HasAColumnForEachFieldOfAnyRow) {
  EXPECT_EQ(Table({R"({"b":1,"a":2})", R"({"a":3,"c":4})", "{}", " {\n\"c\": 5, \"b\": 6\n}\n"}),
            "b,a,c\n1,2,\n,3,4\n,,\n6,,5\n");
  EXPECT_EQ(Table({}), "");
  EXPECT_EQ(Table({"{}"}), "no value has a field: add --key-column");
}

TEST(TableWriter, KeepsNumbersAndNestedValuesAsWritten) {
  EXPECT_EQ(Table({R"({"n":675127116845989888,"p":9.90,"e":1E400,"t":true,"s":"\u00e9\n",)"
                   R"("o":{"x":[1.0, "y"]}})"}),
            "n,p,e,t,s,o\n675127116845989888,9.90,1E400,true,\"é\n\","
            R"("{""x"":[1.0, ""y""]}")"
            "\n");
}

TEST(TableWriter, TellsEmptyTextFromNull) {
  const std::vector<std::string> values = {R"({"a":"","b":"","c":"NULL"})",
                                           R"({"a":null,"b":"x"})"};
  EXPECT_EQ(Table(values), "a,b,c\n\"\",,NULL\n,x,\n");
  EXPECT_EQ(Table(values, {.null_text = "NULL"}), "a,b,c\n,,\"NULL\"\nNULL,x,\n");
  EXPECT_EQ(Table(values, {.fields = {"b"}}), "b\n\"\"\nx\n");
}

TEST(TableWriter, GuardsTextAndLongNumbersAndSaysSo) {
  EXPECT_EQ(Table({R"({"=h":"=1","z":"007","n":-9.5,"id":675127116845989888,"b":true})"}, {},
                  {.format = FileFormat::kTsv}),
            "\xef\xbb\xbf'=h\tz\tn\tid\tb\n'=1\t'007\t-9.5\t'675127116845989888\ttrue\n"
            "put an apostrophe before 4 cells that a spreadsheet would run or convert; for other "
            "programs and for 'firn load', add --plain, or load with --apostrophes remove");
}

TEST(TableWriter, NeverMixesKeysWithFields) {
  const std::vector<std::string> values = {R"({"key":"a","value":"b"})"};
  EXPECT_EQ(Table(values), "key,value\na,b\n");
  EXPECT_EQ(Table(values, {.key_column = "id"}), "id,key,value\nk0,a,b\n");
  EXPECT_EQ(Table(values, {.key_column = "key"}),
            R"(the key "k0" has a field "key": give --key-column another name)");
  EXPECT_EQ(Table(values, {.fields = {"value"}, .key_column = "key"}), "key,value\nk0,b\n");
  EXPECT_EQ(Table({}, {.fields = {"a"}, .key_column = "a"}),
            R"(the command names the column "a" twice)");
}

TEST(TableWriter, RefusesBeforeItWritesWhatATableCannotHold) {
  for (const char* value :
       {"text", "", "[1]", "{\"a\":1", "{\"a\":1} x", R"({"a":1,"a":2})", R"({"a":"\u0000"})",
        R"({"\u0000":1})", R"({"a":"\ud83d"})", R"({"\ud83d":1})"}) {
    EXPECT_TRUE(Table({"{\"a\":\"" + std::string(300'000, 'x') + "\"}", value})
                    .starts_with("the key \"k1\" has "))
        << value;
  }
  EXPECT_EQ(Table({"{\"a\":1}", "[1]"}, {.value_column = "other"}), "other,a\n,1\n[1],\n");
  EXPECT_EQ(Table({"{\"a\":1}"}, {.fields = {"a", "b"}}),
            R"(no value has the field "b": correct --fields)");
  std::vector<std::string> wide;
  for (std::size_t i = 0; i <= TableWriter::kColumnsMax; ++i) {
    wide.push_back("{\"" + std::to_string(i) + "\":1}");
  }
  EXPECT_TRUE(Table(wide).starts_with("the key \"k16384\" takes the table beyond"));
  TableWriter writer(kPlain, {}, nullptr);
  EXPECT_FALSE(writer.Add({.key = "k", .value = "{}", .lease = 1}).has_value());
  EXPECT_FALSE(writer.AddKeyspace("s", {}).has_value());
}

TEST(TableWriter, ATableLoadsBackToTheSameValues) {
  constexpr std::string_view kPieces[] = {"\"", "'",  ",", ";", "|", "\t",
                                          "\r", "\n", " ", "=", "0", "é"};
  Random random(1);
  std::vector<std::string> values;
  ListingSink expected;
  for (int row = 0; row < 3000; ++row) {
    std::string value = R"({"id":")" + std::to_string(row) + "\"";
    for (const char* name : {",\"a\":", ",\"=b\":"}) {
      std::string text(row == 7 ? 600'000 : 0, 'x');
      for (std::uint64_t count = random.Below(4); count > 0; --count) {
        text += kPieces[random.Below(std::size(kPieces))];
      }
      AppendJsonString(value += name, text);
    }
    expected.Add({.key = std::to_string(row), .value = values.emplace_back(value + "}")}).value();
  }
  InputOptions input;
  input.key_fields = {"id"};
  input.has_quotes = true;
  for (const FileFormat format : {FileFormat::kCsv, FileFormat::kTsv}) {
    for (const bool is_plain : {true, false}) {
      std::string file = Table(values, {}, {.format = format, .is_plain = is_plain});
      file.resize(file.rfind('\n') + 1);  // Drops the note.
      input.has_guards = !is_plain;
      const std::string loaded = ListFile(SourceOfBytes(file), input);
      EXPECT_TRUE(loaded == expected.text) << loaded.substr(0, 200);
    }
  }
}

}  // namespace
}  // namespace firn::transfer::table_writer_test
