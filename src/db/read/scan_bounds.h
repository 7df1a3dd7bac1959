// SPDX-License-Identifier: Apache-2.0
//
// The key range that a scan covers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// Keys in [lower, upper). A missing `upper` means unbounded.
struct ScanBounds {
  std::string lower;
  std::optional<std::string> upper;
};

// Which keys a scan covers, regardless of its bounds.
enum class ScanScope : std::uint8_t {
  kAll,              // All keys, in stored form.
  kAllButKeyspaces,  // Only the database's own keys.
  kOneKeyspace,      // Bounded to one keyspace, with its prefix stripped (format/keyspace.h).
};

// Fails with kInvalidArgument if a bound does not start with the prefix.
Result<ScanBounds> BoundsOf(const ScanOptions& options);

// Returns the ranges of stored keys that a scan covers. Some may be empty.
std::vector<ScanBounds> RangesInScope(const ScanBounds& bounds, ScanScope scope);

}  // namespace firn
