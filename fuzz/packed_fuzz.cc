// SPDX-License-Identifier: Apache-2.0
//
// Packed pages that passed their checksums, and the encoders (docs/internals/format/packed.md). The
// first byte selects what the rest is. Buffers have their exact sizes, so that the sanitizer sees
// an overrun.
#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "sstable/block_builder.h"
#include "sstable/packed_page.h"
#include "sstable/token_list_encoder.h"

namespace packed_input {
namespace {

using firn::block_format::kSlackBytes;

std::vector<char> WithSlack(std::string_view bytes) {
  std::vector<char> room(bytes.size() + kSlackBytes, '\xff');
  std::ranges::copy(bytes, room.begin());
  return room;
}

// Reads some entries in place. They must match `block`, if the page expands to a valid one.
void CheckReads(std::string_view page, const firn::Block& stamps,
                const firn::Result<firn::Block>& block) {
  firn::PackedPageReader reader;
  reader.Open(page, stamps);
  for (std::uint32_t i = 0; i < stamps.count(); i += 1 + stamps.count() / 8) {
    std::string key = std::string(stamps.prefix()).append(reader.Suffix(i));
    const std::string value(reader.Value(i));
    const firn::SequenceNumber as_of = stamps.sequence(i);
    FIRN_CHECK(!block || (block->CompareKey(i, key) == 0 && block->value(i) == value &&
                          block->sequence(i) == as_of && block->kind(i) == stamps.kind(i)),
               i);
    key.resize(key.size() + i % 2);
    const std::uint32_t lower = reader.LowerBound(key, as_of);
    const std::uint32_t upper = reader.UpperBound(key);
    const std::uint32_t found = reader.Find(key, as_of);
    FIRN_CHECK(std::max({lower, upper, found}) <= stamps.count(), i);
    FIRN_CHECK(!block || (reader.ok() && lower == block->LowerBound(key, as_of) &&
                          upper == block->UpperBound(key) && found == block->Find(key, as_of)),
               i);
  }
}

// Returns the block, or an empty string if the page is rejected.
std::string CheckPage(std::string_view bytes, std::size_t raw_bytes) {
  const std::vector<char> room = WithSlack(bytes);
  const std::string_view page(room.data(), bytes.size());
  std::vector<char> raw(raw_bytes);
  const firn::Result<void> expanded = firn::ExpandPackedPage(page, raw);
  raw = WithSlack({raw.data(), raw_bytes});
  const firn::Result<firn::Block> block =
      expanded ? firn::Block::Parse({raw.data(), raw_bytes}) : expanded.error();
  FIRN_CHECK(block || block.error().code == firn::ErrorCode::kCorruption);
  if (const firn::Result<firn::Block> stamps = firn::Block::ParseStamps(page)) {
    CheckReads(page, *stamps, block);
  }
  return {raw.data(), block ? raw_bytes : 0};
}

void CheckList(std::string_view list, const std::vector<std::string_view>& strings) {
  const std::vector<char> room = WithSlack(list);
  const auto count = static_cast<std::uint32_t>(strings.size());
  firn::PackedListReader reader;
  reader.Open({room.data(), list.size()}, count);
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::string_view other = strings[i / 2];
    FIRN_CHECK((reader.Compare(i, other) <=> 0) == (strings[i] <=> other), i);
    FIRN_CHECK(reader.At(i) == strings[i] && reader.ok(), i);
  }
}

// The lines are the values, and also the keys once they are sorted.
void CheckRoundTrip(std::string_view text, unsigned sequence_shift) {
  std::vector<std::string_view> lines;
  for (std::size_t begin = 0, end = 0; begin <= text.size(); begin = end + 1) {
    end = std::min(text.find('\n', begin), text.size());
    lines.push_back(text.substr(begin, end - begin));
  }
  if (std::string list = "\1"; firn::EncodeColumnList(lines, list)) {
    CheckList(list, lines);
  }
  if (std::string list = "\2"; firn::EncodeTokenList(lines, list)) {
    CheckList(list, lines);
  }
  std::vector<std::string_view> keys = lines;
  std::ranges::sort(keys);
  firn::BlockBuilder builder;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const firn::Kind kind = lines[i].empty() ? firn::Kind::kDelete : firn::Kind::kPut;
    builder.Add({keys[i], {(lines.size() - i) << sequence_shift}, kind, lines[i]});
  }
  std::string block;
  builder.Finish(block);
  std::vector<char> page(2 * block.size());
  const std::size_t bytes = firn::EncodePackedPage(
      firn::Block::Parse({WithSlack(block).data(), block.size()}).value(), page);
  FIRN_CHECK(bytes == 0 || CheckPage({page.data(), bytes}, block.size()) == block);
}

}  // namespace
}  // namespace packed_input

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  firn::Decoder in({reinterpret_cast<const char*>(data), size});
  if (const unsigned mode = in.Little<std::uint8_t>(); mode % 2 == 1) {
    packed_input::CheckRoundTrip(in.rest().substr(0, UINT16_MAX), mode / 2 % 40);
  } else {
    const std::size_t raw_bytes = in.Little<std::uint16_t>();
    packed_input::CheckPage(in.rest(), raw_bytes);
  }
  return 0;
}
