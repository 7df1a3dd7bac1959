// SPDX-License-Identifier: Apache-2.0
//
// The rows that list the keyspaces (docs/internals/format/keyspaces.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/options.h"
#include "firn/result.h"
#include "format/keyspace.h"

namespace firn {

// The row with the empty name stores the next number, starting from this one.
inline constexpr std::uint32_t kFirstKeyspaceNumber = 1;
// The keyspace of the change log. All named ones have lower numbers.
inline constexpr std::uint32_t kChangesNumber = 0xFFFFFFF0;

struct KeyspaceRow {
  std::uint32_t number = 0;
  std::int64_t expire_after_ms = 0;
  std::optional<Compression> compression{};

  // Unset options keep their value.
  KeyspaceRow With(const KeyspaceOptions& options) const {
    return {number, options.expire_after ? options.expire_after->count() : expire_after_ms,
            options.compression ? options.compression : compression};
  }
  friend bool operator==(const KeyspaceRow&, const KeyspaceRow&) = default;
};

inline std::string KeyspaceRowKey(std::string_view name) { return KeyspacePrefix(0).append(name); }

std::string Encode(const KeyspaceRow& row);
// Returns nullopt if there is no row. kCorruption and kUnsupported name the keyspace.
Result<std::optional<KeyspaceRow>> DecodeKeyspaceRow(std::string_view name,
                                                     std::optional<std::string_view> stored);

}  // namespace firn
