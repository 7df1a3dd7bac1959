// SPDX-License-Identifier: Apache-2.0
//
// A Version is a set of live tables, arranged in levels. A flush or compaction creates the next one
// by applying an edit. Level 0 holds flushed memtables that may overlap. Each deeper level is one
// sorted run, in which at most one table can hold a key.
//
// Invariants (docs/internals/invariants.md I-V1…): from level 1 on, a level's ranges are disjoint
// and sorted; a table is in only one level; a key's versions in a level are at least as new as
// those in deeper levels. Immutable, and therefore thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "db/version/blob_set.h"
#include "db/version/table_file.h"
#include "db/version/version_edit.h"
#include "firn/result.h"

namespace firn {

// A sorted level with the bounds of its tables laid out for search: heads in arrays, whole keys
// only for ties.
class SortedRun {
 public:
  SortedRun() = default;
  explicit SortedRun(TableList tables_in_key_order);

  const TableList& tables() const { return tables_; }
  // Position of the first table whose largest key is at or after `key`; tables().size() if none.
  std::size_t LowerBound(std::string_view key) const { return Locate(key).at; }
  // The only table that can hold `key`, or null.
  const TableFile* TableFor(std::string_view key) const;

 private:
  // The result of LowerBound, and the key's head (0 if it lacks the prefix).
  struct Place {
    std::size_t at;
    std::uint64_t head;
  };
  Place Locate(std::string_view key) const;

  TableList tables_;
  std::string prefix_;  // Common prefix of the largest keys; omitted from the heads.
  std::vector<std::uint64_t> largest_heads_;
  std::vector<std::uint64_t> smallest_heads_;
};

class Version {
 public:
  Version() = default;

  // Returns the version after `edit`. kCorruption if the edit adds a table twice, removes a missing
  // one, or creates an overlap in a sorted level.
  Result<std::shared_ptr<const Version>> Apply(
      VersionEdit edit, const std::shared_ptr<TableDirectory>& directory) const;

  const TableList& level0_newest_first() const { return level0_; }
  // Each table of level 0 as a run of its own, in the same order.
  const std::vector<SortedRun>& level0_runs() const { return level0_runs_; }
  // Level 1 and deeper.
  const SortedRun& sorted_level(int level) const {
    return sorted_[static_cast<std::size_t>(level) - 1];
  }
  // Tables of any level: newest first in level 0, else in key order.
  const TableList& tables(int level) const {
    return level == 0 ? level0_ : sorted_level(level).tables();
  }
  // Tables from explicit flushes of an empty memtable. They are listed but never searched.
  const TableList& empty_tables() const { return empty_; }

  // The files that hold the separated values. Each is referenced by a table.
  const BlobSet& blobs() const { return blobs_; }
  const std::vector<BlobFile>& blob_files() const { return blobs_.files(); }
  // Every live table, those without entries included, and every blob file.
  TableList AllFiles() const;

  // The range tombstones that may still hide table entries.
  const RangeSet& range_tombstones() const { return range_tombstones_; }
  // range_tombstones() is complete up to this sequence, except for obsolete tombstones.
  SequenceNumber newest_range_tombstone() const { return newest_range_tombstone_; }

  // The exact log position that the tables reflect.
  const AppliedPoint& applied() const { return applied_; }

  std::uint64_t bytes(int level) const { return bytes_[static_cast<std::size_t>(level)]; }
  // See TableMeta.
  std::uint64_t quick_bytes(int level) const {
    return quick_bytes_[static_cast<std::size_t>(level)];
  }
  // The deepest level that holds a table, or -1.
  int deepest_level() const { return deepest_; }
  std::uint64_t table_count() const;

  // Calls `visit(level, meta)` for each table. Empty tables come first, as level 0.
  template <typename Visit>
  void ForEachTable(Visit&& visit) const {
    for (const auto& table : empty_) {
      visit(0, table->meta());
    }
    for (int level = 0; level < kLevelCount; ++level) {
      for (const auto& table : tables(level)) {
        visit(level, table->meta());
      }
    }
  }

  // Like ForEachTable, and then visits the blob files, as level 0.
  template <typename Visit>
  void ForEachFile(Visit&& visit) const {
    ForEachTable(visit);
    for (const BlobFile& blob : blob_files()) {
      visit(0, blob.file->meta());
    }
  }
  // Returns the tables that overlap the range, in the level's order.
  TableList Overlapping(int level, const KeyRange& range) const;

  // Returns an edit that rebuilds this version from an empty one.
  VersionEdit Snapshot() const;
  // Ok, or the first broken invariant. Reads no file.
  Result<void> CheckInvariants() const;

 private:
  Result<void> CheckNumbers() const;
  void SumLevels(bool has_rewritten_blob_file);
  void InheritRangeTombstones(const Version& before, const VersionEdit& edit,
                              const TableList& removed);
  bool MayHideAnything(const RangeTombstone& tombstone) const;

  TableList level0_;
  std::vector<SortedRun> level0_runs_;
  TableList empty_;
  BlobSet blobs_;
  std::array<SortedRun, kLevelCount - 1> sorted_;
  std::array<std::uint64_t, kLevelCount> bytes_{};
  std::array<std::uint64_t, kLevelCount> quick_bytes_{};
  int deepest_ = -1;
  RangeSet range_tombstones_;
  SequenceNumber newest_range_tombstone_;
  AppliedPoint applied_;
};

// One line for each level that holds a table: "L1: 4:[a#5 .. c#6] 9:[…]".
std::string Describe(const Version& version);

}  // namespace firn
