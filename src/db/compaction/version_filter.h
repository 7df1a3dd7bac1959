// SPDX-License-Identifier: Apache-2.0
//
// Decides which versions of a key a flush or compaction keeps. A version is needed while an open
// snapshot or the latest state can see it. Between two adjacent readers only the newest version
// matters. Keys with history (Retention) stay readable at every retained sequence. A tombstone that
// every reader sees is dropped when no older version can lie below (docs/internals/invariants.md
// I-C1, I-C2). So is an entry that a range tombstone hides from all its readers.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "db/version/live_snapshots.h"
#include "format/entry.h"
#include "format/operand.h"
#include "format/range_set.h"
#include "sstable/block_memory.h"

namespace firn {

class VersionFilter {
 public:
  // Versions above the last sequence are too new to judge and are always kept. The range tombstones
  // themselves are retained elsewhere for as long as needed.
  explicit VersionFilter(LiveSnapshots readers, RangeSet range_tombstones = {})
      : readers_(std::move(readers)),
        past_{readers_.start_of_history()},
        range_tombstones_(std::move(range_tombstones)) {}

  // Whether to keep the entry. Entries must come in entry order. `nothing_below`: no table deeper
  // than the output can hold the key.
  template <typename NothingBelow>
  bool Keep(const Entry& entry, NothingBelow&& nothing_below) {
    const bool same_key = has_key_ && entry.key == key_;
    if (!same_key) {
      key_.assign(entry.key);
      has_key_ = true;
      const Retention& retention = readers_.retention;
      sequences_ = retention.Keeps(key_) ? &past_ : &readers_.sequences;
      is_forgotten_ = retention.Forgets(key_);
    }
    if (is_forgotten_) {
      return false;
    }
    if (same_key && entry.sequence == last_sequence_) {
      return false;  // Duplicate entry (I-V3).
    }
    last_sequence_ = entry.sequence;
    const std::size_t reader = OldestReaderOf(entry.sequence);
    if (same_key && reader == last_reader_ && entry.sequence >= hides_from_ &&
        reader < sequences_->size()) {
      return false;  // The previous version hides this one from all its readers.
    }
    last_reader_ = reader;
    // An operand hides only the operands that were combined into it.
    hides_from_ =
        entry.kind == Kind::kMerge ? FirstOf(entry.value, entry.sequence) : SequenceNumber{};
    if (!range_tombstones_.empty() && reader < sequences_->size() &&
        NewestRangeTombstone(entry.key, (*sequences_)[reader]) > entry.sequence) {
      return false;
    }
    return entry.kind != Kind::kDelete || reader != 0 || !nothing_below(entry.key);
  }

  // Identifies the interval between two snapshots that holds the entry kept last. Versions in the
  // same stripe have the same readers. Empty for an entry that is not visible yet.
  std::optional<std::size_t> stripe() const {
    return last_reader_ < sequences_->size() ? std::optional(last_reader_) : std::nullopt;
  }

 private:
  // Neighbouring keys usually have the same result.
  SequenceNumber NewestRangeTombstone(std::string_view key, SequenceNumber as_of) {
    if (cover_as_of_ != as_of || !cover_.Holds(key)) {
      cover_ = range_tombstones_.At(key, as_of);
      cover_as_of_ = as_of;
    }
    return cover_.sequence;
  }

  // Index of the oldest reader that sees `sequence`, or the reader count if none does yet.
  std::size_t OldestReaderOf(SequenceNumber sequence) const {
    if (sequences_->size() == 1) {
      return sequence <= sequences_->front() ? 0 : 1;
    }
    return static_cast<std::size_t>(std::ranges::lower_bound(*sequences_, sequence) -
                                    sequences_->begin());
  }

  const LiveSnapshots readers_;
  const std::vector<SequenceNumber> past_;
  const RangeSet range_tombstones_;
  RangeCover cover_;
  std::optional<SequenceNumber> cover_as_of_;
  const std::vector<SequenceNumber>* sequences_ = nullptr;  // Readers of the current key.
  bool is_forgotten_ = false;
  std::string key_;
  bool has_key_ = false;
  SequenceNumber last_sequence_;
  std::size_t last_reader_ = 0;
  SequenceNumber hides_from_;  // The last entry hides versions from this sequence on.
};

}  // namespace firn
