// SPDX-License-Identifier: Apache-2.0
//
// A node of the memtable's B+-tree: up to 64 keys, each as its head and a reference to its record,
// and the seqlock that lets one thread change the node while others read it.
//
//   line 0      version, count, prefix, fences, links, tombstones
//   lines 1-8   heads[64]     first eight bytes of each key after the node's prefix, ascending
//   lines 9-12  keys[64]      the keys' records (in an inner node: the separators')
//   lines 13-16 children[64]  inner nodes only
//
// Heads beyond `count` are all ones, so that a search needs no count. In an inner node child i
// holds the keys from separator i up to separator i + 1; slot 0 stands for everything below
// separator 1, its head is 0 and its key the node's low fence.
//
// Reading: take the version with StableVersion, load fields (every load is an acquire), and believe
// nothing, and follow no reference, before IsUnchanged. Writing: inside a WriteWindow (every store
// is a release). A reader that met any store of a window then meets the odd version too, without
// fences.
#pragma once

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <thread>

#include "base/page.h"
#include "base/strong_id.h"
#include "db/format/entry.h"
#include "memtable/arena.h"

#if defined(FIRN_RACE_POINTS)
#include <cstdint>
#include <thread>
#endif

namespace firn {

// --- Node.

inline constexpr unsigned kSlots = 64;
inline constexpr std::uint64_t kUnusedHead = ~std::uint64_t{0};

struct alignas(64) Node {
  std::atomic<std::uint32_t> version{0};  // Odd while the node is being changed.
  std::atomic<std::uint32_t> prefix_bytes{0};
  // A record whose key starts with the prefix, when the fences do not force every key of the node's
  // range to; then a search compares the prefix first. kNoRef when they do.
  std::atomic<ArenaRef> guard{kNoRef};
  std::atomic<ArenaRef> next{kNoRef};  // Leaves only, as prev.
  std::atomic<ArenaRef> prev{kNoRef};
  std::atomic<std::uint16_t> count{0};
  std::uint16_t level = 0;  // 0: a leaf. Constant.
  // The node holds keys from `low` up to and without `high`. kNoRef: unbounded. The writer's own.
  ArenaRef low = kNoRef;
  ArenaRef high = kNoRef;
  // A bit for each slot whose key's newest version is a tombstone; in an inner node for children
  // that hold such keys alone, as far as is known. And the largest sequence that set one: a reader
  // from there on may pass these keys by without their records.
  std::atomic<std::uint64_t> tombstones{0};
  std::atomic<std::uint64_t> tombstone_sequence{0};
  // The writer's own. Whether the parent has the node's bit set, and how many children of this one
  // were marked since a mark was taken away.
  bool is_marked = false;
  std::uint16_t marks_in_a_row = 0;

  alignas(64) std::atomic<std::uint64_t> heads[kSlots];
  std::atomic<ArenaRef> keys[kSlots];
};

struct InnerNode : Node {
  std::atomic<ArenaRef> children[kSlots];
};

static_assert(offsetof(Node, marks_in_a_row) < 64);
static_assert(sizeof(Node) == 13 * 64 && sizeof(InnerNode) == 17 * 64);

inline void PrefetchNode(const Node* node) { PrefetchLines(node, sizeof(Node)); }

// Waits while the version is odd: for some dozens of stores as a rule, for a slice of the scheduler
// when the writer lost its core in their midst.
inline std::uint32_t StableVersion(const Node& node) {
  constexpr int kSpinsMax = 128;
  for (int spins = 0;; ++spins) {
    const std::uint32_t version = node.version.load(std::memory_order_acquire);
    if ((version & 1) == 0) [[likely]] {
      return version;
    }
    if (spins >= kSpinsMax) {
      std::this_thread::yield();
    }
  }
}

// Whether everything loaded since `version` was taken belongs together.
inline bool IsUnchanged(const Node& node, std::uint32_t version) {
  return node.version.load(std::memory_order_relaxed) == version;
}

class WriteWindow {
 public:
  explicit WriteWindow(Node& node)
      : node_(node), version_(node.version.load(std::memory_order_relaxed)) {
    node_.version.store(version_ + 1, std::memory_order_relaxed);
  }
  ~WriteWindow() { node_.version.store(version_ + 2, std::memory_order_release); }
  WriteWindow(const WriteWindow&) = delete;
  WriteWindow& operator=(const WriteWindow&) = delete;

 private:
  Node& node_;
  const std::uint32_t version_;
};

// The bits of the slots before `slot`, which is below kSlots.
inline std::uint64_t BitsBelow(unsigned slot) { return (std::uint64_t{1} << slot) - 1; }

// How many heads are below `head`. Two rounds of eight independent loads, without a branch: first
// which cache line, then where in it.
inline unsigned CountBelow(const Node& node, std::uint64_t head) {
  unsigned full_lines = 0;
  for (unsigned i = 0; i < 8; ++i) {
    full_lines += node.heads[8 * i + 7].load(std::memory_order_acquire) < head;
  }
  const unsigned line = full_lines - (full_lines >> 3);  // All eight: count in the last again.
  unsigned below = 8 * line;
  for (unsigned i = 0; i < 8; ++i) {
    below += node.heads[8 * line + i].load(std::memory_order_acquire) < head;
  }
  return below;
}

// --- Record.
//
// What the memtable's arena holds: for each key a KeyRecord, which contains the key's first
// version, and for each overwrite a VersionRecord without the key. Everything in them is constant
// once published, except KeyRecord::newest, which the writer moves forward by release stores. So a
// slot of the tree never changes for an overwrite, and old versions are reached from new ones.
//
//   KeyRecord      tag:8 newest:4 value_bytes:4 key_bytes_less_one:2 key… value…
//   VersionRecord  tag:8 older:4  value_bytes:4 jump:4 depth:4       value…
//
// Versions form a skew-binary list (Myers 1983): `jump` leads far back, so that a reader with an
// old snapshot finds its version of a key overwritten n times in O(log n) steps.

// A sequence and a kind in one word.
constexpr std::uint64_t MakeTag(SequenceNumber sequence, Kind kind) {
  return sequence.value << 8 | static_cast<std::uint8_t>(kind);
}
constexpr SequenceNumber TagSequence(std::uint64_t tag) { return {tag >> 8}; }
constexpr Kind TagKind(std::uint64_t tag) { return static_cast<Kind>(tag & 0xFF); }

struct KeyRecord {
  static constexpr std::size_t kHeaderBytes = 18;

  std::uint64_t tag;
  std::atomic<ArenaRef> newest;  // A VersionRecord, or kNoRef while the first version is alone.
  // Of the value; the highest bit is that of the key's length, which has 17: keys of 64 KiB exist.
  std::uint32_t value_bytes_and_key_bit;
  std::uint16_t low_key_bytes;

  std::size_t key_bytes() const { return low_key_bytes | value_bytes_and_key_bit >> 31 << 16; }
  std::string_view key() const {
    return {reinterpret_cast<const char*>(this) + kHeaderBytes, key_bytes()};
  }
  KeyState first() const {
    const char* value = reinterpret_cast<const char*>(this) + kHeaderBytes + key_bytes();
    return {TagSequence(tag), TagKind(tag), {value, value_bytes_and_key_bit & ~(1u << 31)}};
  }
};

struct VersionRecord {
  static constexpr std::size_t kHeaderBytes = 24;

  std::uint64_t tag;
  ArenaRef older;  // kNoRef: the key record's own version is the next older.
  std::uint32_t value_bytes;
  ArenaRef jump;        // A version further back, or kNoRef: the key record's.
  std::uint32_t depth;  // Number of older versions.

  KeyState state() const {
    const char* value = reinterpret_cast<const char*>(this) + kHeaderBytes;
    return {TagSequence(tag), TagKind(tag), {value, value_bytes}};
  }
};
static_assert(sizeof(VersionRecord) == VersionRecord::kHeaderBytes);

// Copies an entry into the arena as the first version of its key. Not yet reachable by readers.
ArenaRef NewKeyRecord(Arena& arena, const Entry& entry);

// Makes `entry` the newest version of the key of `record`, visible to readers at once.
void PushVersion(Arena& arena, KeyRecord& record, const Entry& entry);

// The newest version with a sequence at or below `as_of` among those of a key that was overwritten.
Found FindVersion(const Arena& arena, const KeyRecord& record, SequenceNumber as_of,
                  ArenaRef newest);

// Visits the versions at or below `as_of`, newest first.
void WalkVersions(const Arena& arena, const KeyRecord& record, SequenceNumber as_of,
                  const VersionVisitor& visit);

// The newest version with a sequence at or below `as_of`.
inline Found VisibleVersion(const Arena& arena, const KeyRecord& record, SequenceNumber as_of) {
  const ArenaRef newest = record.newest.load(std::memory_order_acquire);
  if (newest != kNoRef) [[unlikely]] {
    return FindVersion(arena, record, as_of, newest);
  }
  if (TagSequence(record.tag) > as_of) {
    return std::nullopt;
  }
  return record.first();
}

// --- Leaf view.
//
// What a leaf referred to at one moment. Cursors walk such copies instead of live leaves: a cursor
// sees sequences only that were published before it was made, whose entries were in the tree before
// any leaf was read, so a copy lacks nothing of what it may show, however the leaf changes later.

struct LeafView {
  ArenaRef self = kNoRef;
  ArenaRef next = kNoRef;
  ArenaRef prev = kNoRef;
  unsigned count = 0;
  std::uint64_t tombstones = 0;  // Slots that a reader from tombstone_sequence on sees as such.
  std::uint64_t tombstone_sequence = 0;
  std::array<ArenaRef, kSlots> keys;  // Key records; the first `count` are set.

  // How many slots from `slot` on, or before it, are known to hold tombstones for that reader.
  unsigned TombstonesFrom(unsigned slot, SequenceNumber as_of) const {
    return slot == kSlots ? 0
                          : static_cast<unsigned>(std::countr_one(TombstonesFor(as_of) >> slot));
  }
  unsigned TombstonesBefore(unsigned slot, SequenceNumber as_of) const {
    return slot == 0
               ? 0
               : static_cast<unsigned>(std::countl_one(TombstonesFor(as_of) << (kSlots - slot)));
  }
  std::uint64_t TombstonesFor(SequenceNumber as_of) const {
    return tombstone_sequence <= as_of.value ? tombstones : 0;
  }
};

// --- Race point.
//
// Places where another thread's step in between matters. In the library they are nothing. The race
// test compiles the memtable once more with FIRN_RACE_POINTS: there a thread gives up its core at
// some of them, so that orders of events which take months to occur on their own occur in every
// run.

inline void RacePoint() {
#if defined(FIRN_RACE_POINTS)
  thread_local std::uint32_t state = 1;
  state = state * 1664525 + 1013904223;  // Numerical Recipes' generator.
  if (state >> 28 == 0) {
    std::this_thread::yield();
  }
#endif
}

}  // namespace firn
