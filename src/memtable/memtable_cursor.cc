// SPDX-License-Identifier: Apache-2.0
//
// Cursor and Scan iterate over copies of leaves (node.h). The only mutable state they read is the
// head of each version chain. Records are laid out in write order, so in key order each is a cache
// miss. They are prefetched a few slots ahead, as is the next leaf.
#include "memtable/memtable_cursor.h"

#include <algorithm>

#include "memtable/memtable.h"

namespace firn {

namespace {

// Far enough to hide memory latency, near enough that the lines are still cached when needed.
constexpr unsigned kSlotsAhead = 8;
// Ramp up gradually: many seeks are followed by few steps or none.
constexpr unsigned kPrefetchesPerStep = 3;
constexpr std::size_t kRecordBytesAhead = 128;
constexpr unsigned kLeavesBeforeJump = 3;
constexpr std::size_t kValueBytesAhead = 640;

static_assert(VisibleCursor<Memtable::Cursor>);

// Three cache lines cover a record with a small value, and otherwise at least the key.
void PrefetchRecord(const MemtableTree& tree, ArenaRef ref) {
  const char* const record = tree.records().At<const char>(ref);
  __builtin_prefetch(record);
  __builtin_prefetch(record + 64);
  __builtin_prefetch(record + 128);
}

// Reads the key's record, which should have been prefetched. Ignores a slot outside the leaf.
void PrefetchVersionAt(const MemtableTree& tree, const LeafView& leaf, unsigned slot) {
  if (slot < leaf.count) {
    const KeyRecord& record = tree.Record(leaf.keys[slot]);
    if (const ArenaRef newest = record.newest.load(std::memory_order_acquire); newest != kNoRef) {
      PrefetchRecord(tree, newest);
    }
  }
}

// Prefetches value lines that PrefetchRecord omits. The hardware prefetcher handles the rest.
void PrefetchValue(std::string_view value) {
  for (std::size_t at = kRecordBytesAhead; at < std::min(value.size(), kValueBytesAhead);
       at += 64) {
    __builtin_prefetch(value.data() + at);
  }
}

}  // namespace

Memtable::Cursor::Cursor(const Memtable& memtable, SequenceNumber as_of)
    : tree_(&memtable.tree_), as_of_(as_of) {}

void Memtable::Cursor::SeekToFirst() {
  tree_->ReadFirstLeaf(leaf_);
  EnterFront();
  FindNextVisible();
}

void Memtable::Cursor::SeekToLast() {
  tree_->ReadLastLeaf(leaf_);
  EnterBack();
  FindPrevVisible();
}

void Memtable::Cursor::PrefetchLeaf(std::string_view key) const { tree_->PrefetchLeafOf(key); }

void Memtable::Cursor::PrefetchOnward() { PrefetchForward(kPrefetchesPerStep); }

void Memtable::Cursor::FindRecord(std::string_view key) {
  slot_ = tree_->Locate(key, leaf_).index;
  prefetched_to_ = slot_;
  is_seek_prepared_ = true;
  PrefetchForward(1);
}

void Memtable::Cursor::Seek(std::string_view key) {
  if (!is_seek_prepared_) {
    FindRecord(key);
  }
  is_seek_prepared_ = false;
  FindNextVisible();
}

void Memtable::Cursor::SeekForPrev(std::string_view key) {
  const auto slot = tree_->Locate(key, leaf_);
  slot_ = slot.index + (slot.exact != nullptr ? 1 : 0);
  prefetched_to_ = slot_;
  FindPrevVisible();
}

void Memtable::Cursor::Next() {
  ++slot_;
  PrefetchForward(kPrefetchesPerStep);
  FindNextVisible();
  if (record_ != nullptr) {
    PrefetchValue(state_.value);
    PrefetchVersionAt(*tree_, leaf_, slot_ + 1);
  }
}

void Memtable::Cursor::Prev() {
  PrefetchBackward(kPrefetchesPerStep);
  FindPrevVisible();
  if (record_ != nullptr) {
    PrefetchValue(state_.value);
    PrefetchVersionAt(*tree_, leaf_, slot_ - 1);
  }
}

void Memtable::Cursor::EnterFront() {
  slot_ = 0;
  prefetched_to_ = 0;
  PrefetchForward(kSlotsAhead);
}

void Memtable::Cursor::EnterBack() {
  slot_ = leaf_.count;
  prefetched_to_ = slot_;
  PrefetchBackward(kSlotsAhead);
}

// PrefetchForward and PrefetchBackward prefetch up to `more` additional records in their direction.
void Memtable::Cursor::PrefetchForward(unsigned more) {
  prefetched_to_ = std::max(prefetched_to_, slot_);
  const unsigned end = std::min({leaf_.count, slot_ + kSlotsAhead, prefetched_to_ + more});
  for (; prefetched_to_ < end; ++prefetched_to_) {
    PrefetchRecord(*tree_, leaf_.keys[prefetched_to_]);
  }
  if (slot_ + kSlotsAhead == leaf_.count) {
    tree_->PrefetchLeaf(leaf_.next);
  }
}

void Memtable::Cursor::PrefetchBackward(unsigned more) {
  prefetched_to_ = std::min(prefetched_to_, slot_);
  const unsigned begin = slot_ - std::min(slot_, kSlotsAhead);
  for (; more > 0 && prefetched_to_ > begin; --more) {
    PrefetchRecord(*tree_, leaf_.keys[--prefetched_to_]);
  }
  if (slot_ == kSlotsAhead) {
    tree_->PrefetchLeaf(leaf_.prev);
  }
}

std::string_view Memtable::Cursor::KeyAt(unsigned slot) const {
  return tree_->Record(leaf_.keys[slot]).key();
}

// Counts the keys in slots [begin, end) that are below `limit`, or equal to it if `inclusive`.
unsigned Memtable::Cursor::CountUpTo(std::string_view limit, unsigned begin, unsigned end,
                                     bool inclusive) const {
  const unsigned first = begin;
  while (begin < end) {
    const unsigned middle = (begin + end) / 2;
    const int order = KeyAt(middle).compare(limit);
    if (order < 0 || (order == 0 && inclusive)) {
      begin = middle + 1;
    } else {
      end = middle;
    }
  }
  return begin - first;
}

// Steps through a few leaves, which is cheap, then uses inner nodes to skip many at once.
void Memtable::Cursor::NextOverTombstones(const std::optional<std::string_view>& limit) {
  ++slot_;
  for (unsigned leaves = 0;; ++leaves) {
    const unsigned run = leaf_.TombstonesFrom(slot_, as_of_);
    if (run > 0 && limit && KeyAt(slot_ + run - 1) >= *limit) {
      slot_ += CountUpTo(*limit, slot_, slot_ + run, false);
      break;
    }
    slot_ += run;
    if (slot_ < leaf_.count || leaf_.next == kNoRef) {
      break;
    }
    if (leaves < kLeavesBeforeJump) {
      tree_->ReadLeaf(leaf_.next, leaf_);
      slot_ = 0;
      continue;
    }
    leaves = 0;
    const ArenaRef end = tree_->EndOfTombstones(KeyAt(leaf_.count - 1), as_of_);
    if (limit && (end == kNoRef || tree_->Record(end).key() >= *limit)) {
      slot_ = tree_->Locate(*limit, leaf_).index;
      break;
    }
    if (end == kNoRef) {
      tree_->ReadLastLeaf(leaf_);
      slot_ = leaf_.count;
      break;
    }
    slot_ = tree_->Locate(tree_->Record(end).key(), leaf_).index;
  }
  prefetched_to_ = slot_;
  FindNextVisible();
}

void Memtable::Cursor::PrevOverTombstones(const std::optional<std::string_view>& limit) {
  for (unsigned leaves = 0;; ++leaves) {
    const unsigned run = leaf_.TombstonesBefore(slot_, as_of_);
    if (run > 0 && limit && KeyAt(slot_ - run) <= *limit) {
      slot_ -= run - CountUpTo(*limit, slot_ - run, slot_, true);
      break;
    }
    slot_ -= run;
    if (slot_ > 0 || leaf_.prev == kNoRef) {
      break;
    }
    if (leaves < kLeavesBeforeJump) {
      tree_->ReadLeafBefore(leaf_);
      slot_ = leaf_.count;
      continue;
    }
    leaves = 0;
    const ArenaRef begin = tree_->BeginOfTombstones(KeyAt(0), as_of_);
    if (limit && (begin == kNoRef || tree_->Record(begin).key() <= *limit)) {
      const auto slot = tree_->Locate(*limit, leaf_);
      slot_ = slot.index + (slot.exact != nullptr ? 1 : 0);
      break;
    }
    if (begin == kNoRef) {
      tree_->ReadFirstLeaf(leaf_);
      slot_ = 0;
      break;
    }
    slot_ = tree_->Locate(tree_->Record(begin).key(), leaf_).index;
  }
  prefetched_to_ = slot_;
  FindPrevVisible();
}

// Moves to the first visible key at or after the slot.
void Memtable::Cursor::FindNextVisible() {
  while (true) {
    for (; slot_ < leaf_.count; ++slot_, PrefetchForward(kPrefetchesPerStep)) {
      if (LoadSlot()) {
        return;
      }
    }
    if (leaf_.next == kNoRef) {
      record_ = nullptr;
      return;
    }
    tree_->ReadLeaf(leaf_.next, leaf_);
    EnterFront();
  }
}

// Moves to the last visible key before the slot.
void Memtable::Cursor::FindPrevVisible() {
  while (true) {
    while (slot_ > 0) {
      --slot_;
      if (LoadSlot()) {
        return;
      }
      PrefetchBackward(kPrefetchesPerStep);
    }
    if (leaf_.prev == kNoRef) {
      record_ = nullptr;
      return;
    }
    tree_->ReadLeafBefore(leaf_);
    EnterBack();
  }
}

// Loads the key at the slot. Returns false if it has no visible version.
bool Memtable::Cursor::LoadSlot() {
  record_ = &tree_->Record(leaf_.keys[slot_]);
  const Found found = VisibleVersion(tree_->records(), *record_, as_of_);
  if (!found) {
    return false;
  }
  key_ = record_->key();
  state_ = *found;
  return true;
}

namespace {

void PrefetchFront(const MemtableTree& tree, const LeafView& leaf) {
  for (unsigned i = 0; i < kSlotsAhead && i < leaf.count; ++i) {
    PrefetchRecord(tree, leaf.keys[i]);
  }
}

void PrefetchAhead(const MemtableTree& tree, const LeafView& leaf, unsigned slot) {
  if (slot + kSlotsAhead < leaf.count) {
    PrefetchRecord(tree, leaf.keys[slot + kSlotsAhead]);
  } else if (slot + kSlotsAhead == leaf.count) {
    tree.PrefetchLeaf(leaf.next);
  }
  PrefetchVersionAt(tree, leaf, slot + kSlotsAhead / 2);
}

}  // namespace

Memtable::Scan::Scan(const Memtable& memtable) : tree_(&memtable.tree_) {
  tree_->ReadFirstLeaf(leaf_);
  PrefetchFront(*tree_, leaf_);
  LoadKey();
}

// Visits a key's versions from newest to oldest (stored in the key record), then the next key.
void Memtable::Scan::Next() {
  if (version_ != kNoRef) {
    version_ = tree_->records().At<const VersionRecord>(version_)->older;
    return;
  }
  ++slot_;
  LoadKey();
}

void Memtable::Scan::LoadKey() {
  while (slot_ == leaf_.count) {
    if (leaf_.next == kNoRef) {
      record_ = nullptr;
      return;
    }
    tree_->ReadLeaf(leaf_.next, leaf_);
    slot_ = 0;
    PrefetchFront(*tree_, leaf_);
  }
  PrefetchAhead(*tree_, leaf_, slot_);
  record_ = &tree_->Record(leaf_.keys[slot_]);
  version_ = record_->newest.load(std::memory_order_acquire);
  if (version_ != kNoRef) {  // The older version arrives while the caller writes the newest.
    const Arena& records = tree_->records();
    if (const ArenaRef older = records.At<const VersionRecord>(version_)->older; older != kNoRef) {
      __builtin_prefetch(records.At<const char>(older));
    }
  }
}

Entry Memtable::Scan::entry() const {
  const KeyState state = version_ == kNoRef
                             ? record_->first()
                             : tree_->records().At<const VersionRecord>(version_)->state();
  return {record_->key(), state.sequence, state.kind, state.value};
}

}  // namespace firn
