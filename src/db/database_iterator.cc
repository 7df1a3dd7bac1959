// SPDX-License-Identifier: Apache-2.0
#include "db/database_iterator.h"

#include <bit>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "base/check.h"
#include "firn/iterator.h"

namespace firn::internal {

namespace {

// Walks of at least this many steps are cached. Every reader repeats shorter ones.
constexpr std::uint64_t kLongWalk = 64;
// Shorter runs of tombstones paired with hidden entries are not worth looking for.
constexpr std::uint64_t kManyPairs = 8;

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

// Resolves an expiring entry or merge operand. Returns false if there is no live value.
bool DatabaseIterator::ResolveValue() {
  const KeyState state = merge_->state();
  std::optional<UnixTime> expires;
  if (state.kind == Kind::kPutWithExpiry) {
    if (IsExpired(merge_->value(), setup_->values.now)) {
      if (merge_->value().size() >= kExpiryBytes) {
        last_expiry_ = std::max(last_expiry_, ExpiryOf(merge_->value()));
      }
      return false;
    }
    expires = ExpiryOf(merge_->value());
    own_value_.assign(WithoutExpiry(merge_->value()));
  } else {
    ReadContext read_context;
    read_context.SetOwner(setup_->hold.view.get());
    KeyState newest = state;
    newest.value = merge_->value();
    const Lookup lookup(merge_->key(), setup_->sequence);
    Result<MergeResult> value =
        MergedValue(*setup_->hold.view, {lookup, newest}, setup_->values, read_context);
    if (!value) {
      usable_ = std::move(value).error();  // Ends the walk here.
      lacks_value_ = true;
      return true;
    }
    if (!value->IsLive(setup_->values.now)) {
      last_expiry_ = std::max(last_expiry_, value->expires.value_or(UnixTime{0}));
      return false;
    }
    own_value_ = *std::move(value->bytes);
    expires = value->expires;
  }
  if (reads_ != nullptr && expires) {
    reads_->AddExpiry(state, *expires);
  }
  has_own_value_ = true;
  return true;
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
  for (std::uint64_t next_lookup = 0; AtHidden();) {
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
