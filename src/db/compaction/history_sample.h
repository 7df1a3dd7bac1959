// SPDX-License-Identifier: Apache-2.0
//
// The versions that stand for a table's keys with history (Retention in live_snapshots.h).
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "db/version/live_snapshots.h"
#include "db/version/table_file.h"

namespace firn {

struct SampledVersion {
  std::string key;
  SequenceNumber sequence;
  double share = 0;  // Of the table's bytes, separated values included.
  bool is_tombstone = false;
  SequenceNumber replaced_at{};  // The next newer version in the same table; 0 if there is none.
  SequenceNumber hidden_at{};    // A version in a newer table or a memtable; 0 if none is known.

  // Whether rewriting its table drops it.
  bool IsDroppedInPlace(const Retention& retention) const {
    return retention.Forgets(key) || (replaced_at.value != 0 && replaced_at <= retention.since);
  }
  // Whether it is dropped once it meets the version at `hidden_at`.
  bool IsHidden(const Retention& retention) const {
    return hidden_at.value != 0 && hidden_at <= retention.since;
  }
};

struct HistorySample {
  std::vector<SampledVersion> versions{};
  bool is_missing = false;      // The table is from an earlier release, or fails to read.
  SequenceNumber checked_to{};  // `hidden_at` reflects all writes up to this.
};

// Reads the table's stored sample. That is too coarse for a small table, of which this takes every
// version instead. A store with more tables gets smaller samples.
HistorySample LoadHistorySample(const TableFile& table, const Retention& retention,
                                std::size_t tables_in_store);

}  // namespace firn
