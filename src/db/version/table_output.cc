// SPDX-License-Identifier: Apache-2.0
#include "db/version/table_output.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "format/blob_reference.h"
#include "format/value_source.h"
#include "sstable/blob_file.h"

namespace firn {

Result<void> KeepAll(std::vector<UnsyncedTable>& tables, FileSystem& files,
                     const TableDirectory& directory) {
  for (std::size_t kept = 0; kept < tables.size(); ++kept) {
    if (Result<void> result = tables[kept].file.Keep(); !result) {
      // Ignore cleanup errors in favor of the original failure. Open files delete themselves.
      while (kept-- > 0) {
        static_cast<void>(files.Delete(directory.PathOf(tables[kept].meta.name)));
      }
      return result;
    }
  }
  return {};
}

Result<std::unique_ptr<TableWriter>> TableOutput::Setup::CreateWriter(
    const TableName& name, std::uint64_t expected_entries) const {
  if (tables.tier() != nullptr) {
    tables.tier()->BeforeNewTable();
  }
  auto writer = TableWriter::Create({
      .files = files,
      .path = tables.PathOf(name),
      .table_id = Mix64(seed, name.number.value),
      .creation = name.number.value,
      .block_bytes = options.block_bytes,
      .bloom_bits_per_key = name.is_blob_file() ? 0 : options.bloom_bits_per_key,
      .compression = options.compression,
      .codecs = codecs,
      .expected_entries = expected_entries,
      .now = now,
      .expiry_applied_to = expiry_applied_to,
      .stores_sample = !name.is_blob_file(),
      .stores_last_expiry = tables.tier() != nullptr && tables.tier()->local_bytes_max() > 0,
      .help = help,
      .is_filter_due = is_filter_due,
  });
  if (writer) {
    DenseOptions own = dense;
    own.phrases = name.is_blob_file() ? nullptr : dense.phrases;
    (*writer)->SetDense(std::move(own));
  }
  return writer;
}

Result<void> TableOutput::Begin(int level, std::uint64_t expected_entries,
                                std::string_view first_key) {
  DenseOptions dense = setup_.dense;
  if (setup_.choose_pages && dense.has_time()) {
    FIRN_TRY(setup_.choose_pages(first_key, dense));
  }
  FIRN_TRY(BeginNamed({level, setup_.versions.NewTableNumber()}, expected_entries));
  writer_->SetDense(std::move(dense));
  return {};
}

Result<void> TableOutput::BeginNamed(const TableName& name, std::uint64_t expected_entries) {
  name_ = name;
  FIRN_TRY_ASSIGN(writer_, setup_.CreateWriter(name_, expected_entries));
  return {};
}

Result<void> TableOutput::AddOwned(Entry entry, std::string value) {
  entry.value = value;
  return value.size() < kLargeValueBytes
             ? Add(entry)
             : AddLarge(entry, std::make_unique<OwnedValue>(std::move(value)));
}

Result<void> TableOutput::BeginBlobFile() {
  const TableNumber number = setup_.versions.NewTableNumber();
  blob_name_ = {.birth_level = setup_.blob_generation, .number = number, .blob = {number.value}};
  FIRN_TRY_ASSIGN(blob_writer_, setup_.CreateWriter(blob_name_, 0));
  return {};
}

Result<void> TableOutput::AddChunks(const Entry& entry, std::size_t bytes, ValueSource* source) {
  if (blob_writer_ == nullptr) {
    FIRN_TRY(BeginBlobFile());
  }
  const Compression compression =
      setup_.codecs == nullptr ? setup_.options.compression
                               : setup_.codecs->CodecFor(entry.key, setup_.options.compression);
  const BlobReference reference{.file = blob_name_.blob,
                                .ordinal = static_cast<std::uint32_t>(blob_writer_->entry_count()),
                                .bytes = static_cast<std::uint32_t>(bytes)};
  const bool expires = entry.kind == Kind::kPutWithExpiry;
  for (std::uint32_t index = 0; index < reference.chunk_count(); ++index) {
    const std::size_t start = index * kBlobChunkBytes;
    if (source != nullptr) {
      chunk_.resize(std::min(kBlobChunkBytes, bytes - start));
      FIRN_TRY(source->Read(chunk_));
    }
    const std::string_view chunk =
        source != nullptr ? std::string_view(chunk_) : entry.value.substr(start, kBlobChunkBytes);
    if (index == 0) {
      reference_.assign(chunk.substr(0, expires ? kExpiryBytes : 0));
    }
    FIRN_TRY(
        blob_writer_->AddBlock(ChunkKey(reference.ordinal + index).EntryFor(chunk), compression));
  }
  PutBlobReference(reference_, reference);
  return writer_->Add({.key = entry.key,
                       .sequence = entry.sequence,
                       .kind = expires ? Kind::kBlobReferenceWithExpiry : Kind::kBlobReference,
                       .value = reference_});
}

std::uint64_t TableOutput::bytes() const {
  const std::uint64_t weight = writer_->estimated_file_bytes() + writer_->saved_bytes() +
                               writer_->separated_bytes() / kSeparatedBytesPerWeight;
  return blob_writer_ == nullptr ? weight : std::max(weight, blob_writer_->estimated_file_bytes());
}

std::uint64_t TableOutput::written_bytes() const {
  return (writer_ == nullptr ? 0 : writer_->estimated_file_bytes()) +
         (blob_writer_ == nullptr ? 0 : blob_writer_->estimated_file_bytes());
}

Result<std::vector<TableMeta>> TableOutput::Finish() {
  FIRN_TRY_ASSIGN(std::vector<UnsyncedTable> tables, Complete());
  FIRN_TRY(KeepAll(tables, setup_.files, setup_.tables));
  std::vector<TableMeta> kept;
  kept.reserve(tables.size());
  for (UnsyncedTable& table : tables) {
    kept.push_back(std::move(table.meta));
  }
  return kept;
}

Result<std::vector<UnsyncedTable>> TableOutput::Complete() {
  // Frees the writers' memory on every path, before the caller waits for the sync.
  const std::unique_ptr<TableWriter> writer = std::move(writer_);
  const std::unique_ptr<TableWriter> blob_writer = std::move(blob_writer_);
  std::vector<UnsyncedTable> tables;
  FIRN_TRY_ASSIGN(TableProperties properties, writer->Complete());
  const bool uses_blob_file =
      blob_writer != nullptr &&
      std::ranges::count(properties.blob_uses, blob_name_.blob, &BlobUse::file) > 0;
  const bool has_tried_packing = setup_.tries_packing && properties.dense.is_settled;
  tables.push_back({.meta = {.name = name_,
                             .properties = std::move(properties),
                             .range_deletes_applied_to = setup_.range_deletes_applied_to,
                             .half_expired_at = writer->half_expired_at(),
                             .holds_operands = writer->holds_operands(),
                             .has_tried_packing = has_tried_packing},
                    .file = writer->TakeFile()});
  if (uses_blob_file) {
    FIRN_TRY_ASSIGN(TableProperties blob_properties, blob_writer->Complete());
    tables.push_back({.meta = {.name = blob_name_, .properties = std::move(blob_properties)},
                      .file = blob_writer->TakeFile()});
  }
  return tables;
}

}  // namespace firn
