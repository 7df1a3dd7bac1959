// SPDX-License-Identifier: Apache-2.0
//
// What the commands of a group have written so far. The engine sees a group only at its end, so
// conditions and checks look here first. Holds views of the operations. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "wal/operations.h"

namespace firn {

class GroupWrites {
 public:
  struct Written {
    std::optional<Kind> kind{};  // Of the last put or delete. Unset: only operands were written.
    std::string_view value{};    // As stored.
    std::vector<std::string_view> operands{};  // Those that came later, oldest first.
    std::uint64_t revision = 0;
  };

  // A range delete must be bounded.
  void Record(const BatchOperation& operation, std::uint64_t revision);
  // Returns nullopt if the group has not changed the key.
  std::optional<Written> Find(std::string_view key) const;
  // Whether the group has written or deleted anything in [lower, upper).
  bool Overlaps(std::string_view lower, std::string_view upper) const;
  // Whether it has left a value or an operand there.
  bool HasValueIn(std::string_view lower, std::string_view upper) const;

 private:
  void RecordRangeDelete(std::string_view lower, std::string_view upper);

  std::map<std::string_view, Written> keys_;  // Newer than the ranges that cover them.
  std::map<std::string_view, std::string_view> deleted_ranges_;  // Disjoint: lower to upper bound.
};

}  // namespace firn
