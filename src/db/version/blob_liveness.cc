// SPDX-License-Identifier: Apache-2.0
#include "db/version/blob_liveness.h"

#include <cstdint>
#include <map>
#include <unordered_set>

namespace firn {

namespace {

// Returns the referenced bytes after the edit, for each blob file that it affects.
std::map<BlobFileId, std::uint64_t> ReferencesAfter(const VersionEdit& edit,
                                                    const Version& before) {
  std::map<BlobFileId, std::uint64_t> referenced;
  const auto bytes_of = [&](BlobFileId id) -> std::uint64_t& {
    const BlobFile* const blob = before.blobs().Find(id);
    return referenced.try_emplace(id, blob != nullptr ? blob->referenced_bytes : 0).first->second;
  };
  for (const VersionEdit::Added& added : edit.added) {
    if (added.table.name.is_blob_file()) {
      bytes_of(added.table.name.blob);
    }
    for (const BlobUse& use : added.table.properties.blob_uses) {
      bytes_of(use.file) += use.bytes;
    }
  }
  if (before.blob_files().empty() || edit.removed.empty()) {
    return referenced;
  }
  std::unordered_set<TableNumber> removed;
  for (const VersionEdit::Removed& table : edit.removed) {
    removed.insert(table.table.number);
  }
  before.ForEachTable([&](int, const TableMeta& table) {
    if (removed.contains(table.name.number)) {
      for (const BlobUse& use : table.properties.blob_uses) {
        bytes_of(use.file) -= use.bytes;
      }
    }
  });
  return referenced;
}

}  // namespace

std::vector<TableName> DropUnreferencedBlobFiles(VersionEdit& edit, const Version& before) {
  std::vector<TableName> unused;
  for (const auto& [id, bytes] : ReferencesAfter(edit, before)) {
    if (bytes > 0) {
      continue;
    }
    const BlobFileId dead = id;
    std::erase_if(edit.removed, [dead](const auto& removed) { return removed.table.blob == dead; });
    std::erase_if(edit.added, [dead, &unused](const VersionEdit::Added& added) {
      if (added.table.name.blob == dead) {
        unused.push_back(added.table.name);
      }
      return added.table.name.blob == dead;
    });
    if (const BlobFile* const blob = before.blobs().Find(id)) {
      edit.removed.push_back({.level = 0, .table = blob->file->meta().name});
    }
  }
  return unused;
}

}  // namespace firn
