// SPDX-License-Identifier: Apache-2.0
//
// Runs of tombstones. A leaf has a bit for each key whose newest version is one, and an inner node
// for each child that holds such keys alone: 64 leaves are passed by one look, 4096 by another.
//
// Who puts and deletes one key after the other pays little for this. A leaf is marked when the
// writer turns to another one, by way of the parent that it has just come through; the last leaf,
// where new keys come, is not. And it takes several marks in a row to climb on from the parent.
#include <algorithm>
#include <bit>
#include <utility>

#include "memtable/race_point.h"
#include "memtable/tree.h"

namespace firn {
namespace {

constexpr unsigned kMarksBeforeClimbing = 8;

}  // namespace

// A reader who meets the bit meets a sequence that is not below that of the tombstone; one who may
// see a later put meets no bit, since that was taken away before the put was published (I-M15).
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

// What comes into the child later is no harm to a reader from the sequence on: it either does not
// see it or meets no mark.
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

// The inner nodes on the way to a key and its leaf, without a look into that.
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

// A node without a mark stands in one that does not hold marks alone, and so has none either.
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

// After the split of a child, whose mark, if it had one, holds for both halves.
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
    return Marks{};  // There is no such level: nothing lies beside the node.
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

// Climbs while the run goes on to the edge of the node. The nodes may be split meanwhile, but what
// was hidden from the reader stays so.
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

}  // namespace firn
