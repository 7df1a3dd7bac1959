// SPDX-License-Identifier: Apache-2.0
//
// Searches the sources of a View for a key, from newest to oldest.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/read_context.h"
#include "db/read/read_mode.h"
#include "db/read/read_trace.h"
#include "db/tree/view.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/operand.h"
#include "sstable/table.h"

namespace firn {

inline Lookup LookupFor(std::string_view key, SequenceNumber as_of, ReadMode mode) {
  Lookup lookup(key, as_of);
  lookup.skips_value = mode == ReadMode::kKeysOnly;
  return lookup;
}

// One point read, split into prefetch steps and a lookup so that several reads can overlap their
// cache misses. `view` and the key must outlive it.
class PointRead {
 public:
  // Prefetches the filters and indexes of the memtable and the sorted levels.
  PointRead(const View& view, const Lookup& lookup);

  const Lookup& lookup() const { return lookup_; }

  // Also prefetches the cached block that probably has the key. Useful if other reads run first.
  void PrefetchBlocks();

  // Returns the newest version at or below the lookup's sequence, which may be a tombstone or
  // a blob reference.
  // `read_context` belongs to a reader of the view and pins the value. Leaves the epoch if it reads
  // from disk. Fails with kCorruption or kIo at the first unreadable table.
  Result<Found> Find(ReadContext& read_context, ReadTrace& trace) const;
  // Continues a Find or Resume that was suspended, with the same Suspension and trace.
  Result<Found> Resume(ReadContext& read_context, ReadTrace& trace) const;

 private:
  // A candidate table, and the key's approximate position in it.
  struct Place {
    const TableFile* file;             // Null if the level has no candidate.
    const Table* table;                // Null unless open whole.
    std::optional<Block::Range> near;  // Unset if the filter will probably reject the key.

    bool MayHold(const Lookup& lookup) const {
      return table != nullptr ? table->MayContain(lookup) : file != nullptr;
    }
  };

  Place PrefetchIndex(const TableFile* file) const;
  Result<Found> FindInTables(ReadContext& read_context, ReadTrace& trace) const;
  Result<Found> FindInLevel0(std::size_t first, ReadContext& read_context, ReadTrace& trace) const;
  Result<Found> FindInDeeperLevels(ReadContext& read_context, ReadTrace& trace) const;
  void HideUnderRanges(KeyState& found) const;
  Result<Found> FindIn(const Place& place, ReadContext& read_context) const;
  std::span<const Place> sorted_levels() const {
    return {levels_.data(), static_cast<std::size_t>(std::max(version_.deepest_level(), 0))};
  }

  const View& view_;
  const Version& version_;
  const Lookup lookup_;
  const bool expects_absence_;
  std::array<Place, kLevelCount - 1> levels_;  // Set for level 1 through the deepest.
};

// Runs all steps of one PointRead.
[[gnu::noinline]] Result<Found> FindNewest(const View& view, const Lookup& lookup,
                                           ReadContext& read_context, ReadTrace& trace);
// Like FindNewest, but searches a transaction's own writes first.
Result<Found> FindWithOwnWrites(const View& view, const Lookup& lookup, ReadContext& read_context,
                                ReadTrace& trace);

// Replaces a blob reference by its value, and passes any other result on. For kKeysOnly the value
// is empty, except for its expiry time.
Result<Found> WithLoadedValue(const View& view, Result<Found> found, ReadMode mode,
                              ReadContext& read_context);

// The value to return for a resolved version.
inline std::string ValueIn(const KeyState& version, ReadMode mode, ReadContext& read_context) {
  return mode == ReadMode::kValues ? read_context.ToString(version.value) : std::string();
}

}  // namespace firn
