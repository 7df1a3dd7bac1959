// SPDX-License-Identifier: Apache-2.0
#include "db/tree/tombstone_skip_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace firn {

namespace {

constexpr std::size_t kRangesMax = 1024;
constexpr std::size_t kRangeBytesMax = std::size_t{256} << 10;

std::size_t KeyBytes(const EmptyRange& range) {
  return range.lower.size() + (range.upper ? range.upper->size() : 0);
}

}  // namespace

std::size_t TombstoneSkipCache::Remembered::bytes() const {
  return KeyBytes(range) + (before ? KeyBytes(*before) : 0);
}

std::optional<EmptyRange> TombstoneSkipCache::Find(std::string_view key,
                                                   const ReadHorizon& reader) {
  if (count() == 0) {
    return std::nullopt;
  }
  MutexLock lock(mutex_);
  for (const SequenceNumber whom : {SequenceNumber{}, reader.as_of}) {
    const auto behind = ranges_.upper_bound({.reader = whom, .lower = std::string(key)});
    if (behind == ranges_.begin() || std::prev(behind)->first.reader != whom) {
      continue;
    }
    Remembered& found = std::prev(behind)->second;
    const auto serves = [&](const EmptyRange& range) {
      return range.Contains(key) && range.seen.as_of <= reader.complete &&
             range.seen.time <= reader.time;
    };
    if (serves(found.range) || (found.before && serves(*found.before))) {
      found.is_used = true;
      return serves(found.range) ? found.range : found.before;
    }
  }
  return std::nullopt;
}

// A range replaces older overlapping ones. If a newer one overlaps it, it is stored only for its
// own reader's sequence.
void TombstoneSkipCache::Add(EmptyRange range) {
  MutexLock lock(mutex_);
  const auto [first, last] = Overlapping({}, range);
  const bool is_old = std::any_of(first, last, [&range](const auto& other) {
    return other.second.range.seen.as_of > range.seen.as_of;
  });
  const SequenceNumber reader = is_old ? range.seen.as_of : SequenceNumber{};
  std::optional<EmptyRange> before = CutOut(reader, range);
  Insert(reader, {std::move(range), std::move(before)});
  MakeRoom();
  count_.store(ranges_.size(), std::memory_order_relaxed);
}

std::pair<TombstoneSkipCache::Ranges::iterator, TombstoneSkipCache::Ranges::iterator>
TombstoneSkipCache::Overlapping(SequenceNumber reader, const EmptyRange& range) {
  auto first = ranges_.upper_bound({.reader = reader, .lower = range.lower});
  if (first != ranges_.begin()) {
    const auto before = std::prev(first);
    if (before->first.reader == reader && before->second.range.Contains(range.lower)) {
      first = before;
    }
  }
  return {first, range.upper ? ranges_.lower_bound({.reader = reader, .lower = *range.upper})
                             : ranges_.lower_bound({.reader = reader.Next(), .lower = {}})};
}

// Trims existing ranges so that none overlaps `range`. Returns the newest one that did.
std::optional<EmptyRange> TombstoneSkipCache::CutOut(SequenceNumber reader,
                                                     const EmptyRange& range) {
  std::optional<EmptyRange> newest;
  auto [at, last] = Overlapping(reader, range);
  while (at != last) {
    EmptyRange old = at->second.range;  // Erase needs its size.
    at = Erase(at);
    if (old.lower < range.lower) {
      Insert(reader, {{.lower = old.lower, .upper = range.lower, .seen = old.seen}, {}});
    }
    if (range.upper && (!old.upper || *range.upper < *old.upper)) {
      Insert(reader, {{.lower = *range.upper, .upper = old.upper, .seen = old.seen}, {}});
    }
    if (!newest || newest->seen.as_of < old.seen.as_of) {
      newest = std::move(old);
    }
  }
  return newest;
}

void TombstoneSkipCache::Insert(SequenceNumber reader, Remembered remembered) {
  bytes_ += remembered.bytes();
  Place place{.reader = reader, .lower = remembered.range.lower};
  ranges_.emplace(std::move(place), std::move(remembered));
}

TombstoneSkipCache::Ranges::iterator TombstoneSkipCache::Erase(Ranges::iterator at) {
  bytes_ -= at->second.bytes();
  return ranges_.erase(at);
}

// CLOCK eviction: evicts the ranges not used since the hand last passed.
void TombstoneSkipCache::MakeRoom() {
  while (ranges_.size() > kRangesMax || bytes_ > kRangeBytesMax) {
    auto at = ranges_.lower_bound(hand_);
    if (at == ranges_.end()) {
      at = ranges_.begin();
    }
    at = std::exchange(at->second.is_used, false) ? std::next(at) : Erase(at);
    hand_ = at == ranges_.end() ? Place{} : at->first;
  }
}

}  // namespace firn
