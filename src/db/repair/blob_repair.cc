// SPDX-License-Identifier: Apache-2.0
#include "db/repair/blob_repair.h"

#include <algorithm>
#include <optional>
#include <set>

#include "base/check.h"
#include "db/version/table_file.h"
#include "format/blob_reference.h"
#include "sstable/blob_file.h"
#include "sstable/damaged_table.h"

namespace firn {

namespace {

// Checksums do not detect a file under another file's name.
Result<void> CheckBlobIdentity(const TableName& name, const TableMeta* expected,
                               const table_format::Description& found) {
  return CheckIdentity(
      expected != nullptr ? *expected : TableMeta{.name = name, .properties = found.properties},
      found.creation, found.properties);
}

}  // namespace

Result<std::string> BlobRepair::Recover(const TableName& name, const TableMeta* expected) {
  FIRN_TRY(setup_.copy(name));
  Result<File> file = ReadCopy(name, expected);
  std::string damage;
  if (!file && file.error().code == ErrorCode::kCorruption) {
    damage = file.error().context;
    FIRN_TRY(Delete(name));
    file = Rebuild(name, expected);
  }
  FIRN_TRY(file);
  if (file->ordinals.empty()) {
    return damage;
  }
  if (const auto [other, is_new] = files_.try_emplace(name.blob, *file); !is_new) {
    if (file->ordinals.size() > other->second.ordinals.size()) {
      std::swap(other->second, *file);
    }
    FIRN_TRY(Delete(file->meta.name));
  }
  return damage;
}

Result<BlobRepair::File> BlobRepair::ReadCopy(const TableName& name,
                                              const TableMeta* expected) const {
  FIRN_TRY_ASSIGN(TableSections sections, setup_.output.tables.ReadSections(name));
  FIRN_TRY(CheckBlobIdentity(name, expected, sections.source->description));
  File file{.meta = {.name = name, .properties = sections.source->description.properties},
            .is_intact = true};
  std::string key;
  for (std::uint32_t block = 0; block < sections.index.block_count(); ++block) {
    file.ordinals.push_back(
        ChunkKey::OrdinalOf(sections.index.separators().EntryAt(block, key).key));
  }
  FIRN_TRY(Table::Make(std::move(sections))->Verify());
  return file;
}

Result<BlobRepair::File> BlobRepair::Rebuild(const TableName& name,
                                             const TableMeta* expected) const {
  constexpr std::uint64_t kBlobReadaheadBytes = std::uint64_t{512} << 10;
  File file{.meta = {.name = name, .properties = {}}};
  const auto table = DamagedTable::Open(setup_.original, JoinPath(setup_.from, Describe(name)),
                                        kBlobReadaheadBytes);
  if (const Result<void> started = table ? (*table)->StartScan() : table.error(); !started) {
    return started.error().code == ErrorCode::kCorruption ? Result<File>(file) : started.error();
  }
  DamagedTable& chunks = **table;
  if (!chunks.valid() ||
      (chunks.description() && !CheckBlobIdentity(name, expected, *chunks.description()))) {
    return file;
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<TableWriter> writer, setup_.output.CreateWriter(name, 0));
  while (chunks.valid()) {
    const std::uint32_t ordinal = ChunkKey::OrdinalOf(chunks.entry().key);
    if (file.ordinals.empty() || ordinal > file.ordinals.back()) {
      file.ordinals.push_back(ordinal);
      FIRN_TRY(writer->AddBlock(ChunkKey(ordinal).EntryFor(chunks.entry().value),
                                setup_.output.options.compression));
    }
    FIRN_TRY(chunks.Next());
  }
  FIRN_TRY_ASSIGN(file.meta.properties, writer->Finish());
  return file;
}

bool BlobRepair::AreIntact(const TableMeta& table) const {
  return std::ranges::all_of(table.properties.blob_uses, [this](const BlobUse& use) {
    const auto found = files_.find(use.file);
    return found != files_.end() && found->second.is_intact;
  });
}

bool BlobRepair::IsLost(const Entry& entry) const {
  if (!IsBlobReference(entry.kind)) {
    return false;
  }
  const std::optional<BlobReference> reference = ParseBlobReference(entry.kind, entry.value);
  const auto found = reference ? files_.find(reference->file) : files_.end();
  if (found == files_.end()) {
    return true;
  }
  const std::vector<std::uint32_t>& ordinals = found->second.ordinals;
  const auto first = std::ranges::lower_bound(ordinals, reference->ordinal);
  const auto end =
      std::ranges::lower_bound(ordinals, reference->ordinal + reference->chunk_count());
  return end - first != reference->chunk_count();
}

Result<void> BlobRepair::Finish(VersionEdit& edit) {
  std::set<BlobFileId> used;
  for (const VersionEdit::Added& added : edit.added) {
    for (const BlobUse& use : added.table.properties.blob_uses) {
      used.insert(use.file);
    }
  }
  for (auto& [id, file] : files_) {
    if (used.contains(id)) {
      edit.added.push_back({.level = 0, .table = std::move(file.meta)});
    } else {
      FIRN_TRY(Delete(file.meta.name));
    }
  }
  return {};
}

Result<void> BlobRepair::Delete(const TableName& name) const {
  return setup_.output.files.Delete(setup_.output.tables.PathOf(name));
}

}  // namespace firn
