// SPDX-License-Identifier: Apache-2.0
//
// Two units that are the same on most machines and must not be taken for each other.
#pragma once

#include <cstddef>
#include <cstdint>

namespace firn {

// --- Page.

// The unit in which files are laid out, on every machine. No system has smaller pages.
inline constexpr std::size_t kPageBytes = 4096;

// The unit in which this system maps memory: 16 or 64 KiB on some arm64 and ppc64. It refuses to
// give back or populate memory that does not start with a page, and what ends within a page it
// takes as a whole, with whatever else is there.
std::size_t SystemPageBytes();

// The bound of a system's page at or before `place`, which is an address or an offset in what
// starts with a page; or at or behind it.
inline std::uintptr_t SystemPageDown(std::uintptr_t place) {
  return place & ~(SystemPageBytes() - 1);
}
inline std::uintptr_t SystemPageUp(std::uintptr_t place) {
  return SystemPageDown(place + SystemPageBytes() - 1);
}

// Fresh memory that starts at a multiple of its size, a power of two; none of it is there yet. For
// munmap. Aborts when the system has none left.
char* MapAligned(std::size_t bytes);

// --- Prefetch.
//
// Asking for memory before it is needed, so that several cache misses are waited for at once. For
// GCC a function that does only this has no effect, and a call that it has not inlined may go: so
// the larger ones are always inlined.

inline constexpr std::size_t kCacheLineBytes = 64;

// Every line that holds one of `bytes` from `begin` on. The memory need not be mapped.
[[gnu::always_inline]] inline void PrefetchLines(const void* begin, std::size_t bytes) {
  const auto first = reinterpret_cast<std::uintptr_t>(begin) & ~(kCacheLineBytes - 1);
  const auto end = reinterpret_cast<std::uintptr_t>(begin) + bytes;
  for (std::uintptr_t line = first; line < end; line += kCacheLineBytes) {
    __builtin_prefetch(reinterpret_cast<const void*>(line));
  }
}

// A line of every page that starts behind `begin` within `bytes`. Who then reads another line there
// waits for that alone, and not for the translation of its address before it.
[[gnu::always_inline]] inline void PrefetchPages(const void* begin, std::size_t bytes) {
  const auto first = reinterpret_cast<std::uintptr_t>(begin);
  for (std::uintptr_t page = (first | (kPageBytes - 1)) + 1; page <= first + bytes;
       page += kPageBytes) {
    __builtin_prefetch(reinterpret_cast<const void*>(page));
  }
}

// A range that is asked for in pieces, beside work on other memory: all lines at once would wait
// for each other, since a processor has few of them under way.
class PiecewisePrefetch {
 public:
  enum class From : bool { kFront, kBack };

  // In as many pieces, from that end on.
  void Start(const void* begin, std::size_t bytes, std::size_t pieces, From from) {
    begin_ = reinterpret_cast<std::uintptr_t>(begin) & ~(kCacheLineBytes - 1);
    end_ = reinterpret_cast<std::uintptr_t>(begin) + bytes + kCacheLineBytes - 1;
    end_ &= ~(kCacheLineBytes - 1);
    piece_ = (bytes / pieces + kCacheLineBytes) & ~(kCacheLineBytes - 1);
    from_ = from;
  }
  void Stop() { begin_ = end_ = 0; }
  // Asks for the next piece, if one is left.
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
