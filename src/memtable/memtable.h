// SPDX-License-Identifier: Apache-2.0
//
// The memtable. The newest writes are kept in a B+-tree with 64 key heads per node. One thread
// inserts while any number read without locks. Nothing is freed until the memtable is destroyed.
// See docs/internals/invariants.md (I-M1…) for why this is safe.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "base/strong_id.h"
#include "format/entry.h"
#include "format/range_history.h"
#include "format/range_tombstone.h"
#include "memtable/tree.h"

namespace firn {

class Memtable {
 public:
  // The flush of a range tombstone needs this much memory, which memory_bytes() counts in advance.
  static constexpr std::size_t kRangeFlushBytes = 352;

  // Takes memory from `pool`, if set, and returns it there. The filter is sized for
  // `bytes_expected`; beyond that its false positive rate rises.
  explicit Memtable(std::shared_ptr<ChunkPool> pool = nullptr, std::size_t bytes_expected = 0);
  Memtable(const Memtable&) = delete;
  Memtable& operator=(const Memtable&) = delete;

  // Adds a copy of one version. One thread at a time. Sequences must not decrease, and must
  // increase per key. Keys are limited to 64 KiB, values to 64 MiB. The entry is reachable
  // immediately, so readers must use only published sequences.
  void Insert(SequenceNumber sequence, Kind kind, std::string_view key, std::string_view value);

  // Insert in two steps, so that prefetches can complete in between. Inserting thread only.
  InsertionPoint Expect(std::string_view key) const { return tree_.Expect(key); }
  void Insert(const Entry& entry, const InsertionPoint& expected) { tree_.Insert(entry, expected); }
  // Optional steps between those two. The first prefetches and returns the record that the key
  // probably has, or returns kNoRef. The second takes that record.
  ArenaRef PrefetchOverwritten(std::string_view key, const InsertionPoint& expected) const {
    return tree_.PrefetchOverwritten(key, expected);
  }
  void PrefetchNewestVersion(ArenaRef record) const { tree_.PrefetchNewestVersion(record); }

  // Deletes all earlier writes in a key range. One thread at a time, like Insert.
  void DeleteRange(const RangeTombstone& tombstone) { ranges_.Add(tombstone); }
  const RangeHistory& ranges() const { return ranges_; }

  // Returns the newest version at or below the lookup's sequence, or a tombstone if a range delete
  // hides it and all older data. The value is valid for the memtable's lifetime.
  Found Find(const Lookup& lookup) const;
  // Visits the versions at or below the lookup's sequence, newest first. Ignores range tombstones.
  void VisitVersions(const Lookup& lookup, const VersionVisitor& visit) const {
    tree_.VisitVersions(lookup, visit);
  }
  // Prefetches the filter word that Find checks first.
  void Prefetch(const Lookup& lookup) const { tree_.Prefetch(lookup); }

  // Total allocation for records and nodes, as charged to the memory budget. Grows in steps of
  // about an eighth, at most 2 MiB, and must stay below 8 GiB.
  std::size_t memory_bytes() const;
  std::size_t filter_bytes() const {
    return tree_.filter_bytes();
  }  // Part of memory_bytes(), allocated up front.
  // Returns whether memory_bytes() has reached the limit, discounting unused chunk space up to a
  // sixteenth of the limit. Inserting thread only.
  bool Fills(std::size_t limit_bytes) const;
  // Keys and values only: roughly the uncompressed size of a flush.
  std::size_t data_bytes() const { return tree_.data_bytes(); }
  std::size_t entry_count() const { return tree_.entry_count(); }          // Counts every version.
  std::size_t tombstone_count() const { return tree_.tombstone_count(); }  // Point tombstones only.
  bool empty() const { return entry_count() == 0 && ranges_.empty(); }
  // Whether most memory goes to records that use small pages (arena.h).
  bool has_large_records() const;

  // Estimates the fraction of keys before `key`, from 0 to 1.
  double ApproximateFractionBefore(std::string_view key) const {
    return tree_.ApproximateFractionBefore(key);
  }

  // For tests: aborts if the tree violates docs/internals/invariants.md. Must not run during
  // inserts.
  void CheckInvariants() const { tree_.CheckInvariants(); }

  class Cursor;
  class Scan;

 private:
  Found FindUnderRanges(const Lookup& lookup) const;

  std::shared_ptr<ChunkPool> pool_;  // Outlives the tree.
  MemtableTree tree_;
  RangeHistory ranges_;
};

}  // namespace firn
