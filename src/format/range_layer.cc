// SPDX-License-Identifier: Apache-2.0
#include "format/range_layer.h"

#include <algorithm>
#include <iterator>
#include <span>

#include "format/range_tombstone.h"

namespace firn {

std::string_view RangeLayer::KeyOf(Step step) const {
  const RangeTombstone tombstone = list_[step.from / 2];
  return step.from % 2 == 0 ? tombstone.lower : *tombstone.upper;
}

RangeLayer::Steps RangeLayer::StepsOf(const RangeList& list, std::uint32_t begin,
                                      std::uint32_t end) {
  if (const std::uint32_t middle = begin + (end - begin) / 2; middle > begin) {
    return RangeLayer(list, StepsOf(list, begin, middle)).MergedWith(StepsOf(list, middle, end));
  }
  const Step lower{.from = 2 * begin, .newest = begin + 1};
  const Step upper{.from = 2 * begin + 1, .newest = 0};
  return list[begin].upper ? Steps{lower, upper} : Steps{lower};
}

RangeLayer::Steps RangeLayer::MergedWith(std::span<const Step> other) const {
  Steps merged;
  merged.reserve(steps_.size() + other.size());
  Step last_own{};
  Step last_other{};
  for (std::span<const Step> own = steps_; !own.empty() || !other.empty();) {
    const int order = own.empty()     ? 1
                      : other.empty() ? -1
                                      : KeyOf(own.front()).compare(KeyOf(other.front()));
    if (order <= 0) {
      last_own = own.front();
      own = own.subspan(1);
    }
    if (order >= 0) {
      last_other = other.front();
      other = other.subspan(1);
    }
    const Step step{.from = order <= 0 ? last_own.from : last_other.from,
                    .newest = std::max(last_own.newest, last_other.newest)};
    if (merged.empty() || merged.back().newest != step.newest) {
      merged.push_back(step);
    }
  }
  return merged;
}

RangeCover RangeLayer::At(std::string_view key) const {
  const auto next =
      std::ranges::upper_bound(steps_, key, {}, [this](Step step) { return KeyOf(step); });
  RangeCover cover;
  if (next != steps_.end()) {
    cover.upper = KeyOf(*next);
  }
  if (next != steps_.begin()) {
    const Step step = *std::prev(next);
    cover.sequence = step.newest > 0 ? list_[step.newest - 1].sequence : SequenceNumber{};
    cover.lower = KeyOf(step);
  }
  return cover;
}

}  // namespace firn
