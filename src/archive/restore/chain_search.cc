// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/chain_search.h"

#include <utility>

#include "base/check.h"

namespace firn {
namespace {

// The moment may be both the end of the plan's run and the start of an unlisted open, which can
// have another state with that sequence, or more writes in that tick. The bisection prefers the
// open, but skips it if its manifest is damaged. That must fail the restore (I-A18).
Result<void> CheckNoOpenIsHidden(ArchiveStore& store, const RunChain::Bounds& chain,
                                 const RestorePlan& plan) {
  if (plan.Excludes(plan.end) || IsOfReplica(plan.end) || plan.pieces_end >= chain.pieces.end ||
      plan.manifest.number >= chain.last_manifest) {
    return {};
  }
  const Result<ArchiveManifest> next = ReadManifestWithBase(store, plan.manifest.number + 1);
  if (next) {
    return {};
  }
  // An open first repeats the previous base in a manifest of its own, unless that is lost too.
  FIRN_TRY_ASSIGN(const PieceHeader start, ReadPieceHeader(store, plan.pieces_end));
  const bool is_open =
      plan.manifest.epoch >= plan.pieces_end || start.writer != plan.manifest.writer;
  return is_open && !plan.Excludes(start.last) ? next.error() : Result<void>();
}

}  // namespace

Result<RunEnd> ChainSearch::FindBase(RunChain& chain, RestorePlan& plan) const {
  FIRN_TRY(chain.First());
  FIRN_TRY(chain.Last());
  const auto precedes = [&plan](const ArchiveBase& base) { return !plan.Excludes(base.point); };
  const ArchiveManifest& last = *chain.Last();
  FIRN_TRY_ASSIGN(plan.manifest,
                  LastManifestWhere(store, precedes(*last.base) ? last : *chain.First(),
                                    last.number - 1, precedes));
  const ArchiveBase& base = *plan.manifest.base;
  if (base.run == last.base->run) {
    return chain.End();
  }
  FIRN_TRY_ASSIGN(RunEnd end, FindRunEnd(store, base, last.base->run));
  if (!target.moment.time || end.damage || plan.Excludes(end.point)) {
    return end;
  }
  // The base of an idle writer may be later than its last piece, and then extends the run.
  const auto next = OldestIntactManifest(store, plan.manifest.number + 1, last.number);
  if (!HasDamage(next)) {
    FIRN_TRY(next);
    if (next->base->run == base.run) {
      return FindRunEnd(store, *next->base, last.base->run);
    }
  }
  return end;
}

Result<RestorePlan> ChainSearch::PlanIn(RunChain& chain, RestorePlan plan) {
  FIRN_TRY_ASSIGN(RunEnd end, FindBase(chain, plan));
  plan.pieces_end = end.pieces_end;
  plan.end = std::move(end.point);
  const bool is_reached =
      target.moment.time
          ? Stamp{plan.era, target.moment.time->first} <= plan.end.stamp()
          : *target.moment.sequence <= target.NumberOf(plan.end.sequence, plan.end.applied.state);
  // A damaged piece may have more records of the same tick.
  if (end.damage && !(target.moment.time ? plan.Excludes(plan.end) : is_reached)) {
    return *end.damage;
  }
  if (is_reached || plan.proof != MomentProof::kLog) {
    FIRN_TRY(CheckNoOpenIsHidden(store, chain.bounds(), plan));
    return plan;
  }
  if (plan.manifest.number < chain.bounds().last_manifest) {
    FIRN_TRY_ASSIGN(const auto next, ReadManifestWithBase(store, plan.manifest.number + 1));
    after = next.base->point;
  }
  before = std::move(plan.end);
  return NoSuchMoment();
}

// Without those manifests, only the chain's first piece can show that it starts after the moment.
Result<void> ChainSearch::CheckNotHidden(RunChain& chain) {
  const auto is_after = [this](const StatePoint& point) {
    return RestorePlan{.target = target, .era = point.era}.Excludes(point);
  };
  const Result<ArchiveManifest>& first = chain.First();
  if (!HasDamage(first)) {
    FIRN_TRY(first);
    if (first->number == chain.bounds().first_manifest || !is_after(first->base->point)) {
      return {};
    }
  }
  const Result<PieceHeader> start = ReadPieceHeader(store, chain.bounds().pieces.begin);
  if (!HasDamage(start)) {
    FIRN_TRY(start);
    if (is_after(start->last)) {
      after = after.value_or(start->last);
      return {};
    }
  }
  FIRN_TRY(first);
  FIRN_TRY(ReadManifestWithBase(store, chain.bounds().first_manifest));
  return {};
}

Result<RunChain*> ChainSearch::FurthestChain(RunChain& from, StampTime until) {
  RunChain* furthest = nullptr;
  for (RunChain* next = &from + 1; next != chains.data();) {
    RunChain& chain = *--next;
    const Result<RunEnd>& end = chain.End();
    if (!end && !HasDamage(end)) {
      return end.error();
    }
    if (end && end->point.time <= until &&
        (furthest == nullptr || IsEarlierOneNewer(EndOf(chain), EndOf(*furthest)))) {
      furthest = &chain;
    }
    if (&chain != &from) {
      chain.Release();
    }
  }
  return furthest;
}

Error ChainSearch::NoSuchMoment() const {
  if (before && after) {
    return target.CannotRestore(store, ", which is in a gap of the history: choose " +
                                           target.Describe(*before) + " or " +
                                           target.Describe(*after));
  }
  if (after) {
    return target.CannotRestore(store, ": the history starts at " + target.Describe(*after));
  }
  return target.CannotRestore(
      store,
      ": the history ends at " + target.Describe(*before) +
          ", and later writes may be missing: name no moment to get the newest archived state" +
          (target.moment.time ? ", or wait, because an idle writer marks the time once a minute"
                              : ""));
}

Result<RestorePlan> PlanEnd(RunChain& chain) {
  FIRN_TRY_ASSIGN(RunEnd end, chain.End());
  if (end.damage) {
    return *end.damage;
  }
  FIRN_TRY(chain.Last());
  return RestorePlan{
      .manifest = *chain.Last(), .pieces_end = end.pieces_end, .end = std::move(end.point)};
}

}  // namespace firn
