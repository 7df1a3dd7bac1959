// SPDX-License-Identifier: Apache-2.0
//
// What the commands of a group have written so far. The engine sees a group only at its end, so
// conditions look here first. Holds views of the entry. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "wal/operations.h"

namespace firn {

class GroupWrites {
 public:
  struct Written {
    std::optional<std::string_view> value{};  // Empty if deleted.
    std::uint64_t revision = 0;               // Of the value.
  };

  // Takes a put, a delete or a bounded range delete.
  void Record(const BatchOperation& operation, std::uint64_t revision);
  // Returns nullopt if the group has not changed the key.
  std::optional<Written> Find(std::string_view key) const;

 private:
  void RecordRangeDelete(std::string_view lower, std::string_view upper);

  std::map<std::string_view, Written> keys_;  // Newer than the ranges that cover them.
  std::map<std::string_view, std::string_view> deleted_ranges_;  // Disjoint: lower to upper bound.
};

}  // namespace firn
