// SPDX-License-Identifier: Apache-2.0
#include "archive/format/chain_order.h"

#include <algorithm>

namespace firn {
namespace {

// A replica's runs overlap, and the times of era 0 have no order.
bool AreInChainOrder(const StatePoint& earlier, const StatePoint& later) {
  return !IsOfReplica(earlier) && !IsOfReplica(later) && earlier.era > 0 &&
         earlier.era == later.era && earlier.time <= later.time &&
         earlier.sequence <= later.sequence;
}

}  // namespace

bool OpenExtendsChain(ArchiveStore& store, const ArchiveManifest& previous, const ArchiveBase& base,
                      std::uint64_t origin, std::span<const PieceHeader> known) {
  constexpr int kCheckedRunsMax = 16;
  if (!previous.base || base.run != previous.epoch || origin < previous.base->manifest ||
      !AreInChainOrder(previous.base->point, base.point)) {
    return false;
  }
  const auto header_of = [&](std::uint64_t number) -> Result<PieceHeader> {
    const auto found = std::ranges::find(known, number, &PieceHeader::number);
    return found != known.end() ? *found : ReadPieceHeader(store, number);
  };
  // Runs without a base may lie between the two. A bisection reads their pieces too.
  std::uint64_t run = base.run;
  for (int checked = 0; checked < kCheckedRunsMax && run > previous.base->run; ++checked) {
    const Result<PieceHeader> first = header_of(run);
    const Result<PieceHeader> before = first ? header_of(run - 1) : first;
    if (!before || !AreInChainOrder(before->last, first->last)) {
      return false;
    }
    run = before->run;
  }
  return run == previous.base->run;
}

}  // namespace firn
