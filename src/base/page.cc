// SPDX-License-Identifier: Apache-2.0
#include "base/page.h"

#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"

namespace firn {

std::size_t SystemPageBytes() {
  static const auto bytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  return bytes;
}

// Maps twice the size, then unmaps everything outside the aligned part.
char* MapAligned(std::size_t bytes) {
  void* const place =
      ::mmap(nullptr, 2 * bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  FIRN_CHECK(place != MAP_FAILED, "out of memory", bytes);
  const std::size_t skipped = (0 - reinterpret_cast<std::uintptr_t>(place)) % bytes;
  char* const aligned = static_cast<char*>(place) + skipped;
  if (skipped > 0) {
    ::munmap(place, skipped);
  }
  ::munmap(aligned + bytes, bytes - skipped);
  return aligned;
}

}  // namespace firn
