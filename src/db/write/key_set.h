// SPDX-License-Identifier: Apache-2.0
//
// A set of stored keys, kept as disjoint ranges. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "db/read/scan_bounds.h"

namespace firn {

class KeySet {
 public:
  // These return whether the set has grown.
  bool AddRange(ScanBounds range);
  bool AddAll(const KeySet& other);
  // Adds the keys that a valid batch writes (wal/operations.h).
  void AddWrites(std::string_view operations);

  // Returns its lowest key, or "" if it has none.
  std::string_view FirstKey() const {
    return ranges_.empty() ? std::string_view() : ranges_.begin()->first;
  }
  bool Contains(std::string_view key) const;
  bool Overlaps(const KeySet& other) const;
  bool IsWrittenBy(std::string_view operations) const;
  // Returns the parts of the set that lie within `bounds`, in order.
  std::vector<ScanBounds> RangesIn(const ScanBounds& bounds) const;

 private:
  bool OverlapsRange(std::string_view lower, std::optional<std::string_view> upper) const;

  // Maps lower bounds to upper bounds. No range is empty or adjoins another.
  std::map<std::string, std::optional<std::string>, std::less<>> ranges_;
};

// The keys that a transaction reads and writes.
struct Footprint {
  KeySet reads;
  KeySet writes;
  std::set<std::string> renewed{};  // Among the writes: see db/read/expiry_margin.h.

  bool ConflictsWith(const Footprint& other) const {
    return reads.Overlaps(other.writes) || writes.Overlaps(other.reads);
  }
};

}  // namespace firn
