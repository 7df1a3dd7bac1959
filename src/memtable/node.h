// SPDX-License-Identifier: Apache-2.0
//
// The nodes of the memtable's B+-tree. A node holds up to 64 keys, each as a head and a record
// reference, and a seqlock for one writer and many readers.
//
//   line 0      version, count, prefix, fences, links, tombstones
//   lines 1-8   heads[64]     first eight bytes of each key after the node's prefix, ascending
//   lines 9-12  keys[64]      key records (separators in an inner node)
//   lines 13-16 children[64]  inner nodes only
//
// Heads beyond `count` are all ones, so a search does not need the count. In an inner node, child i
// holds the keys from separator i up to separator i + 1. Slot 0 covers everything below separator
// 1; its head is 0 and its key is the node's low fence.
//
// Readers call StableVersion, load fields with acquire ordering, and must check IsUnchanged before
// trusting a value or following a reference. The writer uses release stores inside a WriteWindow. A
// reader that sees any of those stores also sees the odd version, without memory fences.
#pragma once

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <thread>

#include "base/prefetch.h"
#include "base/strong_id.h"
#include "memtable/arena.h"

#if defined(FIRN_RACE_POINTS)
#include <cstdint>
#include <thread>
#endif

namespace firn {

inline constexpr unsigned kSlots = 64;
inline constexpr std::uint64_t kUnusedHead = ~std::uint64_t{0};

struct alignas(64) Node {
  std::atomic<std::uint32_t> version{0};  // Odd while the node is being changed.
  std::atomic<std::uint32_t> prefix_bytes{0};
  // A record whose key starts with the prefix, which a search must compare first. kNoRef if the
  // fences already imply the prefix for every key in the node's range.
  std::atomic<ArenaRef> guard{kNoRef};
  std::atomic<ArenaRef> next{kNoRef};  // Only leaves use next and prev.
  std::atomic<ArenaRef> prev{kNoRef};
  std::atomic<std::uint16_t> count{0};
  std::uint16_t level = 0;  // 0 for a leaf. Immutable.
  // The node covers [low, high); kNoRef means unbounded. Writer only.
  ArenaRef low = kNoRef;
  ArenaRef high = kNoRef;
  // One bit per slot whose newest version is a tombstone or, in an inner node, per child known to
  // hold only such keys. tombstone_sequence is the largest sequence that set a bit. Readers at or
  // above it may skip these keys without loading their records.
  std::atomic<std::uint64_t> tombstones{0};
  std::atomic<std::uint64_t> tombstone_sequence{0};
  // Writer only: whether this node's bit is set in its parent, and how many of its children have
  // been marked since a mark was last cleared.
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

// Lets a writer run that was preempted. A yield could cost a whole time slice on a busy core.
[[gnu::cold]] void SleepForWriter();

// Waits while the version is odd, which usually lasts for a few dozen stores.
inline std::uint32_t StableVersion(const Node& node) {
  constexpr int kSpinsMax = 4096;
  for (int spins = 0;; ++spins) {
    const std::uint32_t version = node.version.load(std::memory_order_acquire);
    if ((version & 1) == 0) [[likely]] {
      return version;
    }
    if (spins >= kSpinsMax) {
      SleepForWriter();
    }
  }
}

// Returns whether everything loaded since `version` was read is consistent.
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

// The mask of the slots before `slot`. Requires slot < kSlots.
inline std::uint64_t BitsBelow(unsigned slot) { return (std::uint64_t{1} << slot) - 1; }

// Counts the heads below `head`, branch-free. Two rounds of eight independent loads find the cache
// line, then the position in it.
inline unsigned CountBelow(const Node& node, std::uint64_t head) {
  unsigned full_lines = 0;
#pragma GCC unroll 8
  for (unsigned i = 0; i < 8; ++i) {
    full_lines += node.heads[8 * i + 7].load(std::memory_order_acquire) < head;
  }
  const unsigned line = full_lines - (full_lines >> 3);  // Clamp to the last line.
  unsigned below = 8 * line;
#pragma GCC unroll 8
  for (unsigned i = 0; i < 8; ++i) {
    below += node.heads[8 * line + i].load(std::memory_order_acquire) < head;
  }
  return below;
}

// A point-in-time copy of a leaf's references, which cursors use instead of the live leaf. A cursor
// sees only sequences published before its creation. Those entries were in the tree before any leaf
// was copied, so the copy stays complete for that cursor however the leaf changes.

struct LeafView {
  ArenaRef self = kNoRef;
  ArenaRef next = kNoRef;
  ArenaRef prev = kNoRef;
  unsigned count = 0;
  std::uint64_t tombstones = 0;  // Valid for readers at or above tombstone_sequence.
  std::uint64_t tombstone_sequence = 0;
  std::array<ArenaRef, kSlots> keys;  // Key records; the first `count` are set.

  // Count the consecutive known tombstones at `as_of`, starting at `slot` or ending before it.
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

// Marks a point where thread interleaving matters. A no-op in the library. The race test recompiles
// the memtable with FIRN_RACE_POINTS, which yields at random points, so that interleavings that
// would take months to occur show up in every run.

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
