// SPDX-License-Identifier: Apache-2.0
//
// A head is the first eight bytes of a key after the common prefix of its node or block, as a
// zero-padded big-endian integer. Heads order like their keys, but equal heads are inconclusive:
// "a" and "a\0" tie, as do keys that differ later. Firn's ordered structures search an array of
// heads first and compare whole keys only on a tie.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

#include "base/coding.h"

namespace firn {

inline constexpr std::size_t kHeadBytes = 8;

// The head of `key` after its first `skip` bytes. Requires skip <= key.size().
inline std::uint64_t KeyHead(std::string_view key, std::size_t skip = 0) {
  const std::size_t left = key.size() - skip;
  std::uint64_t head = 0;
  if (left >= kHeadBytes) [[likely]] {
    std::memcpy(&head, key.data() + skip, kHeadBytes);
    return std::byteswap(head);
  }
  if (key.size() >= kHeadBytes) {  // Load the last eight bytes and shift out those before `skip`.
    std::memcpy(&head, key.data() + key.size() - kHeadBytes, kHeadBytes);
    return std::byteswap(head) << 8 << 8 * (kHeadBytes - 1 - left);
  }
  for (std::size_t i = 0; i < left; ++i) {
    head |= std::uint64_t{static_cast<std::uint8_t>(key[skip + i])} << (56 - 8 * i);
  }
  return head;
}

// Loads element i from an array of possibly truncated heads.
template <typename Head>
std::uint64_t LoadHead(const char* heads, std::size_t i) {
  return LoadLittle<Head>(heads + i * sizeof(Head));
}

// Returns the index of the first of n sorted heads that is >= `wanted`, or n. Uses a branchless
// binary search. Because each step depends on the previous one, the last eight heads (at most a
// cache line) are counted linearly.
template <typename Head>
std::uint32_t LowerHead(const char* heads, std::size_t n, std::uint64_t wanted) {
  constexpr std::size_t kCounted = 8;
  std::size_t base = 0;
  std::size_t left = n;
  while (left > kCounted) {
    const std::size_t half = left / 2;
    base += half & (std::size_t{0} - (LoadHead<Head>(heads, base + half - 1) < wanted));
    left -= half;
  }
  std::uint32_t below = 0;
  if (n < kCounted) {
    for (std::size_t i = 0; i < n; ++i) {
      below += LoadHead<Head>(heads, i) < wanted ? 1 : 0;
    }
    return below;
  }
  // Count a fixed, in-bounds window. Any heads before the range are also below `wanted`.
  base = base < n - kCounted ? base : n - kCounted;
  for (std::size_t i = 0; i < kCounted; ++i) {
    below += LoadHead<Head>(heads, base + i) < wanted ? 1 : 0;
  }
  return static_cast<std::uint32_t>(base) + below;
}
inline std::uint32_t LowerHead(std::span<const std::uint64_t> heads, std::uint64_t wanted) {
  return LowerHead<std::uint64_t>(reinterpret_cast<const char*>(heads.data()), heads.size(),
                                  wanted);
}

inline std::size_t CommonPrefix(std::string_view a, std::string_view b) {
  const std::size_t limit = a.size() < b.size() ? a.size() : b.size();
  std::size_t i = 0;
  for (; i + 8 <= limit; i += 8) {
    std::uint64_t x;
    std::uint64_t y;
    std::memcpy(&x, a.data() + i, 8);
    std::memcpy(&y, b.data() + i, 8);
    if (x != y) {
      return i + static_cast<std::size_t>(std::countr_zero(x ^ y)) / 8;
    }
  }
  while (i < limit && a[i] == b[i]) {
    ++i;
  }
  return i;
}

}  // namespace firn
