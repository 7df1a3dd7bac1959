// SPDX-License-Identifier: Apache-2.0
//
// Counts the keys of a range without visiting them all. It divides the keys into segments of a few
// hundred, whose sizes follow each creation and deletion. A count adds up the segments inside its
// range, and scans only those at the ends. A log of recent changes leads back to earlier sequences.
//
// The segments are in memory and differ between members. When a store opens, its keys are one
// segment of unknown size, which counts divide as they scan it. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "etcd/row_reader.h"
#include "etcd/rows.h"
#include "etcd/store.h"
#include "firn/result.h"

namespace firn::etcd {

struct KeyCountLimits {
  std::int64_t keys_per_segment = 512;  // Doubles whenever the segments exceed their memory.
  std::size_t segment_bytes = std::size_t{16} << 20;
  std::size_t log_bytes = std::size_t{8} << 20;  // A count before the log scans its whole range.
};

class KeyCounts {
 public:
  // All changes after `state` must be noted.
  explicit KeyCounts(const StoreState& state, const KeyCountLimits& limits = {});

  // Notes that the write at `sequence` creates (+1) or deletes (-1) a key. Call in sequence order,
  // before the write is readable.
  void Note(std::string_view key, int change, std::uint64_t sequence) FIRN_EXCLUDES(mutex_);

  // Drops the changes that only counts before `sequence` need.
  void Forget(std::uint64_t sequence) FIRN_EXCLUDES(mutex_);

  // `rows` reads at `sequence`. Blocks on disk I/O.
  Result<std::int64_t> Count(const RowReader& rows, std::uint64_t sequence, const KeyInterval& keys)
      FIRN_EXCLUDES(mutex_);

  // Returns true if some segments have grown too large, and no split is running. The caller must
  // then call Split.
  bool BeginSplit() FIRN_EXCLUDES(mutex_);
  // Scans those segments at a recent sequence. Blocks on disk I/O.
  Result<void> Split(const RowReader& rows, std::uint64_t sequence) FIRN_EXCLUDES(mutex_);

  std::size_t memory_bytes() const FIRN_EXCLUDES(mutex_);

 private:
  // The current number of keys, if known, from each row name up to the next. The last name is the
  // end of all 'k' rows.
  using Segments = std::map<std::string, std::optional<std::int64_t>, std::less<>>;
  struct LoggedChange {
    std::string name;
    std::uint64_t sequence = 0;
    int change = 0;
  };
  // Rows that have to be scanned.
  struct Gap {
    RowRange range;
    std::int64_t keys_per_piece = 0;  // 0 if the scan yields no segments.
  };
  struct Piece {
    std::string from;
    std::int64_t keys = 0;
  };

  void DropOldestChange() FIRN_REQUIRES(mutex_);
  void ResetSegments(std::optional<std::int64_t> keys) FIRN_REQUIRES(mutex_);
  Segments::iterator SegmentOf(std::string_view name) FIRN_REQUIRES(mutex_);
  void SetSegment(std::string from, std::optional<std::int64_t> keys) FIRN_REQUIRES(mutex_);
  bool IsLarge(std::optional<std::int64_t> keys) const FIRN_REQUIRES(mutex_);
  bool JoinWithNext(Segments::iterator segment) FIRN_REQUIRES(mutex_);
  std::int64_t SumSegments(const RowRange& range, std::uint64_t sequence, std::vector<Gap>& gaps)
      FIRN_EXCLUDES(mutex_);
  Result<std::int64_t> ScanGap(const RowReader& rows, std::uint64_t sequence, const Gap& gap)
      FIRN_EXCLUDES(mutex_);
  void AddSegments(std::vector<Piece> pieces, std::string_view to, std::uint64_t sequence)
      FIRN_EXCLUDES(mutex_);

  mutable Mutex mutex_;
  KeyCountLimits limits_ FIRN_GUARDED_BY(mutex_);
  Segments segments_ FIRN_GUARDED_BY(mutex_);
  std::size_t segment_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::deque<LoggedChange> log_ FIRN_GUARDED_BY(mutex_);
  std::size_t log_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t logged_since_ FIRN_GUARDED_BY(mutex_);  // The log has all later changes.
  bool has_large_segment_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_splitting_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::etcd
