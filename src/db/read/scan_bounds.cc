// SPDX-License-Identifier: Apache-2.0
#include "db/read/scan_bounds.h"

#include <algorithm>

#include "format/keyspace.h"

namespace firn {

namespace {

// Returns the first key after all that start with `prefix`, or nullopt if there is none.
std::optional<std::string> EndOfPrefix(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xFF') {
    prefix.pop_back();
  }
  if (prefix.empty()) {
    return std::nullopt;
  }
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

}  // namespace

Result<ScanBounds> BoundsOf(const ScanOptions& options) {
  if (options.prefix.empty()) {
    return ScanBounds{.lower = options.lower, .upper = options.upper};
  }
  if (!options.lower.empty() || options.upper) {
    return Error{ErrorCode::kInvalidArgument,
                 "scan option prefix cannot be combined with lower or upper"};
  }
  return ScanBounds{.lower = options.prefix, .upper = EndOfPrefix(options.prefix)};
}

std::vector<ScanBounds> RangesInScope(const ScanBounds& bounds, ScanScope scope) {
  if (scope == ScanScope::kOneKeyspace || (bounds.upper && *bounds.upper <= kKeyspaceMark)) {
    return {bounds};
  }
  return {{bounds.lower, std::string(kKeyspaceMark)},
          {std::max(bounds.lower, std::string(kKeyspacesEnd)), bounds.upper}};
}

}  // namespace firn
