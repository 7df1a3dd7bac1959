// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "base/strong_id.h"

namespace firn {

// Records where a read ended. Table costs are in the table counters.
struct ReadTrace {
  static constexpr int kNowhere = -2;
  static constexpr int kMemtable = -1;

  int source = kNowhere;   // A level, or one of the above.
  int levels_checked = 0;  // Counted from level 0, including levels without a candidate table.
  // The last ones searched, counted from the newest.
  std::size_t memtable = 0;
  std::size_t level0_table = 0;
  // When the newest value expires or has expired, in milliseconds since 1970. 0: never.
  std::chrono::milliseconds expires{0};
};

// The result of a point read, with its trace.
struct TracedRead {
  std::optional<std::string> value;
  SequenceNumber sequence;  // The write that produced the value.
  ReadTrace trace;
};

}  // namespace firn
