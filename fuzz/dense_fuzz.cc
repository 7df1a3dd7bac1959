// SPDX-License-Identifier: Apache-2.0
//
// Dense pages and dictionaries that passed their checksums (docs/internals/format/dense.md). The
// first byte selects what the rest is. Buffers have their exact sizes, so that the sanitizer sees
// an overrun.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "env/testing/memory_file_system.h"
#include "sstable/block_builder.h"
#include "sstable/dense_page.h"
#include "sstable/table_dictionary.h"

namespace dense_input {
namespace {

std::vector<char> WithSlack(std::string_view bytes, std::size_t slack) {
  std::vector<char> room(bytes.size() + slack, '\xff');
  std::ranges::copy(bytes, room.begin());
  return room;
}

struct Text {
  std::string bytes;
  bool has_void_code = false;  // A reader may reject a code without text, or skip it.
};

// Decodes value i as the specification says. Returns nothing if a run is out of bounds.
std::optional<Text> DecodePlainly(const firn::Block& page, std::uint32_t i,
                                  const firn::PhraseTable& table) {
  const char* const ends = page.keys().data() + page.keys().size();
  const auto number = [ends](std::size_t at) -> std::uint32_t {
    return firn::LoadLittle<std::uint16_t>(ends + 2 * at);
  };
  Text text;
  for (std::uint32_t at = i == 0 ? 0 : number(i - 1); at < number(i); ++at) {
    const std::uint32_t code = number(page.count() + at);
    const bool is_run = code >= 49'152;
    const std::uint32_t length = is_run ? (code - 49'152) % 8 + 2 : 1;
    const std::uint32_t distance = is_run ? (code - 49'152) / 8 + 1 : 0;
    if (is_run && (distance > at || distance < length)) {
      return std::nullopt;
    }
    for (std::uint32_t from = at - distance; from < at - distance + length; ++from) {
      const std::uint32_t phrase = number(page.count() + from);
      const std::string_view part = phrase < table.code_count() ? table.TextOf(phrase) : "";
      text.bytes += part;
      text.has_void_code |= part.empty();
    }
  }
  return text;
}

// Returns the block, or nothing if the page is rejected.
std::optional<std::string> CheckPage(std::string_view bytes, const firn::PhraseTable& table) {
  const std::vector<char> room = WithSlack(bytes, firn::kPageSlackBytes);
  const std::string_view stored(room.data(), bytes.size());
  const firn::Result<firn::Block> keys = firn::Block::ParseKeys(stored);
  const std::size_t raw_bytes = keys ? keys->keys().size() + keys->ValueOffset(keys->count()) : 0;
  const firn::Result<firn::Block> page = firn::ParseDensePage(stored, raw_bytes);
  if (!page) {
    return std::nullopt;
  }
  std::string block(page->keys());
  bool is_intact = true;
  for (std::uint32_t i = 0; i < page->count(); ++i) {
    std::vector<char> value(page->ValueBytes(i));
    const bool is_decoded = firn::DecodeValue(*page, i, table, value).has_value();
    const std::optional<Text> text = DecodePlainly(*page, i, table);
    FIRN_CHECK(is_decoded ? text && std::ranges::equal(text->bytes, value)
                          : !text || text->has_void_code || text->bytes.size() != value.size(),
               i);
    std::vector<char> start(firn::BytesToDecode(*page, i, true));
    const bool has_start = firn::DecodeValue(*page, i, table, start).has_value();
    FIRN_CHECK(!is_decoded || (has_start ? std::equal(start.begin(), start.end(), value.begin())
                                         : text->has_void_code),
               i);
    is_intact &= is_decoded;
    block.append(value.begin(), value.end());
  }
  std::vector<char> raw(raw_bytes);
  FIRN_CHECK(firn::ExpandPage(*page, table, raw).has_value() == is_intact);
  if (!is_intact) {
    return std::nullopt;
  }
  FIRN_CHECK(std::ranges::equal(raw, block));
  FIRN_CHECK(
      firn::Block::Parse({WithSlack(block, firn::block_format::kSlackBytes).data(), raw_bytes})
          .has_value());
  return block;
}

// Each line is a value. The page must decode with only the phrases that it uses.
void CheckRoundTrip(std::string_view lines, const firn::PhraseList& phrases) {
  firn::BlockBuilder builder;
  for (std::size_t begin = 0, end = 0; begin <= lines.size(); begin = end + 1) {
    end = std::min(lines.find('\n', begin), lines.size());
    builder.Add({std::to_string(1'000'000 + begin),
                 {1},
                 firn::Kind::kPut,
                 lines.substr(begin, end - begin)});
  }
  std::string block;
  builder.Finish(block);
  const firn::PhraseParser parser(std::make_shared<const firn::PhraseTable>(phrases));
  std::vector<char> page(3 * block.size());
  const std::size_t bytes = firn::PageEncoder().Encode(
      {WithSlack(block, firn::block_format::kSlackBytes).data(), block.size()}, parser, page);
  FIRN_CHECK(bytes > 0);
  firn::PhraseSet used;
  firn::NoteUsedPhrases({page.data(), bytes}, used);
  FIRN_CHECK(CheckPage({page.data(), bytes}, firn::PhraseTable(parser.table().Only(used))) ==
             block);
}

// The input is a phrase list as a string, and then a page or values.
void CheckPhrases(std::string_view input, bool has_values) {
  firn::Decoder in(input);
  const firn::Result<firn::PhraseList> phrases = firn::PhraseList::Parse(in.String());
  if (!phrases) {
    return;
  }
  if (has_values) {
    CheckRoundTrip(in.rest().substr(0, firn::kPageValueBytesMax), *phrases);
  } else {
    CheckPage(in.rest(), firn::PhraseTable(*phrases));
  }
}

// Stores the bytes twice, in pieces with valid checksums.
std::string Seal(std::string_view packed) {
  std::string section;
  for (int copy = 0; copy < 2; ++copy) {
    for (std::size_t at = 0; at < packed.size(); at += 4096) {
      const std::size_t start = section.size();
      section.append(packed.substr(at, 4096));
      firn::table_format::PutTrailer(section, start, firn::Codec::kNone, {1, start});
    }
  }
  return section;
}

void CheckDictionary(const std::string& stored) {
  firn::MemoryFileSystem files;
  files.SetContent("/d", stored);
  const auto section =
      firn::ReadDictionary(*files.OpenReadable("/d").value(),
                           {.table_id = 1, .properties = {}, .dictionary = {0, stored.size()}});
  if (!section) {
    FIRN_CHECK(section.error().code == firn::ErrorCode::kCorruption ||
               section.error().code == firn::ErrorCode::kUnsupported);
  } else if (section->dictionary.kind == firn::DictionaryKind::kZstd) {
    static_cast<void>(firn::ZstdDictionary::ForDecoding(section->dictionary.content));
  } else if (const auto phrases = firn::PhraseList::Parse(section->dictionary.content)) {
    firn::PhraseTable table(*phrases);
    FIRN_CHECK(table.Merge(*phrases) && table.Only(~firn::PhraseSet()).texts == phrases->texts);
  }
}

}  // namespace
}  // namespace dense_input

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 4) {
    case 0: dense_input::CheckPhrases(input, false); break;
    case 1: dense_input::CheckPhrases(input, true); break;
    case 2: dense_input::CheckDictionary(dense_input::Seal(input)); break;
    default: dense_input::CheckDictionary(std::string(input)); break;
  }
  return 0;
}
