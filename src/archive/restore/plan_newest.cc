// SPDX-License-Identifier: Apache-2.0
//
// Plans the restore of the newest state.
//
// For a sole writer, that is the end of the last chain. A replica restarts from its tables after a
// crash, so an earlier chain may reach further than the last one. In both cases the log may
// continue in a run whose base is not uploaded. The plan is then refused, because an older state
// would pass for the newest (I-A18).
#include <cstddef>
#include <cstdint>

#include "archive/restore/chain_search.h"
#include "base/check.h"

namespace firn {
namespace {

// Whether `tail`, the last piece of `chain`, shows a change that the end of `newest` lacks.
bool HasLaterChanges(const PieceHeader& tail, const RunChain& chain, RunChain& newest) {
  const RunEnd& end = *newest.End();
  const HistoryPoint last{tail.last, chain.bounds().last_rewind};
  if (!IsOfReplica(end.point)) {
    // Within one open, a new run may stand for a change that takes no sequence.
    return last.sequence != end.point.sequence || (end.piece && end.piece->writer == tail.writer);
  }
  if (chain.bounds().pieces.end < end.pieces_end) {
    return IsEarlierOneNewer(last, EndOf(newest));
  }
  if (IsEarlierOneNewer(EndOf(newest), last)) {
    return false;  // The replica is still applying entries that `newest` has.
  }
  const bool is_other_history = HistoryOf(last.rewind) != HistoryOf(newest.bounds().rewind);
  return last.applied.index != end.point.applied.index || IsStampedLater(last, end.point) ||
         (is_other_history && last.time > end.point.time);
}

// Fails if the last piece of `chain` shows a change beyond the end of `newest`.
Result<void> CheckNothingFollows(ChainSearch& search, RunChain& chain, RunChain& newest) {
  const RunEnd& end = *newest.End();
  const std::uint64_t pieces_end = chain.bounds().pieces.end;
  if (pieces_end == end.pieces_end) {
    return {};
  }
  const Result<PieceHeader> tail = ReadPieceHeader(search.store, pieces_end - 1);
  if (HasDamage(tail) && pieces_end < end.pieces_end) {
    // The end of an earlier chain is damaged. A replica applies its whole Raft log at a start, so
    // that end matters only until the next chain has moved beyond its first base.
    const Result<ArchiveManifest>& first = search.chains.back().First();
    FIRN_TRY(first);
    if (&chain + 1 != &search.chains.back() ||
        search.chains.back().bounds().cause != RunCause::kOpen ||
        first->base->point.applied.index < end.point.applied.index) {
      return {};
    }
  }
  FIRN_TRY(tail);
  if (!HasLaterChanges(*tail, chain, newest)) {
    return {};
  }
  FIRN_TRY(ReadManifestWithBase(search.store, chain.bounds().last_manifest));
  Error refusal = search.target.CannotRestore(
      search.store,
      ": the log goes on to " + search.target.Describe(tail->last) +
          ", but the store lacks the tables for it: wait for the writer's upload, or name "
          "the last complete state, " +
          search.target.Describe(end.point));
  if (!search.target.on_older_run) {
    return refusal;
  }
  search.target.on_older_run(refusal);
  return {};
}

// The base may need no piece. But if the last one that it knows is gone, later ones may be too.
Result<void> CheckLogHasItsEnd(ChainSearch& search, const RestorePlan& plan) {
  if (search.chains.back().End()->piece) {
    return {};
  }
  const std::uint64_t last = search.chains.back().bounds().pieces.end - 1;
  FIRN_TRY_ASSIGN(const std::uint64_t listed_end, FindLogEnd(search.store, last));
  if (listed_end > last) {
    return {};
  }
  return search.store.At(PieceObject(last),
                         {ErrorCode::kCorruption,
                          "missing, so later writes may be lost too: name the last known state, " +
                              search.target.Describe(plan.end)});
}

}  // namespace

Result<RestorePlan> PlanNewest(ChainSearch& search) {
  RunChain* newest = &search.chains.back();
  FIRN_TRY(newest->End());
  const bool is_replica = IsOfReplica(newest->End()->point);
  if (is_replica) {
    FIRN_TRY_ASSIGN(newest, search.FurthestChain(*newest, StampTime::max()));
  }
  FIRN_TRY_ASSIGN(RestorePlan plan, PlanEnd(*newest));
  for (std::size_t index = is_replica ? 0 : search.chains.size() - 1; index < search.chains.size();
       ++index) {
    FIRN_TRY(CheckNothingFollows(search, search.chains[index], *newest));
  }
  FIRN_TRY(CheckLogHasItsEnd(search, plan));
  plan.is_newest = true;
  return plan;
}

}  // namespace firn
