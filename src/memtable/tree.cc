// SPDX-License-Identifier: Apache-2.0
//
// The tree's read path, tombstone skipping and invariant checks. Readers follow a reference loaded
// from a node only after validating the node's version (I-M4).
#include "memtable/tree.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/check.h"
#include "base/key_head.h"
#include "memtable/node.h"

namespace firn {

std::optional<MemtableTree::Slot> MemtableTree::Search(const Node& node, std::uint32_t version,
                                                       std::string_view key) const {
  const unsigned first = node.level == 0 ? 0 : 1;  // Slot 0 of an inner node is below every key.
  const std::size_t prefix_bytes = node.prefix_bytes.load(std::memory_order_acquire);
  const ArenaRef guard = node.guard.load(std::memory_order_acquire);
  RacePoint();
  const unsigned count = node.count.load(std::memory_order_acquire);
  if (guard != kNoRef) {
    if (!IsUnchanged(node, version)) {
      return std::nullopt;
    }
    const int order =
        key.substr(0, prefix_bytes).compare(Record(guard).key().substr(0, prefix_bytes));
    if (order != 0) {
      return Slot{order < 0 ? first : count, nullptr};
    }
  }
  // A key shorter than the prefix cannot be in the range of an unchanged node.
  const std::uint64_t head = KeyHead(key, std::min(prefix_bytes, key.size()));
  const unsigned slot = std::max(CountBelow(node, head), first);
  if (slot >= count) {  // An append may have stored a head not yet included in `count`.
    return Slot{count, nullptr};
  }
  if (node.heads[slot].load(std::memory_order_acquire) != head) {
    return Slot{slot, nullptr};
  }
  return SearchTies(node, version, key, slot);
}

std::optional<MemtableTree::Slot> MemtableTree::SearchTies(const Node& node, std::uint32_t version,
                                                           std::string_view key,
                                                           unsigned first) const {
  const unsigned count = node.count.load(std::memory_order_acquire);
  const std::uint64_t head = node.heads[first].load(std::memory_order_acquire);
  unsigned begin = first;
  unsigned end = first + 1;
  while (end < count && node.heads[end].load(std::memory_order_acquire) == head) {
    ++end;
  }
  while (begin < end) {
    const unsigned middle = (begin + end) / 2;
    const ArenaRef ref = node.keys[middle].load(std::memory_order_acquire);
    if (!IsUnchanged(node, version)) {
      return std::nullopt;
    }
    const KeyRecord& record = Record(ref);
    const int order = record.key().compare(key);
    if (order == 0) {
      return Slot{middle, &record};
    }
    if (order < 0) {
      begin = middle + 1;
    } else {
      end = middle;
    }
  }
  return Slot{begin, nullptr};
}

std::optional<ArenaRef> MemtableTree::TryChild(const Visit& inner, std::string_view key) const {
  const auto& node = *static_cast<const InnerNode*>(inner.node);
  const auto slot = Search(node, inner.version, key);
  if (!slot) {
    return std::nullopt;
  }
  const unsigned index = slot->exact != nullptr ? slot->index : slot->index - 1;
  const ArenaRef child = node.children[index].load(std::memory_order_acquire);
  return IsUnchanged(node, inner.version) ? std::optional(child) : std::nullopt;
}

std::optional<MemtableTree::Visit> MemtableTree::TryDescend(std::string_view key,
                                                            unsigned level) const {
  const ArenaRef root = root_.load(std::memory_order_acquire);
  RacePoint();
  Visit visit{root, NodeAt(root), StableVersion(*NodeAt(root))};
  if (root_.load(std::memory_order_relaxed) != root) {
    return std::nullopt;  // The root split before we read its version.
  }
  while (visit.node->level > level) {
    const auto child = TryChild(visit, key);
    if (!child) {
      return std::nullopt;
    }
    const Node* const node = NodeAt(*child);
    PrefetchNode(node);
    RacePoint();
    const Visit next{*child, node, StableVersion(*node)};
    if (!IsUnchanged(*visit.node,
                     visit.version)) {  // The child may no longer cover the key.
      return std::nullopt;
    }
    visit = next;
  }
  return visit;
}

double MemtableTree::ApproximateFractionBefore(std::string_view key) const {
  for (;;) {
    if (const auto share = TryFractionBefore(key)) {
      return *share;
    }
  }
}

std::optional<double> MemtableTree::TryFractionBefore(std::string_view key) const {
  double share = 0;
  double width = 1;
  for (const Node* node = NodeAt(root_.load(std::memory_order_acquire));;) {
    const std::uint32_t version = StableVersion(*node);
    const auto slot = Search(*node, version, key);
    const unsigned count = node->count.load(std::memory_order_acquire);
    if (!slot || !IsUnchanged(*node, version)) {
      return std::nullopt;
    }
    width /= std::max(1u, count);
    if (node->level == 0) {
      return share + width * slot->index;
    }
    // Descend into the last child that starts at or before the key.
    const unsigned child =
        slot->exact != nullptr || slot->index == 0 ? slot->index : slot->index - 1;
    share += width * child;
    const auto& inner = *static_cast<const InnerNode*>(node);
    const ArenaRef below = inner.children[child].load(std::memory_order_acquire);
    if (!IsUnchanged(*node, version)) {
      return std::nullopt;
    }
    node = NodeAt(below);
  }
}

// Flattened into Find, like the block searches: they dominate point reads but have other callers.
inline const KeyRecord* MemtableTree::FindRecord(const Lookup& lookup) const {
  if (!filter_.MayContain(lookup.hash)) {
    return nullptr;
  }
  while (true) {
    const auto leaf = TryDescend(lookup.key);
    if (!leaf) {
      continue;
    }
    const auto slot = Search(*leaf->node, leaf->version, lookup.key);
    if (!slot || !IsUnchanged(*leaf->node, leaf->version)) {
      continue;
    }
    return slot->exact;
  }
}

[[gnu::flatten]] Found MemtableTree::Find(const Lookup& lookup) const {
  const KeyRecord* record = FindRecord(lookup);
  return record == nullptr ? std::nullopt : VisibleVersion(records_, *record, lookup.sequence);
}

void MemtableTree::VisitVersions(const Lookup& lookup, const VersionVisitor& visit) const {
  if (const KeyRecord* record = FindRecord(lookup)) {
    WalkVersions(records_, *record, lookup.sequence, visit);
  }
}

bool MemtableTree::TryView(const Visit& leaf, LeafView& view) {
  const Node& node = *leaf.node;
  view.self = leaf.ref;
  view.next = node.next.load(std::memory_order_acquire);
  view.prev = node.prev.load(std::memory_order_acquire);
  view.tombstones = node.tombstones.load(std::memory_order_acquire);
  RacePoint();
  view.tombstone_sequence = node.tombstone_sequence.load(std::memory_order_acquire);
  view.count = node.count.load(std::memory_order_acquire);
  for (unsigned i = 0; i < view.count; ++i) {
    view.keys[i] = node.keys[i].load(std::memory_order_acquire);
  }
  return IsUnchanged(node, leaf.version);
}

void MemtableTree::ReadLeaf(ArenaRef leaf, LeafView& view) const {
  const Node* const node = NodeAt(leaf);
  while (!TryView({leaf, node, StableVersion(*node)}, view)) {
  }
}

void MemtableTree::ReadLastLeaf(LeafView& view) const {
  ReadLeaf(last_leaf_.load(std::memory_order_acquire), view);
  while (view.next != kNoRef) {  // A split has linked a leaf but not yet updated last_leaf_.
    ReadLeaf(view.next, view);
  }
}

// `prev` may be stale: if that leaf has since split, walk right to the true predecessor.
void MemtableTree::ReadLeafBefore(LeafView& view) const {
  const ArenaRef successor = view.self;
  RacePoint();
  ReadLeaf(view.prev, view);
  while (view.next != successor) {
    FIRN_CHECK(view.next != kNoRef);
    ReadLeaf(view.next, view);
  }
}

// Prefetches the header and the references. Cursors do not need the heads.
void MemtableTree::PrefetchLeaf(ArenaRef leaf) const {
  if (leaf != kNoRef) {
    const Node* const node = NodeAt(leaf);
    __builtin_prefetch(node);
    for (unsigned i = 0; i < kSlots; i += 64 / sizeof(ArenaRef)) {
      __builtin_prefetch(&node->keys[i]);
    }
  }
}

void MemtableTree::PrefetchLeafOf(std::string_view key) const {
  const auto parent = TryDescend(key, 1);
  if (!parent || parent->node->level == 0) {
    return;
  }
  if (const auto leaf = TryChild(*parent, key)) {
    PrefetchNode(NodeAt(*leaf));
  }
}

MemtableTree::Slot MemtableTree::Locate(std::string_view key, LeafView& view) const {
  while (true) {
    // Copy before searching: an append, which does not bump the version, may happen in between.
    const auto leaf = TryDescend(key);
    if (!leaf || !TryView(*leaf, view)) {
      continue;
    }
    const auto slot = Search(*leaf->node, leaf->version, key);
    if (!slot || !IsUnchanged(*leaf->node, leaf->version)) {
      continue;
    }
    return slot->index < view.count ? *slot : Slot{view.count, nullptr};
  }
}

// A leaf has a bit for each key whose newest version is a tombstone, and an inner node for each
// child that holds only such keys. One word skips 64 leaves, or 4096 one level up.
//
// This stays cheap when puts and deletes alternate. A leaf is marked only when the writer moves to
// another leaf, using the parent it has just visited. The last leaf, which receives new keys, is
// not marked. Marks propagate above the parent only after several in a row.

namespace {

constexpr unsigned kMarksBeforeClimbing = 8;

}  // namespace

// A reader that sees the bit also sees a sequence at or above the tombstone's. A reader that can
// see a later put finds the bit clear, since it is cleared before the put is published (I-M15).
void MemtableTree::NoteKind(const Path& path, const Entry& entry) {
  Node& leaf = MutableNode(path.nodes[path.depth]);
  const unsigned slot = path.slots[path.depth];
  if (to_mark_.leaf != nullptr && to_mark_.leaf != &leaf) {
    MarkLeaf();
  }
  const std::uint64_t bits = leaf.tombstones.load(std::memory_order_relaxed);
  const std::uint64_t bit = std::uint64_t{1} << slot;
  if (entry.kind != Kind::kDelete) {
    if (leaf.is_marked) [[unlikely]] {
      UnmarkLeaf(path, entry.key);
    }
    if ((bits & bit) != 0) {
      leaf.tombstones.store(bits & ~bit, std::memory_order_release);
    }
    return;
  }
  leaf.tombstone_sequence.store(entry.sequence.value, std::memory_order_release);
  RacePoint();
  leaf.tombstones.store(bits | bit, std::memory_order_release);
  if (!leaf.is_marked && HoldsTombstonesOnly(leaf) &&
      leaf.next.load(std::memory_order_relaxed) != kNoRef) {
    to_mark_ = {.leaf = &leaf,
                .key = leaf.keys[slot].load(std::memory_order_relaxed),
                .parent = path.depth > 0 ? path.nodes[path.depth - 1] : kNoRef,
                .child = path.depth > 0 ? path.slots[path.depth - 1] : 0,
                .splits = splits_};
  }
}

bool MemtableTree::HoldsTombstonesOnly(const Node& node) {
  return std::popcount(node.tombstones.load(std::memory_order_relaxed)) ==
         node.count.load(std::memory_order_relaxed);
}

// Later inserts into the child are safe: a reader either cannot see them or finds the mark cleared.
void MemtableTree::Mark(Node& parent, unsigned slot, Node& child) {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  parent.tombstone_sequence.store(
      std::max(parent.tombstone_sequence.load(kRelaxed), child.tombstone_sequence.load(kRelaxed)),
      std::memory_order_release);
  RacePoint();
  parent.tombstones.store(parent.tombstones.load(kRelaxed) | std::uint64_t{1} << slot,
                          std::memory_order_release);
  child.is_marked = true;
  parent.marks_in_a_row = std::min<std::uint16_t>(parent.marks_in_a_row, kSlots) + 1;
}

void MemtableTree::Unmark(Node& parent, unsigned slot, Node& child) {
  const std::uint64_t bits = parent.tombstones.load(std::memory_order_relaxed);
  parent.tombstones.store(bits & ~(std::uint64_t{1} << slot), std::memory_order_release);
  child.is_marked = false;
  parent.marks_in_a_row = 0;
}

// Returns the path to the leaf of `key` without reading the leaf.
MemtableTree::Path MemtableTree::AncestorsOf(std::string_view key) const {
  Path path;
  path.depth = 0;
  path.nodes[0] = root_.load(std::memory_order_relaxed);
  for (unsigned level = NodeAt(path.nodes[0])->level; level > 0; --level) {
    const auto& inner = *static_cast<const InnerNode*>(NodeAt(path.nodes[path.depth]));
    const unsigned slot = ChildSlot(inner, key);
    path.slots[path.depth] = slot;
    path.nodes[++path.depth] = inner.children[slot].load(std::memory_order_relaxed);
  }
  return path;
}

void MemtableTree::MarkLeaf() {
  const DeadLeaf dead = std::exchange(to_mark_, {});
  if (dead.leaf->is_marked || !HoldsTombstonesOnly(*dead.leaf)) {
    return;
  }
  if (dead.parent != kNoRef && dead.splits == splits_) {
    Node& parent = MutableNode(dead.parent);
    Mark(parent, dead.child, *dead.leaf);
    if (parent.marks_in_a_row < kMarksBeforeClimbing || !HoldsTombstonesOnly(parent)) {
      return;
    }
  }
  const Path path = AncestorsOf(Record(dead.key).key());
  for (unsigned depth = path.depth; depth > 0; --depth) {
    Node& child = MutableNode(path.nodes[depth]);
    if (!HoldsTombstonesOnly(child)) {
      return;
    }
    if (!child.is_marked) {
      Mark(MutableNode(path.nodes[depth - 1]), path.slots[depth - 1], child);
    }
  }
}

// Stops at the first unmarked node, because its ancestors cannot be marked either.
void MemtableTree::UnmarkLeaf(const Path& path, std::string_view key) {
  if (path.depth > 0) {
    Node& parent = MutableNode(path.nodes[path.depth - 1]);
    Unmark(parent, path.slots[path.depth - 1], MutableNode(path.nodes[path.depth]));
    if (!parent.is_marked) {
      return;
    }
  }
  const Path whole = AncestorsOf(key);
  for (unsigned depth = whole.depth - (path.depth > 0 ? 1 : 0); depth > 0; --depth) {
    Node& child = MutableNode(whole.nodes[depth]);
    if (!child.is_marked) {
      return;
    }
    Unmark(MutableNode(whole.nodes[depth - 1]), whole.slots[depth - 1], child);
  }
}

// Called after a child splits. Its mark, if any, applies to both halves.
void MemtableTree::MarkHalves(Node& parent, unsigned slot, Node& left, Node& right) {
  if (HoldsTombstonesOnly(left)) {
    Mark(parent, slot, left);
  }
  const bool is_last_leaf =
      right.level == 0 && right.next.load(std::memory_order_relaxed) == kNoRef;
  if (!is_last_leaf && HoldsTombstonesOnly(right)) {
    Mark(parent, slot + 1, right);
  }
}

std::optional<MemtableTree::Marks> MemtableTree::TryMarks(std::string_view key, unsigned level,
                                                          SequenceNumber as_of) const {
  const auto visit = TryDescend(key, level);
  if (!visit) {
    return std::nullopt;
  }
  const Node& node = *visit->node;
  if (node.level < level) {
    return Marks{};  // Above the root, so there are no siblings.
  }
  const auto slot = Search(node, visit->version, key);
  if (!slot) {
    return std::nullopt;
  }
  std::uint64_t tombstones = node.tombstones.load(std::memory_order_acquire);
  RacePoint();
  if (node.tombstone_sequence.load(std::memory_order_acquire) > as_of.value) {
    tombstones = 0;
  }
  return Marks{.node = &node,
               .version = visit->version,
               .child = slot->exact != nullptr ? slot->index : slot->index - 1,
               .count = node.count.load(std::memory_order_acquire),
               .tombstones = tombstones};
}

// Climbs while the run extends to the edge of the node. Concurrent splits are harmless: keys that
// are deleted for this reader stay deleted.
ArenaRef MemtableTree::EndOfTombstones(std::string_view key, SequenceNumber as_of) const {
  for (unsigned level = 1;;) {
    const auto marks = TryMarks(key, level, as_of);
    if (!marks) {
      continue;
    }
    if (marks->node == nullptr) {
      return kNoRef;
    }
    unsigned next = marks->child + 1;
    next += next == kSlots ? 0 : static_cast<unsigned>(std::countr_one(marks->tombstones >> next));
    const bool ends_here = next < marks->count;
    const ArenaRef end =
        ends_here ? marks->node->keys[next].load(std::memory_order_acquire) : kNoRef;
    if (!IsUnchanged(*marks->node, marks->version)) {
      continue;
    }
    if (ends_here) {
      return end;
    }
    ++level;
  }
}

ArenaRef MemtableTree::BeginOfTombstones(std::string_view key, SequenceNumber as_of) const {
  for (unsigned level = 1;;) {
    const auto marks = TryMarks(key, level, as_of);
    if (!marks) {
      continue;
    }
    if (marks->node == nullptr) {
      return kNoRef;
    }
    unsigned first = marks->child;
    first -= first == 0
                 ? 0
                 : static_cast<unsigned>(std::countl_one(marks->tombstones << (kSlots - first)));
    const ArenaRef begin =
        first > 0 ? marks->node->keys[first].load(std::memory_order_acquire) : kNoRef;
    if (!IsUnchanged(*marks->node, marks->version)) {
      continue;
    }
    if (first > 0) {
      return begin;
    }
    ++level;
  }
}

// Walks the whole tree to verify order, fences, prefixes, heads, links and version chains.

struct MemtableTree::SubtreeCheck {
  ArenaRef last_leaf = kNoRef;
  std::size_t entries = 0;
  std::size_t tombstones = 0;    // Included in `entries`.
  std::size_t bytes = 0;         // Counts the key once per version, like data_bytes().
  std::size_t stored_bytes = 0;  // Counts each key once.
};

void MemtableTree::CheckInvariants() const {
  SubtreeCheck check;
  const ArenaRef root = root_.load(std::memory_order_acquire);
  CheckNode(root, {kNoRef, kNoRef}, NodeAt(root)->level, check);
  FIRN_CHECK(check.last_leaf == last_leaf_.load(std::memory_order_acquire));
  FIRN_CHECK(NodeAt(check.last_leaf)->next.load(std::memory_order_acquire) == kNoRef);
  FIRN_CHECK(check.entries == entry_count(), check.entries, entry_count());
  FIRN_CHECK(check.tombstones == tombstone_count(), check.tombstones, tombstone_count());
  FIRN_CHECK(check.bytes == data_bytes(), check.bytes, data_bytes());
  FIRN_CHECK(check.stored_bytes <= memory_bytes(), check.stored_bytes, memory_bytes());
}

void MemtableTree::CheckNode(ArenaRef ref, Range range, unsigned level, SubtreeCheck& check) const {
  const Node& node = *NodeAt(ref);
  FIRN_CHECK(node.level == level, node.level, level);
  FIRN_CHECK((node.version.load(std::memory_order_acquire) & 1) == 0);
  FIRN_CHECK(node.low == range.low && node.high == range.high);
  CheckSlots(node);
  const unsigned count = node.count.load(std::memory_order_acquire);
  if (level > 0) {
    const auto& inner = static_cast<const InnerNode&>(node);
    for (unsigned i = 0; i < count; ++i) {
      const ArenaRef low = i == 0 ? node.low : node.keys[i].load(std::memory_order_acquire);
      const ArenaRef high =
          i + 1 == count ? node.high : node.keys[i + 1].load(std::memory_order_acquire);
      const ArenaRef child = inner.children[i].load(std::memory_order_acquire);
      CheckNode(child, {low, high}, level - 1, check);
      const bool is_marked = (node.tombstones.load(std::memory_order_acquire) >> i & 1) != 0;
      FIRN_CHECK(NodeAt(child)->is_marked == is_marked, i);
      if (is_marked) {
        FIRN_CHECK(HoldsTombstonesOnly(*NodeAt(child)), i);
        CheckHidden(*NodeAt(child), {node.tombstone_sequence.load(std::memory_order_acquire)});
      }
    }
    return;
  }
  FIRN_CHECK(node.prev.load(std::memory_order_acquire) == check.last_leaf);
  FIRN_CHECK((check.last_leaf == kNoRef) == (ref == first_leaf_));
  if (check.last_leaf != kNoRef) {
    FIRN_CHECK(NodeAt(check.last_leaf)->next.load(std::memory_order_acquire) == ref);
  }
  check.last_leaf = ref;
  CheckTombstones(node);
  for (unsigned i = 0; i < count; ++i) {
    CheckVersions(Record(node.keys[i].load(std::memory_order_acquire)), check);
  }
}

// Checks that the count is in range, that slot 0 of an inner node is its low fence, and that unused
// slots hold the sentinel head.
void MemtableTree::CheckSlots(const Node& node) const {
  const unsigned count = node.count.load(std::memory_order_acquire);
  const std::uint32_t prefix = node.prefix_bytes.load(std::memory_order_acquire);
  const ArenaRef guard = node.guard.load(std::memory_order_acquire);
  FIRN_CHECK(count <= kSlots && (count > 0 || node.low == kNoRef), count);
  FIRN_CHECK(guard != kNoRef || prefix <= FencePrefix({node.low, node.high}), prefix);
  if (node.level > 0) {
    FIRN_CHECK(node.heads[0].load(std::memory_order_acquire) == 0);
    FIRN_CHECK(node.keys[0].load(std::memory_order_acquire) == node.low);
  }
  CheckKeys(node);
  for (unsigned i = count; i < kSlots; ++i) {
    FIRN_CHECK(node.heads[i].load(std::memory_order_acquire) == kUnusedHead, i);
  }
}

// Checks that keys strictly ascend between the fences, share the prefix and match their heads.
void MemtableTree::CheckKeys(const Node& node) const {
  const unsigned count = node.count.load(std::memory_order_acquire);
  const std::uint32_t prefix = node.prefix_bytes.load(std::memory_order_acquire);
  const ArenaRef guard = node.guard.load(std::memory_order_acquire);
  const unsigned first = node.level == 0 ? 0 : 1;
  std::string_view previous = node.low == kNoRef ? std::string_view() : Record(node.low).key();
  for (unsigned i = first; i < count; ++i) {
    const std::string_view key = Record(node.keys[i].load(std::memory_order_acquire)).key();
    const bool may_equal_low = node.level == 0 && i == 0;
    FIRN_CHECK(previous < key || (may_equal_low && previous == key), i);
    FIRN_CHECK(node.high == kNoRef || key < Record(node.high).key(), i);
    FIRN_CHECK(key.size() >= prefix, key.size(), prefix);
    FIRN_CHECK(guard == kNoRef || CommonPrefix(key, Record(guard).key()) >= prefix, prefix);
    FIRN_CHECK(node.heads[i].load(std::memory_order_acquire) == KeyHead(key, prefix), i);
    FIRN_CHECK(filter_.MayContain(Hash64(key)), i);
    previous = key;
  }
}

// Checks that exactly the tombstone slots have their bit set.
void MemtableTree::CheckTombstones(const Node& leaf) const {
  std::uint64_t bits = 0;
  for (unsigned i = 0; i < leaf.count.load(std::memory_order_acquire); ++i) {
    const KeyState newest = *VisibleVersion(
        records_, Record(leaf.keys[i].load(std::memory_order_acquire)), {last_sequence_});
    if (newest.kind == Kind::kDelete) {
      bits |= std::uint64_t{1} << i;
      FIRN_CHECK(newest.sequence.value <= leaf.tombstone_sequence.load(std::memory_order_acquire));
    }
  }
  FIRN_CHECK(bits == leaf.tombstones.load(std::memory_order_acquire), bits);
}

// Checks that the subtree has no live key at `as_of`.
void MemtableTree::CheckHidden(const Node& node, SequenceNumber as_of) const {
  for (unsigned i = 0; i < node.count.load(std::memory_order_acquire); ++i) {
    if (node.level > 0) {
      CheckHidden(*NodeAt(static_cast<const InnerNode&>(node).children[i].load()), as_of);
      continue;
    }
    const Found found = VisibleVersion(records_, Record(node.keys[i].load()), as_of);
    FIRN_CHECK(!found || found->kind == Kind::kDelete, i);
  }
}

// Checks that sequences decrease along the chain and that each jump leads 2^k - 1 versions back.
void MemtableTree::CheckVersions(const KeyRecord& record, SubtreeCheck& check) const {
  std::uint64_t newer_tag = ~std::uint64_t{0};
  ArenaRef ref = record.newest.load(std::memory_order_acquire);
  std::uint32_t depth = ref == kNoRef ? 0 : records_.At<const VersionRecord>(ref)->depth;
  check.entries += depth + std::size_t{1};
  check.tombstones += TagKind(record.tag) == Kind::kDelete ? 1 : 0;
  check.stored_bytes += record.key().size() + record.first().value.size();
  check.bytes += (depth + std::size_t{1}) * record.key().size() + record.first().value.size();
  for (; ref != kNoRef; --depth) {
    const auto& version = *records_.At<const VersionRecord>(ref);
    FIRN_CHECK(version.tag < newer_tag && version.tag <= MakeTag(last_sequence_, Kind{0xFF}));
    FIRN_CHECK(version.depth == depth && depth > 0, version.depth, depth);
    if (version.jump != kNoRef) {
      const std::uint32_t target = records_.At<const VersionRecord>(version.jump)->depth;
      FIRN_CHECK(target < depth && std::has_single_bit(depth - target + 1), depth, target);
    }
    check.tombstones += TagKind(version.tag) == Kind::kDelete ? 1 : 0;
    check.bytes += version.value_bytes;
    check.stored_bytes += version.value_bytes;
    newer_tag = version.tag;
    ref = version.older;
  }
  FIRN_CHECK(depth == 0 && record.tag < newer_tag, depth);
}

}  // namespace firn
