// SPDX-License-Identifier: Apache-2.0
//
// Splits a flush between key ranges that concurrent writers each filled in ascending order.
// Sequences rise with the keys within a range, and drop where the next one starts. A single table
// would overlap the data loaded earlier between the ranges, and compactions would rewrite that
// repeatedly. Separate tables overlap nothing and allow trivial moves.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/strong_id.h"

namespace firn {

class FlushCut {
 public:
  // `entries` is the memtable's entry count.
  explicit FlushCut(std::uint64_t entries) : run_min_(std::max(entries / kRunShare, kRunMin)) {}

  // Whether to start a new table at this entry. The key must stay valid through the next call.
  bool Before(std::string_view key, SequenceNumber sequence) {
    const bool falls = sequence < last_sequence_;
    const bool cut = falls && run_ >= run_min_ && tables_ < kTablesMax && key != last_key_;
    run_ = falls ? 1 : run_ + 1;
    tables_ += cut ? 1 : 0;
    last_sequence_ = sequence;
    last_key_ = key;
    return cut;
  }

 private:
  // Random keys produce only much shorter ascending runs.
  static constexpr std::uint64_t kRunShare = 64;
  static constexpr std::uint64_t kRunMin = 8;
  // Too many tables would trigger a level-0 compaction.
  static constexpr unsigned kTablesMax = 4;

  const std::uint64_t run_min_;
  std::uint64_t run_ = 0;  // Length of the current run of ascending sequences.
  unsigned tables_ = 1;
  SequenceNumber last_sequence_;
  std::string_view last_key_;
};

}  // namespace firn
