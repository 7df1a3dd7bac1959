// SPDX-License-Identifier: Apache-2.0
//
// The memtable's B+-tree. One thread inserts while any number read without locks. Nodes hold key
// heads and leaves refer to key records (node.h). Nothing is moved or freed during the tree's
// lifetime. See docs/internals/invariants.md, I-M1 to I-M17.
//
// Readers use optimistic lock coupling: they read the child's version before validating the
// parent's, so the leaf they reach covered the key at that version. Ascending inserts take a fast
// path at the right edge, which needs no descent and forces no reader to retry.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "format/entry.h"
#include "memtable/arena.h"
#include "memtable/key_filter.h"
#include "memtable/node.h"
#include "memtable/record.h"

namespace firn {

// The result of Expect: where a key will be inserted. After a split, Insert searches again.
struct InsertionPoint {
  std::uint64_t hash = 0;    // Hash64 of the key.
  ArenaRef leaf = kNoRef;    // Covers the key. kNoRef if unknown, as for a new largest key.
  ArenaRef parent = kNoRef;  // The leaf's parent, if any; `child` is the leaf's slot in it.
  unsigned child = 0;
  std::uint64_t splits = 0;  // The tree's split count at the time.
};

class MemtableTree {
 public:
  MemtableTree(ChunkPool* pool, std::size_t bytes_expected);
  MemtableTree(const MemtableTree&) = delete;
  MemtableTree& operator=(const MemtableTree&) = delete;

  // See Memtable for the contracts.
  InsertionPoint Expect(std::string_view key) const;
  ArenaRef PrefetchOverwritten(std::string_view key, const InsertionPoint& expected) const;
  void PrefetchNewestVersion(ArenaRef record) const;
  void Insert(const Entry& entry, const InsertionPoint& expected);
  Found Find(const Lookup& lookup) const;
  void VisitVersions(const Lookup& lookup, const VersionVisitor& visit) const;
  void Prefetch(const Lookup& lookup) const { filter_.Prefetch(lookup.hash); }
  std::size_t memory_bytes() const { return nodes_.allocated_bytes() + records_.allocated_bytes(); }
  std::size_t filter_bytes() const { return filter_.bytes(); }
  std::size_t idle_bytes() const { return nodes_.idle_bytes() + records_.idle_bytes(); }
  std::size_t data_bytes() const { return data_bytes_.load(std::memory_order_relaxed); }
  std::size_t entry_count() const { return entry_count_.load(std::memory_order_acquire); }
  std::size_t tombstone_count() const { return tombstone_count_.load(std::memory_order_relaxed); }

  // For cursors. Each takes a consistent copy of one leaf.
  void ReadFirstLeaf(LeafView& view) const { ReadLeaf(first_leaf_, view); }
  void ReadLastLeaf(LeafView& view) const;
  void ReadLeaf(ArenaRef leaf, LeafView& view) const;
  void ReadLeafBefore(LeafView& view) const;        // Requires that `view` has a predecessor.
  void PrefetchLeaf(ArenaRef leaf) const;           // Ignores kNoRef.
  void PrefetchLeafOf(std::string_view key) const;  // The leaf that Locate would copy.

  // Where a key belongs in one node.
  struct Slot {
    unsigned index;          // The first slot at or above the key.
    const KeyRecord* exact;  // The key's record, or null if absent.
  };
  // Copies the leaf that covers `key`.
  Slot Locate(std::string_view key, LeafView& view) const;
  // Return the key that bounds the run of tombstones at `as_of` after, or before, the leaf of
  // `key`. The run may be empty. kNoRef means that it extends to the edge of the tree.
  ArenaRef EndOfTombstones(std::string_view key, SequenceNumber as_of) const;
  ArenaRef BeginOfTombstones(std::string_view key, SequenceNumber as_of) const;

  // See Memtable. Assumes that all nodes of a level hold the same number of keys.
  double ApproximateFractionBefore(std::string_view key) const;

  // Memory that lives as long as the tree, aligned to eight bytes. Inserting thread only.
  char* Allocate(std::size_t bytes) { return records_.Allocate(bytes).bytes; }

  const Arena& records() const { return records_; }
  const KeyRecord& Record(ArenaRef ref) const { return *records_.At<const KeyRecord>(ref); }

  // Walks the whole tree and aborts on a violated invariant. Must not run during inserts.
  void CheckInvariants() const;

 private:
  const KeyRecord* FindRecord(const Lookup& lookup) const;

  static constexpr unsigned kLevelsMax = 12;
  static constexpr std::uint32_t kPrefixGainMin = 3;

  using Heads = std::array<std::uint64_t, kSlots>;

  struct Visit {
    ArenaRef ref;
    const Node* node;
    std::uint32_t version;
  };
  struct Path {
    // Either the full path from the root, just the parent and the leaf, or just the leaf.
    std::array<ArenaRef, kLevelsMax> nodes;
    std::array<unsigned, kLevelsMax> slots;  // The child taken; in the leaf, the insert slot.
    unsigned depth;                          // Index of the leaf in `nodes`.
  };
  // The length of the prefix that a node's heads omit, and its guard (node.h).
  struct Prefix {
    std::uint32_t bytes;
    ArenaRef guard;
  };
  // The left node's state after a split, computed before readers are locked out.
  struct LeftRemainder {
    Prefix prefix;
    Heads heads;  // Unset if the prefix is unchanged.
  };
  struct Range {
    ArenaRef low;
    ArenaRef high;
  };

  // Read path. nullopt means that the node changed and the caller must retry.
  std::optional<Slot> Search(const Node& node, std::uint32_t version, std::string_view key) const;
  std::optional<Slot> SearchTies(const Node& node, std::uint32_t version, std::string_view key,
                                 unsigned first) const;
  std::optional<ArenaRef> TryChild(const Visit& inner, std::string_view key) const;
  std::optional<double> TryFractionBefore(std::string_view key) const;
  std::optional<Visit> TryDescend(std::string_view key, unsigned level = 0) const;
  static bool TryView(const Visit& leaf, LeafView& view);
  // The child of an inner node that covers the key, and the marks that apply to the reader.
  struct Marks {
    const Node* node;
    std::uint32_t version;
    unsigned child;
    unsigned count;
    std::uint64_t tombstones;
  };
  std::optional<Marks> TryMarks(std::string_view key, unsigned level, SequenceNumber as_of) const;
  const Node* NodeAt(ArenaRef ref) const { return nodes_.At<const Node>(ref); }

  // Write path. Inserting thread only.
  bool TryAppend(const Entry& entry);
  bool IsAboveAll(std::string_view key) const;
  bool SearchForInsert(std::string_view key, const InsertionPoint& expected, Path& path) const;
  bool DescendForInsert(std::string_view key, Path& path) const;
  unsigned ChildSlot(const Node& inner, std::string_view key) const;
  void InsertKey(const Entry& entry, Path& path);
  void AppendToLeaf(Node& leaf, ArenaRef key);
  void NoteKind(const Path& path, const Entry& entry);
  static bool HoldsTombstonesOnly(const Node& node);
  static void Mark(Node& parent, unsigned slot, Node& child);
  static void Unmark(Node& parent, unsigned slot, Node& child);
  Path AncestorsOf(std::string_view key) const;
  void MarkLeaf();
  void UnmarkLeaf(const Path& path, std::string_view key);
  void MarkHalves(Node& parent, unsigned slot, Node& left, Node& right);
  void InsertSlot(Node& node, unsigned slot, ArenaRef key, ArenaRef child);
  std::uint64_t HeadIn(const Node& node, ArenaRef key) const;
  void FitPrefix(Node& node, std::string_view key);
  bool FitsPrefix(const Node& node, std::string_view key) const;
  void MakeRoom(const Path& path);
  void Split(const Path& path, unsigned depth);
  void FillRight(const Node& left, unsigned cut, Node& right, Prefix prefix) const;
  void ShrinkLeft(Node& left, unsigned cut, ArenaRef right, const LeftRemainder& remainder);
  ArenaRef NewRoot(const Node& left, ArenaRef left_ref, ArenaRef separator, ArenaRef right);
  ArenaRef NewNode(unsigned level, Range range);
  Heads ComputeHeads(const Node& node, unsigned begin, unsigned end, std::uint32_t skip) const;
  std::uint32_t FencePrefix(Range range) const;
  std::uint32_t SharedPrefix(const Node& node, unsigned first, unsigned last) const;
  Prefix ChoosePrefix(const Node& node, unsigned begin, unsigned end, Range range) const;
  void Count(const Entry& entry);
  Node& MutableNode(ArenaRef ref) { return *nodes_.At<Node>(ref); }

  struct SubtreeCheck;
  void CheckNode(ArenaRef ref, Range range, unsigned level, SubtreeCheck& check) const;
  void CheckSlots(const Node& node) const;
  void CheckKeys(const Node& node) const;
  void CheckTombstones(const Node& leaf) const;
  void CheckHidden(const Node& node, SequenceNumber as_of) const;
  void CheckVersions(const KeyRecord& record, SubtreeCheck& check) const;

  // Shared; changes at root splits only.
  alignas(64) std::atomic<ArenaRef> root_{kNoRef};
  std::atomic<ArenaRef> last_leaf_{kNoRef};
  ArenaRef first_leaf_ = kNoRef;  // Immutable: a split keeps the left node in place.
  Arena nodes_;
  Arena records_;
  KeyFilter filter_;

  // On a separate cache line, to avoid false sharing with readers.
  alignas(64) std::atomic<std::size_t> entry_count_{0};
  std::atomic<std::size_t> data_bytes_{0};
  std::atomic<std::size_t> tombstone_count_{0};
  // Owned by the inserting thread.
  SequenceNumber last_sequence_{0};
  const KeyRecord* largest_ = nullptr;
  std::uint64_t splits_ = 0;  // Incremented whenever a node's range shrinks.
  // A leaf that held only tombstones after its last change, and how to find it.
  struct DeadLeaf {
    Node* leaf = nullptr;
    ArenaRef key = kNoRef;  // One of its keys.
    ArenaRef parent = kNoRef;
    unsigned child = 0;
    std::uint64_t splits = 0;  // `parent` and `child` are valid until the next split.
  };
  DeadLeaf to_mark_;
};

}  // namespace firn
