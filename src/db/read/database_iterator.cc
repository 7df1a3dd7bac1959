// SPDX-License-Identifier: Apache-2.0
#include "db/read/database_iterator.h"

#include <bit>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "base/check.h"
#include "db/read/upcoming_values.h"
#include "firn/iterator.h"

namespace firn::internal {

namespace {

// Walks of at least this many steps are cached. Every reader repeats shorter ones.
constexpr std::uint64_t kLongWalk = 64;
// Shorter runs of tombstones paired with hidden entries are not worth looking for.
constexpr std::uint64_t kManyPairs = 8;
// Most seeks are not followed by a scan.
constexpr unsigned kValuesBeforeSequential = 2;
// Limits on the values that a scan requests ahead of the current one.
constexpr unsigned kValuesAheadMax = 64;
constexpr std::uint64_t kValueBytesAheadMax = std::uint64_t{4} << 20;

}  // namespace

void DatabaseIterator::StartReadRange(std::optional<std::string_view> target, bool forward) {
  const ScanBounds& bounds = setup_->bounds;
  std::optional<std::string> position = bounds.upper;
  if (target && (!bounds.upper || *target < *bounds.upper)) {
    position = std::max(std::string(*target).append(forward ? 0 : 1, '\0'), bounds.lower);
  }
  read_range_ = reads_->StartRange(std::move(position), setup_->scope);
}

void DatabaseIterator::ExtendReadRange(bool forward) {
  if (merge_->valid()) {
    reads_->ExtendToKey(read_range_, merge_->key());
  } else {
    reads_->ExtendToBound(read_range_, setup_->bounds, forward);
  }
}

// Advances from a hidden entry toward the next visible one. May stop short of it.
void DatabaseIterator::Pass(bool forward) {
  if (AtTombstone()) {
    forward ? merge_->NextOverTombstones() : merge_->PrevOverTombstones();
  } else if (ranges_->empty() || !LeaveDeletedRange()) {
    forward ? merge_->Next() : merge_->Prev();
  }
}

// Resolves an entry that is not a plain value. Returns false if there is no live value.
bool DatabaseIterator::ResolveValue(bool forward) {
  Result<bool> is_live = LoadOwnValue(forward);
  if (!is_live) {
    usable_ = std::move(is_live).error();  // Ends the walk here.
    lacks_value_ = true;
    return true;
  }
  has_own_value_ = *is_live;
  return *is_live;
}

Result<bool> DatabaseIterator::LoadOwnValue(bool forward) {
  KeyState state = merge_->state();
  state.value = merge_->value();
  std::optional<UnixTime> expires;
  if (state.kind == Kind::kMerge) {
    ReadContext read_context;
    read_context.SetOwner(setup_->hold.view.get());
    const Lookup lookup = LookupFor(merge_->key(), setup_->sequence, mode_);
    const ValueContext context{.merges = setup_->merges, .now = setup_->now, .mode = mode_};
    FIRN_TRY_ASSIGN(MergeResult value,
                    MergedValue(*setup_->hold.view, {lookup, state}, context, read_context));
    if (!value.IsLive(setup_->now)) {
      last_expiry_ = std::max(last_expiry_, value.expires.value_or(UnixTime{0}));
      return false;
    }
    own_value_ = own_bytes_ = *std::move(value.bytes);
    expires = value.expires;
  } else {
    if (HasExpiry(state.kind)) {
      expires = state.value.size() >= kExpiryBytes ? ExpiryOf(state.value) : UnixTime{0};
      if (IsExpired(state.value, setup_->now)) {
        last_expiry_ = std::max(last_expiry_, *expires);
        return false;
      }
    }
    own_value_ = state.value;
    if (IsBlobReference(state.kind) && mode_ == ReadMode::kValues) {
      FIRN_TRY_ASSIGN(own_value_, LoadSeparated(state, forward));
    }
    own_value_.remove_prefix(expires ? kExpiryBytes : 0);
  }
  own_expiry_ = expires;
  if (setup_->snapshot_time != nullptr && expires) {
    setup_->snapshot_time->NoteExpiry(*expires);
  }
  if (reads_ != nullptr && expires) {
    reads_->AddExpiry(state, *expires);
  }
  return true;
}

Result<std::string_view> DatabaseIterator::LoadSeparated(const KeyState& reference, bool forward) {
  // Avoid holding two large values at once.
  *own_block_ = {};
  std::string().swap(own_bytes_);
  ReadContext read_context;
  read_context.SetFillCache(setup_->fill_cache);
  if (++values_loaded_ > kValuesBeforeSequential) {
    read_context.SetOrder(forward ? ReadContext::Order::kForward : ReadContext::Order::kBackward);
  }
  if (values_loaded_ <= kValuesAheadMax) {  // Readahead in each blob file pays only in long scans.
    read_context.SkipReadahead();
  }
  const BlobSet& blobs = setup_->hold.view->version->blobs();
  Suspension suspension;
  if (values_loaded_ > std::max(values_requested_, 1u)) {
    read_context.SetSuspension(&suspension);
  }
  Result<KeyState> read = blobs.Load(reference, read_context);
  while (read_context.is_suspended()) {
    if (suspension.awaited == Suspension::Step::kBlock) {
      RequestUpcomingValues(forward);
    }
    read_context.SetSuspension(&suspension);
    read = blobs.Load(reference, read_context);
  }
  FIRN_TRY_ASSIGN(const KeyState loaded, std::move(read));
  if (const std::unique_ptr<std::string> joined = read_context.TakeValue()) {
    own_bytes_ = std::move(*joined);
    return std::string_view(own_bytes_);
  }
  *own_block_ = read_context.block();
  return loaded.value;
}

// Requests as many values as the scan has read since its seek, so it wastes at most half.
void DatabaseIterator::RequestUpcomingValues(bool forward) {
  const std::vector<const Table::Cursor*> cursors = merge_->TableCursors();
  const ScanPosition scan{.cursors = cursors,
                          .forward = forward,
                          .bounds = setup_->bounds,
                          .as_of = setup_->sequence,
                          .now = setup_->now};
  values_requested_ = values_loaded_;
  std::uint64_t bytes = 0;
  for (const BlobReference& value :
       UpcomingValues(scan, std::min(values_loaded_, kValuesAheadMax))) {
    bytes += value.bytes;
    if (bytes > kValueBytesAheadMax) {
      break;
    }
    setup_->hold.view->version->blobs().Request(value, setup_->fill_cache);
    ++values_requested_;
  }
}

// A seek costs several steps, and is useless if the tombstone and the hidden entries share a
// memtable. So try after 4 steps, then back off exponentially.
bool DatabaseIterator::LeaveDeletedRange() {
  constexpr std::uint64_t kStepsMin = 4;
  if (++passed_in_range_ < kStepsMin || !std::has_single_bit(passed_in_range_)) {
    return false;
  }
  const RangeCover& cover = ranges_->cover();
  const EmptyRange range{
      .lower = std::string(cover.lower),
      .upper = cover.upper ? std::optional<std::string>(*cover.upper) : std::nullopt,
      .seen = horizon_};
  const bool helps = merge_->PassEmptyRange(range, cover.sequence);
  passed_in_range_ = helps ? 0 : passed_in_range_;
  return helps;
}

// Advances to the next live key or the end. Queries the skip cache at doubling intervals, and again
// right after each hit.
void DatabaseIterator::SkipManyTombstones(bool forward) {
  TombstoneSkipCache& ranges = *setup_->hold.view->skip_cache;
  std::string from(merge_->key());
  bool is_outdated = false;
  std::uint64_t steps = 0;
  std::uint64_t interval = kShortWalk;
  std::uint64_t next_pairs = 0;
  for (std::uint64_t next_lookup = 0; AtHidden(forward);) {
    if (steps == next_lookup) {
      const std::optional<EmptyRange> range = ranges.Find(merge_->key(), horizon_);
      const bool helps = range && merge_->PassEmptyRange(*range, range->HidesUpTo(horizon_));
      is_outdated = is_outdated || (helps && IsOutdated(*range));
      if (helps) {  // Another range may begin where this one ends.
        last_expiry_ = std::max(last_expiry_, range->seen.time);
        interval = kShortWalk;
        continue;
      }
      next_lookup += interval;
      interval *= 2;
    }
    if (steps >= next_pairs && AtTombstone()) {
      const std::uint64_t pairs = merge_->SkipHiddenPairs(next_lookup - steps);
      steps += pairs;
      next_pairs = pairs < kManyPairs ? steps + 2 * kManyPairs : steps;
      if (pairs > 0) {
        continue;
      }
    }
    ++steps;
    Pass(forward);
  }
  long_walk_steps_ += steps;
  if ((steps >= kLongWalk || is_outdated) && merge_->status()) {
    Remember(std::move(from), forward);
  }
}

// Whether a frozen memtable holds entries that the range does not cover. They are cheap to skip
// now, but will not be once flushed.
bool DatabaseIterator::IsOutdated(const EmptyRange& range) const {
  const std::vector<FrozenMemtable>& frozen = setup_->hold.view->frozen_newest_first;
  return !frozen.empty() &&
         range.seen.complete < std::min(frozen.front().last_sequence, horizon_.complete);
}

// Caches the range between `from` and the cursor as empty, unless it spans keyspaces that this
// reader does not see.
void DatabaseIterator::Remember(std::string from, bool forward) {
  EmptyRange range{.lower = {}, .upper = {}, .seen = horizon_};
  range.seen.time = last_expiry_;
  if (forward) {
    range.lower = std::move(from);
    range.upper = merge_->valid() ? std::string(merge_->key()) : setup_->bounds.upper;
  } else {
    const auto next_key = [](std::string_view key) { return std::string(key) + '\0'; };
    range.lower = merge_->valid() ? next_key(merge_->key()) : setup_->bounds.lower;
    range.upper = next_key(from);
  }
  if (setup_->scope != ScanScope::kAllButKeyspaces || range.lower >= kKeyspacesEnd ||
      (range.upper && *range.upper <= kKeyspaceMark)) {
    setup_->hold.view->skip_cache->Add(std::move(range));
  }
}

}  // namespace firn::internal
