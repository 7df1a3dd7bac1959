// SPDX-License-Identifier: Apache-2.0
//
// The free memory that is still resident in the regions of PageRuns. Adjacent extents are
// coalesced, so the memory of any block can serve blocks of other sizes. Extents are listed by size
// class, and each operation takes constant time (segregated fit with boundary tags).
//
// An extent stores its links in its first line and its size in its last. The region's header has a
// bit for each line, which marks those two. Allocated memory has no overhead. Not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

namespace firn {

class FreeExtents {
 public:
  // Addresses and sizes are multiples of this.
  static constexpr std::size_t kLineBytes = 64;

  // Rounds up to a size class. There are sixteen for each power of two.
  static std::size_t ClassBytes(std::size_t bytes);

  void Add(std::span<char> memory);
  // Takes from the smallest extent that fits, or returns null. `bytes` must be a size class.
  char* Take(std::size_t bytes);
  bool Fits(std::size_t bytes) const;

  enum class From : std::uint8_t { kSmallest, kLargest };
  // Takes whole system pages from the end of one extent, no more than cover `bytes`. Returns
  // nothing if no extent contains a page.
  std::span<char> TakePages(std::size_t bytes, From from);

 private:
  static constexpr std::size_t kClasses = 256;  // Up to the size of a region.
  struct Extent;

  // A list for each size class.
  struct Lists {
    std::array<Extent*, kClasses> first{};
    std::array<std::uint64_t, kClasses / 64> is_used{};

    // Both return null if there is no such extent.
    Extent* SmallestFrom(std::size_t size_class) const;
    Extent* Largest() const;
  };

  Extent* BestFit(std::size_t bytes) const;
  Lists& ListsOf(std::span<char> memory);
  void Link(std::span<char> memory);
  std::span<char> Unlink(Extent* extent);

  Lists with_pages_;
  Lists without_pages_;  // These contain no whole page, so they cannot be returned to the OS.
};

}  // namespace firn
