// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/blob_rewrite.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "db/compaction/transient_error.h"
#include "sstable/blob_file.h"

namespace firn {

namespace {

// kIo would be mistaken for a write failure.
template <typename T>
Result<T> WithReadErrorAsCorruption(Result<T> read) {
  if (!read && !IsTransient(read.error())) {
    return Error{ErrorCode::kCorruption, read.error().context};
  }
  return read;
}

// Returns nullopt if the chunk is copied.
std::optional<Compression> RecompressionOf(std::uint32_t ordinal, Codec codec,
                                           const BlobRewriteSetup& setup) {
  const auto span = std::ranges::upper_bound(setup.recompressed, ordinal, {}, &ChunkSpan::end);
  if (span != setup.recompressed.end() && span->begin <= ordinal) {
    return span->compression;
  }
  if (NeedsDictionary(codec) || (codec == Codec::kZstd && setup.settles_zstd)) {
    return Compression::kZstd;
  }
  return codec == Codec::kLz4 && setup.settles_lz4 ? std::optional(Compression::kDense)
                                                   : std::nullopt;
}

Result<void> WriteChunks(const TableSections& from, std::span<const std::uint32_t> ordinals,
                         TableWriter& to, const BlobRewriteSetup& setup) {
  constexpr std::uint64_t kChunkBytesBetweenPauses = std::uint64_t{1} << 20;
  ChunkReader chunks(from);
  std::uint64_t unpaused = 0;
  for (const std::uint32_t ordinal : ordinals) {
    FIRN_TRY_ASSIGN(const StoredBlock stored, chunks.Read(ordinal));
    if (const std::optional<Compression> wanted = RecompressionOf(ordinal, stored.codec, setup)) {
      FIRN_TRY_ASSIGN(const std::string_view chunk, chunks.Expand());
      FIRN_TRY(to.AddBlock(ChunkKey(ordinal).EntryFor(chunk), *wanted));
      unpaused += chunk.size();
    } else {
      FIRN_TRY(chunks.CopyTo(to));
      unpaused += stored.content.size();
    }
    if (unpaused >= kChunkBytesBetweenPauses) {
      unpaused = 0;
      FIRN_TRY(setup.pause(to.estimated_file_bytes()));
    }
  }
  return {};
}

// A file that was dense stays so, or its copy might not fit.
DenseOptions DenseOptionsFor(const TableMeta& old, const BlobRewriteSetup& setup) {
  const DenseProperties& before = old.properties.dense;
  const bool settles = setup.settles_lz4 || setup.settles_zstd;
  DenseOptions dense = setup.output.dense;
  if (settles || before != DenseProperties{}) {
    dense.has_time = [] { return true; };
  }
  if (!setup.stays_dense) {
    return dense;
  }
  dense.is_settled = settles || before.is_settled;
  dense.saved_per_copied_byte =
      static_cast<double>(before.saved_bytes) / static_cast<double>(old.bytes());
  return dense;
}

Result<CompactionOutcome> CopyLiveChunks(std::shared_ptr<const Version> version,
                                         const TableFile& file, const BlobRewriteSetup& setup) {
  const TableName& old_name = file.meta().name;
  FIRN_TRY_ASSIGN(const std::vector<std::uint32_t> ordinals,
                  WithReadErrorAsCorruption(ReadLiveOrdinals(*version, old_name.blob)));
  version.reset();  // It would pin the inputs of other jobs.
  FIRN_TRY_ASSIGN(const TableSections sections, WithReadErrorAsCorruption(file.ReadSections()));
  if (setup.make_room) {
    FIRN_TRY_ASSIGN(const std::uint64_t bytes, BytesAfterRewrite(sections, ordinals));
    FIRN_TRY(setup.make_room(bytes));
  }

  TableName name = old_name;
  name.number = setup.output.versions.NewTableNumber();
  FIRN_TRY_ASSIGN(const std::unique_ptr<TableWriter> writer, setup.output.CreateWriter(name, 0));
  writer->SetDense(DenseOptionsFor(file.meta(), setup));
  FIRN_TRY(WriteChunks(sections, ordinals, *writer, setup));
  FIRN_TRY_ASSIGN(TableProperties properties, writer->Finish());
  if (Result<void> synced = setup.output.files.SyncDirectory(setup.directory); !synced) {
    static_cast<void>(setup.output.files.Delete(setup.output.tables.PathOf(name)));
    return std::move(synced).error();
  }

  CompactionOutcome outcome;
  outcome.result.bytes_read = outcome.result.bytes_written = properties.file_bytes;
  outcome.edit.removed.push_back({.level = 0, .table = old_name});
  outcome.edit.added.push_back(
      {.level = 0, .table = {.name = name, .properties = std::move(properties)}});
  return outcome;
}

// Whether a reader has found the blob file damaged, or a table that references it.
bool InvolvesDamage(const std::vector<TableNumber>& involved, const DamageRegistry& damage) {
  return std::ranges::any_of(involved,
                             [&damage](TableNumber number) { return damage.HasTable(number); });
}

TableList TablesReferencing(const Version& version, BlobFileId id) {
  TableList tables;
  for (int level = 0; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.tables(level)) {
      if (std::ranges::binary_search(table->meta().properties.blob_uses, id, {}, &BlobUse::file)) {
        tables.push_back(table);
      }
    }
  }
  return tables;
}

}  // namespace

Result<bool> IsWorthSettling(const TableFile& file, const BlobRewriteSetup& setup) {
  constexpr std::uint32_t kProbedChunks = 16;
  FIRN_TRY_ASSIGN(const TableSections sections, file.ReadSections());
  const std::uint32_t count = sections.index.block_count();
  ChunkReader chunks(sections);
  Compressor compressor;
  std::string buffer;
  std::uint64_t before = 0;
  std::uint64_t saved = 0;
  for (std::uint32_t block = 0; block < count; block += count / kProbedChunks + 1) {
    const std::uint32_t ordinal =
        ChunkKey::OrdinalOf(sections.index.separators().KeyAt(block, buffer));
    FIRN_TRY_ASSIGN(const StoredBlock stored, chunks.Read(ordinal, /*reads_ahead=*/false));
    FIRN_TRY_ASSIGN(const std::string_view chunk, chunks.Expand());
    if (stored.codec == Codec::kZstd && setup.settles_zstd) {
      return true;  // Only training would show what a dictionary gains.
    }
    buffer.resize(stored.content.size());
    before += buffer.size();
    if (stored.codec == Codec::kLz4 && setup.settles_lz4) {
      const std::size_t bytes =
          compressor.Compress(chunk, buffer, {Compression::kDense, /*is_thorough=*/true}).bytes;
      saved += bytes > 0 ? buffer.size() - bytes : 0;
    }
  }
  return saved > before / 10;
}

Result<std::vector<std::uint32_t>> ReadLiveOrdinals(const Version& version, BlobFileId id) {
  std::vector<std::uint32_t> ordinals;
  for (const auto& table : TablesReferencing(version, id)) {
    FIRN_TRY(table->ReadBlobOrdinals(id, ordinals));
  }
  std::ranges::sort(ordinals);
  ordinals.erase(std::unique(ordinals.begin(), ordinals.end()),
                 ordinals.end());  // Narrowed tables repeat some.
  return ordinals;
}

Result<std::uint64_t> BytesAfterRewrite(const TableSections& file,
                                        std::span<const std::uint32_t> ordinals) {
  const table_format::Description& description = file.source->description;
  std::uint64_t bytes = description.properties.file_bytes - description.filter.offset;
  for (const std::uint32_t ordinal : ordinals) {
    FIRN_TRY_ASSIGN(const table_format::BlockExtent extent, FindChunk(file, ordinal));
    bytes += extent.stored_bytes;
  }
  return bytes;
}

Result<CompactionOutcome> RewriteBlobFile(std::shared_ptr<const Version> version, BlobFileId id,
                                          const BlobRewriteSetup& setup) {
  const BlobFile* const blob = version->blobs().Find(id);
  if (blob == nullptr) {
    return CompactionOutcome{};
  }
  const std::shared_ptr<const TableFile> file = blob->file;
  std::vector<TableNumber> involved = {file->meta().name.number};
  for (const auto& table : TablesReferencing(*version, id)) {
    involved.push_back(table->meta().name.number);
  }
  Result<CompactionOutcome> outcome = CopyLiveChunks(std::move(version), *file, setup);
  if (!outcome &&
      (IsObjectOverdue(*file) || (outcome.error().code == ErrorCode::kCorruption &&
                                  InvolvesDamage(involved, setup.output.tables.damage())))) {
    file->MarkDamaged();
  }
  return outcome;
}

}  // namespace firn
