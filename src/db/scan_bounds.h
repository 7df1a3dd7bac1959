// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// Keys in [lower, upper); without an upper bound all from `lower` on.
struct ScanBounds {
  std::string lower;
  std::optional<std::string> upper;
};

// Which keys a scan is over, whatever its bounds are.
enum class ScanScope : std::uint8_t {
  kAll,              // As they are stored.
  kAllButKeyspaces,  // Those of the database itself.
  kOneKeyspace,  // The bounds are within it, and its prefix is taken off (db/format/keyspace.h).
};

// What the options ask for. kInvalidArgument when a prefix is given together with a bound.
Result<ScanBounds> BoundsOf(const ScanOptions& options);

}  // namespace firn
