// SPDX-License-Identifier: Apache-2.0
//
// A range tombstone hides every older entry in its range from the readers that see it. Where
// several overlap, the newest visible one applies. Memtables keep them in a RangeHistory, versions
// in a RangeSet.
#pragma once

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/strong_id.h"

namespace firn {

// Does not own its keys.
struct RangeTombstone {
  std::string_view lower;                 // Inclusive.
  std::optional<std::string_view> upper;  // Exclusive; nullopt means unbounded.
  SequenceNumber sequence;

  bool IsEmpty() const { return upper && *upper <= lower; }
  bool EndsAfter(std::string_view key) const { return !upper || key < *upper; }
  bool EndsBefore(const RangeTombstone& other) const { return upper && other.EndsAfter(*upper); }
  friend bool operator==(const RangeTombstone&, const RangeTombstone&) = default;
};

// The newest visible range tombstone at a key, and the surrounding range with the same result.
struct RangeCover {
  SequenceNumber sequence;                // Older entries are hidden; 0: none is.
  std::string_view lower;                 // Inclusive.
  std::optional<std::string_view> upper;  // Exclusive.

  bool Holds(std::string_view key) const { return lower <= key && (!upper || key < *upper); }

  // Intersects the ranges and keeps the newer sequence.
  void Join(const RangeCover& other) {
    sequence = std::max(sequence, other.sequence);
    lower = std::max(lower, other.lower);
    if (other.upper && (!upper || *other.upper < *upper)) {
      upper = other.upper;
    }
  }
};

}  // namespace firn
