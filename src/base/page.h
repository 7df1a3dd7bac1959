// SPDX-License-Identifier: Apache-2.0
//
// Memory pages: their sizes, and mappings aligned to them.
#pragma once

#include <cstddef>
#include <cstdint>

namespace firn {

// kPageBytes and SystemPageBytes() are equal on most machines, but are not interchangeable.

// The unit of file layout on every machine. No system has smaller pages.
inline constexpr std::size_t kPageBytes = 4096;

// The virtual memory page size: 16 or 64 KiB on some arm64 and ppc64 systems. To release or
// populate a range, the kernel requires an aligned start and rounds the end up, which affects any
// other data in the last page.
std::size_t SystemPageBytes();

// These round an address, or an offset from a page-aligned base, to a system page boundary.
inline std::uintptr_t SystemPageDown(std::uintptr_t place) {
  return place & ~(SystemPageBytes() - 1);
}
inline std::uintptr_t SystemPageUp(std::uintptr_t place) {
  return SystemPageDown(place + SystemPageBytes() - 1);
}

// Maps unpopulated memory aligned to its size, which must be a power of two. Free it with munmap.
// Aborts if out of memory.
char* MapAligned(std::size_t bytes);

}  // namespace firn
