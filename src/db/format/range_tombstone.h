// SPDX-License-Identifier: Apache-2.0
//
// A range tombstone deletes all keys of a range with one write: it hides every older entry in the
// range from the readers that see it. Where several lie over each other, of those that a reader
// sees the newest counts.
#pragma once

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/strong_id.h"

namespace firn {

// The keys belong to whoever gave it.
struct RangeTombstone {
  std::string_view lower;                 // Included.
  std::optional<std::string_view> upper;  // Excluded. None: up to the last key of all.
  SequenceNumber sequence;

  bool IsEmpty() const { return upper && *upper <= lower; }
  friend bool operator==(const RangeTombstone&, const RangeTombstone&) = default;
};

// What range tombstones say to one reader about a key, and how far around it they say the same.
struct RangeCover {
  SequenceNumber sequence;                // Older entries are hidden; 0: none is.
  std::string_view lower;                 // Included.
  std::optional<std::string_view> upper;  // Excluded.

  bool Holds(std::string_view key) const { return lower <= key && (!upper || key < *upper); }

  // What both say together, where both hold.
  void Join(const RangeCover& other) {
    sequence = std::max(sequence, other.sequence);
    lower = std::max(lower, other.lower);
    if (other.upper && (!upper || *other.upper < *upper)) {
      upper = other.upper;
    }
  }
};

}  // namespace firn
