// SPDX-License-Identifier: Apache-2.0
//
// A random insert spends most of its time on a cache miss for the leaf. So the first step finds and
// prefetches the leaf, and the second inserts after the caller has done other work. InsertionQueue
// is for callers with many entries and no other work. An overwrite also misses on the key's record
// and on its newest version, so the queue prefetches those in turn.
#pragma once

#include <array>
#include <cstddef>

#include "format/entry.h"
#include "memtable/memtable.h"
#include "memtable/tree.h"

namespace firn {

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
  static constexpr std::size_t kRecordsAhead = 4;
  static constexpr std::size_t kVersionsAhead = 2;
  struct Waiting {
    Entry entry;
    InsertionPoint point;
    ArenaRef overwritten = kNoRef;
  };

  void InsertOldest() {
    if (inserted_ + kRecordsAhead < added_) {
      Waiting& later = waiting_[(inserted_ + kRecordsAhead) % kDepth];
      later.overwritten = memtable_.PrefetchOverwritten(later.entry.key, later.point);
    }
    const Waiting& soon = waiting_[(inserted_ + kVersionsAhead) % kDepth];
    if (soon.overwritten != kNoRef) {
      memtable_.PrefetchNewestVersion(soon.overwritten);
    }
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
