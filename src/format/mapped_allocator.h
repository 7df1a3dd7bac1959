// SPDX-License-Identifier: Apache-2.0
//
// An allocator that returns large buffers to the OS when they are freed. The heap would keep them
// resident in the arena of each thread that ever held them.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <memory>
#include <vector>

#include "base/check.h"

namespace firn {

template <typename T>
class MappedAllocator {
 public:
  using value_type = T;

  MappedAllocator() = default;
  template <typename Other>
  explicit MappedAllocator(const MappedAllocator<Other>&) {}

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
  static bool IsMapped(std::size_t count) { return count * sizeof(T) >= (16 << 10); }
};

template <typename T>
using MappedVector = std::vector<T, MappedAllocator<T>>;

}  // namespace firn
