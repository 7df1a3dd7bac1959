// SPDX-License-Identifier: Apache-2.0
//
// The memtable: the newest writes, sorted, in memory. A B+-tree whose nodes hold 64 key heads each;
// one thread inserts while any number read without locks. Nothing is freed before the memtable is.
// docs/invariants.md (I-M1…) has the rules that make this safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "base/strong_id.h"
#include "db/format/entry.h"
#include "db/format/range_tombstone.h"
#include "memtable/arena.h"
#include "memtable/node.h"

namespace firn {

// --- Memtable.

class ChunkPool;
class MemtableTree;
struct InsertionPoint;
struct KeyRecord;

class Memtable {
 public:
  // Takes its memory from the pool, if one is given, and leaves it there. Its filter is made for as
  // many bytes as are expected; with more it lets more absent keys through.
  explicit Memtable(std::shared_ptr<ChunkPool> pool = nullptr, std::size_t bytes_expected = 0);
  ~Memtable();
  Memtable(const Memtable&) = delete;
  Memtable& operator=(const Memtable&) = delete;

  // Adds one version. One thread at a time; sequences must not fall, and increase for each key.
  // Keys have up to 64 KiB, values up to 64 MiB. The bytes are copied. A reader may meet the entry
  // at once and must not use sequences that were not published to it.
  void Insert(SequenceNumber sequence, Kind kind, std::string_view key, std::string_view value);

  // The same in two steps, with time between them for the memory to come (memtable.h). By the
  // inserting thread.
  InsertionPoint Expect(std::string_view key) const;
  void Insert(const Entry& entry, const InsertionPoint& expected);

  // Deletes all keys of a range that were written before. One thread at a time, as Insert.
  void DeleteRange(const RangeTombstone& tombstone) { ranges_.Add(tombstone); }
  const RangeHistory& ranges() const { return ranges_; }

  // The newest version at or below the lookup's sequence, or the tombstone of a range that hides
  // it and all before this memtable. The value holds while the memtable lives.
  Found Find(const Lookup& lookup) const;
  // Visits the versions at or below the lookup's sequence, newest first. Ignores range tombstones.
  void VisitVersions(const Lookup& lookup, const VersionVisitor& visit) const;
  // Asks for the memory that says whether Find has to look any further.
  void Prefetch(const Lookup& lookup) const;

  // What the memory budget pays: all that is allocated, arena and nodes together. It grows by
  // chunks of about an eighth, 2 MiB at most, and must stay below 8 GiB.
  std::size_t memory_bytes() const;
  std::size_t filter_bytes() const;  // Of these, what is there before any entry.
  // Whether memory_bytes() reaches the limit; what the current chunks have left does not count, up
  // to a sixteenth of the limit. By the inserting thread.
  bool Fills(std::size_t limit_bytes) const;
  // Keys and values only: about what a flush will write before compression.
  std::size_t data_bytes() const;
  std::size_t entry_count() const;      // Versions.
  std::size_t tombstone_count() const;  // Versions that delete their key.
  bool empty() const { return entry_count() == 0 && ranges_.empty(); }
  // Whether most memory goes to records that are given small pages (arena.h).
  bool has_large_records() const;

  // About how many of the keys lie before this one, from 0 to 1.
  double ApproximateFractionBefore(std::string_view key) const;

  // For tests: walks everything and aborts where it is not as docs/invariants.md says. While nobody
  // inserts.
  void CheckInvariants() const;

  class Cursor;
  class Scan;

 private:
  Found FindUnderRanges(const Lookup& lookup) const;

  std::shared_ptr<ChunkPool> pool_;  // Outlives the tree.
  std::unique_ptr<MemtableTree> tree_;
  RangeHistory ranges_;
};

// A VisibleCursor over the memtable: each key once, with its newest version at or below `as_of`, a
// sequence whose entries are all inserted. May run while more entries are. Requires that the
// memtable outlives it. Keys and values hold as long as the memtable does.
class Memtable::Cursor {
 public:
  Cursor(const Memtable& memtable, SequenceNumber as_of);
  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  // The first steps of Seek(key), which must follow, if only the second: asks for the leaf; finds
  // the record in it and asks for that.
  void PrefetchLeaf(std::string_view key) const;
  void FindRecord(std::string_view key);
  // Asks for the records that follow the current one.
  void PrefetchOnward();
  void Next();
  void Prev();
  // From a tombstone, as Next and Prev, but past tombstones that follow as well, if their keys are
  // below `limit`, or above it: where a queue is consumed there are thousands. Some may be left.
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
  void AskAhead(unsigned more);
  void AskBehind(unsigned more);
  void ShowFromHere();
  void ShowBeforeHere();
  bool Show();

  const MemtableTree* tree_;
  SequenceNumber as_of_;
  bool has_aimed_ = false;
  const KeyRecord* record_ = nullptr;
  unsigned slot_ = 0;
  unsigned asked_ = 0;  // Records between it and the slot have been asked for.
  std::string_view key_;
  KeyState state_;
  LeafView leaf_;
};

// Every version, in entry order, front to back: what a flush writes. Of a memtable that no longer
// grows, which must outlive it.
class Memtable::Scan {
 public:
  explicit Scan(const Memtable& memtable);
  bool valid() const { return record_ != nullptr; }
  void Next();
  Entry entry() const;

 private:
  void ShowKey();

  const MemtableTree* tree_;
  const KeyRecord* record_ = nullptr;
  ArenaRef version_ = kNoRef;  // The one shown, or kNoRef: the key record's own.
  unsigned slot_ = 0;
  LeafView leaf_;
};

// --- Insertion.
//
// Insertion in two steps: at random most of it is waiting for the leaf, which is in no near cache.
// The first step finds the leaf and asks for its memory, the second one comes when other work has
// been done meanwhile. InsertionQueue is for whoever has many entries and no other work.

// Where a memtable will insert a key: what Expect found. A split after it makes the second step
// search again.
struct InsertionPoint {
  std::uint64_t hash = 0;    // Hash64 of the key.
  ArenaRef leaf = kNoRef;    // Covers the key. kNoRef: not known; not looked for above all keys.
  ArenaRef parent = kNoRef;  // Of the leaf, if it has one, and which child it is.
  unsigned child = 0;
  std::uint64_t splits = 0;  // Of the tree until then.
};

// Inserts into a memtable, some entries late. For one thread.
class InsertionQueue {
 public:
  // The memtable must outlive it, and nobody else insert while entries wait.
  explicit InsertionQueue(Memtable& memtable) : memtable_(memtable) {}
  Memtable& memtable() { return memtable_; }

  // As Memtable::Insert, now or in a later call. Key and value must hold until Drain.
  void Add(const Entry& entry) {
    if (added_ - inserted_ == kDepth) {
      InsertOldest();
    }
    waiting_[added_ % kDepth] = {entry, memtable_.Expect(entry.key)};
    ++added_;
  }
  // When it returns, all that was added is inserted.
  void Drain() {
    while (inserted_ < added_) {
      InsertOldest();
    }
  }

 private:
  static constexpr std::size_t kDepth = 8;  // 104 lines: more than a processor awaits at once.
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
