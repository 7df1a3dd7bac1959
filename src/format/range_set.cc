// SPDX-License-Identifier: Apache-2.0
#include "format/range_set.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <span>
#include <utility>

#include "format/mapped_allocator.h"
#include "format/range_tombstone.h"

namespace firn {

namespace {

// Whether a current or future reader may see the fragment, but not the tombstone that replaced it.
bool HasReader(const RangeFragment& replaced, RangeSet::LiveSnapshots readers) {
  const auto first = std::ranges::lower_bound(readers, replaced.range.sequence);
  return replaced.range.sequence < replaced.replaced_at &&
         (first == readers.end() || *first < replaced.replaced_at);
}

bool KeepsEveryFragment(const RangeTombstone&) { return true; }

// Calls `visit(cluster, bounds)` for each run of tombstones that overlap, in key order.
template <typename Visit>
void ForEachCluster(std::span<RangeTombstone> tombstones, Visit&& visit) {
  if (!std::ranges::is_sorted(tombstones, {}, &RangeTombstone::lower)) {
    std::ranges::sort(tombstones, {}, &RangeTombstone::lower);
  }
  while (!tombstones.empty()) {
    RangeTombstone bounds = tombstones.front();
    std::size_t count = 1;
    for (; count < tombstones.size() && bounds.EndsAfter(tombstones[count].lower); ++count) {
      bounds.upper = bounds.EndsBefore(tombstones[count]) ? tombstones[count].upper : bounds.upper;
    }
    visit(tombstones.first(count), bounds);
    tombstones = tombstones.subspan(count);
  }
}

// Cuts tombstones into fragments.
class Fragmenter {
 public:
  Fragmenter(RangeSet::LiveSnapshots readers, const RangeSet::Predicate& keep)
      : readers_(readers), keep_(keep) {}

  void AddCluster(std::span<RangeTombstone> cluster) {
    std::ranges::sort(cluster, {}, &RangeTombstone::sequence);
    for (const RangeTombstone& tombstone : cluster) {
      Overlay(tombstone);
    }
    for (const auto& [lower, piece] : pieces_) {
      if (keep_(piece)) {
        current_.push_back({.range = piece});
      }
    }
    pieces_.clear();
  }

  std::span<const RangeFragment> current() const { return current_; }
  std::span<const RangeFragment> SortReplaced() {
    std::ranges::sort(replaced_, {}, &RangeFragment::order);
    return replaced_;
  }

 private:
  void Overlay(const RangeTombstone& newer) {
    auto next = pieces_.upper_bound(newer.lower);
    if (next != pieces_.begin() && std::prev(next)->second.EndsAfter(newer.lower)) {
      --next;
    }
    while (next != pieces_.end() && newer.EndsAfter(next->first)) {
      RangeTombstone older = next->second;
      next = pieces_.erase(next);
      if (older.lower < newer.lower) {
        pieces_.emplace(older.lower, RangeTombstone{older.lower, newer.lower, older.sequence});
        older.lower = newer.lower;
      }
      if (newer.EndsBefore(older)) {
        pieces_.emplace(*newer.upper, RangeTombstone{*newer.upper, older.upper, older.sequence});
        older.upper = newer.upper;
      }
      const RangeFragment replaced{.range = older, .replaced_at = newer.sequence};
      if (HasReader(replaced, readers_) && keep_(older)) {
        replaced_.push_back(replaced);
      }
    }
    pieces_.emplace(newer.lower, newer);
  }

  const RangeSet::LiveSnapshots readers_;
  const RangeSet::Predicate& keep_;
  std::map<std::string_view, RangeTombstone> pieces_;  // Disjoint, by lower bound.
  MappedVector<RangeFragment> current_;
  MappedVector<RangeFragment> replaced_;
};

}  // namespace

RangeSet RangeSet::Of(MappedVector<RangeTombstone> tombstones, LiveSnapshots readers) {
  std::erase_if(tombstones, [](const RangeTombstone& tombstone) {
    return tombstone.IsEmpty() || tombstone.sequence.value == 0;
  });
  return RangeSet().WithAll(tombstones, readers, KeepsEveryFragment);
}

RangeSet RangeSet::With(const RangeSet& newer, LiveSnapshots readers, const Predicate& keep) const {
  if (empty()) {  // Saves a copy of all tombstones when a database opens.
    return newer.Only(KeepsEveryFragment, keep).WithAll({}, readers, keep);
  }
  MappedVector<RangeTombstone> tombstones;
  newer.ForEach([&tombstones](const RangeTombstone& range) { tombstones.push_back(range); });
  return WithAll(tombstones, readers, keep);
}

void RangeSet::Append(const RangeSet& newer) { *this = With(newer, {}, KeepsEveryFragment); }

RangeSet RangeSet::WithAll(std::span<RangeTombstone> tombstones, LiveSnapshots readers,
                           const Predicate& keep) const {
  MappedVector<RangeFragment> overlapped;
  ForEachCluster(tombstones, [&](std::span<RangeTombstone>, const RangeTombstone& bounds) {
    current_.ForEachIn(bounds, [&overlapped](const RangeFragment& fragment) {
      if (overlapped.empty() || overlapped.back().range.lower != fragment.range.lower) {
        overlapped.push_back(fragment);
      }
    });
  });
  MappedVector<RangeTombstone> all(tombstones.begin(), tombstones.end());
  for (const RangeFragment& fragment : overlapped) {
    all.push_back(fragment.range);
  }
  Fragmenter fragmenter(readers, keep);
  ForEachCluster(all, [&](std::span<RangeTombstone> cluster, const RangeTombstone&) {
    fragmenter.AddCluster(cluster);
  });
  // A reader of a page's summary reads each of its fragments.
  const RangeFragments still_read = replaced_.Only(
      [readers](const RangeFragment& page) {
        return !readers.empty() && !HasReader(page, readers);
      },
      [readers](const RangeFragment& fragment) { return HasReader(fragment, readers); });
  RangeSet next;
  next.current_ = current_.Replace(overlapped, fragmenter.current());
  next.replaced_ = still_read.Replace({}, fragmenter.SortReplaced());
  return next;
}

RangeSet RangeSet::Only(const Predicate& examine, const Predicate& keep) const {
  const auto only = [&](const RangeFragments& fragments) {
    return fragments.Only([&examine](const RangeFragment& page) { return examine(page.range); },
                          [&keep](const RangeFragment& fragment) { return keep(fragment.range); });
  };
  RangeSet kept;
  kept.current_ = only(current_);
  kept.replaced_ = only(replaced_);
  return kept;
}

RangeCover RangeSet::At(std::string_view key, SequenceNumber as_of) const {
  const RangeTombstone newest = current_.At(0, key).range;
  if (newest.sequence <= as_of) {
    return {.sequence = newest.sequence, .lower = newest.lower, .upper = newest.upper};
  }
  RangeCover cover{.sequence = {}, .lower = newest.lower, .upper = newest.upper};
  // Of the groups with the same lowest bit, only one can have fragments that apply at `as_of`.
  for (std::uint64_t bits = replaced_.group_bits(); bits != 0 && cover.sequence.value == 0;
       bits &= bits - 1) {
    const std::uint64_t bit = bits & -bits;
    const RangeFragment found = replaced_.At((as_of.value & -bit) | bit, key);
    const bool applies = found.range.sequence <= as_of && as_of < found.replaced_at;
    cover.Join({.sequence = applies ? found.range.sequence : SequenceNumber{},
                .lower = found.range.lower,
                .upper = found.range.upper});
  }
  return cover;
}

void RangeSet::ForEach(const std::function<void(const RangeTombstone&)>& visit) const {
  for (const RangeFragments* fragments : {&current_, &replaced_}) {
    fragments->ForEach([&visit](const RangeFragment& fragment) { visit(fragment.range); });
  }
}

void RangeSet::ForEachIn(const RangeTombstone& range,
                         const std::function<void(const RangeTombstone&)>& visit) const {
  current_.ForEachIn(range, [&visit](const RangeFragment& fragment) { visit(fragment.range); });
}

}  // namespace firn
