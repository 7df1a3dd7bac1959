// SPDX-License-Identifier: Apache-2.0
#include "etcd/key_counts.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "base/check.h"

namespace firn::etcd {
namespace {

// A split scans a segment once it has tripled, so each created key costs 1.5 steps of a scan.
constexpr std::int64_t kGrowthBeforeSplit = 3;
// A long scan adds its segments in batches, before the log moves past its sequence.
constexpr std::size_t kPiecesPerBatch = 256;

// Includes the container's node and the allocator's overhead.
std::size_t MemoryOfName(std::string_view name) { return name.size() + 96; }

bool IsNameIn(const RowRange& range, std::string_view name) {
  return range.from <= name && name < range.to;
}

}  // namespace

KeyCounts::KeyCounts(const StoreState& state, const KeyCountLimits& limits)
    : limits_(limits), logged_since_(state.sequence) {
  ResetSegments(state.revision == 1 ? std::optional<std::int64_t>(0) : std::nullopt);
}

void KeyCounts::ResetSegments(std::optional<std::int64_t> keys) {
  segments_.clear();
  segment_bytes_ = 0;
  SetSegment(KeyRowName({}), keys);
  SetSegment(KeyRowsOf(kAllKeys).to, std::nullopt);
}

KeyCounts::Segments::iterator KeyCounts::SegmentOf(std::string_view name) {
  return std::prev(segments_.upper_bound(name));
}

void KeyCounts::SetSegment(std::string from, std::optional<std::int64_t> keys) {
  const auto [segment, is_new] = segments_.insert_or_assign(std::move(from), keys);
  segment_bytes_ += is_new ? MemoryOfName(segment->first) : 0;
  has_large_segment_ = has_large_segment_ || IsLarge(keys);
}

bool KeyCounts::IsLarge(std::optional<std::int64_t> keys) const {
  return keys.value_or(0) > kGrowthBeforeSplit * limits_.keys_per_segment;
}

bool KeyCounts::JoinWithNext(Segments::iterator segment) {
  const auto next = std::next(segment);
  std::optional<std::int64_t>& keys = segment->second;
  const std::optional<std::int64_t> more = next->second;
  if (!keys || !more || *keys + *more > limits_.keys_per_segment) {
    return false;
  }
  *keys += *more;
  segment_bytes_ -= MemoryOfName(next->first);
  segments_.erase(next);
  return true;
}

void KeyCounts::Note(std::string_view key, int change, std::uint64_t sequence) {
  std::string name = KeyRowName(key);
  MutexLock lock(mutex_);
  const auto segment = SegmentOf(name);
  if (std::optional<std::int64_t>& keys = segment->second) {
    *keys += change;
    has_large_segment_ = has_large_segment_ || IsLarge(keys);
  }
  if (change < 0 && !JoinWithNext(segment) && segment != segments_.begin()) {
    JoinWithNext(std::prev(segment));
  }
  log_bytes_ += MemoryOfName(name);
  log_.push_back({.name = std::move(name), .sequence = sequence, .change = change});
  while (log_bytes_ > limits_.log_bytes) {
    DropOldestChange();
  }
}

void KeyCounts::Forget(std::uint64_t sequence) {
  MutexLock lock(mutex_);
  while (!log_.empty() && log_.front().sequence <= sequence) {
    DropOldestChange();
  }
}

void KeyCounts::DropOldestChange() {
  log_bytes_ -= MemoryOfName(log_.front().name);
  logged_since_ = log_.front().sequence;
  log_.pop_front();
}

Result<std::int64_t> KeyCounts::Count(const RowReader& rows, std::uint64_t sequence,
                                      const KeyInterval& keys) {
  const RowRange range = KeyRowsOf(keys);
  if (range.from >= range.to) {
    return 0;
  }
  std::vector<Gap> gaps;
  std::int64_t count = SumSegments(range, sequence, gaps);
  for (const Gap& gap : gaps) {
    FIRN_TRY_ASSIGN(const std::int64_t scanned, ScanGap(rows, sequence, gap));
    count += scanned;
  }
  return count;
}

// Returns the keys of the range at `sequence`, except for those in `gaps`, which ascend.
std::int64_t KeyCounts::SumSegments(const RowRange& range, std::uint64_t sequence,
                                    std::vector<Gap>& gaps) {
  MutexLock lock(mutex_);
  if (sequence < logged_since_) {
    gaps.push_back({.range = range});
    return 0;
  }
  std::int64_t sum = 0;
  const auto first = SegmentOf(range.from);
  const auto end = segments_.lower_bound(range.to);
  for (auto segment = first; segment != end; ++segment) {
    const auto next = std::next(segment);
    const std::optional<std::int64_t> keys = segment->second;
    if (keys && (segment != first || segment->first == range.from) &&
        (next != end || next->first == range.to)) {
      sum += *keys;
    } else {
      gaps.push_back(
          {.range = {std::max(range.from, segment->first), std::min(range.to, next->first)},
           .keys_per_piece = keys ? 0 : limits_.keys_per_segment});
    }
  }
  for (auto later = log_.rbegin(); later != log_.rend() && later->sequence > sequence; ++later) {
    const auto gap = std::ranges::partition_point(
        gaps, [&later](const Gap& each) { return each.range.to <= later->name; });
    if (IsNameIn(range, later->name) && (gap == gaps.end() || later->name < gap->range.from)) {
      sum -= later->change;
    }
  }
  return sum;
}

Result<std::int64_t> KeyCounts::ScanGap(const RowReader& rows, std::uint64_t sequence,
                                        const Gap& gap) {
  std::int64_t count = 0;
  std::vector<Piece> pieces{{.from = gap.range.from}};
  const std::unique_ptr<RowCursor> cursor = rows.Open(gap.range);
  for (; cursor->valid(); cursor->Next(), ++count) {
    if (gap.keys_per_piece > 0 && pieces.back().keys == gap.keys_per_piece) {
      if (pieces.size() == kPiecesPerBatch) {
        AddSegments(std::exchange(pieces, {}), cursor->name(), sequence);
      }
      pieces.push_back({.from = std::string(cursor->name())});
    }
    ++pieces.back().keys;
  }
  FIRN_TRY(cursor->status());
  if (pieces.size() > 1 && pieces.back().keys < gap.keys_per_piece / 2) {
    pieces[pieces.size() - 2].keys += pieces.back().keys;
    pieces.pop_back();
  }
  if (gap.keys_per_piece > 0) {
    AddSegments(std::move(pieces), gap.range.to, sequence);
  }
  return count;
}

// Takes adjacent pieces with their sizes at `sequence`. Drops them if the segments have changed so
// that the rest of theirs would lose its size.
void KeyCounts::AddSegments(std::vector<Piece> pieces, std::string_view to,
                            std::uint64_t sequence) {
  const RowRange range{pieces.front().from, std::string(to)};
  MutexLock lock(mutex_);
  const auto segment = SegmentOf(range.from);
  const std::string& end = std::next(segment)->first;
  std::optional<std::int64_t> rest = segment->second;
  if (sequence < logged_since_ || to > end || (rest && segment->first != range.from)) {
    has_large_segment_ = has_large_segment_ || IsLarge(rest);
    return;
  }
  const bool is_whole = segment->first == range.from && to == end;
  if (!is_whole && pieces.front().keys < limits_.keys_per_segment) {
    return;  // A small range is cheap to scan again, and there may be very many of them.
  }
  for (auto later = log_.rbegin(); later != log_.rend() && later->sequence > sequence; ++later) {
    if (IsNameIn(range, later->name)) {
      std::prev(std::ranges::upper_bound(pieces, later->name, {}, &Piece::from))->keys +=
          later->change;
    }
  }
  for (Piece& piece : pieces) {
    rest = rest ? std::optional(*rest - piece.keys) : std::nullopt;
    SetSegment(std::move(piece.from), piece.keys);
  }
  if (to < end) {
    SetSegment(range.to, rest);
  }
  if (segment_bytes_ > limits_.segment_bytes) {
    limits_.keys_per_segment *= 2;
    ResetSegments(std::nullopt);
  }
}

bool KeyCounts::BeginSplit() {
  MutexLock lock(mutex_);
  return has_large_segment_ && !std::exchange(is_splitting_, true);
}

Result<void> KeyCounts::Split(const RowReader& rows, std::uint64_t sequence) {
  std::vector<Gap> large;
  {
    MutexLock lock(mutex_);
    has_large_segment_ = false;
    for (auto segment = segments_.begin(); segment != segments_.end(); ++segment) {
      if (IsLarge(segment->second)) {
        large.push_back({.range = {segment->first, std::next(segment)->first},
                         .keys_per_piece = limits_.keys_per_segment});
      }
    }
  }
  Result<std::int64_t> scanned = 0;
  for (auto gap = large.begin(); gap != large.end() && scanned; ++gap) {
    scanned = ScanGap(rows, sequence, *gap);
  }
  MutexLock lock(mutex_);
  is_splitting_ = false;
  return scanned ? Result<void>() : scanned.error();
}

std::size_t KeyCounts::memory_bytes() const {
  MutexLock lock(mutex_);
  return segment_bytes_ + log_bytes_;
}

}  // namespace firn::etcd
