// SPDX-License-Identifier: Apache-2.0
#include "db/version/blob_set.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/version/blob_value.h"

namespace firn {

namespace {

Error BlobSetError(const TableName& name, const std::string& what) {
  return {ErrorCode::kCorruption, "version: " + Describe(name) + " " + what};
}

Error MissingBlobFile(const BlobReference& reference) {
  return {ErrorCode::kCorruption,
          "a table references the missing blob file " + std::to_string(reference.file.value)};
}

}  // namespace

std::uint64_t BlobFile::StoredBytes(std::uint64_t value_bytes) const {
  const TableProperties& properties = file->meta().properties;
  if (value_bytes >= properties.value_bytes) {
    return properties.file_bytes;
  }
  const double share =
      static_cast<double>(value_bytes) / static_cast<double>(properties.value_bytes);
  return static_cast<std::uint64_t>(share * static_cast<double>(properties.file_bytes));
}

BlobFileInfo InfoOf(const BlobFile& blob) {
  const TableMeta& meta = blob.file->meta();
  return {.name = Describe(meta.name),
          .size_bytes = meta.bytes(),
          .garbage_bytes = blob.garbage_bytes()};
}

std::vector<BlobFile>::iterator BlobSet::LowerBound(BlobFileId id) {
  return std::ranges::lower_bound(files_, id, {}, &BlobFile::id);
}

const BlobFile* BlobSet::Find(BlobFileId id) const {
  const auto found = std::ranges::lower_bound(files_, id, {}, &BlobFile::id);
  return found != files_.end() && found->id == id ? &*found : nullptr;
}

// Leaves a removed file's element in place without the file, because a rewrite inherits its count.
Result<void> BlobSet::ReplaceFiles(const VersionEdit& edit,
                                   const std::shared_ptr<TableDirectory>& directory) {
  for (const VersionEdit::Removed& removed : edit.removed) {
    if (!removed.table.is_blob_file()) {
      continue;
    }
    const auto found = LowerBound(removed.table.blob);
    if (found == files_.end() || found->file == nullptr ||
        found->file->meta().name != removed.table) {
      return BlobSetError(removed.table, "cannot be removed: it is not live");
    }
    found->file = nullptr;
  }
  for (const VersionEdit::Added& added : edit.added) {
    const TableName& name = added.table.name;
    if (!name.is_blob_file()) {
      continue;
    }
    auto place = LowerBound(name.blob);
    if (place == files_.end() || place->id != name.blob) {
      place = files_.insert(place, {.id = name.blob, .file = nullptr});
    } else if (place->file != nullptr) {
      return BlobSetError(name, "has the id of " + Describe(place->file->meta().name));
    }
    place->file = std::make_shared<TableFile>(added.table, directory);
  }
  return {};
}

Result<BlobSet> BlobSet::After(const VersionEdit& edit, const TableList& removed,
                               const std::shared_ptr<TableDirectory>& directory) const {
  BlobSet next = *this;
  for (const auto& table : removed) {
    for (const BlobUse& use : table->meta().properties.blob_uses) {
      next.LowerBound(use.file)->referenced_bytes -= use.bytes;
    }
  }
  FIRN_TRY(next.ReplaceFiles(edit, directory));
  std::erase_if(next.files_, [](const BlobFile& blob) {
    return blob.file == nullptr && blob.referenced_bytes == 0;
  });
  for (const BlobFile& blob : next.files_) {
    if (blob.file == nullptr) {
      return BlobSetError(Find(blob.id)->file->meta().name,
                          "cannot be removed: tables reference it");
    }
  }
  for (const VersionEdit::Added& added : edit.added) {
    for (const BlobUse& use : added.table.properties.blob_uses) {
      if (next.Find(use.file) == nullptr) {
        return BlobSetError(added.table.name,
                            "references the missing blob file " + std::to_string(use.file.value));
      }
      next.LowerBound(use.file)->referenced_bytes += use.bytes;
    }
  }
  return next;
}

BlobSet BlobSet::Only(std::span<const BlobFileId> ids) const {
  BlobSet subset;
  for (const BlobFileId id : ids) {
    if (const BlobFile* blob = Find(id)) {
      subset.files_.push_back(*blob);
    }
  }
  return subset;
}

std::uint64_t BlobSet::StoredBytesOf(const TableMeta& table) const {
  std::uint64_t bytes = 0;
  for (const BlobUse& use : table.properties.blob_uses) {
    const BlobFile* const blob = Find(use.file);
    bytes += blob != nullptr ? blob->StoredBytes(use.bytes) : 0;
  }
  return bytes;
}

Result<std::string_view> BlobSet::LoadChunk(const BlobReference& reference, std::uint32_t index,
                                            ReadContext& read_context) const {
  const BlobFile* const blob = Find(reference.file);
  if (blob == nullptr) {
    return MissingBlobFile(reference);
  }
  return BlobValue(*blob->file, reference).LoadChunk(index, read_context);
}

void BlobSet::Request(const BlobReference& reference, bool fill_cache) const {
  if (const BlobFile* const blob = Find(reference.file)) {
    BlobValue(*blob->file, reference).RequestChunks(0, reference.chunk_count(), fill_cache);
  }
}

Result<KeyState> BlobSet::Load(const KeyState& reference, ReadContext& read_context) const {
  const std::optional<BlobReference> parsed = ParseBlobReference(reference.kind, reference.value);
  if (!parsed) {
    return Error{ErrorCode::kCorruption, "a table holds a malformed blob reference"};
  }
  const BlobFile* const blob = Find(parsed->file);
  if (blob == nullptr) {
    return MissingBlobFile(*parsed);
  }
  KeyState loaded{.sequence = reference.sequence, .kind = LoadedKind(reference.kind), .value = {}};
  FIRN_TRY_ASSIGN(loaded.value, BlobValue(*blob->file, *parsed).Load(read_context));
  return loaded;
}

}  // namespace firn
