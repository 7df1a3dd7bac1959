// SPDX-License-Identifier: Apache-2.0
//
// Positions in the Raft log.
#pragma once

#include <cstdint>
#include <utility>

#include "base/strong_id.h"
#include "raft/types.h"

namespace firn {

// The position just before the log's first entry.
struct LogStart {
  LogIndex index;
  Term term;

  friend bool operator==(const LogStart&, const LogStart&) = default;
};

// A place between two records of the log.
struct LogMark {
  WalNumber segment{};  // 0: unknown.
  std::uint64_t offset = 0;
  LogIndex index{};  // The log's last index there.

  bool IsBefore(const LogMark& other) const {
    return std::pair(segment, offset) < std::pair(other.segment, other.offset);
  }
  friend bool operator==(const LogMark&, const LogMark&) = default;
};

}  // namespace firn
