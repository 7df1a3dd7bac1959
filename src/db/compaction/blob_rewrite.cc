// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/blob_rewrite.h"

#include <algorithm>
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

using Ordinals = std::span<const std::uint32_t>;

// Removes the ordinals below `end` from `rest`, and returns them.
Ordinals TakeOrdinalsBelow(std::uint32_t end, Ordinals& rest) {
  const Ordinals taken(rest.begin(), std::ranges::lower_bound(rest, end));
  rest = rest.subspan(taken.size());
  return taken;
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
  const auto pause = [&] { return setup.pause(writer->estimated_file_bytes()); };
  Ordinals rest = ordinals;
  for (const ChunkSpan& span : setup.recompressed) {
    FIRN_TRY(CopyChunks(sections, TakeOrdinalsBelow(span.begin, rest), *writer, pause));
    for (const std::uint32_t ordinal : TakeOrdinalsBelow(span.end, rest)) {
      FIRN_TRY_ASSIGN(const std::string chunk, ReadChunk(sections, ordinal));
      FIRN_TRY(writer->AddBlock(ChunkKey(ordinal).EntryFor(chunk), span.compression));
      FIRN_TRY(pause());
    }
  }
  FIRN_TRY(CopyChunks(sections, rest, *writer, pause));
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

Result<std::vector<std::uint32_t>> ReadLiveOrdinals(const Version& version, BlobFileId id) {
  std::vector<std::uint32_t> ordinals;
  for (const auto& table : TablesReferencing(version, id)) {
    FIRN_TRY(table->ReadBlobOrdinals(id, ordinals));
  }
  std::ranges::sort(ordinals);
  ordinals.erase(std::unique(ordinals.begin(), ordinals.end()), ordinals.end());  // I-C5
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
