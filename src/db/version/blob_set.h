// SPDX-License-Identifier: Apache-2.0
//
// The blob files of a Version, and how much of each its tables reference. This follows from the
// manifest alone. Immutable once built, and then thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/read_context.h"
#include "base/strong_id.h"
#include "db/version/table_file.h"
#include "db/version/version_edit.h"
#include "firn/result.h"
#include "firn/statistics.h"
#include "format/blob_reference.h"
#include "format/entry.h"

namespace firn {

struct BlobFile {
  BlobFileId id;
  std::shared_ptr<const TableFile> file;
  // Uncompressed. May exceed the file's values because a narrowed table counts in full.
  std::uint64_t referenced_bytes = 0;

  // Estimates the disk space of values of this uncompressed size, by the file's mean compression.
  std::uint64_t StoredBytes(std::uint64_t value_bytes) const;
  std::uint64_t live_bytes() const { return StoredBytes(referenced_bytes); }
  std::uint64_t garbage_bytes() const { return file->meta().bytes() - live_bytes(); }
};

BlobFileInfo InfoOf(const BlobFile& blob);

class BlobSet {
 public:
  // Returns the set after `edit`, whose removed tables are `removed`. kCorruption if a table would
  // reference a missing blob file, or if the edit adds one twice or removes a missing one.
  Result<BlobSet> After(const VersionEdit& edit, const TableList& removed,
                        const std::shared_ptr<TableDirectory>& directory) const;
  // Returns the files with these ids, which must ascend.
  BlobSet Only(std::span<const BlobFileId> ids) const;

  // Ascending by id.
  const std::vector<BlobFile>& files() const { return files_; }
  // Returns null if there is no such file.
  const BlobFile* Find(BlobFileId id) const;
  // Estimates the disk space of the values that the table references.
  std::uint64_t StoredBytesOf(const TableMeta& table) const;

  // Returns the kPut or kPutWithExpiry that a reference stands for. The set must outlive the call.
  // See BlobValue for all three.
  Result<KeyState> Load(const KeyState& reference, ReadContext& read_context) const;
  Result<std::string_view> LoadChunk(const BlobReference& reference, std::uint32_t index,
                                     ReadContext& read_context) const;
  void Request(const BlobReference& reference, bool fill_cache) const;

 private:
  std::vector<BlobFile>::iterator LowerBound(BlobFileId id);
  Result<void> ReplaceFiles(const VersionEdit& edit,
                            const std::shared_ptr<TableDirectory>& directory);

  std::vector<BlobFile> files_;
};

}  // namespace firn
