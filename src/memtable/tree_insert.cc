// SPDX-License-Identifier: Apache-2.0
//
// The tree's write path: inserts and splits. The single writer reads nodes without validation. It
// changes reader-visible state inside a WriteWindow, with two exceptions. One is appending to a
// leaf: a reader that sees the new head but the old count stops at the count, and one that sees the
// new count sees everything (I-M6). The other is the tombstone bitmap, a single word (I-M15).
#include <algorithm>
#include <bit>
#include <new>

#include "base/check.h"
#include "base/hash.h"
#include "base/key_head.h"
#include "firn/database.h"
#include "memtable/node.h"
#include "memtable/tree.h"

namespace firn {

MemtableTree::MemtableTree(ChunkPool* pool, std::size_t bytes_expected)
    : nodes_(64, pool), records_(8, pool), filter_(records_, bytes_expected) {
  first_leaf_ = NewNode(0, {kNoRef, kNoRef});
  last_leaf_.store(first_leaf_, std::memory_order_release);
  root_.store(first_leaf_, std::memory_order_release);
}

// Only prefetches the leaf; reading it would stall on the cache miss.
InsertionPoint MemtableTree::Expect(std::string_view key) const {
  InsertionPoint point = {.hash = Hash64(key), .splits = splits_};
  filter_.PrefetchToAdd(point.hash);
  if (IsAboveAll(key)) {
    return point;
  }
  point.leaf = root_.load(std::memory_order_relaxed);
  for (unsigned level = NodeAt(point.leaf)->level; level > 0; --level) {
    const auto& inner = *static_cast<const InnerNode*>(NodeAt(point.leaf));
    point.parent = point.leaf;
    point.child = ChildSlot(inner, key);
    point.leaf = inner.children[point.child].load(std::memory_order_relaxed);
    PrefetchNode(NodeAt(point.leaf));
  }
  return point;
}

// Compares only heads, and ignores splits. A wrong guess merely wastes the prefetch.
ArenaRef MemtableTree::PrefetchOverwritten(std::string_view key,
                                           const InsertionPoint& expected) const {
  if (expected.leaf == kNoRef || !filter_.MayContain(expected.hash)) {
    return kNoRef;
  }
  const Node& leaf = *NodeAt(expected.leaf);
  const std::size_t prefix_bytes = leaf.prefix_bytes.load(std::memory_order_relaxed);
  const unsigned slot = CountBelow(leaf, KeyHead(key, std::min(prefix_bytes, key.size())));
  if (slot >= leaf.count.load(std::memory_order_relaxed)) {
    return kNoRef;
  }
  const ArenaRef ref = leaf.keys[slot].load(std::memory_order_relaxed);
  const char* const record = records_.At<const char>(ref);
  __builtin_prefetch(record);
  __builtin_prefetch(record + 64);
  return ref;
}

void MemtableTree::PrefetchNewestVersion(ArenaRef record) const {
  const ArenaRef newest = Record(record).newest.load(std::memory_order_acquire);
  if (newest != kNoRef) {
    const char* const version = records_.At<const char>(newest);
    __builtin_prefetch(version);
    __builtin_prefetch(version + VersionRecord::kHeaderBytes - 1);
  }
}

void MemtableTree::Insert(const Entry& entry, const InsertionPoint& expected) {
  FIRN_CHECK(entry.sequence >= last_sequence_ && entry.sequence <= kSequenceMax, entry.sequence,
             last_sequence_);
  FIRN_CHECK(entry.key.size() <= kKeyBytesMax, entry.key.size());
  FIRN_CHECK(entry.value.size() <= kStoredValueBytesMax, entry.value.size());
  last_sequence_ = entry.sequence;
  if (!TryAppend(entry)) {
    Path path;
    if (SearchForInsert(entry.key, expected, path)) {
      Node& leaf = MutableNode(path.nodes[path.depth]);
      const unsigned slot = path.slots[path.depth];
      const ArenaRef ref = leaf.keys[slot].load(std::memory_order_relaxed);
      PushVersion(records_, *records_.At<KeyRecord>(ref), entry);
      NoteKind(path, entry);
    } else {
      InsertKey(entry, path);
    }
  }
  filter_.Add(expected.hash);
  Count(entry);
}

// Called once the entry is reachable, so the count never exceeds what a reader can find.
void MemtableTree::Count(const Entry& entry) {
  data_bytes_.store(data_bytes() + entry.key.size() + entry.value.size(),
                    std::memory_order_relaxed);
  if (entry.kind == Kind::kDelete) {
    tombstone_count_.store(tombstone_count() + 1, std::memory_order_relaxed);
  }
  entry_count_.store(entry_count() + 1, std::memory_order_release);
}

bool MemtableTree::IsAboveAll(std::string_view key) const {
  return largest_ != nullptr && key > largest_->key();
}

// A key above all others goes to the end of the last leaf, if there is room and its prefix fits.
bool MemtableTree::TryAppend(const Entry& entry) {
  if (!IsAboveAll(entry.key)) {
    return false;
  }
  Node& leaf = MutableNode(last_leaf_.load(std::memory_order_relaxed));
  const unsigned count = leaf.count.load(std::memory_order_relaxed);
  if (count == kSlots || !FitsPrefix(leaf, entry.key)) {
    return false;
  }
  const ArenaRef ref = NewKeyRecord(records_, entry);
  AppendToLeaf(leaf, ref);
  Path path;
  path.depth = 0;
  path.nodes[0] = last_leaf_.load(std::memory_order_relaxed);
  path.slots[0] = count;
  NoteKind(path, entry);
  largest_ = &Record(ref);
  return true;
}

unsigned MemtableTree::ChildSlot(const Node& inner, std::string_view key) const {
  const Slot slot = *Search(inner, inner.version.load(std::memory_order_relaxed), key);
  return slot.exact != nullptr ? slot.index : slot.index - 1;
}

// Returns whether `key` exists, and sets `path` to its position either way. If `expected` is still
// valid, the path holds only the leaf and its parent.
bool MemtableTree::SearchForInsert(std::string_view key, const InsertionPoint& expected,
                                   Path& path) const {
  if (expected.leaf == kNoRef || expected.splits != splits_) {
    return DescendForInsert(key, path);
  }
  const Node& leaf = *NodeAt(expected.leaf);
  const Slot slot = *Search(leaf, leaf.version.load(std::memory_order_relaxed), key);
  path.depth = 0;
  if (expected.parent != kNoRef) {
    path.nodes[0] = expected.parent;
    path.slots[0] = expected.child;
    path.depth = 1;
  }
  path.nodes[path.depth] = expected.leaf;
  path.slots[path.depth] = slot.index;
  return slot.exact != nullptr;
}

// Like SearchForInsert, but always records the full path.
bool MemtableTree::DescendForInsert(std::string_view key, Path& path) const {
  ArenaRef ref = root_.load(std::memory_order_relaxed);
  for (path.depth = 0;; ++path.depth) {
    FIRN_CHECK(path.depth < kLevelsMax);
    const Node* const node = NodeAt(ref);
    path.nodes[path.depth] = ref;
    if (node->level == 0) {
      const Slot slot = *Search(*node, node->version.load(std::memory_order_relaxed), key);
      path.slots[path.depth] = slot.index;
      return slot.exact != nullptr;
    }
    const unsigned index = ChildSlot(*node, key);
    path.slots[path.depth] = index;
    ref = static_cast<const InnerNode*>(node)->children[index].load(std::memory_order_relaxed);
    PrefetchNode(NodeAt(ref));
  }
}

// Splits full nodes one at a time, top down. Descends again before each split, since the path may
// be partial, and after it. Splits are rare, and this is simpler than patching the path.
void MemtableTree::InsertKey(const Entry& entry, Path& path) {
  while (NodeAt(path.nodes[path.depth])->count.load(std::memory_order_relaxed) == kSlots) {
    DescendForInsert(entry.key, path);
    MakeRoom(path);
    DescendForInsert(entry.key, path);
  }
  Node& leaf = MutableNode(path.nodes[path.depth]);
  FitPrefix(leaf, entry.key);
  const ArenaRef ref = NewKeyRecord(records_, entry);
  const unsigned slot = path.slots[path.depth];
  if (slot == leaf.count.load(std::memory_order_relaxed)) {
    AppendToLeaf(leaf, ref);
  } else {
    const WriteWindow window(leaf);
    InsertSlot(leaf, slot, ref, kNoRef);
  }
  NoteKind(path, entry);
  if (largest_ == nullptr || largest_->key() < entry.key) {
    largest_ = &Record(ref);
  }
}

namespace {

template <typename T>
void ShiftUp(std::atomic<T>* slots, unsigned begin, unsigned end, T inserted) {
  for (unsigned i = end; i > begin; --i) {
    slots[i].store(slots[i - 1].load(std::memory_order_relaxed), std::memory_order_release);
  }
  slots[begin].store(inserted, std::memory_order_release);
}

}  // namespace

// AppendToLeaf and InsertSlot require a free slot and a key that matches the node's prefix.
void MemtableTree::AppendToLeaf(Node& leaf, ArenaRef key) {
  const unsigned count = leaf.count.load(std::memory_order_relaxed);
  leaf.keys[count].store(key, std::memory_order_release);
  RacePoint();
  leaf.heads[count].store(HeadIn(leaf, key), std::memory_order_release);
  RacePoint();
  leaf.count.store(static_cast<std::uint16_t>(count + 1), std::memory_order_release);
}

// Requires a WriteWindow on `node`.
void MemtableTree::InsertSlot(Node& node, unsigned slot, ArenaRef key, ArenaRef child) {
  const unsigned count = node.count.load(std::memory_order_relaxed);
  ShiftUp(node.heads, slot, count, HeadIn(node, key));
  RacePoint();
  ShiftUp(node.keys, slot, count, key);
  RacePoint();
  if (node.level > 0) {
    ShiftUp(static_cast<InnerNode&>(node).children, slot, count, child);
  }
  const std::uint64_t bits = node.tombstones.load(std::memory_order_relaxed);
  const std::uint64_t below = bits & BitsBelow(slot);
  node.tombstones.store(below | (bits ^ below) << 1, std::memory_order_release);
  node.count.store(static_cast<std::uint16_t>(count + 1), std::memory_order_release);
}

std::uint64_t MemtableTree::HeadIn(const Node& node, ArenaRef key) const {
  return KeyHead(Record(key).key(), node.prefix_bytes.load(std::memory_order_relaxed));
}

bool MemtableTree::FitsPrefix(const Node& node, std::string_view key) const {
  const ArenaRef guard = node.guard.load(std::memory_order_relaxed);
  const std::size_t bytes = node.prefix_bytes.load(std::memory_order_relaxed);
  return guard == kNoRef || key.substr(0, bytes) == Record(guard).key().substr(0, bytes);
}

// Shortens a guarded node's prefix to the part it shares with `key`. Computes the heads before
// opening the window, because reading the records may miss the cache.
void MemtableTree::FitPrefix(Node& node, std::string_view key) {
  if (FitsPrefix(node, key)) {
    return;
  }
  const ArenaRef guard = node.guard.load(std::memory_order_relaxed);
  const auto bytes = static_cast<std::uint32_t>(CommonPrefix(key, Record(guard).key()));
  const unsigned count = node.count.load(std::memory_order_relaxed);
  const Heads heads = ComputeHeads(node, 0, count, bytes);
  const bool is_implied = bytes <= FencePrefix({node.low, node.high});
  const WriteWindow window(node);
  node.prefix_bytes.store(bytes, std::memory_order_release);
  RacePoint();
  node.guard.store(is_implied ? kNoRef : guard, std::memory_order_release);
  for (unsigned i = 0; i < count; ++i) {
    node.heads[i].store(heads[i], std::memory_order_release);
  }
}

// The right half is a new node, filled before it is published. The left half's write window is then
// nested inside the parent's, so a reader that sees the shrunken left node's version also sees the
// parent changed (I-M5), and searches never check fences. The next leaf's `prev` link is updated
// last, once the new node is reachable from the left (I-M8).
//
// All keys between two fences share the fences' common prefix, so heads may omit it and searches
// need not compare it. Edge nodes lack one fence and the root lacks both, so they use the common
// prefix of their keys, with a guard record to compare against. So do inner nodes, whose guards are
// cached anyway. Growing a prefix reads every record of the node, so it happens only in a split,
// and only if it gains several bytes.

namespace {

// Returns how many leading bytes the heads at `slot` - 1 and `slot` share.
int SharedHeadBytes(const Node& node, unsigned slot) {
  const std::uint64_t below = node.heads[slot - 1].load(std::memory_order_relaxed);
  const std::uint64_t above = node.heads[slot].load(std::memory_order_relaxed);
  return std::countl_zero(below ^ above) / 8;
}

// Returns how many slots of a full node stay on the left. Ascending and descending inserts leave
// full nodes behind. Otherwise, cuts where adjacent keys share the least, preferring the middle, so
// that neither half spends head bytes on separating two groups, such as the URLs of two sites.
unsigned ChooseCut(const Node& node, unsigned insert_slot) {
  constexpr unsigned kMiddle = kSlots / 2;
  if (insert_slot == kSlots) {
    return kSlots - 1;
  }
  if (insert_slot == 0) {  // Only in a leaf.
    return 1;
  }
  unsigned cut = kMiddle;
  for (unsigned distance = 1; distance <= kSlots / 4; ++distance) {
    for (const unsigned slot : {kMiddle - distance, kMiddle + distance}) {
      if (SharedHeadBytes(node, slot) < SharedHeadBytes(node, cut)) {
        cut = slot;
      }
    }
  }
  return cut;
}

}  // namespace

ArenaRef MemtableTree::NewNode(unsigned level, Range range) {
  const auto [ref, bytes] = nodes_.Allocate(level == 0 ? sizeof(Node) : sizeof(InnerNode));
  Node* const node = level == 0 ? new (bytes) Node : new (bytes) InnerNode;
  node->level = static_cast<std::uint16_t>(level);
  node->low = range.low;
  node->high = range.high;
  for (auto& head : node->heads) {
    head.store(kUnusedHead, std::memory_order_relaxed);
  }
  return ref;
}

MemtableTree::Heads MemtableTree::ComputeHeads(const Node& node, unsigned begin, unsigned end,
                                               std::uint32_t skip) const {
  Heads heads;
  const bool has_lowest = node.level > 0 && begin == 0 && end > 0;
  if (has_lowest) {
    heads[begin++] = 0;
  }
  for (unsigned i = begin; i < end; ++i) {
    heads[i] = KeyHead(Record(node.keys[i].load(std::memory_order_relaxed)).key(), skip);
  }
  return heads;
}

std::uint32_t MemtableTree::FencePrefix(Range range) const {
  if (range.low == kNoRef || range.high == kNoRef) {
    return 0;
  }
  return static_cast<std::uint32_t>(
      CommonPrefix(Record(range.low).key(), Record(range.high).key()));
}

// Returns the common prefix length of the keys in slots [first, last].
std::uint32_t MemtableTree::SharedPrefix(const Node& node, unsigned first, unsigned last) const {
  return FencePrefix({node.keys[first].load(std::memory_order_relaxed),
                      node.keys[last].load(std::memory_order_relaxed)});
}

// Chooses the prefix for the half [begin, end) of a full node, given its new range. A small half is
// about to receive more keys, so it uses the whole node's common prefix.
MemtableTree::Prefix MemtableTree::ChoosePrefix(const Node& node, unsigned begin, unsigned end,
                                                Range range) const {
  const std::uint32_t current = node.prefix_bytes.load(std::memory_order_relaxed);
  const std::uint32_t implied = FencePrefix(range);
  const bool is_edge = range.low == kNoRef || range.high == kNoRef;
  std::uint32_t possible = implied;
  if (is_edge || node.level > 0) {
    const unsigned lowest = node.level == 0 ? 0 : 1;
    const bool is_small = end - begin < kSlots / 4;
    possible = is_small ? SharedPrefix(node, lowest, kSlots - 1)
                        : SharedPrefix(node, std::max(begin, lowest), end - 1);
  }
  const std::uint32_t bytes = possible >= current + kPrefixGainMin ? possible : current;
  return {bytes, bytes > implied ? node.keys[end - 1].load(std::memory_order_relaxed) : kNoRef};
}

// Splits the lowest node on the path whose parent has room, or else the root.
void MemtableTree::MakeRoom(const Path& path) {
  unsigned depth = path.depth;
  while (depth > 0 &&
         NodeAt(path.nodes[depth - 1])->count.load(std::memory_order_relaxed) == kSlots) {
    --depth;
  }
  Split(path, depth);
}

void MemtableTree::Split(const Path& path, unsigned depth) {
  ++splits_;
  const ArenaRef left_ref = path.nodes[depth];
  Node& left = MutableNode(left_ref);
  const bool is_leaf = left.level == 0;
  const unsigned cut = ChooseCut(left, path.slots[depth] + (is_leaf ? 0 : 1));
  const ArenaRef separator = left.keys[cut].load(std::memory_order_relaxed);
  const ArenaRef old_next = left.next.load(std::memory_order_relaxed);

  const ArenaRef right_ref = NewNode(left.level, {separator, left.high});
  Node& right = MutableNode(right_ref);
  right.prev.store(is_leaf ? left_ref : kNoRef, std::memory_order_relaxed);
  FillRight(left, cut, right, ChoosePrefix(left, cut, kSlots, {separator, left.high}));

  RacePoint();
  const Prefix left_prefix = ChoosePrefix(left, 0, cut, {left.low, separator});
  const bool heads_stay = left_prefix.bytes == left.prefix_bytes.load(std::memory_order_relaxed);
  const LeftRemainder remainder = {
      .prefix = left_prefix,
      .heads = heads_stay ? Heads{} : ComputeHeads(left, 0, cut, left_prefix.bytes)};
  if (depth == 0) {
    const ArenaRef root = NewRoot(left, left_ref, separator, right_ref);
    const WriteWindow window(left);
    root_.store(root, std::memory_order_release);
    RacePoint();
    ShrinkLeft(left, cut, right_ref, remainder);
    MarkHalves(MutableNode(root), 0, left, right);
  } else {
    Node& parent = MutableNode(path.nodes[depth - 1]);
    FitPrefix(parent, Record(separator).key());
    const WriteWindow parent_window(parent);
    {
      const WriteWindow window(left);
      ShrinkLeft(left, cut, right_ref, remainder);
    }
    RacePoint();
    InsertSlot(parent, path.slots[depth - 1] + 1, separator, right_ref);
    MarkHalves(parent, path.slots[depth - 1], left, right);
  }
  RacePoint();
  if (is_leaf && old_next != kNoRef) {
    MutableNode(old_next).prev.store(right_ref, std::memory_order_release);
  } else if (is_leaf) {
    last_leaf_.store(right_ref, std::memory_order_release);
  }
}

void MemtableTree::FillRight(const Node& left, unsigned cut, Node& right, Prefix prefix) const {
  constexpr auto kRelaxed = std::memory_order_relaxed;  // Published later, as a whole.
  right.prefix_bytes.store(prefix.bytes, kRelaxed);
  right.guard.store(prefix.guard, kRelaxed);
  right.next.store(left.next.load(kRelaxed), kRelaxed);
  right.count.store(static_cast<std::uint16_t>(kSlots - cut), kRelaxed);
  right.tombstones.store(left.tombstones.load(kRelaxed) >> cut, kRelaxed);
  right.tombstone_sequence.store(left.tombstone_sequence.load(kRelaxed), kRelaxed);
  const bool heads_stay = prefix.bytes == left.prefix_bytes.load(kRelaxed);
  const Heads heads = heads_stay ? Heads{} : ComputeHeads(left, cut, kSlots, prefix.bytes);
  for (unsigned i = cut; i < kSlots; ++i) {
    right.heads[i - cut].store(heads_stay ? left.heads[i].load(kRelaxed) : heads[i], kRelaxed);
    right.keys[i - cut].store(left.keys[i].load(kRelaxed), kRelaxed);
    if (left.level > 0) {
      static_cast<InnerNode&>(right).children[i - cut].store(
          static_cast<const InnerNode&>(left).children[i].load(kRelaxed), kRelaxed);
    }
  }
  if (left.level > 0) {
    right.heads[0].store(0, kRelaxed);
  }
}

// Requires a WriteWindow on `left`. References beyond the count remain but are never followed.
void MemtableTree::ShrinkLeft(Node& left, unsigned cut, ArenaRef right,
                              const LeftRemainder& remainder) {
  constexpr auto kRelease = std::memory_order_release;
  const Prefix prefix = remainder.prefix;
  if (prefix.bytes != left.prefix_bytes.load(std::memory_order_relaxed)) {
    for (unsigned i = 0; i < cut; ++i) {
      left.heads[i].store(remainder.heads[i], kRelease);
    }
    left.prefix_bytes.store(prefix.bytes, kRelease);
  }
  RacePoint();
  left.guard.store(prefix.guard, kRelease);
  left.high = left.keys[cut].load(std::memory_order_relaxed);
  if (left.level == 0) {
    left.next.store(right, kRelease);
    RacePoint();
  }
  left.tombstones.store(left.tombstones.load(std::memory_order_relaxed) & BitsBelow(cut), kRelease);
  left.count.store(static_cast<std::uint16_t>(cut), kRelease);
  for (unsigned i = cut; i < kSlots; ++i) {
    left.heads[i].store(kUnusedHead, kRelease);
  }
}

// The caller publishes the new root.
ArenaRef MemtableTree::NewRoot(const Node& left, ArenaRef left_ref, ArenaRef separator,
                               ArenaRef right) {
  const std::uint32_t prefix_bytes = SharedPrefix(left, left.level == 0 ? 0 : 1, kSlots - 1);
  const ArenaRef ref = NewNode(left.level + 1u, {kNoRef, kNoRef});
  auto& root = static_cast<InnerNode&>(MutableNode(ref));
  root.prefix_bytes.store(prefix_bytes, std::memory_order_relaxed);
  root.guard.store(prefix_bytes > 0 ? separator : kNoRef, std::memory_order_relaxed);
  root.heads[0].store(0, std::memory_order_relaxed);
  root.heads[1].store(KeyHead(Record(separator).key(), prefix_bytes), std::memory_order_relaxed);
  root.keys[0].store(kNoRef, std::memory_order_relaxed);
  root.keys[1].store(separator, std::memory_order_relaxed);
  root.children[0].store(left_ref, std::memory_order_relaxed);
  root.children[1].store(right, std::memory_order_relaxed);
  root.count.store(2, std::memory_order_relaxed);
  return ref;
}

}  // namespace firn
