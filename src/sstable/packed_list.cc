// SPDX-License-Identifier: Apache-2.0
#include "sstable/packed_list.h"

#include <lz4.h>

#include <optional>

#include "base/key_head.h"
#include "sstable/token_list_encoder.h"

namespace firn {
namespace {

// The first byte of a list. Never change these values.
constexpr char kColumnListMark = 1;
constexpr char kTokenListMark = 2;

// Tokens take about three quarters of what LZ4 does, and ten times as long to find.
bool MayTokensBeat(std::size_t bytes, std::span<const std::string_view> strings) {
  const char* const begin = strings.front().data();
  const auto size = static_cast<int>(strings.back().data() + strings.back().size() - begin);
  std::string out(bytes + bytes / 3, '\0');
  return bytes > strings.size() / 4 &&
         LZ4_compress_default(begin, out.data(), size, static_cast<int>(out.size())) > 0;
}

}  // namespace

std::string EncodePackedList(std::span<const std::string_view> strings) {
  std::string columns(1, kColumnListMark);
  std::string tokens(1, kTokenListMark);
  if (!EncodeColumnList(strings, columns)) {
    return EncodeTokenList(strings, tokens) ? tokens : std::string();
  }
  // Columns are quicker to read, so tokens must be clearly smaller.
  const bool prefers_tokens = MayTokensBeat(columns.size(), strings) &&
                              EncodeTokenList(strings, tokens) &&
                              tokens.size() < columns.size() - columns.size() / 8;
  return prefers_tokens ? tokens : columns;
}

void PackedListReader::Open(std::string_view list, std::uint32_t count) {
  if (list.starts_with(kColumnListMark) && columns_.Open(list.substr(1), count)) {
    kind_ = Kind::kColumns;
  } else if (list.starts_with(kTokenListMark) && tokens_.Open(list.substr(1), count)) {
    kind_ = Kind::kTokens;
  } else {
    kind_ = Kind::kMalformed;
  }
}

std::string_view PackedListReader::At(std::uint32_t i) {
  if (kind_ == Kind::kColumns) {
    return columns_.At(i);
  }
  if (kind_ == Kind::kTokens) {
    if (const std::optional<std::string_view> string = tokens_.At(i)) [[likely]] {
      return *string;
    }
  }
  kind_ = Kind::kMalformed;
  return "";
}

int PackedListReader::Compare(std::uint32_t i, std::string_view other) {
  if (kind_ == Kind::kColumns && other.size() > 2 * kHeadBytes) {  // A hash differs early.
    if (const int order = columns_.At(i, kHeadBytes).compare(other.substr(0, kHeadBytes))) {
      return order;
    }
  }
  if (kind_ == Kind::kTokens) {
    if (const std::optional<std::string_view> string = tokens_.ForComparison(i, other)) [[likely]] {
      return string->compare(other);
    }
  }
  return At(i).compare(other);
}

}  // namespace firn
