// SPDX-License-Identifier: Apache-2.0
//
// A live table: its entry in the manifest and, once something has read it, the open table. It is
// shared by every Version that lists it; when the last of them is gone and an edit has removed the
// table, the file is deleted, never before.
//
// A table is open whole, with filter and index in memory, while there is memory for it, and else in
// partitions, which come and go through the cache (partitioned_table.h). Which of the two is
// decided when it is opened and stays so: merges replace the tables of the upper levels, where most
// reads look first, all the time, and those of the deepest levels may only take half of that
// memory.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "sstable/partitioned_table.h"
#include "sstable/table.h"

namespace firn {

// A table that is open in one of the two ways.
struct OpenTable {
  std::shared_ptr<const Table> whole;
  std::shared_ptr<const PartitionedTable> partitioned;

  std::size_t resident_bytes() const {
    return whole != nullptr ? whole->resident_bytes() : partitioned->resident_bytes();
  }
};

// Where the tables of a database are, and the list of those waiting for deletion. Thread-safe.
class TableDirectory {
 public:
  // A sixth of what the cache has at the beginning is for tables that are open whole. Without a
  // cache no table can be opened.
  TableDirectory(std::shared_ptr<FileSystem> files, std::string directory,
                 std::shared_ptr<BlockCache> cache)
      : files_(std::move(files)),
        directory_(std::move(directory)),
        cache_(std::move(cache)),
        whole_bytes_max_(cache_ == nullptr ? 0 : cache_->capacity() / 6) {}

  std::string PathOf(const TableName& name) const { return JoinPath(directory_, Describe(name)); }
  // Whole, for one reader.
  Result<std::shared_ptr<const Table>> Open(const TableName& name) const;
  // For reads to come, whole if there is memory for it.
  Result<OpenTable> OpenForReads(const TableName& name) const;

  // Notes a file for deletion: it may happen on any thread and under an epoch, so no I/O yet.
  void DeleteLater(const TableName& name);
  // Deletes what was noted. Returns the first error; the rest is tried all the same. What the
  // system refuses to delete yet is kept for DeleteRefused.
  Result<void> DeleteNoted();
  Result<void> DeleteRefused();
  std::size_t refused() const;

  // Charges index and filter of an open table. Not under an EpochGuard.
  void AddResident(std::size_t bytes) { cache_->AddResident(bytes); }
  void RemoveResident(std::size_t bytes) { cache_->RemoveResident(bytes); }

 private:
  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const std::shared_ptr<BlockCache> cache_;
  const std::size_t whole_bytes_max_;
  mutable Mutex mutex_;
  std::vector<TableName> noted_ FIRN_GUARDED_BY(mutex_);
  std::vector<TableName> refused_ FIRN_GUARDED_BY(mutex_);
};

class TableFile {
 public:
  TableFile(TableMeta meta, std::shared_ptr<TableDirectory> directory)
      : meta_(std::move(meta)), directory_(std::move(directory)) {}
  ~TableFile();
  TableFile(const TableFile&) = delete;
  TableFile& operator=(const TableFile&) = delete;

  const TableMeta& meta() const { return meta_; }

  // The open table, or null when nobody has opened it yet or it is open in partitions. Free of
  // waiting.
  const Table* opened() const { return opened_.load(std::memory_order_acquire); }
  // The same for one that is open in partitions.
  const PartitionedTable* partitioned() const {
    return partitioned_.load(std::memory_order_acquire);
  }
  // Opens it for reads to come, so that one of those two is there: blocks on the disk. It stays
  // open as long as this object. kCorruption also when the file is intact, but another table than
  // the manifest means.
  Result<void> OpenForReads() const;
  // The same with the table opened already, by the directory. Drops it if somebody was faster.
  // Evicts: not under an EpochGuard.
  Result<void> Adopt(OpenTable table) const;
  // The whole table, for one who reads all of it: the one that is open, or one of the caller's own.
  Result<std::shared_ptr<const Table>> Open() const;

  // An edit that removed the table is durable: delete the file after the last reader.
  void MarkRemoved() const { removed_.store(true, std::memory_order_relaxed); }
  // A damaged table is left alone by compaction; reads still try it.
  void MarkDamaged() const { damaged_.store(true, std::memory_order_relaxed); }
  bool damaged() const { return damaged_.load(std::memory_order_relaxed); }

 private:
  Result<void> CheckIdentity(std::uint64_t creation, const TableProperties& properties) const;

  const TableMeta meta_;
  const std::shared_ptr<TableDirectory> directory_;
  mutable std::atomic<bool> removed_{false};
  mutable std::atomic<bool> damaged_{false};
  mutable std::atomic<const Table*> opened_{nullptr};
  mutable std::atomic<const PartitionedTable*> partitioned_{nullptr};
  mutable Mutex mutex_;
  mutable OpenTable table_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
