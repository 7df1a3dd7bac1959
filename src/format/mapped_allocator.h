// SPDX-License-Identifier: Apache-2.0
//
// An allocator that returns large buffers to the OS when they are freed. The heap would keep them
// resident in the arena of each thread that ever held them.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <memory>
#include <string>
#include <type_traits>
#include <vector>

#include "base/check.h"

namespace firn {

// A type, because containers cannot rebind an allocator that has a value as a parameter.
template <std::size_t Bytes>
using MappedFrom = std::integral_constant<std::size_t, Bytes>;

template <typename T, typename BytesMin = MappedFrom<(16 << 10)>>
class MappedAllocator {
 public:
  using value_type = T;

  MappedAllocator() = default;
  template <typename Other>
  explicit MappedAllocator(const MappedAllocator<Other, BytesMin>&) {}

  T* allocate(std::size_t count) {
    if (!IsMapped(count)) {
      return std::allocator<T>().allocate(count);
    }
    void* const place = ::mmap(nullptr, count * sizeof(T), PROT_READ | PROT_WRITE,
                               MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    FIRN_CHECK(place != MAP_FAILED, "out of memory", count);
    return static_cast<T*>(place);
  }
  void deallocate(T* place, std::size_t count) {
    if (IsMapped(count)) {
      ::munmap(place, count * sizeof(T));
    } else {
      std::allocator<T>().deallocate(place, count);
    }
  }
  bool operator==(const MappedAllocator&) const = default;

 private:
  static bool IsMapped(std::size_t count) { return count * sizeof(T) >= BytesMin::value; }
};

template <typename T>
using MappedVector = std::vector<T, MappedAllocator<T>>;

// For buffers that are replaced often. Those of moderate size reuse the heap, without page faults.
using MappedString =
    std::basic_string<char, std::char_traits<char>, MappedAllocator<char, MappedFrom<(640 << 10)>>>;

}  // namespace firn
