// SPDX-License-Identifier: Apache-2.0
//
// The readers whose versions a flush or compaction must keep.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/version/table_meta.h"

namespace firn {

struct Retention {
  std::string prefix;    // Empty: no key has history.
  SequenceNumber since;  // Every state from this one on stays readable.
  // Keys in [forgotten_from, forgotten_to) are dropped without a tombstone. They start with the
  // prefix, were written once, and are no longer read.
  std::string forgotten_from;
  std::string forgotten_to;
  // The replica's time and its floor (db/tree/replicated_time.h).
  UnixTime time{0};
  UnixTime time_floor{0};

  bool Keeps(std::string_view key) const { return !prefix.empty() && key.starts_with(prefix); }
  bool KeepsAnyOf(const TableMeta& table) const {
    return !prefix.empty() && table.largest_key() >= prefix &&
           (table.smallest_key() < prefix || table.smallest_key().starts_with(prefix));
  }
  bool KeepsAllOf(const TableMeta& table) const {
    return Keeps(table.smallest_key()) && Keeps(table.largest_key());
  }
  bool Forgets(std::string_view key) const { return forgotten_from <= key && key < forgotten_to; }
};

// The sequences that readers may still use.
struct LiveSnapshots {
  // All open snapshots and, last, the latest published write; ascending.
  std::vector<SequenceNumber> sequences;
  Retention retention;

  SequenceNumber latest() const { return sequences.back(); }
  // The read sequence for keys with history. All versions above it are kept. Older snapshots do not
  // read these keys.
  SequenceNumber start_of_history() const { return std::min(retention.since, latest()); }
  // The read sequences for range tombstones, which may hide keys with and without history. All
  // tombstones above the last one are kept.
  std::vector<SequenceNumber> SequencesOfRanges() const {
    if (retention.prefix.empty()) {
      return sequences;
    }
    std::vector<SequenceNumber> readers(sequences.begin(),
                                        std::ranges::lower_bound(sequences, start_of_history()));
    readers.push_back(start_of_history());
    return readers;
  }
  // Clamps the sequence to that of the oldest reader.
  SequenceNumber SeenByAll(SequenceNumber range_tombstone) const {
    return std::min(range_tombstone, SequencesOfRanges().front());
  }
};

}  // namespace firn
