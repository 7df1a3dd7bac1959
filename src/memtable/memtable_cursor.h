// SPDX-License-Identifier: Apache-2.0
//
// Iteration over a memtable: Cursor for reads, Scan for flushes.
#pragma once

#include <optional>
#include <string_view>

#include "base/strong_id.h"
#include "format/entry.h"
#include "memtable/arena.h"
#include "memtable/memtable.h"
#include "memtable/node.h"
#include "memtable/tree.h"

namespace firn {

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

// Yields every version in entry order. The memtable must outlive the scan. Of concurrent inserts it
// may yield any, even unpublished ones, so a flush needs an immutable memtable.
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

}  // namespace firn
