// SPDX-License-Identifier: Apache-2.0
#include "base/page_advice.h"

#include <sys/mman.h>

#include "base/check.h"
#include "base/platform.h"

namespace firn {

#if FIRN_LINUX_CALLS

void PreferHugePages(void* begin, std::size_t bytes) { ::madvise(begin, bytes, MADV_HUGEPAGE); }
void PreferSmallPages(void* begin, std::size_t bytes) { ::madvise(begin, bytes, MADV_NOHUGEPAGE); }

void PopulatePages(void* begin, std::size_t bytes) {
  constexpr int kPopulateWrite = 23;  // Headers older than Linux 5.14 lack MADV_POPULATE_WRITE.
  ::madvise(begin, bytes, kPopulateWrite);
}

void ReleasePages(void* begin, std::size_t bytes) { ::madvise(begin, bytes, MADV_DONTNEED); }

#else

void PreferHugePages(void* /*begin*/, std::size_t /*bytes*/) {}
void PreferSmallPages(void* /*begin*/, std::size_t /*bytes*/) {}
void PopulatePages(void* /*begin*/, std::size_t /*bytes*/) {}

// Elsewhere MADV_DONTNEED is only a hint, so a new mapping replaces the pages. A failure may leave
// the range unmapped.
void ReleasePages(void* begin, std::size_t bytes) {
  const void* const place =
      ::mmap(begin, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
  FIRN_CHECK(place == begin || bytes == 0, "out of memory", bytes);
}

#endif

}  // namespace firn
