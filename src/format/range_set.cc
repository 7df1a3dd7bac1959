// SPDX-License-Identifier: Apache-2.0
#include "format/range_set.h"

#include <algorithm>
#include <span>

#include "format/range_tombstone.h"

namespace firn {

namespace {

// Whether every current or future reader that sees `older` also sees `newer`.
bool AreSeenTogether(SequenceNumber older, SequenceNumber newer, RangeSet::LiveSnapshots readers) {
  const auto first = std::ranges::lower_bound(readers, older);
  return first != readers.end() && *first >= newer;
}

// Divide and conquer, so each step is copied only a few times.
RangeLayer MergeAll(std::span<const std::shared_ptr<const RangeLayer>> layers) {
  const std::size_t half = layers.size() / 2;
  const auto merged = [](std::span<const std::shared_ptr<const RangeLayer>> part) {
    return part.size() == 1 ? part.front() : std::make_shared<const RangeLayer>(MergeAll(part));
  };
  const auto older = merged(layers.first(half));
  const auto newer = merged(layers.subspan(half));
  return RangeLayer::Merge(*newer, *older);
}

}  // namespace

RangeSet RangeSet::Of(std::vector<RangeTombstone> tombstones, LiveSnapshots readers) {
  std::ranges::sort(tombstones, {}, &RangeTombstone::sequence);
  RangeSet set;
  for (auto begin = tombstones.begin(); begin != tombstones.end();) {
    const auto end = std::find_if(begin, tombstones.end(), [&](const RangeTombstone& tombstone) {
      return tombstone.sequence != begin->sequence &&
             !AreSeenTogether(begin->sequence, tombstone.sequence, readers);
    });
    set.Add(
        std::make_shared<const RangeLayer>(RangeLayer::Of(std::span(begin, end)).WithOwnKeys()));
    begin = end;
  }
  return set;
}

void RangeSet::Append(const RangeSet& newer) {
  layers_.insert(layers_.end(), newer.layers_.begin(), newer.layers_.end());
}

RangeSet RangeSet::Merged(LiveSnapshots readers) const {
  RangeSet merged;
  for (auto begin = layers_.begin(); begin != layers_.end();) {
    const auto end = std::find_if(std::next(begin), layers_.end(), [&](const auto& layer) {
      return !AreSeenTogether((*begin)->newest(), layer->newest(), readers);
    });
    merged.Add(std::next(begin) == end
                   ? *begin
                   : std::make_shared<const RangeLayer>(MergeAll({begin, end}).WithOwnKeys()));
    begin = end;
  }
  return merged;
}

SequenceNumber RangeSet::Newest(std::string_view key, SequenceNumber as_of) const {
  for (auto layer = layers_.rbegin(); layer != layers_.rend(); ++layer) {
    if ((*layer)->newest() <= as_of) {
      if (const SequenceNumber newest = (*layer)->At(key).sequence; newest.value > 0) {
        return newest;
      }
    }
  }
  return {};
}

RangeCover RangeSet::At(std::string_view key, SequenceNumber as_of) const {
  RangeCover cover;
  for (const auto& layer : layers_) {
    if (layer->newest() <= as_of) {
      cover.Join(layer->At(key));
    }
  }
  return cover;
}

}  // namespace firn
