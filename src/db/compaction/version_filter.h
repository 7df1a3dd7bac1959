// SPDX-License-Identifier: Apache-2.0
//
// Decides which versions of a key a flush or compaction has to keep. A version is needed while some
// reader can see it: an open snapshot, or the latest state. Between two neighbouring readers only
// the newest version counts. Keys with a past are read at every sequence of it (version_filter.h).
// A tombstone that every reader sees may go when nothing older of its key can lie below
// (docs/invariants.md I-C1, I-C2). What a range tombstone hides from all who could see it goes too.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "db/format/entry.h"
#include "db/format/expiry.h"
#include "db/format/operand.h"
#include "db/format/range_tombstone.h"
#include "db/version/version_edit.h"
#include "firn/result.h"

namespace firn {

// --- Retention.
//
// What merges keep of the past for keys that have one: those with a prefix. Other keys have no past
// but what open snapshots see.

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

// --- Version filter.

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

// --- Merge helper.
//
// Folds merge operands while a flush or compaction writes a key. It sits between VersionFilter and
// the output. Operands that no snapshot separates are applied to the value below them, or combined
// into few entries if that value is elsewhere. Not thread-safe.

class MergeHelper {
 public:
  using Output = std::function<Result<void>(const Entry&)>;

  // `merges` may be null.
  MergeHelper(const MergeRegistry* merges, UnixTime now, Output output)
      : merges_(merges), now_(now), output_(std::move(output)) {}

  // Whether operands are waiting for an older version of key(), or for FinishKey.
  bool has_pending() const { return !pending_.empty(); }
  std::string_view key() const { return key_; }

  // Takes the next entry, whose value is in memory. `stripe` is VersionFilter::stripe().
  Result<void> AddEntry(const Entry& entry, std::optional<std::size_t> stripe);
  // Writes the pending operands without applying them.
  Result<void> WritePending();
  // Call after the last version of the key. `is_bottom`: no table holds an older one.
  Result<void> FinishKey(bool is_bottom);

 private:
  struct Operand {
    SequenceNumber sequence;
    std::string bytes;
  };

  MergeContext Context() const;
  // Returns false, and writes nothing, if the operator is missing or the result is too large.
  Result<bool> WriteApplied(ChangingValue value);
  Result<void> WriteOperand(SequenceNumber sequence, std::string_view bytes);
  void CombinePending();

  const MergeRegistry* const merges_;
  const UnixTime now_;
  const Output output_;
  std::string key_;
  std::vector<Operand> pending_;  // Newest first.
  std::size_t pending_bytes_ = 0;
  std::size_t stripe_ = 0;
  // Operands already written for the key include the effect of those from this sequence on. Their
  // readers continue below it, so nothing may be folded across it.
  SequenceNumber covered_from_ = kSequenceMax;
};

}  // namespace firn
