// SPDX-License-Identifier: Apache-2.0
#include "sstable/packed_page.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/key_head.h"

namespace firn {
namespace {

constexpr std::size_t kPackedBlockBytesMax = UINT16_MAX;

Error BadPackedPage(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("invalid packed page: ").append(what)};
}

// Appends the block's header, stamps and prefix. The stamps may have any width.
void AppendStamps(const Block& block, std::string& page) {
  std::uint64_t all_bits = 0;
  for (std::uint32_t i = 0; i < block.count(); ++i) {
    all_bits |= block.Stamp(i);
  }
  page.append(block.keys().substr(0, block_format::kHeaderBytes));
  const auto width = static_cast<std::size_t>(std::bit_width(all_bits) + 7) / 8;
  page[block_format::kStampWidthAt] = static_cast<char>(width);
  for (std::uint32_t i = 0; i < block.count() && width > 0; ++i) {
    PutLittle(page, block.Stamp(i));
    page.resize(page.size() - sizeof(std::uint64_t) + width);
  }
  page.append(block.prefix());
}

// Rebuilds a block in the layout that its header names.
class PackedPageExpander {
 public:
  PackedPageExpander(std::string_view page, const Block& stamps, std::span<char> raw)
      : page_(page), stamps_(stamps), room_(raw) {
    reader_.Open(page, stamps);
  }

  Result<void> Expand() {
    namespace format = block_format;
    const std::size_t count = stamps_.count();
    const unsigned packed_width = HeaderByte(format::kStampWidthAt);
    char* const header = Take(format::kHeaderBytes);
    const Column heads = TakeColumn(count, HeaderByte(format::kHeadWidthAt));
    const Column head_lengths =
        TakeColumn(count, (HeaderByte(format::kFlagsAt) & format::kShortHeads) != 0 ? 1 : 0);
    const Column stamps = TakeColumn(count, packed_width == 0 ? 0 : std::bit_ceil(packed_width));
    const Column tail_ends = TakeColumn(count + 1, HeaderByte(format::kTailEndWidthAt));
    const Column value_ends = TakeColumn(count + 1, HeaderByte(format::kValueEndWidthAt));
    Append(stamps_.prefix());
    if (is_consistent_) {
      page_.copy(header, format::kHeaderBytes);
      header[format::kStampWidthAt] = static_cast<char>(stamps.width);
      AppendStrings(tail_ends, format::kTailStrideAt, [&](std::uint32_t i) {
        const std::string_view suffix = reader_.Suffix(i);
        const std::size_t length = std::min<std::size_t>(suffix.size(), heads.width);
        is_consistent_ &= length == heads.width || head_lengths.width > 0;
        heads.Store(i, KeyHead(suffix) >> (64 - 8 * heads.width) % 64);
        head_lengths.Store(i, length);
        stamps.Store(i, stamps_.Stamp(i));
        return suffix.substr(length);
      });
      AppendStrings(value_ends, format::kValueStrideAt,
                    [this](std::uint32_t i) { return reader_.Value(i); });
    }
    FIRN_TRY(reader_.status());
    if (!is_consistent_ || !room_.empty()) {
      return BadPackedPage("sizes do not match the header and the index");
    }
    return {};
  }

 private:
  struct Column {
    char* bytes;
    unsigned width;

    void Store(std::size_t i, std::uint64_t value) const {
      switch (width) {
        case 1: StoreLittle(bytes + i, static_cast<std::uint8_t>(value)); break;
        case 2: StoreLittle(bytes + 2 * i, static_cast<std::uint16_t>(value)); break;
        case 4: StoreLittle(bytes + 4 * i, static_cast<std::uint32_t>(value)); break;
        case 8: StoreLittle(bytes + 8 * i, value); break;
        default: break;
      }
    }
  };

  unsigned HeaderByte(std::size_t at) const { return static_cast<std::uint8_t>(page_[at]); }
  // The result may be written only if is_consistent_ is still true.
  char* Take(std::size_t bytes) {
    char* const taken = room_.data();
    is_consistent_ &= bytes <= room_.size();
    room_ = room_.subspan(std::min(bytes, room_.size()));
    return taken;
  }
  Column TakeColumn(std::size_t count, unsigned width) { return {Take(count * width), width}; }
  void Append(std::string_view bytes) {
    if (char* const out = Take(bytes.size()); is_consistent_) {
      bytes.copy(out, bytes.size());
    }
  }

  template <typename Function>
  void AppendStrings(Column ends, std::size_t stride_at, Function string_at) {
    const auto stride = LoadLittle<std::uint32_t>(page_.data() + stride_at);
    const std::size_t room = room_.size();
    ends.Store(0, 0);
    for (std::uint32_t i = 0; i < stamps_.count() && is_consistent_; ++i) {
      const std::string_view string = string_at(i);
      is_consistent_ &= ends.width > 0 || string.size() == stride;
      Append(string);
      ends.Store(i + 1, room - room_.size());
    }
  }

  const std::string_view page_;
  const Block& stamps_;
  std::span<char> room_;
  PackedPageReader reader_;
  bool is_consistent_ = true;
};

}  // namespace

bool HasSmallRecords(const Block& block) {
  return AreSmallRecords(block.count(), block.keys().size(), block.ValueOffset(block.count()));
}

bool AreSmallRecords(std::uint64_t count, std::uint64_t key_bytes, std::uint64_t value_bytes) {
  constexpr std::size_t kMeanValueBytesMax = 128;
  constexpr std::size_t kValueBytesPerKeyByteMax = 6;
  return count > 1 && (value_bytes <= kMeanValueBytesMax * count ||
                       value_bytes <= kValueBytesPerKeyByteMax * key_bytes);
}

std::size_t EncodePackedPage(const Block& block, std::span<char> out) {
  if (block.keys().size() + block.ValueOffset(block.count()) > kPackedBlockBytesMax) {
    return 0;
  }
  std::string suffixes(block.keys().size() + kHeadBytes, '\0');
  std::vector<std::string_view> keys(block.count());
  std::vector<std::string_view> values(block.count());
  char* end = suffixes.data();
  for (std::uint32_t i = 0; i < block.count(); ++i) {
    char* const begin = end;
    end = block.StoreSuffix(i, begin);
    keys[i] = {begin, end};
    values[i] = block.value(i);
  }
  const std::string key_list = EncodePackedList(keys);
  const std::string value_list = EncodePackedList(values);
  std::string page;
  AppendStamps(block, page);
  PutString(page, key_list);
  page.append(value_list);
  const bool fits = !key_list.empty() && !value_list.empty() && page.size() <= out.size();
  return fits ? page.copy(out.data(), page.size()) : 0;
}

Result<void> ExpandPackedPage(std::string_view page, std::span<char> raw) {
  FIRN_TRY_ASSIGN(const Block stamps, Block::ParseStamps(page));
  if (raw.size() > kPackedBlockBytesMax) {
    return BadPackedPage("its block is too large");
  }
  return PackedPageExpander(page, stamps, raw).Expand();
}

void PackedPageReader::Open(std::string_view page, const Block& stamps) {
  stamps_ = &stamps;
  Decoder in(page.substr(stamps.keys().size()));
  keys_.Open(in.String(), stamps.count());
  values_.Open(in.rest(), stamps.count());
}

Result<void> PackedPageReader::status() const {
  if (ok()) {
    return {};
  }
  return BadPackedPage(keys_.ok() ? "malformed values" : "malformed keys");
}

// Returns the first entry that has a greater key, or is a version of `key` that is not skipped.
// The binary search visits only the first entry of each group.
template <typename Predicate>
std::uint32_t PackedPageReader::Search(std::string_view key, Predicate skips_version) {
  const std::uint32_t count = stamps_->count();
  const std::string_view prefix = stamps_->prefix();
  if (const int order = key.substr(0, prefix.size()).compare(prefix); order != 0) {
    return order < 0 ? 0 : count;
  }
  const auto skips = [&, suffix = key.substr(prefix.size())](std::uint32_t i) {
    const int order = keys_.Compare(i, suffix);
    return order < 0 || (order == 0 && skips_version(i));
  };
  const unsigned shift = keys_.group_shift();
  std::uint32_t group = 0;
  for (std::uint32_t end = ((count - 1) >> shift) + 1; group < end;) {
    if (const std::uint32_t middle = (group + end) / 2; skips(middle << shift)) {
      group = middle + 1;
    } else {
      end = middle;
    }
  }
  std::uint32_t i = group == 0 ? 0 : ((group - 1) << shift) + 1;
  while (i < std::min(group << shift, count) && skips(i)) {
    ++i;
  }
  return i;
}

std::uint32_t PackedPageReader::LowerBound(std::string_view key, SequenceNumber as_of) {
  return Search(key, [&](std::uint32_t i) { return stamps_->sequence(i) > as_of; });
}

std::uint32_t PackedPageReader::UpperBound(std::string_view key) {
  return Search(key, [](std::uint32_t /*i*/) { return true; });
}

std::uint32_t PackedPageReader::Find(std::string_view key, SequenceNumber as_of) {
  // A search compares the entry that it returns, and does so last of all that it does not skip.
  std::uint32_t found = stamps_->count();
  Search(key, [&](std::uint32_t i) {
    const bool is_visible = stamps_->sequence(i) <= as_of;
    found = is_visible ? i : found;
    return !is_visible;
  });
  return found;
}

}  // namespace firn
