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
  // Such a bound was probably meant to follow the prefix. A pager would get one page for ever.
  if ((!options.lower.empty() && !options.lower.starts_with(options.prefix)) ||
      (options.upper && !options.upper->starts_with(options.prefix))) {
    return Error{ErrorCode::kInvalidArgument,
                 "scan option prefix cannot be combined with lower or upper unless they start with "
                 "the prefix: pass whole keys as bounds"};
  }
  return ScanBounds{.lower = std::max(options.lower, options.prefix),
                    .upper = options.upper ? options.upper : EndOfPrefix(options.prefix)};
}

std::vector<ScanBounds> RangesInScope(const ScanBounds& bounds, ScanScope scope) {
  if (scope == ScanScope::kOneKeyspace || (bounds.upper && *bounds.upper <= kKeyspaceMark)) {
    return {bounds};
  }
  return {{bounds.lower, std::string(kKeyspaceMark)},
          {std::max(bounds.lower, std::string(kKeyspacesEnd)), bounds.upper}};
}

}  // namespace firn
