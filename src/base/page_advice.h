// SPDX-License-Identifier: Apache-2.0
//
// Tells the system how to back private, anonymous mappings. Each range starts at a system page.
// Thread-safe.
#pragma once

#include <cstddef>

namespace firn {

// These three are hints, which the portable form ignores (platform.h).
void PreferHugePages(void* begin, std::size_t bytes);
void PreferSmallPages(void* begin, std::size_t bytes);
// Faults the pages in for writing, with one call.
void PopulatePages(void* begin, std::size_t bytes);

// Returns the memory to the system at once. The range stays mapped, and reads as zeros.
void ReleasePages(void* begin, std::size_t bytes);

}  // namespace firn
