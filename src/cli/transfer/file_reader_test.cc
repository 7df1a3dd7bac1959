// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/file_reader.h"

#include <gtest/gtest.h>
#include <zlib.h>
#include <zstd.h>

#include <optional>

#include "base/list_items.h"
#include "base/saved_text.h"
#include "cli/transfer/records_testing.h"
#include "golden/golden.h"

namespace firn::transfer::file_reader_test {
namespace {

using namespace std::string_literals;

const InputOptions kById{.key_fields = {"id"}, .value_field = "name"};

// Lines of the file end in LF. <CR>, <TAB>, <SP>, <BOM>, <NUL> and <E9> stand for those bytes, <>
// for nothing, and <END> ends the file.
std::string FileOf(const golden::Command& command) {
  std::string file;
  for (const std::string& line : command.input) {
    file += line + "\n";
  }
  file.resize(std::min(file.size(), file.find("<END>")));
  constexpr std::pair<std::string_view, std::string_view> kNames[] = {
      {"<CR>", "\r"},   {"<TAB>", "\t"},      {"<SP>", " "}, {"<BOM>", kByteOrderMark},
      {"<E9>", "\xe9"}, {"<NUL>", {"\0", 1}}, {"<>", ""}};
  for (const auto& [name, bytes] : kNames) {
    for (std::size_t at = file.find(name); at != file.npos; at = file.find(name, at)) {
      file.replace(at, name.size(), bytes);
    }
  }
  return file;
}

InputOptions OptionsOf(const golden::Command& command) {
  InputOptions options{.format = FormatNamed(command.Get("format")),
                       .encoding = command.Get("encoding"),
                       .skipped_lines = std::stoull(command.Get("skip", "0")),
                       .key_fields = ListItems(command.Get("key")),
                       .numbers_rows = command.Get("number") == "yes",
                       .key_prefix = command.Get("prefix"),
                       .transposes = command.Get("transpose") == "yes",
                       .reads_members = command.Get("members") == "yes",
                       .columns = ListItems(command.Get("columns")),
                       .header_rows = std::stoull(command.Get("header-rows", "0")),
                       .trims = command.Get("trim") == "yes",
                       .pads_rows = command.Get("pad") == "yes"};
  for (const auto& [name, text] :
       {std::pair("value", &options.value_field), std::pair("array", &options.array_field),
        std::pair("null", &options.null_text), std::pair("comment", &options.comment)}) {
    if (command.named.contains(name)) {
      *text = command.Get(name);
    }
  }
  if (command.named.contains("separator")) {
    options.separator = command.Get("separator").front();
  }
  if (command.named.contains("apostrophes")) {
    options.has_guards = command.Get("apostrophes") == "remove";
  }
  if (command.named.contains("quotes")) {
    options.has_quotes = command.Get("quotes") == "yes";
  }
  if (const std::string escapes = command.Get("escapes"); !escapes.empty()) {
    options.escapes = escapes == "all"      ? Escapes::kAll
                      : escapes == "quotes" ? Escapes::kQuotes
                                            : Escapes::kNone;
  }
  return options;
}

std::string Read(const golden::Command& command) {
  const InputOptions options = OptionsOf(command);
  const bool sets_aside = command.Get("bad") == "aside";
  const std::string listing = ListFile(SourceOfBytes(FileOf(command)), options, sets_aside);
  EXPECT_EQ(ListFile(SourceOfBytes(FileOf(command), 1), options, sets_aside), listing)
      << command.place;
  return listing;
}

TEST(FileReader, ReadsTablesOrNamesLineAndCause) {
  golden::RunFile("src/cli/transfer/testdata/tables.golden", Read);
}

TEST(FileReader, ReadsJsonLinesOrNamesLineAndCause) {
  golden::RunFile("src/cli/transfer/testdata/json_lines.golden", Read);
}

TEST(FileReader, ReadsJsonDocumentsOrNamesLineAndCause) {
  golden::RunFile("src/cli/transfer/testdata/json_documents.golden", Read);
}

TEST(FileReader, RefusesASeamOrAPossibleComment) {
  golden::RunFile("src/cli/transfer/testdata/seams.golden", Read);
  golden::RunFile("src/cli/transfer/testdata/comments.golden", Read);
}

TEST(FileReader, RefusesATableWithTwoReadings) {
  golden::RunFile("src/cli/transfer/testdata/dialects.golden", Read);
}

// The records of a table, or nothing if it is refused.
std::optional<std::string> ReadBelowHeader(const std::string& rows, char separator) {
  std::string file = "id~name\n" + rows;
  std::ranges::replace(file, '~', separator);
  ListingSink sink;
  return ReadRecords("f", SourceOfBytes(file), kById, sink) ? std::optional(sink.text)
                                                            : std::nullopt;
}

TEST(FileReader, OtherRowsChangeNeitherACellNorWhetherItIsRefused) {
  const std::string rows[] = {"1~Low\n",         "1~C:\\temp\n",  "1~D:\\Users\n",
                              "1~\\N\n",         "1~a\\\n",       "1~\"Heroes\"\n",
                              "1~\"Heroes!\"\n", "1~12\" disk\n", "1~\"a\"\"b\"\n",
                              "1~\"a\n2~b\"\n",  "1~'007\n"};
  for (const char separator : {',', '\t', '|'}) {
    for (const std::string& first : rows) {
      for (const std::string& second : rows) {
        const std::optional<std::string> one = ReadBelowHeader(first, separator);
        const std::optional<std::string> other = ReadBelowHeader(second, separator);
        EXPECT_EQ(ReadBelowHeader(first + second, separator),
                  one && other ? std::optional(*one + *other) : std::nullopt);
      }
    }
  }
}

TEST(FileReader, SetsBadRowsAsideButNeverHidesMissingOnes) {
  golden::RunFile("src/cli/transfer/testdata/bad_rows.golden", Read);
}

template <typename Unit>
std::string Encoded(std::basic_string_view<Unit> text, bool is_big_endian) {
  std::string bytes;
  for (const Unit unit : text) {
    for (std::size_t i = 0; i < sizeof unit; ++i) {
      bytes += static_cast<char>(unit >> 8 * (is_big_endian ? sizeof unit - 1 - i : i));
    }
  }
  return bytes;
}

TEST(FileReader, ReadsUtf16AndUtf32) {
  for (const bool is_big_endian : {false, true}) {
    for (const std::string& file :
         {Encoded<char16_t>(u"\ufeffid\tname\r\n1\tZoë 😀\r\n", is_big_endian),
          Encoded<char16_t>(u"\ufeff{\"id\":1,\"name\":\"Zoë 😀\"}", is_big_endian),
          Encoded<char32_t>(U"\ufeffid;name\n1;Zoë 😀\n", is_big_endian)}) {
      EXPECT_EQ(ListFile(SourceOfBytes(file, 3), kById), "1=Zoë 😀\n");
    }
  }
  const std::string file = Encoded<char16_t>(u"\ufeffid,name\n1,a\n2,b\n", false);
  EXPECT_EQ(ListFile(SourceOfBytes(file + "3"), kById),
            "error: f, line 4: the file is truncated\n");
  EXPECT_EQ(ListFile(SourceOfBytes(file + "\0\xdc\n\0"s), kById),
            "error: f, line 4: the text is not valid UTF-16LE: check --encoding\n");
}

TEST(FileReader, RefusesUtf16WithoutAMarkUntilItsEncodingIsNamed) {
  for (const bool is_big_endian : {false, true}) {
    for (const std::u16string_view rows : {u"1,ann\n", u"да,нет\n", u"{\"id\":1}\n"}) {
      InputOptions options = kById;
      options.columns = {"id", "name"};
      const std::string listing =
          ListFile(SourceOfBytes(Encoded(rows, is_big_endian)), options, true);
      EXPECT_TRUE(listing.starts_with("error: ") && listing.contains("--encoding")) << listing;
    }
    InputOptions options = kById;
    options.encoding = is_big_endian ? "utf-16be" : "utf-16le";
    EXPECT_EQ(
        ListFile(SourceOfBytes(Encoded<char16_t>(u"id,name\nда,нет\n", is_big_endian)), options),
        "да=нет\n");
  }
}

TEST(FileReader, KeepsTheLastLetterOfAnEncodingThatHoldsItBack) {
  InputOptions options = kById;
  options.encoding = "windows-1255";
  EXPECT_EQ(ListFile(SourceOfBytes("id,name\n1,\xe0\xe9\xec\xfa"), options), "1=אילת\n");
}

std::string Gzip(std::string text) {
  z_stream stream{};
  EXPECT_EQ(deflateInit2(&stream, 1, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
  std::string out(deflateBound(&stream, text.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(text.data());
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

std::string Zstd(std::string text) {
  std::string out(ZSTD_compressBound(text.size()), '\0');
  out.resize(ZSTD_compress(out.data(), out.size(), text.data(), text.size(), 1));
  return out;
}

TEST(FileReader, DecompressesAllMembersAndRejectsEveryTruncation) {
  const std::string value(300'000, 'v');
  for (const auto compress : {Gzip, Zstd}) {
    const std::string first = compress("id,name\n1," + value + "\n");
    const std::string second = compress("2,b\n");
    EXPECT_TRUE(ListFile(SourceOfBytes(first + second, 7), kById) == "1=" + value + "\n2=b\n");
    for (std::size_t length = 1; length < second.size(); ++length) {
      EXPECT_NE(ListFile(SourceOfBytes(first + second.substr(0, length)), kById)
                    .find("the file is truncated"),
                std::string::npos)
          << length;
    }
    EXPECT_TRUE(ListFile(SourceOfBytes(first + "rubbish"), kById).starts_with("error: f, line 3"));
  }
}

TEST(FileReader, ReadsALongZstdWindowWithinItsMemory) {
  // A frame with a window of 256 MiB and one raw block.
  const std::string file = "\x28\xb5\x2f\xfd\0\x90\x61\0\0"s + "id,name\n1,a\n";
  InputOptions options = kById;
  EXPECT_TRUE(ListFile(SourceOfBytes(file), options).ends_with("add --memory 2GiB\n"));
  options.memory_bytes = 256 << 20;
  EXPECT_EQ(ListFile(SourceOfBytes(file), options), "1=a\n");
}

TEST(FileReader, NamesOtherKindsOfFiles) {
  EXPECT_EQ(ListFile(SourceOfBytes("PK\x03\x04\x14")),
            "error: f: this is a zip archive or a spreadsheet (.xlsx, .ods): unpack it, or save it "
            "as CSV\n");
  EXPECT_EQ(
      ListFile(SourceOfBytes("\xfd\x37zXZ")),
      "error: f: this is compressed with xz, but a load reads only gzip and zstd: decompress it\n");
}

// The window on the text ends at every place in a row, including between CR and LF.
TEST(FileReader, CountsLinesWhereverTheWindowEnds) {
  const std::string start = "id,name\r\n0," + std::string(2 << 20, 'v') + "\r\n";
  std::string rows;
  std::string expected;
  for (int i = 1; i <= 300; ++i) {
    rows += std::to_string(i) + ",\"a\"\"\r\nb\"\r\n";
    expected += std::to_string(i) + "=a\"\r\nb\n";
  }
  // Large pieces until the header is found, and then single bytes.
  const auto source = [&](const std::string& tail) -> ByteSource {
    return [first = SourceOfBytes(start + std::string(2 << 20, ' ') + "\n"),
            then = SourceOfBytes(tail, 1)](std::span<char> out) {
      const Result<std::size_t> count = first(out);
      return *count > 0 ? count : then(out);
    };
  };
  EXPECT_TRUE(ListFile(source(rows), kById).ends_with("v\n" + expected));
  EXPECT_TRUE(ListFile(source(rows + "x\r\n"), kById).starts_with("error: f, line 604: expected"));
}

// The window on the text ends at every place in an element, and in the text between elements.
TEST(FileReader, FindsTheRowsOfAnArrayWhereverTheWindowEnds) {
  std::string rows;
  std::string expected;
  for (int i = 1; i <= 300; ++i) {
    rows += "{\"id\": " + std::to_string(i) + ",\r\n\"name\": \"]\\\\\\\"}\"}\r\n,";
    expected += std::to_string(i) + "=]\\\"}\n";
  }
  const auto source = [&](const std::string& tail) {
    return SourceOfBytes("[" + std::string(5'000, ' ') + rows + tail, 1);
  };
  InputOptions options = kById;
  options.format = FileFormat::kJsonLines;
  EXPECT_EQ(ListFile(source(R"({"id":0,"name":""}])"), options), expected + "0=\n");
  EXPECT_EQ(ListFile(source("7]"), options),
            "error: f, line 601, item 301: expected a JSON object, but found \"7\"; load such rows "
            "with --number-rows, or by position with --key 0\n");
}

TEST(FileReader, RejectsEveryTruncationOfADocument) {
  const std::string rows = R"([{"id":1,"name":"a"}, {"id":2,"name":[1]}])";
  InputOptions below = kById;
  below.array_field = "a.b";
  InputOptions columns = kById;
  columns.transposes = true;
  for (const auto& [file, options] :
       {std::pair(rows, kById),
        std::pair(R"({"1":"a","2":[1]})"s, InputOptions{.reads_members = true}),
        std::pair(R"([[1,"a"],[2,[1]]])"s, InputOptions{.key_fields = {"0"}, .value_field = "1"}),
        std::pair(R"({"a":{"b":)" + rows + R"(},"next":10})", below),
        std::pair(R"({"id":{"0":1,"1":2},"name":{"0":"a","1":[1]}})"s, columns)}) {
    EXPECT_EQ(ListFile(SourceOfBytes(file), options), "1=a\n2=[1]\n");
    for (std::size_t length = 0; length < file.size(); ++length) {
      EXPECT_TRUE(
          ListFile(SourceOfBytes(file.substr(0, length)), options, true).starts_with("error: "))
          << file.substr(0, length);
    }
  }
}

TEST(FileReader, TransposesMoreThanItsMemoryHolds) {
  std::string ids;
  std::string names;
  std::string expected;
  for (int i = 0; i < 5'000; ++i) {
    const std::string number = std::to_string(i);
    const std::string label = (i == 0 ? "\"" : ",\"") + number + "\":";
    ids += label + number;
    names.append(label).append("-").append(number);
    expected.append(number).append("=-").append(number).append("\n");
  }
  InputOptions options = kById;
  options.transposes = true;
  options.memory_bytes = 256 << 10;
  options.temp_directory = testing::TempDir();
  EXPECT_TRUE(ListFile(SourceOfBytes(R"({"id":{)" + ids + R"(},"name":{)" + names + "}}"),
                       options) == expected);
}

TEST(FileReader, ReadsALongFirstRowWithoutAHeader) {
  const std::string value(3 << 20, 'v');
  InputOptions options = kById;
  options.columns = {"id", "name"};
  EXPECT_TRUE(ListFile(SourceOfBytes("1," + value + "\n"), options) == "1=" + value + "\n");
}

TEST(FileReader, RejectsJsonThatIsNestedTooDeeply) {
  const std::string line =
      R"({"id":1,"name":)" + std::string(50'000, '[') + std::string(50'000, ']') + "}";
  EXPECT_EQ(ListFile(SourceOfBytes(line), kById),
            "error: f, line 1: the JSON is nested deeper than 200 levels\n");
  EXPECT_EQ(ListFile(SourceOfBytes(line), {.key_fields = {"id"}, .array_field = "rows"}),
            "error: f, line 1: the JSON is nested deeper than 200 levels\n");
}

}  // namespace
}  // namespace firn::transfer::file_reader_test
