// SPDX-License-Identifier: Apache-2.0
//
// What merges keep of the past for keys that have one: those with a prefix. Other keys have no past
// but what open snapshots see.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "db/version/version_edit.h"

namespace firn {

struct Retention {
  std::string prefix;    // Empty: no key has a past.
  SequenceNumber since;  // Every state from this one on stays readable.
  // Keys from the first up to the second, which begin with the prefix, are gone without a
  // tombstone. Each was written once, and nobody reads it any more.
  std::string forgotten_from;
  std::string forgotten_to;

  bool Keeps(std::string_view key) const { return !prefix.empty() && key.starts_with(prefix); }
  bool KeepsAnyOf(const TableMeta& table) const {
    return !prefix.empty() && table.largest_key() >= prefix &&
           (table.smallest_key() < prefix || table.smallest_key().starts_with(prefix));
  }
  bool Forgets(std::string_view key) const { return forgotten_from <= key && key < forgotten_to; }
};

// Who may still read what.
struct LiveSnapshots {
  // All open snapshots and, last, the latest published write; ascending.
  std::vector<SequenceNumber> sequences;
  Retention retention;

  SequenceNumber latest() const { return sequences.back(); }
  // Of range tombstones, which may hide keys with a past too.
  std::vector<SequenceNumber> SequencesOfRanges() const {
    return retention.prefix.empty() ? sequences : SequencesOfPast();
  }
  // The newest range tombstone up to this one that nobody reads before.
  SequenceNumber SeenByAll(SequenceNumber range_tombstone) const {
    return std::min(range_tombstone, SequencesOfRanges().front());
  }
  // Of keys with a past: what is above the last is kept, as it is above the latest for others.
  std::vector<SequenceNumber> SequencesOfPast() const {
    const SequenceNumber since = std::min(retention.since, latest());
    std::vector<SequenceNumber> past(sequences.begin(), std::ranges::lower_bound(sequences, since));
    past.push_back(since);
    return past;
  }
};

}  // namespace firn
