// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/blob_codecs.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>

#include "base/check.h"
#include "format/blob_reference.h"
#include "sstable/blob_file.h"
#include "sstable/compression.h"
#include "sstable/table_format.h"
#include "sstable/table_sections.h"

namespace firn {
namespace {

// The database's own keys lie on both sides of the keyspaces.
std::string_view StartOfKeyspace(std::string_view key) {
  if (IsKeyspaceKey(key)) {
    return key.substr(0, kKeyspacePrefixBytes);
  }
  return key < kKeyspaceMark ? std::string_view() : kKeyspacesEnd;
}

// Verifies nothing: damage at worst causes a rewrite, which finds it.
Result<bool> IsChunkOutdated(const BlockReader& reader, const table_format::BlockExtent& extent,
                             Compression wanted) {
  if (extent.compressed()) {
    char codec = 0;
    FIRN_TRY(reader.Read(extent.end() - table_format::kTrailerBytes, {&codec, 1}));
    const auto stored = static_cast<Codec>(codec);
    return (stored == Codec::kZstdWithDictionary ? Codec::kZstd : stored) != QuickCodecOf(wanted);
  }
  if (wanted == Compression::kNone) {
    return false;
  }
  std::string raw(extent.raw_bytes, '\0');
  FIRN_TRY(reader.Read(extent.offset, raw));
  std::string packed(raw.size() * 7 / 8, '\0');  // A writer keeps no block that shrinks less.
  return Compressor().Compress(raw, packed, {wanted}).bytes > 0;
}

// Samples the compressed chunks apart from the others, so that it finds even a single one.
Result<bool> IsSpanOutdated(const TableSections& file, const ChunkSpan& span) {
  constexpr std::size_t kProbesMax = 16;
  const auto block_of = [&file](std::uint32_t ordinal) {
    return file.index.Find(ChunkKey(ordinal).view(), kSequenceMax);
  };
  const std::uint32_t end = block_of(span.end);
  for (const bool is_compressed : {true, false}) {
    std::vector<table_format::BlockExtent> extents;
    for (std::uint32_t block = block_of(span.begin); block < end; ++block) {
      if (file.index.extent(block).compressed() == is_compressed) {
        extents.push_back(file.index.extent(block));
      }
    }
    const std::size_t probes = std::min(kProbesMax, extents.size());
    for (std::size_t probe = 0; probe < probes; ++probe) {
      const std::size_t index = probe * (extents.size() - 1) / std::max<std::size_t>(1, probes - 1);
      FIRN_TRY_ASSIGN(const bool is_outdated,
                      IsChunkOutdated(file.source->reader, extents[index], span.compression));
      if (is_outdated) {
        return true;
      }
    }
  }
  return false;
}

}  // namespace

void BlobCodecs::NoteReference(const Entry& reference) {
  const std::optional<BlobReference> parsed = ParseBlobReference(reference.kind, reference.value);
  if (!parsed) {
    return;
  }
  const Compression compression = codecs_.CodecFor(reference.key, otherwise_);
  MutexLock lock(mutex_);
  ChunkSpan& span = spans_[parsed->file][std::string(StartOfKeyspace(reference.key))];
  span = {.begin = std::min(span.begin, parsed->ordinal),
          .end = std::max(span.end, parsed->ordinal + parsed->chunk_count()),
          .compression = compression};
}

Result<std::vector<ChunkSpan>> BlobCodecs::FindOutdated(const TableFile& blob_file) {
  FIRN_TRY_ASSIGN(const TableSections sections, blob_file.ReadSections());
  std::vector<ChunkSpan> outdated;
  MutexLock lock(mutex_);
  for (const auto& [keyspace, span] : spans_[blob_file.meta().name.blob]) {
    FIRN_TRY_ASSIGN(const bool is_outdated, IsSpanOutdated(sections, span));
    if (is_outdated) {
      outdated.push_back(span);
    }
  }
  return outdated;
}

}  // namespace firn
