// SPDX-License-Identifier: Apache-2.0
//
// The B+-tree behind the memtable: one thread inserts, any number reads without locks. Nodes hold
// key heads (node.h), leaves refer to key records (node.h), nothing moves or is freed while the
// tree lives. docs/invariants.md, I-M1 to I-M17, has the rules.
//
// A reader descends by optimistic coupling: it takes the child's version before it believes the
// parent's, so the leaf it reaches covered the key at that version. Ascending insertion takes a
// path of its own at the right edge, which needs no descent and disturbs no reader.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "db/format/entry.h"
#include "memtable/arena.h"
#include "memtable/memtable.h"
#include "memtable/node.h"

namespace firn {

// --- Key filter.
//
// A Bloom filter of the keys of a memtable: a read of a key that was not written lately passes the
// memtable without a descent. Each key has three bits of one word (Putze, Sanders, Singler 2007),
// so that a test is one load, which a reader can ask for before it comes here, and adding a key one
// store. One thread adds, any number tests; it errs on a few keys in a hundred when it holds what
// it was made for.

class KeyFilter {
 public:
  // For a memtable that will take about so many bytes: a 128th of them, in its arena. There the
  // filter has memory that the last memtable left, in pages as large as there are. Pages that are
  // new are made as keys come to them: all at once kept the writer for up to 2 ms.
  KeyFilter(Arena& arena, std::size_t memtable_bytes)
      : bytes_(std::max(std::bit_floor(memtable_bytes / 128), kBytesMin)),
        words_(reinterpret_cast<std::uint64_t*>(arena.AllocateZeroed(bytes_).bytes)),
        shift_(64 - static_cast<unsigned>(std::countr_zero(bytes_ / sizeof(std::uint64_t)))) {}

  // Hashes are Hash64 of keys. Before the key's sequence is published (docs/invariants.md I-M16).
  void Add(std::uint64_t hash) {
    const std::atomic_ref word(WordOf(hash));
    word.store(word.load(std::memory_order_relaxed) | BitsOf(hash), std::memory_order_relaxed);
  }
  // False only for a key that has not been added, as far as the caller has been told of any.
  bool MayContain(std::uint64_t hash) const {
    const std::uint64_t bits = BitsOf(hash);
    return (std::atomic_ref(WordOf(hash)).load(std::memory_order_relaxed) & bits) == bits;
  }
  void Prefetch(std::uint64_t hash) const { __builtin_prefetch(&WordOf(hash)); }
  void PrefetchToAdd(std::uint64_t hash) const { __builtin_prefetch(&WordOf(hash), 1); }
  std::size_t bytes() const { return bytes_; }

 private:
  static constexpr std::size_t kBytesMin = 2048;

  // The word by the first bits of the hash, the bits in it by the last.
  std::uint64_t& WordOf(std::uint64_t hash) const { return words_[hash >> shift_]; }
  static std::uint64_t BitsOf(std::uint64_t hash) {
    return std::uint64_t{1} << (hash & 63) | std::uint64_t{1} << ((hash >> 6) & 63) |
           std::uint64_t{1} << ((hash >> 12) & 63);
  }

  std::size_t bytes_;
  std::uint64_t* words_;  // Stored to and loaded as atomics.
  unsigned shift_;
};

// --- Tree.

class MemtableTree {
 public:
  MemtableTree(ChunkPool* pool, std::size_t bytes_expected);
  MemtableTree(const MemtableTree&) = delete;
  MemtableTree& operator=(const MemtableTree&) = delete;

  // The contracts are those of Memtable.
  InsertionPoint Expect(std::string_view key) const;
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

  // For cursors. Each copies one leaf as of one moment.
  void ReadFirstLeaf(LeafView& view) const { ReadLeaf(first_leaf_, view); }
  void ReadLastLeaf(LeafView& view) const;
  void ReadLeaf(ArenaRef leaf, LeafView& view) const;
  void ReadLeafBefore(LeafView& view) const;        // The one before `view`, which must have one.
  void PrefetchLeaf(ArenaRef leaf) const;           // If there is one.
  void PrefetchLeafOf(std::string_view key) const;  // The one that Locate copies.

  // Where a key belongs in one node.
  struct Slot {
    unsigned index;          // Of the first key that is not below it.
    const KeyRecord* exact;  // The record of the key itself, or null.
  };
  // Copies the leaf whose range has `key`.
  Slot Locate(std::string_view key, LeafView& view) const;
  // Behind the leaf of `key`, or before it, a reader at `as_of` meets tombstones alone up to this
  // key, or down to it. kNoRef: up to the end, or down to the beginning. There may be none.
  ArenaRef EndOfTombstones(std::string_view key, SequenceNumber as_of) const;
  ArenaRef BeginOfTombstones(std::string_view key, SequenceNumber as_of) const;

  // As Memtable::ApproximateFractionBefore: as if all nodes of a level held as many keys.
  double ApproximateFractionBefore(std::string_view key) const;

  const Arena& records() const { return records_; }
  const KeyRecord& Record(ArenaRef ref) const { return *records_.At<const KeyRecord>(ref); }

  // Walks the whole tree and aborts where it is not as the invariants say. While nobody inserts.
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
    // From the root to the leaf; or its parent, if it has one, and the leaf; or the leaf alone.
    std::array<ArenaRef, kLevelsMax> nodes;
    std::array<unsigned, kLevelsMax> slots;  // Which child was taken; of the leaf: where to insert.
    unsigned depth;                          // Of the leaf; the first has 0.
  };
  // Which bytes the heads of a node leave out, and the guard (node.h).
  struct Prefix {
    std::uint32_t bytes;
    ArenaRef guard;
  };
  // What a split leaves in the left node, worked out before readers are shut out of it.
  struct LeftRemainder {
    Prefix prefix;
    Heads heads;  // Unset when the prefix stays as it was.
  };
  struct Range {
    ArenaRef low;
    ArenaRef high;
  };

  // Reading. An empty optional: the node changed meanwhile, start again.
  std::optional<Slot> Search(const Node& node, std::uint32_t version, std::string_view key) const;
  std::optional<Slot> SearchTies(const Node& node, std::uint32_t version, std::string_view key,
                                 unsigned first) const;
  std::optional<ArenaRef> TryChild(const Visit& inner, std::string_view key) const;
  std::optional<double> TryShare(std::string_view key) const;
  std::optional<Visit> TryDescend(std::string_view key, unsigned level = 0) const;
  static bool TryView(const Visit& leaf, LeafView& view);
  // Which child of an inner node has the key, and the marks of all that count for a reader.
  struct Marks {
    const Node* node;
    std::uint32_t version;
    unsigned child;
    unsigned count;
    std::uint64_t tombstones;
  };
  std::optional<Marks> TryMarks(std::string_view key, unsigned level, SequenceNumber as_of) const;
  const Node* NodeAt(ArenaRef ref) const { return nodes_.At<const Node>(ref); }

  // Writing. Only the inserting thread.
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
  ArenaRef first_leaf_ = kNoRef;  // Constant: splits keep the left node where it is.
  Arena nodes_;
  Arena records_;
  KeyFilter filter_;

  // On lines of their own, so that counting an entry takes no line from readers.
  alignas(64) std::atomic<std::size_t> entry_count_{0};
  std::atomic<std::size_t> data_bytes_{0};
  std::atomic<std::size_t> tombstone_count_{0};
  // The inserting thread's own.
  SequenceNumber last_sequence_{0};
  const KeyRecord* largest_ = nullptr;
  std::uint64_t splits_ = 0;  // So many times a node's range became smaller.
  // A leaf that held tombstones alone when it was changed last, and how to find it.
  struct DeadLeaf {
    Node* leaf = nullptr;
    ArenaRef key = kNoRef;  // One of its keys.
    ArenaRef parent = kNoRef;
    unsigned child = 0;
    std::uint64_t splits = 0;  // Parent and child hold until the next one.
  };
  DeadLeaf to_mark_;
};

}  // namespace firn
