// SPDX-License-Identifier: Apache-2.0
//
// A transaction's read set, which is validated at commit (docs/internals/invariants.md I-E20). A
// scan contributes only the keys that its iterator has passed. ReadSet is thread-safe, because an
// iterator may outlive its transaction or move on another thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "db/read/scan_bounds.h"
#include "db/tree/view.h"
#include "firn/result.h"
#include "format/entry.h"

namespace firn {

class ReadSet {
 public:
  void AddKey(std::string_view key);
  // Records that a value was read which expires at this time. `version` is its newest entry.
  void AddExpiry(const KeyState& version, UnixTime expires);

  // Starts an empty range at a seek and returns its index. No position means past the last key.
  std::size_t StartRange(std::optional<std::string> position, ScanScope scope);
  // Extends the range to include a key that the iterator stopped at.
  void ExtendToKey(std::size_t range, std::string_view key);
  // Extends the range to the bound that the iterator ran into.
  void ExtendToBound(std::size_t range, const ScanBounds& bounds, bool forward);

  // Fails with kConflict if anything that was read has expired or was written after `snapshot`.
  // Only the commit leader may search the memory, because its list of range deletes has no lock.
  enum class Sources : std::uint8_t { kMemory, kTables, kMemoryAndTables };
  Result<void> Validate(const View& view, SequenceNumber snapshot, UnixTime now,
                        Sources sources) const;
  // Whether a table may have a write after `snapshot`. Leaves out the writes in the tables of
  // `validated`, an earlier View or null.
  bool NeedsTables(const View& view, SequenceNumber snapshot, const View* validated) const;

  // Returns the stored keys and ranges that Validate checks.
  std::vector<ScanBounds> ToRanges() const;

 private:
  struct Range {
    std::optional<std::string> lower;  // Empty means past the last key, as for `upper`.
    std::optional<std::string> upper;
    ScanScope scope;
    std::size_t keys_seen = 0;
  };

  mutable Mutex mutex_;
  std::vector<std::string> keys_ FIRN_GUARDED_BY(mutex_);
  std::vector<Range> ranges_ FIRN_GUARDED_BY(mutex_);
  UnixTime earliest_expiry_ FIRN_GUARDED_BY(mutex_) = UnixTime::max();
};

}  // namespace firn
