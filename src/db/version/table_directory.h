// SPDX-License-Identifier: Apache-2.0
//
// Opens and deletes the table files of one directory, wherever they lie.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "db/version/damage_registry.h"
#include "db/version/table_meta.h"
#include "db/version/table_tier.h"
#include "env/alarm.h"
#include "env/file_system.h"
#include "sstable/partitioned_table.h"
#include "sstable/table.h"

namespace firn {

// Exactly one of the two is set.
struct OpenTable {
  std::shared_ptr<const Table> whole;
  std::shared_ptr<const PartitionedTable> partitioned;

  std::size_t resident_bytes() const {
    return whole != nullptr ? whole->resident_bytes() : partitioned->resident_bytes();
  }
};

// Locates and opens a database's tables, and queues them for deletion. Thread-safe.
class TableDirectory {
 public:
  // Tables opened whole may use a sixth of the cache's initial capacity. Opening a table requires a
  // cache.
  TableDirectory(std::shared_ptr<FileSystem> files, std::string directory,
                 std::shared_ptr<BlockCache> cache, std::shared_ptr<TableTier> tier = nullptr,
                 std::shared_ptr<Alarm> housekeeping = std::make_shared<Alarm>());

  std::string PathOf(const TableName& name) const { return JoinPath(directory_, Describe(name)); }
  // See TableTier.
  TablePlace PlaceOf(const TableName& name) const {
    return tier_ != nullptr ? tier_->PlaceOf(name) : TablePlace::kLocal;
  }
  std::chrono::nanoseconds ObjectLostFor(const TableName& name) const {
    return tier_ != nullptr ? tier_->ObjectLostFor(name) : std::chrono::nanoseconds(0);
  }
  TableTier* tier() const { return tier_.get(); }  // Null without an archive.

  // Returns the bytes as they are, unchecked.
  Result<std::shared_ptr<const ReadableFile>> OpenFile(const TableName& name) const;
  // Returns the file for a reader that fetches damaged bytes again, or records them.
  Result<TableInput> OpenInput(const TableName& name) const;
  // Opens the table whole, for one reader.
  Result<std::shared_ptr<const Table>> Open(const TableName& name) const;
  // Opens the table for future reads, whole if memory allows.
  Result<OpenTable> OpenForReads(const TableName& name) const;
  Result<TableSample> ReadSample(const TableName& name) const;
  Result<TableSections> ReadSections(const TableName& name) const;
  // See the function in table_sections.h.
  Result<void> ReadBlobOrdinals(const TableName& name, BlobFileId blob_file,
                                std::vector<std::uint32_t>& ordinals) const;

  // Has what opening these tables, and reading them, has found damaged.
  DamageRegistry& damage() const { return *damage_; }
  // For damage that was found in the table's bytes. Records it unless the archive can heal it.
  void NoteDamage(const TableName& name, const Error& error) const;

  // Deletes a table that has no readers.
  Result<void> Delete(const TableName& name) const;

  // Queues a file for deletion. Does no I/O, because it may run on any thread and under an epoch.
  void DeleteLater(const TableName& name);
  // Tries to delete every queued file and returns the first error. DeleteRefused retries the
  // failures.
  Result<void> DeleteNoted();
  Result<void> DeleteRefused();
  std::size_t refused() const;

  // Charges an open table's index and filter to the cache. Do not call under an EpochGuard.
  void AddResident(std::size_t bytes) { cache_->AddResident(bytes); }
  void RemoveResident(std::size_t bytes) { cache_->RemoveResident(bytes); }

 private:
  const std::shared_ptr<Alarm> housekeeping_;
  const std::shared_ptr<DamageRegistry> damage_ = std::make_shared<DamageRegistry>(housekeeping_);
  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const std::shared_ptr<BlockCache> cache_;
  const std::shared_ptr<TableTier> tier_;
  const std::size_t whole_bytes_max_;
  mutable Mutex mutex_;
  std::vector<TableName> noted_ FIRN_GUARDED_BY(mutex_);
  std::vector<TableName> refused_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
