// SPDX-License-Identifier: Apache-2.0
#include "archive/format/chain_order.h"

#include "archive/format/log_piece.h"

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
                      std::uint64_t origin) {
  constexpr int kCheckedRunsMax = 16;
  if (!previous.base || base.run != previous.epoch || origin < previous.base->manifest ||
      !AreInChainOrder(previous.base->point, base.point)) {
    return false;
  }
  // Runs without a base may lie between the two. A bisection reads their pieces too.
  std::uint64_t run = base.run;
  for (int checked = 0; checked < kCheckedRunsMax && run > previous.base->run; ++checked) {
    const Result<PieceHeader> first = ReadPieceHeader(store, run);
    const Result<PieceHeader> before = first ? ReadPieceHeader(store, run - 1) : first;
    if (!before || !AreInChainOrder(before->last, first->last)) {
      return false;
    }
    run = before->run;
  }
  return run == previous.base->run;
}

}  // namespace firn
