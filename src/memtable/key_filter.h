// SPDX-License-Identifier: Apache-2.0
//
// A Bloom filter that lets reads of absent keys skip the tree descent. Each key sets three bits in
// one word (Putze, Sanders, Singler 2007), so a query is one prefetchable load and an insert is one
// store. One thread adds while any number query. The false positive rate is a few percent at the
// expected size.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "memtable/arena.h"

namespace firn {

class KeyFilter {
 public:
  // Allocates up to 1/128 of `memtable_bytes` from the arena, which reuses the last memtable's
  // memory, in huge pages where available. Fresh pages fault in lazily, because prefaulting them
  // all stalled the writer for up to 2 ms.
  KeyFilter(Arena& arena, std::size_t memtable_bytes)
      : bytes_(std::max(std::bit_floor(memtable_bytes / 128), kBytesMin)),
        words_(reinterpret_cast<std::uint64_t*>(arena.AllocateZeroed(bytes_).bytes)),
        shift_(64 - static_cast<unsigned>(std::countr_zero(bytes_ / sizeof(std::uint64_t)))) {}

  // Takes the key's Hash64. Call before publishing its sequence (docs/internals/invariants.md
  // I-M16).
  void Add(std::uint64_t hash) {
    const std::atomic_ref word(WordOf(hash));
    word.store(word.load(std::memory_order_relaxed) | BitsOf(hash), std::memory_order_relaxed);
  }
  // Never returns false for a key whose insertion has been published to the caller.
  bool MayContain(std::uint64_t hash) const {
    const std::uint64_t bits = BitsOf(hash);
    return (std::atomic_ref(WordOf(hash)).load(std::memory_order_relaxed) & bits) == bits;
  }
  void Prefetch(std::uint64_t hash) const { __builtin_prefetch(&WordOf(hash)); }
  void PrefetchToAdd(std::uint64_t hash) const { __builtin_prefetch(&WordOf(hash), 1); }
  std::size_t bytes() const { return bytes_; }

 private:
  static constexpr std::size_t kBytesMin = 2048;

  // The high bits of the hash select the word, and the low bits select the bits in it.
  std::uint64_t& WordOf(std::uint64_t hash) const { return words_[hash >> shift_]; }
  static std::uint64_t BitsOf(std::uint64_t hash) {
    return std::uint64_t{1} << (hash & 63) | std::uint64_t{1} << ((hash >> 6) & 63) |
           std::uint64_t{1} << ((hash >> 12) & 63);
  }

  std::size_t bytes_;
  std::uint64_t* words_;  // Accessed atomically.
  unsigned shift_;
};

}  // namespace firn
