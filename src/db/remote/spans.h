// SPDX-License-Identifier: Apache-2.0
//
// Converts between the library's keyspaces and ranges and those of a Connection.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "db/read/scan_bounds.h"
#include "db/remote/connection.h"
#include "db/write/key_set.h"
#include "db/write/keyspaces.h"

namespace firn::remote {

inline KeyspaceId IdOf(const Keyspaces::Reference& keyspace) {
  return keyspace != nullptr ? KeyspaceId{keyspace->name, keyspace->number} : KeyspaceId{};
}

inline std::string KeyAfter(std::string_view key) { return std::string(key) + '\0'; }

// A missing upper bound lies above all keys.
inline bool Precedes(std::optional<std::string_view> a, std::optional<std::string_view> b) {
  return a && (!b || *a < *b);
}

// The library takes bounds in the wrong order for an empty range, but a cluster refuses them.
inline Span SpanOf(const KeyspaceId& keyspace, std::string_view lower,
                   std::optional<std::string_view> upper) {
  return {.keyspace = keyspace, .lower = lower, .upper = Precedes(upper, lower) ? lower : upper};
}

inline ScanBounds BoundsOfSpan(const Span& span) {
  return {std::string(span.lower),
          span.is_key ? KeyAfter(span.lower) : std::optional<std::string>(span.upper)};
}

inline void AddStoredKeys(const Span& span, KeySet& keys) {
  const ScanBounds bounds = BoundsOfSpan(span);
  if (const std::uint32_t number = span.keyspace.number; number != 0) {
    const std::string prefix = KeyspacePrefix(number);
    keys.AddRange({prefix + bounds.lower,
                   bounds.upper ? prefix + *bounds.upper : KeyspacePrefix(number + 1)});
    return;
  }
  for (ScanBounds& range : RangesInScope(bounds, ScanScope::kAllButKeyspaces)) {
    keys.AddRange(std::move(range));
  }
}

}  // namespace firn::remote
