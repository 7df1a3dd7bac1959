// SPDX-License-Identifier: Apache-2.0
//
// Decides which versions of a key a flush or compaction keeps, and folds merge operands. A version
// is needed while an open snapshot or the latest state can see it. Between two adjacent readers
// only the newest version matters. Keys with history (Retention) stay readable at every retained
// sequence. A tombstone that every reader sees is dropped when no older version can lie below
// (docs/invariants.md I-C1, I-C2). So is an entry that a range tombstone hides from all its
// readers.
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
#include "db/version/version_edit.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/operand.h"
#include "format/range_tombstone.h"

namespace firn {

// The history that compactions retain for keys with a given prefix. Other keys keep only the
// versions that open snapshots see.

struct Retention {
  std::string prefix;    // Empty: no key has history.
  SequenceNumber since;  // Every state from this one on stays readable.
  // Keys in [forgotten_from, forgotten_to) are dropped without a tombstone. They start with the
  // prefix, were written once, and are no longer read.
  std::string forgotten_from;
  std::string forgotten_to;

  bool Keeps(std::string_view key) const { return !prefix.empty() && key.starts_with(prefix); }
  bool KeepsAnyOf(const TableMeta& table) const {
    return !prefix.empty() && table.largest_key() >= prefix &&
           (table.smallest_key() < prefix || table.smallest_key().starts_with(prefix));
  }
  bool Forgets(std::string_view key) const { return forgotten_from <= key && key < forgotten_to; }
};

// The sequences that readers may still use.
struct LiveSnapshots {
  // All open snapshots and, last, the latest published write; ascending.
  std::vector<SequenceNumber> sequences;
  Retention retention;

  SequenceNumber latest() const { return sequences.back(); }
  // The read sequences for range tombstones, which may also hide keys with history.
  std::vector<SequenceNumber> SequencesOfRanges() const {
    return retention.prefix.empty() ? sequences : SequencesOfPast();
  }
  // Clamps the sequence to that of the oldest reader.
  SequenceNumber SeenByAll(SequenceNumber range_tombstone) const {
    return std::min(range_tombstone, SequencesOfRanges().front());
  }
  // The read sequences for keys with history. All versions above the last one are kept.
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
  // Versions above the last sequence are too new to judge and are always kept. The range tombstones
  // themselves are retained elsewhere for as long as needed.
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
      return false;  // Duplicate entry (I-C5).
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
  const std::vector<SequenceNumber>* sequences_ = nullptr;  // Readers of the current key.
  bool is_forgotten_ = false;
  std::string key_;
  bool has_key_ = false;
  SequenceNumber last_sequence_;
  std::size_t last_reader_ = 0;
  SequenceNumber hides_from_;  // The last entry hides versions from this sequence on.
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
  Result<bool> WriteApplied(MergeResult value);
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
