// SPDX-License-Identifier: Apache-2.0
//
// A point read: from the newest source to the oldest, until one of them knows the key.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/read_context.h"
#include "db/format/entry.h"
#include "db/format/expiry.h"
#include "db/format/operand.h"
#include "db/view.h"
#include "firn/options.h"
#include "firn/result.h"
#include "sstable/table.h"

namespace firn {

// --- Point read.

// Where a read ended. What its tables cost is in their counters.
struct ReadTrace {
  static constexpr int kNowhere = -2;
  static constexpr int kMemtable = -1;

  int source = kNowhere;   // A level, or one of the above.
  int levels_checked = 0;  // From level 0 down, levels without a table on the way included.
};

// One point read, in steps that ask for memory and one that looks at it, so that several reads can
// wait together. `view` must outlive it, and so must the bytes of the key.
class PointRead {
 public:
  // Asks for what the memtable and the sorted levels need to say whether they have the key.
  PointRead(const View& view, const Lookup& lookup);

  const Lookup& lookup() const { return lookup_; }

  // Asks for the cached block that probably has the key, too. Worth it where other reads come
  // first.
  void PrefetchBlocks() const;

  // The newest version of the key at or below the lookup's sequence, a tombstone included. `scope`
  // belongs to a reader of the view and keeps the value. May read from disk, and then leaves the
  // epoch. kCorruption or kIo of the one table that stood in the way.
  Result<Found> Find(ReadContext& scope, ReadTrace& trace) const;

 private:
  // A table on the way to the key, and where in it the key is.
  struct Place {
    const TableFile* file;             // Null where a level has none for the key.
    const Table* table;                // Null until somebody opens it.
    std::optional<Block::Range> near;  // Unset where the filter will probably do.

    bool MayHold(const Lookup& lookup) const {
      return table != nullptr ? table->MayContain(lookup) : file != nullptr;
    }
  };

  Place PrefetchIndex(const TableFile* file) const;
  Result<Found> FindInTables(ReadContext& scope, ReadTrace& trace) const;
  void HideUnderRanges(KeyState& found) const;
  Result<Found> FindIn(const Place& place, ReadContext& scope) const;
  std::span<const Place> sorted_levels() const {
    return {levels_.data(), static_cast<std::size_t>(std::max(version_.deepest_level(), 0))};
  }

  const View& view_;
  const Version& version_;
  const Lookup lookup_;
  const bool expects_absence_;
  std::array<Place, kLevelCount - 1> levels_;  // From level 1 on; set are as many as there are.
};

// One of them from beginning to end.
[[gnu::noinline]] Result<Found> FindNewest(const View& view, const Lookup& lookup,
                                           ReadContext& scope, ReadTrace& trace);
// The same in a view that may be a transaction's, whose own writes come first.
Result<Found> FindWithOwnWrites(const View& view, const Lookup& lookup, ReadContext& scope,
                                ReadTrace& trace);

// --- Merged value.

// What the program and the time say about values.
struct ValueContext {
  std::shared_ptr<const MergeRegistry> merges{};  // May be null.
  UnixTime now{0};
};

// An operand that a lookup has found in a view as the newest version of its key.
struct FoundOperand {
  const Lookup& lookup;
  const KeyState& newest;
};

// Reads down to the key's base value and applies all operands to it. The result may have expired.
// `scope` belongs to the reader. Fails with kUnsupported if the merge operator is missing.
Result<ChangingValue> MergedValue(const View& view, const FoundOperand& operand,
                                  const ValueContext& context, ReadContext& scope);

}  // namespace firn
