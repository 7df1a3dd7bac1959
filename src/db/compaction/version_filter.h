// SPDX-License-Identifier: Apache-2.0
//
// Decides which versions of a key a flush or compaction has to keep. A version is needed while some
// reader can see it: an open snapshot, or the latest state. Between two neighbouring readers only
// the newest version counts. Keys with a past are read at every sequence of it (retention.h). A
// tombstone that every reader sees may go when nothing older of its key can lie below
// (docs/invariants.md I-C1, I-C2). What a range tombstone hides from all who could see it goes too.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "db/compaction/retention.h"
#include "db/format/entry.h"
#include "db/format/operand.h"
#include "db/format/range_tombstone.h"

namespace firn {

class VersionFilter {
 public:
  // Versions above the last of the sequences are too new to judge and always kept. The range
  // tombstones stay for as long as they are needed elsewhere.
  explicit VersionFilter(LiveSnapshots readers, RangeSet range_tombstones = {})
      : readers_(std::move(readers)),
        past_(readers_.SequencesOfPast()),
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
      return false;  // The same entry again (I-C5).
    }
    last_sequence_ = entry.sequence;
    const std::size_t reader = OldestReaderOf(entry.sequence);
    if (same_key && reader == last_reader_ && entry.sequence >= hides_from_ &&
        reader < sequences_->size()) {
      return false;  // The version before hides this one from every reader that could see it.
    }
    last_reader_ = reader;
    // An operand changes what is older, but for those whose work it does.
    hides_from_ =
        entry.kind == Kind::kMerge ? FirstOf(entry.value, entry.sequence) : SequenceNumber{};
    if (!range_tombstones_.empty() && reader < sequences_->size() &&
        range_tombstones_.Newest(entry.key, (*sequences_)[reader]) > entry.sequence) {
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
  // Index of the first reader of the key that sees `sequence`; their number when none does yet.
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
  const std::vector<SequenceNumber>* sequences_ = nullptr;  // Of the key's readers.
  bool is_forgotten_ = false;
  std::string key_;
  bool has_key_ = false;
  SequenceNumber last_sequence_;
  std::size_t last_reader_ = 0;
  SequenceNumber hides_from_;  // The last entry does those from this one on.
};

}  // namespace firn
