// SPDX-License-Identifier: Apache-2.0
//
// A live table: its manifest entry and, after the first read, the open table. Every Version that
// lists it shares it. The file is deleted only after an edit has removed the table and the last
// such Version is gone. A narrowed table is a new object with another entry, which shares the rest.
//
// If memory allows, a table is opened whole, with filter and index resident. Otherwise it loads
// them in partitions through the cache (partitioned_table.h). The choice is fixed at open. That
// suffices because compactions constantly replace the upper levels, which reads search first, and
// the deepest levels may use only half of that memory.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "db/version/table_directory.h"
#include "sstable/partitioned_table.h"
#include "sstable/table.h"

namespace firn {

// kCorruption unless a file with these properties is the table `meta`. Checksums do not detect a
// table stored under another table's name.
Result<void> CheckIdentity(const TableMeta& meta, std::uint64_t creation,
                           const TableProperties& properties);

class TableFile {
 public:
  // `separated_bytes`: the disk space of the values that the table references.
  TableFile(TableMeta meta, std::shared_ptr<TableDirectory> directory,
            std::uint64_t separated_bytes = 0)
      : meta_(std::move(meta)), directory_(std::move(directory)) {
    own_.separated_bytes = separated_bytes;
  }
  // The same file as `table`, with another TableMeta::consumed_below.
  TableFile(const std::shared_ptr<const TableFile>& table, std::string consumed_below);
  ~TableFile();
  TableFile(const TableFile&) = delete;
  TableFile& operator=(const TableFile&) = delete;

  const TableMeta& meta() const { return meta_; }
  // The disk space of the table and, as an estimate, of the values that it references.
  std::uint64_t data_bytes() const {
    return meta_.bytes() + state_->separated_bytes.load(std::memory_order_relaxed);
  }
  // After a rewrite of a blob file, which may have changed how well it compresses.
  void SetSeparatedBytes(std::uint64_t bytes) const { state_->separated_bytes = bytes; }

  // See TableDirectory. The first two do no I/O.
  TablePlace place() const {
    return directory_ != nullptr ? directory_->PlaceOf(meta_.name) : TablePlace::kLocal;
  }
  std::chrono::nanoseconds ObjectLostFor() const { return directory_->ObjectLostFor(meta_.name); }
  Result<std::shared_ptr<const ReadableFile>> OpenFile() const {
    return directory_->OpenFile(meta_.name);
  }
  void NoteDamage(const Error& error) const { directory_->NoteDamage(meta_.name, error); }

  // Returns null if the table is not open yet or is partitioned. Wait-free.
  const Table* opened() const { return state_->opened.load(std::memory_order_acquire); }
  // Like opened(), for a partitioned table.
  const PartitionedTable* partitioned() const {
    return state_->partitioned.load(std::memory_order_acquire);
  }
  // Makes opened() or partitioned() non-null for the life of this object. Blocks on disk I/O. Also
  // returns kCorruption if the file is intact but does not match the manifest.
  Result<void> OpenForReads() const;
  // Like OpenForReads, with a table that the directory opened. Drops it if another thread won the
  // race. May evict, so do not call under an EpochGuard.
  Result<void> Adopt(OpenTable table) const;
  // Like Table::Find. Opens the table if necessary.
  Result<Found> Find(const Lookup& lookup, ReadContext& read_context) const;
  Result<TableSample> ReadSample() const { return directory_->ReadSample(meta_.name); }
  // Returns at most `entries_max` entries that stand for equal disk space, or none on failure.
  TableSample ReadDiskSample(std::size_t entries_max) const;
  // Reads the footer, properties, filter and index anew.
  Result<TableSections> ReadSections() const;
  // Appends the chunks that the table references in a blob file.
  Result<void> ReadBlobOrdinals(BlobFileId blob_file, std::vector<std::uint32_t>& ordinals) const {
    return directory_->ReadBlobOrdinals(meta_.name, blob_file, ordinals);
  }
  // Returns the whole table for a full scan: the shared one if open, otherwise a private one. Like
  // opened() and partitioned(), it includes any keys below meta().consumed_below.
  Result<std::shared_ptr<const Table>> Open() const;

  // An edit that removed the table is durable: delete the file after the last reader.
  void MarkRemoved() const { state_->is_removed.store(true, std::memory_order_relaxed); }
  // A damaged table is left alone by compaction; reads still try it.
  void MarkDamaged() const { state_->is_damaged.store(true, std::memory_order_relaxed); }
  bool damaged() const { return state_->is_damaged.load(std::memory_order_relaxed); }
  // The mark says that a look at the file has shown no gain from a rewrite. It is not stored.
  void MarkSettled() const { state_->is_settled.store(true, std::memory_order_relaxed); }
  bool IsMarkedSettled() const { return state_->is_settled.load(std::memory_order_relaxed); }

 private:
  struct State {
    std::atomic<const Table*> opened{nullptr};
    std::atomic<const PartitionedTable*> partitioned{nullptr};
    std::atomic<std::uint64_t> separated_bytes{0};
    std::atomic<bool> is_removed{false};
    std::atomic<bool> is_damaged{false};
    std::atomic<bool> is_settled{false};
    Mutex mutex;
    OpenTable table FIRN_GUARDED_BY(mutex);
    // The last result of Open, which the slices of a compaction share.
    std::weak_ptr<const Table> lent FIRN_GUARDED_BY(mutex);
  };

  Result<void> CheckOpened(std::uint64_t creation, const TableProperties& properties) const;

  const TableMeta meta_;
  const std::shared_ptr<TableDirectory> directory_;
  const std::shared_ptr<const TableFile> original_;  // Owns *state_, unless it is null.
  State* const state_ = &own_;
  State own_;
};

using TableList = std::vector<std::shared_ptr<const TableFile>>;

}  // namespace firn
