// SPDX-License-Identifier: Apache-2.0
//
// A cluster's origin is the id of the cluster in which its data began. A restore creates a new
// cluster from one parent, so two clusters share an ancestor exactly if they have the same origin.
// Clients use it to tell a restore from an unrelated cluster at a reused address (I-L5).
//
// The origin is a row, which backups and archives carry along. It is written with the
// cluster level. Without the row, only a cluster that was never restored knows its origin.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "raft/types.h"

namespace firn {

inline constexpr std::string_view kOriginKey =
    "\xff\xff\xff\xff"
    "o";
// Returns the operation that sets the origin, for a kWrite command.
std::string EncodeOrigin(std::uint64_t cluster);
// Decodes the row's value. Returns 0 if it is malformed.
std::uint64_t DecodeOrigin(std::string_view value);

// Every release's restore and recovery skips at least this many entries. That is more than a node
// can miss while it is down (hours at full load), yet few enough that revisions are still exact as
// doubles after sixty recoveries.
inline constexpr std::uint64_t kUnseenEntriesMax = std::uint64_t{1} << 30;

// Whether the applied index proves that the cluster was never restored. A node at index 0 is still
// waiting for its cluster's data.
constexpr bool ProvesNoRestore(LogIndex applied) {
  return applied.value > 0 && applied.value < kUnseenEntriesMax;
}

}  // namespace firn
