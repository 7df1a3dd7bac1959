// SPDX-License-Identifier: Apache-2.0
//
// The memtable, its cursors and pipelined insertion. The newest writes are kept in a B+-tree with
// 64 key heads per node. One thread inserts while any number read without locks. Nothing is freed
// until the memtable is destroyed. See docs/invariants.md (I-M1…) for why this is safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "base/strong_id.h"
#include "format/entry.h"
#include "format/range_tombstone.h"
#include "memtable/arena.h"
#include "memtable/node.h"
#include "memtable/tree.h"

namespace firn {

// --- Memtable.

class Memtable {
 public:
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

  // For tests: aborts if the tree violates docs/invariants.md. Must not run during inserts.
  void CheckInvariants() const { tree_.CheckInvariants(); }

  class Cursor;
  class Scan;

 private:
  Found FindUnderRanges(const Lookup& lookup) const;

  std::shared_ptr<ChunkPool> pool_;  // Outlives the tree.
  MemtableTree tree_;
  RangeHistory ranges_;
};

// A VisibleCursor over the memtable. Yields each key once, with its newest version at or below
// `as_of`. All entries up to `as_of` must already be inserted; later ones may be added
// concurrently. The memtable must outlive the cursor and owns the returned keys and values.
class Memtable::Cursor {
 public:
  Cursor(const Memtable& memtable, SequenceNumber as_of);
  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  // The first steps of Seek(key): prefetch the leaf, then locate and prefetch the record.
  // FindRecord must be followed by Seek(key).
  void PrefetchLeaf(std::string_view key) const;
  void FindRecord(std::string_view key);
  // Prefetches the records after the current one.
  void PrefetchOnward();
  void Next();
  void Prev();
  // Like Next and Prev from a tombstone, but also skip further tombstones short of `limit`. Queue
  // workloads leave thousands of them. Best effort: may still stop on a tombstone.
  void NextOverTombstones(const std::optional<std::string_view>& limit);
  void PrevOverTombstones(const std::optional<std::string_view>& limit);
  bool valid() const { return record_ != nullptr; }
  std::string_view key() const { return key_; }
  KeyState state() const { return state_; }

 private:
  std::string_view KeyAt(unsigned slot) const;
  unsigned CountUpTo(std::string_view limit, unsigned begin, unsigned end, bool inclusive) const;
  void EnterFront();
  void EnterBack();
  void PrefetchForward(unsigned more);
  void PrefetchBackward(unsigned more);
  void FindNextVisible();
  void FindPrevVisible();
  bool LoadSlot();

  const MemtableTree* tree_;
  SequenceNumber as_of_;
  bool is_seek_prepared_ = false;
  const KeyRecord* record_ = nullptr;
  unsigned slot_ = 0;
  unsigned prefetched_to_ = 0;  // Records between slot_ and this slot are prefetched.
  std::string_view key_;
  KeyState state_;
  LeafView leaf_;
};

// Yields every version in entry order, for a flush. The memtable must be immutable and outlive the
// scan.
class Memtable::Scan {
 public:
  explicit Scan(const Memtable& memtable);
  bool valid() const { return record_ != nullptr; }
  void Next();
  Entry entry() const;

 private:
  void LoadKey();

  const MemtableTree* tree_;
  const KeyRecord* record_ = nullptr;
  ArenaRef version_ = kNoRef;  // The current version; kNoRef for the one in the key record.
  unsigned slot_ = 0;
  LeafView leaf_;
};

// --- Pipelined insertion.
//
// A random insert spends most of its time on a cache miss for the leaf. So the first step finds and
// prefetches the leaf, and the second inserts after the caller has done other work. InsertionQueue
// is for callers with many entries and no other work.

// Delays each insert by a few entries to hide cache misses. Not thread-safe.
class InsertionQueue {
 public:
  // The memtable must outlive the queue and receive no other inserts while entries are pending.
  explicit InsertionQueue(Memtable& memtable) : memtable_(memtable) {}
  Memtable& memtable() { return memtable_; }

  // Like Memtable::Insert, but deferred. Key and value must stay valid until Drain.
  void Add(const Entry& entry) {
    if (added_ - inserted_ == kDepth) {
      InsertOldest();
    }
    waiting_[added_ % kDepth] = {entry, memtable_.Expect(entry.key)};
    ++added_;
  }
  // Inserts all pending entries.
  void Drain() {
    while (inserted_ < added_) {
      InsertOldest();
    }
  }

 private:
  static constexpr std::size_t kDepth = 8;  // 104 cache lines: more than a CPU keeps in flight.
  struct Waiting {
    Entry entry;
    InsertionPoint point;
  };

  void InsertOldest() {
    const Waiting& oldest = waiting_[inserted_ % kDepth];
    memtable_.Insert(oldest.entry, oldest.point);
    ++inserted_;
  }

  Memtable& memtable_;
  std::array<Waiting, kDepth> waiting_;
  std::size_t added_ = 0;
  std::size_t inserted_ = 0;
};

}  // namespace firn
