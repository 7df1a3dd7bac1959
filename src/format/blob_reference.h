// SPDX-License-Identifier: Apache-2.0
//
// A separated value lies in a blob file, in chunks with consecutive ordinals, and its table entry
// holds a reference (docs/internals/format/blob.md). A reference names neither a file on disk nor
// an offset, so a blob file can be rewritten without touching a table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/strong_id.h"
#include "format/entry.h"
#include "format/expiry.h"

namespace firn {

// Part of the format. Large enough to compress well, and small enough to stay in a CPU cache.
inline constexpr std::size_t kBlobChunkBytes = std::size_t{256} << 10;

struct BlobReference {
  BlobFileId file;
  std::uint32_t ordinal = 0;  // The first chunk.
  std::uint32_t bytes = 0;    // The uncompressed value, including any expiry time.

  std::uint32_t chunk_count() const {
    return static_cast<std::uint32_t>((bytes + kBlobChunkBytes - 1) / kBlobChunkBytes);
  }
};

inline void PutBlobReference(std::string& out, const BlobReference& reference) {
  PutVarint(out, reference.file.value);
  PutVarint(out, reference.ordinal);
  PutVarint(out, reference.bytes);
}

// Takes the value of an entry for which IsBlobReference holds. Returns nullopt if it is malformed.
inline std::optional<BlobReference> ParseBlobReference(Kind kind, std::string_view value) {
  const std::size_t expiry_bytes = HasExpiry(kind) ? kExpiryBytes : 0;
  Decoder in(value);
  in.Bytes(expiry_bytes);
  const std::uint64_t file = in.Varint();
  const std::uint64_t ordinal = in.Varint();
  const std::uint64_t bytes = in.Varint();
  if (!in.ok() || !in.done() || file == 0 || ordinal > INT32_MAX || bytes <= expiry_bytes ||
      bytes > kStoredValueBytesMax) {
    return std::nullopt;
  }
  return BlobReference{.file = {file},
                       .ordinal = static_cast<std::uint32_t>(ordinal),
                       .bytes = static_cast<std::uint32_t>(bytes)};
}

// The size of the value that the entry refers to, or 0 if it is no reference.
inline std::uint64_t SeparatedBytes(const Entry& entry) {
  if (!IsBlobReference(entry.kind)) [[likely]] {
    return 0;
  }
  return ParseBlobReference(entry.kind, entry.value).value_or(BlobReference{}).bytes;
}

// The kind that a separated value had before, and has again once it is loaded.
constexpr Kind LoadedKind(Kind kind) { return HasExpiry(kind) ? Kind::kPutWithExpiry : Kind::kPut; }

}  // namespace firn
