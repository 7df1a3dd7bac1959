// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/run_chain.h"

#include <algorithm>
#include <utility>

#include "archive/restore/history_end.h"
#include "archive/restore/missing_manifests.h"
#include "base/check.h"

namespace firn {

// A run has no end marker. Its last intact piece is its end only if the log ends there too, or the
// next intact piece belongs to a run that starts right after it. Otherwise a lost piece may have
// continued the run.
Result<RunEnd> FindRunEnd(ArchiveStore& store, const ArchiveBase& base, std::uint64_t pieces_limit,
                          const std::optional<PieceHeader>& known) {
  RunEnd end{.point = base.point, .pieces_end = base.first_piece};
  if (known && known->run == base.run && known->number + 1 == pieces_limit) {
    end.piece = known;
  } else {
    FIRN_TRY_ASSIGN(end.piece,
                    LastPieceWhere(store, {std::max(base.first_piece - 1, base.run), pieces_limit},
                                   [&base](const auto& header) { return header.run == base.run; }));
  }
  if (end.piece) {
    end.pieces_end = end.piece->number + 1;
    end.point = end.piece->last.sequence < base.point.sequence ? base.point : end.piece->last;
    end.point.set_stamp(std::max(end.piece->last.stamp(), base.point.stamp()));
  }
  FIRN_TRY_ASSIGN(const auto next, FirstIntactPiece(store, {end.pieces_end, pieces_limit}));
  // A piece of an earlier run has vanished and come back. The writer skips it with a new run.
  const bool is_stray = next && next->number == end.pieces_end && next->run < base.run;
  if (end.pieces_end < pieces_limit && !is_stray && (!next || next->run != end.pieces_end)) {
    const Result<PieceHeader> lost = ReadPieceHeader(store, end.pieces_end);
    if (!HasDamage(lost)) {
      FIRN_TRY(lost);
      return store.At(PieceObject(end.pieces_end),
                      {ErrorCode::kUnavailable, "the store returns it only at times: try again"});
    }
    end.damage = lost.error();
  }
  // A restore needs all pieces below base.pieces_end to reach the base's time.
  end.pieces_end = std::max(end.pieces_end, base.pieces_end);
  return end;
}

Result<std::vector<StateRange>> SplitRun(ArchiveStore& store, const ArchiveBase& base,
                                         const RunEnd& end,
                                         std::span<const StampTime> abandoned_at) {
  const PieceNumbers pieces{base.first_piece, end.pieces_end};
  FIRN_TRY_ASSIGN(std::vector<StateRange> spans,
                  SplitIntoEras(store, pieces, {base.point, end.point}));
  for (const StampTime time : abandoned_at) {
    FIRN_TRY(CutAbandonedTime(store, pieces, time, spans));
  }
  return spans;
}

Result<std::vector<RunChain>> RunChain::ReadAll(ArchiveStore& store) {
  Result<ArchiveManifest> newest = ReadRestorableManifest(store);
  std::uint64_t damaged = 0;
  if (HasDamage(newest)) {
    FIRN_TRY_ASSIGN(damaged, FindNewestManifest(store));
  }
  if (damaged > 0) {
    newest = NewestIntactManifest(store, 1, damaged);
  }
  FIRN_TRY(newest);
  FIRN_TRY_ASSIGN(const std::uint64_t log_end,
                  FindLogEnd(store, std::max(newest->base->pieces_end, newest->epoch + 1)));
  std::vector<RunChain> chains;
  for (const ArchiveManifest::Run& run : newest->runs) {
    if (!chains.empty()) {
      chains.back().bounds_.last_manifest = run.first_manifest - 1;
      chains.back().bounds_.pieces.end = run.id;
    }
    chains.emplace_back(store, Bounds{std::max(run.first_manifest, newest->horizon),
                                      newest->number,
                                      {run.id, log_end},
                                      run.cause});
  }
  if (IsOfReplica(newest->base->point)) {
    FIRN_TRY(AddLostRewinds(store, *newest, log_end));
  }
  const std::vector<Rewind> rewinds = newest->rewinds;
  const std::uint64_t intact = newest->number;
  chains.back().last_ = std::move(newest);
  if (damaged > intact) {  // Later runs may have their bases in the damaged manifests.
    FIRN_TRY_ASSIGN(const RunEnd end, chains.back().End());
    if (end.pieces_end < log_end && !end.damage) {
      chains.back().bounds_.pieces.end = end.pieces_end;
      chains.emplace_back(store, Bounds{intact + 1, damaged, {end.pieces_end, log_end}});
    }
  }
  for (RunChain& chain : chains) {
    chain.bounds_.rewind = RewindAt(rewinds, chain.bounds_.pieces.begin);
    chain.bounds_.last_rewind = RewindAt(rewinds, chain.bounds_.pieces.end - 1);
    for (const Rewind& rewind : rewinds) {
      if (rewind.piece <= chain.bounds_.pieces.begin) {
        chain.bounds_.abandoned_at.push_back(rewind.abandoned_at);
      }
    }
  }
  return chains;
}

const Result<ArchiveManifest>& RunChain::First() {
  if (bounds_.first_manifest == bounds_.last_manifest) {
    return Last();
  }
  if (!first_) {
    first_ = OldestIntactManifest(*store_, bounds_.first_manifest, bounds_.last_manifest);
  }
  return *first_;
}

const Result<ArchiveManifest>& RunChain::Last() {
  if (!last_) {
    last_ = NewestIntactManifest(*store_, bounds_.first_manifest, bounds_.last_manifest);
  }
  return *last_;
}

const Result<RunEnd>& RunChain::End() {
  if (!end_) {
    end_ = Last() ? FindRunEnd(*store_, *Last()->base, bounds_.pieces.end) : Last().error();
  }
  return *end_;
}

Result<std::vector<StateRange>> RunChain::Eras(std::vector<StampTime> abandoned_at) {
  FIRN_TRY(First());
  FIRN_TRY(End());
  abandoned_at.insert(abandoned_at.end(), bounds_.abandoned_at.begin(), bounds_.abandoned_at.end());
  return SplitRun(*store_, *First()->base, *End(), abandoned_at);
}

void RunChain::Release() {
  first_.reset();
  last_.reset();
}

Result<ArchiveManifest> ReadRestorableManifest(ArchiveStore& store) {
  FIRN_TRY_ASSIGN(std::optional<ArchiveManifest> newest, ReadManifestUnlessUnused(store));
  if (!newest) {
    return Error{ErrorCode::kNotFound, store.url() + ": no archive found"};
  }
  if (!newest->base) {
    return Error{ErrorCode::kNotFound,
                 store.url() + ": nothing can be restored, because the first upload is unfinished"};
  }
  return *std::move(newest);
}

}  // namespace firn
