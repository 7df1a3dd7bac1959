// SPDX-License-Identifier: Apache-2.0
//
// Prefetching overlaps cache misses. GCC considers a function that only prefetches to have no side
// effects and may drop calls that are not inlined, so the larger functions are always inlined.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/page.h"

namespace firn {

inline constexpr std::size_t kCacheLineBytes = 64;

// Prefetches every cache line in [begin, begin + bytes). The memory need not be mapped.
[[gnu::always_inline]] inline void PrefetchLines(const void* begin, std::size_t bytes) {
  const auto first = reinterpret_cast<std::uintptr_t>(begin) & ~(kCacheLineBytes - 1);
  const auto end = reinterpret_cast<std::uintptr_t>(begin) + bytes;
  for (std::uintptr_t line = first; line < end; line += kCacheLineBytes) {
    __builtin_prefetch(reinterpret_cast<const void*>(line));
  }
}

// Prefetches one line of every page that starts in (begin, begin + bytes], so that later reads of
// those pages avoid a TLB miss.
[[gnu::always_inline]] inline void PrefetchPages(const void* begin, std::size_t bytes) {
  const auto first = reinterpret_cast<std::uintptr_t>(begin);
  for (std::uintptr_t page = (first | (kPageBytes - 1)) + 1; page <= first + bytes;
       page += kPageBytes) {
    __builtin_prefetch(reinterpret_cast<const void*>(page));
  }
}

// Prefetches a range in pieces, interleaved with other work. Prefetching it all at once would
// stall, because a CPU can have only a few misses in flight.
class PiecewisePrefetch {
 public:
  enum class From : bool { kFront, kBack };

  // Splits the range into `pieces` parts, to be fetched starting at the given end.
  void Start(const void* begin, std::size_t bytes, std::size_t pieces, From from) {
    begin_ = reinterpret_cast<std::uintptr_t>(begin) & ~(kCacheLineBytes - 1);
    end_ = reinterpret_cast<std::uintptr_t>(begin) + bytes + kCacheLineBytes - 1;
    end_ &= ~(kCacheLineBytes - 1);
    piece_ = (bytes / pieces + kCacheLineBytes) & ~(kCacheLineBytes - 1);
    from_ = from;
  }
  void Stop() { begin_ = end_ = 0; }
  // Prefetches the next piece, if any.
  void Ask() {
    if (begin_ == end_) {
      return;
    }
    const std::uintptr_t bytes = piece_ < end_ - begin_ ? piece_ : end_ - begin_;
    if (from_ == From::kFront) {
      begin_ += bytes;
      PrefetchLines(reinterpret_cast<const void*>(begin_ - bytes), bytes);
    } else {
      end_ -= bytes;
      PrefetchLines(reinterpret_cast<const void*>(end_), bytes);
    }
  }

 private:
  std::uintptr_t begin_ = 0;
  std::uintptr_t end_ = 0;
  std::uintptr_t piece_ = 0;
  From from_ = From::kFront;
};

}  // namespace firn
