// SPDX-License-Identifier: Apache-2.0
#include "sstable/blob_census.h"

#include <optional>
#include <utility>

#include "base/coding.h"

namespace firn {

Result<void> BlobCensus::AddReference(const Entry& entry) {
  const std::optional<BlobReference> reference = ParseBlobReference(entry.kind, entry.value);
  if (!reference) {
    return table_format::Corrupt("malformed blob reference");
  }
  File& file = files_[reference->file];
  const std::uint32_t gap = reference->ordinal - file.next_ordinal;
  const std::uint32_t chunks = reference->chunk_count();
  PutVarint(file.ordinals, std::uint64_t{gap} << 1 | (chunks > 1 ? 1 : 0));
  if (chunks > 1) {
    PutVarint(file.ordinals, chunks);
  }
  file.next_ordinal = reference->ordinal + chunks;
  file.bytes += reference->bytes;
  separated_bytes_ += reference->bytes;
  return {};
}

void BlobCensus::MoveTo(table_format::Description& description) {
  description.properties.blob_uses.clear();
  for (auto& [id, file] : files_) {
    description.properties.blob_uses.push_back({.file = id, .bytes = file.bytes});
    description.NoteBlobOrdinals(file.ordinals);
    description.blob_ordinals.push_back(std::move(file.ordinals));
  }
  files_.clear();
}

Result<void> AppendBlobOrdinals(std::string_view encoded, std::vector<std::uint32_t>& ordinals) {
  constexpr std::uint64_t kChunksMax = kStoredValueBytesMax / kBlobChunkBytes + 1;
  Decoder in(encoded);
  for (std::uint32_t next = 0; !in.done();) {
    const std::uint64_t gap = in.Varint();
    const std::uint64_t chunks = (gap & 1) != 0 ? in.Varint() : 1;
    if (!in.ok() || chunks > kChunksMax) {
      return table_format::Corrupt("malformed list of blob references");
    }
    next += static_cast<std::uint32_t>(gap >> 1);
    for (std::uint64_t i = 0; i < chunks; ++i) {
      ordinals.push_back(next++);
    }
  }
  return {};
}

}  // namespace firn
