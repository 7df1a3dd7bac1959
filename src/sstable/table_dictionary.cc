// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_dictionary.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "sstable/compression.h"

namespace firn {
namespace {

using table_format::Corrupt;
using table_format::kTrailerBytes;

constexpr std::size_t kDictionaryPieceBytes = 4096;
constexpr std::size_t kStoredPieceBytes = kDictionaryPieceBytes + kTrailerBytes;
// Above the largest phrase table.
constexpr std::size_t kDictionaryBytesMax = std::size_t{2} << 20;

// Keeps one damaged sector from touching both copies of a piece. A section that is smaller than a
// sector shares it with the footer or the properties, and is not worth the space.
std::string Pad(std::string packed) {
  const std::size_t padded = 2 * kDictionaryPieceBytes;
  if (2 * (packed.size() + kTrailerBytes) >= kDictionaryPieceBytes && packed.size() < padded) {
    packed.insert(0, padded - packed.size(), '\0');
  }
  return packed;
}

// kind:u8 codec:u8 bytes:varint content
std::string Pack(const TableDictionary& dictionary) {
  std::string compressed(dictionary.content.size(), '\0');
  const auto [codec, bytes] = Compressor().Compress(
      dictionary.content, compressed, {.compression = Compression::kZstd, .is_thorough = true});
  std::string packed{static_cast<char>(dictionary.kind), static_cast<char>(codec)};
  PutVarint(packed, dictionary.content.size());
  return packed.append(codec == Codec::kNone ? dictionary.content : compressed.substr(0, bytes));
}

Result<TableDictionary> Unpack(std::string_view packed) {
  Decoder in(packed.substr(std::min(packed.find_first_not_of('\0'), packed.size())));
  const auto kind = static_cast<DictionaryKind>(in.Little<std::uint8_t>());
  const auto codec = static_cast<Codec>(in.Little<std::uint8_t>());
  const std::uint64_t bytes = in.Varint();
  if (!in.ok() || bytes > kDictionaryBytesMax) {
    return Corrupt("malformed dictionary");
  }
  if (kind != DictionaryKind::kPhrases && kind != DictionaryKind::kZstd) {
    return Error{ErrorCode::kUnsupported, "dictionary of kind " +
                                              std::to_string(static_cast<int>(kind)) +
                                              ", this version supports 1 and 2"};
  }
  TableDictionary dictionary{.kind = kind, .content = std::string(in.rest())};
  if (codec != Codec::kNone || bytes != dictionary.content.size()) {
    dictionary.content.resize(bytes);
    FIRN_TRY(Decompress(codec, in.rest(), dictionary.content));
  }
  return dictionary;
}

// Reads a piece by itself, because an unreadable sector fails any read that includes it.
Result<void> CheckPiece(const ReadableFile* unread, std::span<char> piece,
                        table_format::Place place) {
  if (unread != nullptr) {
    FIRN_TRY(unread->Read(place.offset, piece));
  }
  const auto codec =
      table_format::CheckTrailer({piece.data(), piece.size()}, place.table_id, place.offset);
  return codec ? Result<void>() : codec.error();
}

}  // namespace

std::string EncodeDictionary(const TableDictionary& dictionary, table_format::Place place) {
  const std::string packed = Pad(Pack(dictionary));
  std::string section;
  for (int copy = 0; copy < 2; ++copy) {
    for (std::size_t at = 0; at < packed.size(); at += kDictionaryPieceBytes) {
      const std::size_t start = section.size();
      section.append(packed, at, kDictionaryPieceBytes);
      table_format::PutTrailer(section, start, Codec::kNone,
                               {place.table_id, place.offset + start});
    }
  }
  return section;
}

Result<DictionarySection> ReadDictionary(const ReadableFile& file,
                                         const table_format::Footer& footer) {
  const table_format::Extent& extent = footer.dictionary;
  if (extent.stored_bytes % 2 != 0 || extent.stored_bytes > 4 * kDictionaryBytesMax) {
    return Corrupt("dictionary has an invalid size of " + std::to_string(extent.stored_bytes));
  }
  std::string stored(extent.stored_bytes, '\0');  // A short read fails the checksums.
  const Result<std::size_t> whole = file.Read(extent.offset, stored);
  if (!whole && whole.error().code != ErrorCode::kIo) {
    return whole.error();
  }
  const std::size_t copy_bytes = stored.size() / 2;
  std::optional<Error> damage;
  std::string packed;
  for (std::size_t at = 0; at < copy_bytes; at += kStoredPieceBytes) {
    const std::size_t bytes = std::min(kStoredPieceBytes, copy_bytes - at);
    std::optional<std::size_t> intact;
    for (const std::size_t start : {at, copy_bytes + at}) {
      const Result<void> checked =
          CheckPiece(whole ? nullptr : &file, std::span(stored).subspan(start, bytes),
                     {footer.table_id, extent.offset + start});
      if (checked) {
        intact = start;
      } else {
        damage = {checked.error().code, "dictionary piece @" +
                                            std::to_string(extent.offset + start) + ": " +
                                            checked.error().context};
      }
    }
    if (!intact) {
      return Error{damage->code, damage->context + "; its other copy is damaged too"};
    }
    packed.append(stored, *intact, bytes - kTrailerBytes);
  }
  FIRN_TRY_ASSIGN(TableDictionary dictionary, Unpack(packed));
  return DictionarySection{std::move(dictionary), std::move(stored), std::move(damage)};
}

}  // namespace firn
