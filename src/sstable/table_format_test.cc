// SPDX-License-Identifier: Apache-2.0
//
// Runs the worked examples in docs/internals/format/table.md, dense.md and packed.md, and prints
// annotated dumps.
#include "sstable/table_format.h"

#include <gtest/gtest.h>

#include <charconv>
#include <cstdio>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "golden/golden.h"
#include "sstable/block.h"
#include "sstable/dense_page.h"
#include "sstable/packed_page.h"
#include "sstable/table_dictionary.h"
#include "sstable/table_index.h"
#include "sstable/table_testing.h"
#include "sstable/token_list_encoder.h"

namespace firn::table_format_test {
namespace {

namespace layout = block_format;
using namespace table_testing;

// Prints a file field by field.
class Dump {
 public:
  explicit Dump(const std::string& file) : file_(file) {}

  void Field(std::size_t bytes, const std::string& meaning) {
    for (std::size_t done = 0; done < bytes; done += 16) {
      char text[16];
      std::snprintf(text, sizeof text, "%04zx ", at_ + done);
      std::string line = text;
      for (std::size_t i = done; i < std::min(bytes, done + 16); ++i) {
        std::snprintf(text, sizeof text, " %02x", static_cast<unsigned char>(file_[at_ + i]));
        line += text;
      }
      if (done == 0) {
        line.resize(std::max<std::size_t>(line.size(), 31), ' ');
        line += "  " + meaning;
      }
      out_ += line + "\n";
    }
    at_ += bytes;
  }
  void Title(const std::string& title) { out_ += title + "\n"; }
  // The examples are so small that each varint has one byte.
  void String(const std::string& meaning) { Field(1 + NextByte(), meaning); }
  std::size_t NextByte() const { return At<std::uint8_t>(at_); }
  void Header() {
    Field(4, "widths of heads, stamps, tail ends, value ends");
    Field(8, "entries, prefix bytes");
    Field(8, "bytes of each tail, of each value");
    Field(4, "flags, kind of all, kind bits of stamps, 0");
    Field(16, "smallest and largest sequence");
  }
  void Block(std::size_t content_bytes);
  void Trailer() {
    Field(1, "codec: none");
    Field(8, "checksum");
  }
  template <typename Integer>
  Integer At(std::size_t offset) const {
    return LoadLittle<Integer>(file_.data() + offset);
  }
  std::size_t at() const { return at_; }
  const std::string& out() const { return out_; }

 private:
  const std::string& file_;
  std::size_t at_ = 0;
  std::string out_;
};

void Dump::Block(std::size_t content_bytes) {
  const std::size_t start = at_;
  auto byte = [&](std::size_t at) { return At<std::uint8_t>(start + at); };
  const std::size_t heads = byte(layout::kHeadWidthAt);
  const std::size_t stamps = byte(layout::kStampWidthAt);
  const std::size_t tail_ends = byte(layout::kTailEndWidthAt);
  const std::size_t value_ends = byte(layout::kValueEndWidthAt);
  const std::size_t n = At<std::uint32_t>(start + layout::kCountAt);
  const std::size_t prefix = At<std::uint32_t>(start + layout::kPrefixBytesAt);
  Header();
  Field(n * heads, "heads");
  if ((file_[start + layout::kFlagsAt] & layout::kShortHeads) != 0) {
    Field(n, "key bytes in each head");
  }
  Field(n * stamps, "stamps");
  const std::size_t tails_at = at_;
  Field(tail_ends == 0 ? 0 : (n + 1) * tail_ends, "tail ends");
  const std::size_t tails = tail_ends == 2   ? At<std::uint16_t>(tails_at + 2 * n)
                            : tail_ends == 4 ? At<std::uint32_t>(tails_at + 4 * n)
                                             : n * At<std::uint32_t>(start + layout::kTailStrideAt);
  Field(value_ends == 0 ? 0 : (n + 1) * value_ends, "value ends");
  Field(prefix, "prefix");
  Field(tails, "tails");
  Field(start + content_bytes - at_, "values");
}

OwnedEntry ParseEntry(const std::string& line) {
  std::istringstream words(line);
  OwnedEntry entry;
  std::string kind;
  char hash = 0;
  words >> entry.key >> hash >> entry.sequence >> kind >> entry.value;
  EXPECT_EQ(hash, '#') << line;
  entry.kind = kind == "delete" ? Kind::kDelete : Kind::kPut;
  return entry;
}

std::string DumpTable(const golden::Command& command) {
  Making making;
  const std::string id = command.Get("id");
  std::from_chars(id.data(), id.data() + id.size(), making.table_id, 16);
  Entries entries;
  for (const std::string& line : command.input) {
    entries.push_back(ParseEntry(line));
  }
  MemoryFileSystem files;
  const TableProperties about = WriteTable(files, entries, making);
  EXPECT_EQ(about.block_count, 1u) << "the example has one block";
  const std::string file = ReadFile(files, making.path);
  const std::size_t footer_at = file.size() - table_format::kFooterBytes;
  const auto footer =
      table_format::ParseFooter(std::string_view(file).substr(footer_at), footer_at).value();
  const auto properties_at = static_cast<std::size_t>(footer.properties.offset);
  const auto description =
      table_format::ParseDescription(
          std::string_view(file).substr(properties_at,
                                        footer_at - properties_at - table_format::kTrailerBytes))
          .value();

  Dump dump(file);
  dump.Title("block");
  dump.Block(description.filter.offset - table_format::kTrailerBytes);
  dump.Trailer();
  dump.Title("filter");
  dump.Field(description.filter.stored_bytes - table_format::kTrailerBytes, "one line");
  dump.Trailer();
  dump.Title("index");
  dump.Block(description.index.stored_bytes - table_format::kTrailerBytes);
  dump.Trailer();
  dump.Title("properties");
  while (dump.at() < footer_at - table_format::kTrailerBytes) {
    std::size_t bytes = 0;
    std::string tags = "tags";
    while (bytes < 10 && dump.at() + bytes < footer_at - table_format::kTrailerBytes) {
      tags += " " + std::to_string(dump.At<std::uint8_t>(dump.at() + bytes));
      bytes += 2 + std::size_t{dump.At<std::uint8_t>(dump.at() + bytes + 1)};
    }
    dump.Field(bytes, tags);
  }
  dump.Trailer();
  dump.Title("footer");
  dump.Field(8, "table id");
  dump.Field(8, "properties offset");
  dump.Field(8, "properties bytes, trailer included");
  dump.Field(4, "features");
  dump.Field(4, "format version");
  dump.Field(8, "checksum");
  dump.Field(8, "magic: frntable");
  EXPECT_EQ(dump.at(), file.size());
  return dump.out();
}

TEST(TableFormat, MatchesTheSpecification) {
  golden::RunFile("docs/internals/format/table.md", [](const golden::Command& command) {
    EXPECT_EQ(command.name, "table") << command.place;
    return DumpTable(command);
  });
}

void DumpCodes(Dump& dump, std::size_t end, const PhraseTable& phrases) {
  for (std::size_t position = 0; dump.at() < end; ++position) {
    const std::uint32_t code = dump.At<PhraseCode>(dump.at());
    const std::uint32_t run = code - 0xC000;
    dump.Field(2, "code " + std::to_string(position) + ": " +
                      (code < 0xC000 ? "\"" + std::string(phrases.TextOf(code)) + "\""
                                     : "run of " + std::to_string(run % 8 + 2) + " at distance " +
                                           std::to_string(run / 8 + 1)));
  }
}

// The input has a line "phrase TEXT" for each phrase, and then the entries.
std::string DumpPage(const golden::Command& command) {
  std::vector<std::string> texts;
  BlockBuilder builder;
  for (const std::string& line : command.input) {
    line.starts_with("phrase ") ? texts.push_back(line.substr(7))
                                : builder.Add(ParseEntry(line).view());
  }
  const std::size_t count = builder.count();
  std::string block;
  builder.Finish(block);
  const std::size_t raw_bytes = block.size();
  block.append(layout::kSlackBytes, '\0');
  const auto parser = ParserOf(ListOf(texts, std::stoull(command.Get("phrases_id"))));
  std::string file(1000, '\0');
  const std::size_t page_bytes = PageEncoder().Encode({block.data(), raw_bytes}, *parser, file);
  const std::size_t key_bytes =
      ParseDensePage({file.data(), page_bytes}, raw_bytes).value().keys().size();
  PhraseSet used;
  NoteUsedPhrases({file.data(), page_bytes}, used);
  const PhraseList list = parser->table().Only(used);
  const std::uint64_t table_id = std::stoull(command.Get("id"), nullptr, 16);
  file.resize(page_bytes);
  table_format::PutTrailer(file, 0, Codec::kDensePage, {table_id, 0});
  const std::string section =
      EncodeDictionary({DictionaryKind::kPhrases, list.Encode()}, {table_id, file.size()});
  file += section;

  Dump dump(file);
  dump.Title("page");
  dump.Block(key_bytes);
  dump.Field(2 * count, "code ends");
  DumpCodes(dump, page_bytes, parser->table());
  dump.Field(1, "codec: dense page");
  dump.Field(8, "checksum");
  dump.Title("dictionary");
  dump.Field(3, "kind, codec, bytes");
  dump.Field(8, "phrase table id");
  dump.Field(1 + list.lengths.size(), "count, lengths");
  dump.Field(list.texts.size(), "texts");
  dump.Trailer();
  dump.Field(section.size() / 2 - table_format::kTrailerBytes, "second copy");
  dump.Trailer();
  EXPECT_EQ(dump.at(), file.size());
  return dump.out();
}

TEST(TableFormat, DensePagesMatchTheSpecification) {
  golden::RunFile("docs/internals/format/dense.md", [](const golden::Command& command) {
    EXPECT_EQ(command.name, "page") << command.place;
    return DumpPage(command);
  });
}

// Describes the bit fields of `word`, which are given from the lowest bit with their widths.
std::string DescribeBits(std::uint32_t word,
                         const std::vector<std::pair<const char*, int>>& fields) {
  std::string text;
  for (const auto& [name, bits] : fields) {
    text.append(text.empty() ? "" : ", ")
        .append(name)
        .append(" ")
        .append(std::to_string(word % (1U << bits)));
    word >>= bits;
  }
  return text;
}

void DumpColumnList(Dump& dump, std::size_t end) {
  dump.Field(2, "column list, length_min");
  dump.String("constants");
  const std::size_t fields = dump.NextByte();
  dump.Field(1, "field_count");
  for (std::size_t i = 0; i < fields; ++i) {
    dump.Field(4, DescribeBits(dump.At<std::uint32_t>(dump.at()),
                               {{"begin", 8}, {"end", 8}, {"extra_bits", 3}, {"alphabet", 13}}));
  }
  dump.String("alphabets");
  dump.Field(end - dump.at(), "rows");
}

std::string DumpPackedPage(const golden::Command& command) {
  BlockBuilder builder;
  for (const std::string& line : command.input) {
    builder.Add(ParseEntry(line).view());
  }
  std::string block;
  builder.Finish(block);
  std::string page(1000, '\0');
  page.resize(EncodePackedPage(Block::Parse(WithSlack(block).view()).value(), page));
  Dump dump(page);
  dump.Header();
  dump.Field(command.input.size() * dump.At<std::uint8_t>(layout::kStampWidthAt), "stamps");
  dump.Field(dump.At<std::uint32_t>(layout::kPrefixBytesAt), "prefix");
  const std::size_t key_bytes = dump.NextByte();
  dump.Field(1, "keys_bytes");
  dump.Title("keys");
  DumpColumnList(dump, dump.at() + key_bytes);
  dump.Title("values");
  DumpColumnList(dump, page.size());
  return dump.out();
}

std::string DumpTokenList(const golden::Command& command) {
  const std::vector<std::string_view> strings(command.input.begin(), command.input.end());
  std::string list = "\2";
  EXPECT_TRUE(EncodeTokenList(strings, list));
  Dump dump(list);
  dump.Field(4, "token list, group_shift, group_bytes_max");
  dump.String("base");
  dump.String("texts");
  const std::size_t tokens = dump.NextByte();
  dump.Field(2, "token_count");
  for (std::size_t i = 0; i < tokens; ++i) {
    dump.Field(3, "token " + std::to_string(i) + ": " +
                      DescribeBits(dump.At<std::uint32_t>(dump.at()),
                                   {{"length", 8}, {"source", 2}, {"ends", 1}, {"offset", 13}}));
  }
  dump.Field(64, "slots");
  dump.Field(2 * (((strings.size() - 1) >> list[1]) + 1), "group_offsets");
  dump.Field(list.size() - dump.at(), "codes");
  return dump.out();
}

TEST(TableFormat, PackedPagesMatchTheSpecification) {
  golden::RunFile("docs/internals/format/packed.md", [](const golden::Command& command) {
    return command.name == "page" ? DumpPackedPage(command) : DumpTokenList(command);
  });
}

}  // namespace
}  // namespace firn::table_format_test
