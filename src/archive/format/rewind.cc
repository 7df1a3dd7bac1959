// SPDX-License-Identifier: Apache-2.0
#include "archive/format/rewind.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

void PutRewinds(std::string& out, std::span<const Rewind> rewinds) {
  for (const Rewind& rewind : rewinds) {
    PutVarint(out, rewind.piece);
    PutVarint(out, static_cast<std::uint64_t>(rewind.opened_at.count()));
    PutVarint(out, static_cast<std::uint64_t>(rewind.abandoned_at.count()));
  }
}

std::vector<Rewind> TakeRewinds(Decoder& in) {
  const auto take_time = [&in] { return StampTime(static_cast<StampTime::rep>(in.Varint())); };
  std::vector<Rewind> rewinds;
  while (in.ok() && !in.rest().empty()) {
    rewinds.push_back(
        {.piece = in.Varint(), .opened_at = take_time(), .abandoned_at = take_time()});
  }
  return rewinds;
}

std::optional<Rewind> RewindAt(std::span<const Rewind> rewinds, std::uint64_t piece) {
  const auto later = std::ranges::upper_bound(rewinds, piece, {}, &Rewind::piece);
  return later == rewinds.begin() ? std::nullopt : std::optional(*(later - 1));
}

bool IsEarlierOneNewer(const HistoryPoint& earlier, const HistoryPoint& later) {
  const bool is_abandoned = later.rewind && later.rewind->piece != HistoryOf(earlier.rewind) &&
                            later.rewind->IsFollowedByWrite(later, earlier);
  return !is_abandoned && !IsStampedLater(later, earlier) &&
         earlier.applied.index > later.applied.index;
}

Result<void> CutAbandonedTime(ArchiveStore& store, PieceNumbers pieces, StampTime abandoned_at,
                              std::vector<StateRange>& spans) {
  const auto span = std::ranges::find_if(spans, [abandoned_at](const StateRange& it) {
    return it.first.era > 0 && it.first.time < abandoned_at && abandoned_at < it.last.time;
  });
  if (span == spans.end()) {
    return {};
  }
  FIRN_TRY_ASSIGN(StateRange around,
                  StatesAround(store, pieces, *span, {span->first.era, abandoned_at}));
  if (around.first.time < abandoned_at) {  // Otherwise the member has got the same entry again.
    StateRange before{std::exchange(span->first, std::move(around.last)), std::move(around.first)};
    spans.insert(span, std::move(before));
  }
  return {};
}

}  // namespace firn
