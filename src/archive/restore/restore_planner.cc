// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/restore_planner.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "archive/format/log_search.h"
#include "archive/format/rewind.h"
#include "archive/restore/run_chain.h"
#include "base/check.h"

namespace firn {
namespace {

// The chains of a replica overlap (rewind.h). A new chain of a sole writer may be another history.
bool IsOfReplica(const StatePoint& point) { return !point.applied.state.empty(); }

HistoryPoint EndOf(RunChain& chain) { return {chain.End()->point, chain.bounds().rewind}; }

class RestorePlanner {
 public:
  RestorePlanner(ArchiveStore& store, const RestoreTarget& target, std::vector<RunChain> chains)
      : store_(store), target_(target), chains_(std::move(chains)) {}

  Result<RestorePlan> PlanNewest();
  Result<RestorePlan> PlanSequence();
  Result<RestorePlan> PlanTime();
  TimeEvidence evidence() const {
    return {is_ambiguous_, before_, before_ && !after_ && !is_ambiguous_};
  }
  Error WarnOfRewind(Error refusal) const;

 private:
  // An era of a chain in which the clock has shown the wanted time, or may have.
  struct Passage {
    RunChain* chain = nullptr;
    StateRange states{};
    MomentProof proof = MomentProof::kLog;
    bool is_logged = true;       // Otherwise the time falls after the end of the chain.
    std::size_t later_eras = 0;  // How many of era_starts_ follow it in the log.
  };

  const ClockTick& tick() const { return *target_.moment.time; }
  Result<RestorePlan> PlanEnd(RunChain& chain);
  Result<RunChain*> FurthestChain(RunChain& from, StampTime until);
  Result<void> CheckNothingFollows(RunChain& chain, RunChain& newest);
  Result<void> CheckLogHasItsEnd(const RestorePlan& plan);
  Result<RestorePlan> PlanIn(RunChain& chain, RestorePlan plan);
  Result<void> CheckNotHidden(RunChain& chain);
  Result<RestorePlan> PlanSequenceIn(std::span<RunChain> history);
  Result<void> AddPassages(RunChain& chain);
  void AddTail(RunChain& chain, const StateRange& last_era);
  void DropRepeatedPassages();
  Result<RestorePlan> PlanPassage(const Passage& passage);
  Result<RestorePlan> PlanAmbiguousTime();
  Result<RestorePlan> AllowForUnstampedReplay(RunChain& chain, RestorePlan plan);
  Result<void> CheckNotSkipped(const Passage& passage, const RestorePlan& plan);
  Result<StateRange> Around(const RestorePlan& plan);
  Error NoSuchMoment() const;

  ArchiveStore& store_;
  const RestoreTarget& target_;
  std::vector<RunChain> chains_;
  std::vector<Passage> passages_;       // Newest first.
  std::vector<StatePoint> era_starts_;  // Those after the wanted time, newest first.
  std::optional<StampTime> next_chain_start_;
  bool is_ambiguous_ = false;
  // The nearest states, for the refusal.
  std::optional<StatePoint> before_;
  std::optional<StatePoint> after_;
};

Error RestorePlanner::NoSuchMoment() const {
  if (before_ && after_) {
    return target_.CannotRestore(store_, ", which is in a gap of the history: choose " +
                                             target_.Describe(*before_) + " or " +
                                             target_.Describe(*after_));
  }
  if (after_) {
    return target_.CannotRestore(store_, ": the history starts at " + target_.Describe(*after_));
  }
  return target_.CannotRestore(
      store_,
      ": the history ends at " + target_.Describe(*before_) +
          ", and later writes may be missing: name no moment to get the newest archived state" +
          (target_.moment.time ? ", or wait, because an idle writer marks the time once a minute"
                               : ""));
}

Result<RestorePlan> RestorePlanner::PlanEnd(RunChain& chain) {
  FIRN_TRY_ASSIGN(RunEnd end, chain.End());
  if (end.damage) {
    return *end.damage;
  }
  FIRN_TRY(chain.Last());
  return RestorePlan{
      .manifest = *chain.Last(), .pieces_end = end.pieces_end, .end = std::move(end.point)};
}

Error RestorePlanner::WarnOfRewind(Error refusal) const {
  const std::optional<Rewind>& rewind = chains_.back().bounds().last_rewind;
  if (rewind && refusal.code == ErrorCode::kNotFound) {
    refusal.context += ". This member was behind its archive at " +
                       DescribeTime(rewind->opened_at) +
                       ", so select an earlier state by its time: revisions may have been reused";
  }
  return refusal;
}

// Of the chains up to `from` that end by `until`, returns the one with the newest end.
Result<RunChain*> RestorePlanner::FurthestChain(RunChain& from, StampTime until) {
  RunChain* furthest = nullptr;
  for (RunChain* next = &from + 1; next != chains_.data();) {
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

// Fails if the last piece of `chain` shows a change beyond the end of `newest`.
Result<void> RestorePlanner::CheckNothingFollows(RunChain& chain, RunChain& newest) {
  const RunEnd& end = *newest.End();
  const std::uint64_t pieces_end = chain.bounds().pieces.end;
  if (pieces_end == end.pieces_end) {
    return {};
  }
  const Result<PieceHeader> tail = ReadPieceHeader(store_, pieces_end - 1);
  if (HasDamage(tail) && pieces_end < end.pieces_end) {
    // A replica applies its whole log at a start, so it has passed an earlier chain once it moves.
    const Result<ArchiveManifest>& first = chains_.back().First();
    FIRN_TRY(first);
    if (&chain + 1 != &chains_.back() || chains_.back().bounds().cause != RunCause::kOpen ||
        first->base->point.applied.index < end.point.applied.index) {
      return {};
    }
  }
  FIRN_TRY(tail);
  const HistoryPoint last{tail->last, chain.bounds().last_rewind};
  bool has_changes =
      last.sequence != end.point.sequence || (end.piece && end.piece->writer == tail->writer);
  if (IsOfReplica(end.point) && pieces_end < end.pieces_end) {
    has_changes = IsEarlierOneNewer(last, EndOf(newest));
  } else if (IsOfReplica(end.point)) {
    has_changes =
        !IsEarlierOneNewer(EndOf(newest), last) &&
        (last.applied.index != end.point.applied.index || IsStampedLater(last, end.point) ||
         (HistoryOf(last.rewind) != HistoryOf(newest.bounds().rewind) &&
          last.time > end.point.time));
  }
  if (!has_changes) {
    return {};
  }
  FIRN_TRY(ReadManifestWithBase(store_, chain.bounds().last_manifest));
  Error refusal = target_.CannotRestore(
      store_, ": the log goes on to " + target_.Describe(tail->last) +
                  ", but the store lacks the tables for it: wait for the writer's upload, or name "
                  "the last complete state, " +
                  target_.Describe(end.point));
  if (!target_.on_older_run) {
    return refusal;
  }
  target_.on_older_run(refusal);
  return {};
}

// The base may need no piece. But if the last one that it knows is gone, later ones may be too.
Result<void> RestorePlanner::CheckLogHasItsEnd(const RestorePlan& plan) {
  if (chains_.back().End()->piece) {
    return {};
  }
  const std::uint64_t last = chains_.back().bounds().pieces.end - 1;
  FIRN_TRY_ASSIGN(const std::uint64_t listed_end, FindLogEnd(store_, last));
  if (listed_end > last) {
    return {};
  }
  return store_.At(PieceObject(last),
                   {ErrorCode::kCorruption,
                    "missing, so later writes may be lost too: name the last known state, " +
                        target_.Describe(plan.end)});
}

Result<RestorePlan> RestorePlanner::PlanNewest() {
  RunChain* newest = &chains_.back();
  FIRN_TRY(newest->End());
  const bool is_replica = IsOfReplica(newest->End()->point);
  if (is_replica) {
    FIRN_TRY_ASSIGN(newest, FurthestChain(*newest, StampTime::max()));
  }
  FIRN_TRY_ASSIGN(RestorePlan plan, PlanEnd(*newest));
  for (std::size_t index = is_replica ? 0 : chains_.size() - 1; index < chains_.size(); ++index) {
    FIRN_TRY(CheckNothingFollows(chains_[index], *newest));
  }
  FIRN_TRY(CheckLogHasItsEnd(plan));
  plan.is_newest = true;
  return plan;
}

// Completes a plan whose moment is not before the chain's first base.
Result<RestorePlan> RestorePlanner::PlanIn(RunChain& chain, RestorePlan plan) {
  FIRN_TRY(chain.First());
  FIRN_TRY(chain.Last());
  const auto precedes = [&plan](const ArchiveBase& base) { return !plan.Excludes(base.point); };
  const ArchiveManifest& last = *chain.Last();
  FIRN_TRY_ASSIGN(plan.manifest,
                  LastManifestWhere(store_, precedes(*last.base) ? last : *chain.First(),
                                    last.number - 1, precedes));
  const ArchiveBase& base = *plan.manifest.base;
  FIRN_TRY_ASSIGN(RunEnd end, base.run == last.base->run
                                  ? chain.End()
                                  : FindRunEnd(store_, base, last.base->run));
  plan.pieces_end = end.pieces_end;
  plan.end = std::move(end.point);
  const bool is_reached =
      target_.moment.time
          ? Stamp{plan.era, tick().first} <= plan.end.stamp()
          : *target_.moment.sequence <= target_.NumberOf(plan.end.sequence, plan.end.applied.state);
  // A damaged piece may have more records of the same tick.
  if (end.damage && !(target_.moment.time ? plan.Excludes(plan.end) : is_reached)) {
    return *end.damage;
  }
  if (is_reached || plan.proof != MomentProof::kLog) {
    return plan;
  }
  if (plan.manifest.number < chain.bounds().last_manifest) {
    FIRN_TRY_ASSIGN(const auto next, ReadManifestWithBase(store_, plan.manifest.number + 1));
    after_ = next.base->point;
  }
  before_ = std::move(plan.end);
  return NoSuchMoment();
}

// Fails if the moment may lie in damaged manifests at the start of the chain.
Result<void> RestorePlanner::CheckNotHidden(RunChain& chain) {
  const auto is_after = [this](const StatePoint& point) {
    return RestorePlan{.target = target_, .era = point.era}.Excludes(point);
  };
  const Result<ArchiveManifest>& first = chain.First();
  if (!HasDamage(first)) {
    FIRN_TRY(first);
    if (first->number == chain.bounds().first_manifest || !is_after(first->base->point)) {
      return {};
    }
  }
  const Result<PieceHeader> start = ReadPieceHeader(store_, chain.bounds().pieces.begin);
  if (!HasDamage(start)) {
    FIRN_TRY(start);
    if (is_after(start->last)) {
      after_ = after_.value_or(start->last);
      return {};
    }
  }
  FIRN_TRY(first);
  FIRN_TRY(ReadManifestWithBase(store_, chain.bounds().first_manifest));
  return {};
}

// After a takeover by a restored copy, several chains have a sequence. The newest wins.
Result<RestorePlan> RestorePlanner::PlanSequenceIn(std::span<RunChain> history) {
  const RestorePlan wanted{.target = target_};
  std::optional<Error> refusal;
  for (std::size_t index = history.size(); index-- > 0; history[index].Release()) {
    RunChain& chain = history[index];
    const Result<void> visible = CheckNotHidden(chain);
    if (!visible) {
      return HasDamage(visible) ? refusal.value_or(visible.error()) : visible.error();
    }
    if (!chain.First()) {
      continue;
    }
    if (wanted.Excludes(chain.First()->base->point)) {
      after_ = chain.First()->base->point;
      continue;
    }
    Result<RestorePlan> plan = PlanIn(chain, wanted);
    if (plan || plan.error().code != ErrorCode::kNotFound) {
      return plan;
    }
    refusal = refusal.value_or(plan.error());
  }
  return refusal ? *refusal : NoSuchMoment();
}

// Whether the history has the state at which that of `previous` has ended, and so continues it.
// Histories without tables may lie between the two.
Result<bool> HasRegainedEnd(std::span<RunChain> history, const RunChain& previous) {
  const StampTime end =
      history.front().bounds().abandoned_at[previous.bounds().abandoned_at.size()];
  for (RunChain& chain : history) {
    FIRN_TRY_ASSIGN(const std::vector<StateRange> spans, chain.Eras());
    chain.Release();
    if (std::ranges::any_of(spans, [end](const StateRange& it) {
          return it.first.era > 0 && it.first.time <= end && end <= it.last.time;
        })) {
      return true;  // Otherwise CutAbandonedTime would have left a gap there.
    }
  }
  return false;
}

// A revision never selects a history that a replica may have abandoned.
Result<RestorePlan> RestorePlanner::PlanSequence() {
  const RunChain::Bounds& last = chains_.back().bounds();
  if (HistoryOf(last.rewind) != HistoryOf(last.last_rewind)) {
    return target_.CannotRestore(
        store_, ": the tables of the current history are not uploaded, or its manifests are lost");
  }
  std::optional<Error> refusal;
  for (auto end = chains_.end();;) {
    const std::uint64_t number = HistoryOf((end - 1)->bounds().rewind);
    const auto begin = std::find_if(chains_.begin(), end, [number](const RunChain& it) {
      return HistoryOf(it.bounds().rewind) == number;
    });
    const std::span<RunChain> history(begin, end);
    const bool has_lower_state = before_.has_value();  // Then the first refusal names the nearest.
    Result<RestorePlan> plan = PlanSequenceIn(history);
    if (plan || plan.error().code != ErrorCode::kNotFound) {
      return plan;
    }
    refusal = has_lower_state ? refusal.value_or(plan.error()) : plan.error();
    FIRN_TRY_ASSIGN(const bool continues, begin == chains_.begin()
                                              ? Result<bool>(false)
                                              : HasRegainedEnd(history, *(begin - 1)));
    if (!continues) {
      return *refusal;
    }
    end = begin;
  }
}

// The wanted time lies after this chain, and before the next if there is one.
void RestorePlanner::AddTail(RunChain& chain, const StateRange& last_era) {
  const RunEnd& end = *chain.End();
  Passage tail{.chain = &chain, .states = last_era, .is_logged = false};
  if (&chain == &chains_.back() && end.piece &&
      end.piece->number + 1 == chain.bounds().pieces.end &&
      (end.piece->is_closed || end.piece->version == 1)) {
    tail.proof = end.piece->is_closed ? MomentProof::kClose : MomentProof::kNone;
    tail.is_logged = true;
  }
  // A later chain may have started with a clock that was ahead, so this proves no second passage.
  if (std::ranges::none_of(passages_, &Passage::is_logged)) {
    passages_.push_back(std::move(tail));
  }
}

Result<void> RestorePlanner::AddPassages(RunChain& chain) {
  FIRN_TRY(CheckNotHidden(chain));
  if (!chain.First()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const std::vector<StateRange> eras, chain.Eras(target_.abandoned_at));
  const StampTime limit = next_chain_start_.value_or(StampTime::max());
  next_chain_start_ = eras.front().first.time;
  if (eras.back().last.time < tick().first && tick().last < limit) {
    AddTail(chain, eras.back());
  }
  for (auto era = eras.rbegin(); era != eras.rend(); ++era) {
    if (tick().last < era->first.time) {
      era_starts_.push_back(era->first);
      after_ = after_ && after_->time < era->first.time ? *after_ : era->first;
    } else if (tick().first > era->last.time) {
      before_ = before_ && before_->time >= era->last.time ? *before_ : era->last;
    } else {
      passages_.push_back({.chain = &chain, .states = *era, .later_eras = era_starts_.size()});
    }
  }
  return {};
}

void RestorePlanner::DropRepeatedPassages() {
  const auto repeats = [this](const Passage& passage, const Passage& kept) {
    const StatePoint& last = passage.states.last;
    const bool may_differ =
        passage.is_logged && last.era > 0 &&
        HistoryOf(passage.chain->bounds().rewind) != HistoryOf(kept.chain->bounds().rewind);
    if (IsOfReplica(last) && !may_differ &&
        (last.era == 0 ? kept.states.last.era > 0 : last.era == kept.states.last.era)) {
      return true;
    }
    if (IsOfReplica(last) && !passage.is_logged && last.era < kept.states.last.era) {
      return true;
    }
    // One ends in the tick in which the next begins.
    return tick().Holds(last.time) && tick().Holds(kept.states.first.time);
  };
  if (!passages_.empty() && IsOfReplica(passages_.front().states.last)) {
    std::ranges::sort(passages_, std::greater(), [](const Passage& passage) {
      return std::tuple(passage.is_logged, passage.states.last.era,
                        passage.states.last.applied.index, passage.chain);
    });
  }
  std::vector<Passage> kept;
  for (Passage& passage : passages_) {
    if (std::ranges::none_of(kept, [&](const Passage& it) { return repeats(passage, it); })) {
      kept.push_back(std::move(passage));
    }
  }
  passages_ = std::move(kept);
}

Result<RestorePlan> RestorePlanner::PlanPassage(const Passage& passage) {
  return PlanIn(*passage.chain,
                {.target = target_, .era = passage.states.first.era, .proof = passage.proof});
}

Result<StateRange> RestorePlanner::Around(const RestorePlan& plan) {
  const ArchiveBase& base = *plan.manifest.base;
  return StatesAround(store_, {base.first_piece, plan.pieces_end}, {base.point, plan.end},
                      {plan.era, tick().last});
}

// A clock that is ahead from a restart or an election on starts no era. It shows only later, when
// the clock goes back behind the write that follows the wanted time.
Result<void> RestorePlanner::CheckNotSkipped(const Passage& passage, const RestorePlan& plan) {
  StampTime lowest = StampTime::max();
  for (const StatePoint& start : std::span(era_starts_).first(passage.later_eras)) {
    if (!IsOfReplica(plan.end) || (plan.era > 0 && start.era > plan.era)) {
      lowest = std::min(lowest, start.time);
    }
  }
  if (lowest >= passage.states.last.time) {
    return {};
  }
  FIRN_TRY_ASSIGN(const StateRange around, Around(plan));
  if (around.last.time <= lowest || tick().Holds(around.first.time)) {
    return {};
  }
  is_ambiguous_ = true;
  return target_.CannotRestore(
      store_, ": the clock may have jumped over it, from " + target_.Describe(around.first) +
                  " to " + target_.Describe(around.last) + ": select the state by its number");
}

// Succeeds only if nothing was written between the passages.
Result<RestorePlan> RestorePlanner::PlanAmbiguousTime() {
  std::string choices;
  std::optional<RestorePlan> common;
  std::optional<std::pair<std::uint64_t, StatePoint>> previous;  // A run and its state.
  for (auto passage = passages_.rbegin(); passage != passages_.rend(); ++passage) {
    choices += choices.empty() ? "" : ", or ";
    Result<RestorePlan> plan = PlanPassage(*passage);
    if (!plan && plan.error().code == ErrorCode::kNotFound) {
      choices += "a state after " + target_.Describe(*before_) + " that is not archived";
      is_ambiguous_ = true;
      continue;
    }
    const bool was_ambiguous = std::exchange(is_ambiguous_, true);
    FIRN_TRY_ASSIGN(common, std::move(plan));
    FIRN_TRY_ASSIGN(const StateRange around, Around(*common));
    const StatePoint& state = around.first;
    choices += target_.Describe(state);
    const std::uint64_t run = common->manifest.base->run;
    const bool is_same =
        !previous || (previous->second.sequence == state.sequence &&
                      (previous->first == run ||
                       (IsOfReplica(state) && previous->second.stamp() == state.stamp())));
    is_ambiguous_ = was_ambiguous || !is_same;
    previous = {run, state};
  }
  if (!is_ambiguous_) {
    return *std::move(common);
  }
  return target_.CannotRestore(store_, ": the clock was set back, so that time may mean " +
                                           choices + ": select the state by its number");
}

// In era 0, the entries that a replica applies again get new times.
Result<RestorePlan> RestorePlanner::AllowForUnstampedReplay(RunChain& chain, RestorePlan plan) {
  FIRN_TRY_ASSIGN(RunChain* const earlier, FurthestChain(chain, tick().last));
  FIRN_TRY_ASSIGN(const StateRange around, Around(plan));
  if (earlier == nullptr || earlier == &chain ||
      earlier->End()->point.applied.index <= around.first.applied.index) {
    return plan;
  }
  FIRN_TRY_ASSIGN(RestorePlan further, PlanEnd(*earlier));
  further.proof = plan.proof;
  return further;
}

Result<RestorePlan> RestorePlanner::PlanTime() {
  for (std::size_t index = chains_.size(); index-- > 0;) {
    RunChain& chain = chains_[index];
    const Result<void> added = AddPassages(chain);
    // Old damage is ignored, unless it hides a step of the clock that is known to exist.
    if (!HasDamage(added) || passages_.empty() ||
        (chain.First() && chain.End() &&
         chain.First()->base->point.era != chain.End()->point.era)) {
      FIRN_TRY(added);
    }
    if (passages_.empty() || passages_.back().chain != &chain) {
      chain.Release();
    }
  }
  DropRepeatedPassages();
  if (passages_.empty()) {
    return NoSuchMoment();
  }
  if (passages_.size() > 1 && std::ranges::any_of(passages_, &Passage::is_logged)) {
    return PlanAmbiguousTime();
  }
  FIRN_TRY_ASSIGN(RestorePlan plan, PlanPassage(passages_.front()));
  FIRN_TRY(CheckNotSkipped(passages_.front(), plan));
  if (plan.era == 0 && IsOfReplica(plan.end)) {
    return AllowForUnstampedReplay(*passages_.front().chain, std::move(plan));
  }
  return plan;
}

}  // namespace

Result<RestorePlan> PlanRestore(ArchiveStore& store, const RestoreTarget& target,
                                TimeEvidence* evidence) {
  if (target.moment.time && target.moment.sequence) {
    return Error{ErrorCode::kInvalidArgument, "a moment has a time or a sequence, not both"};
  }
  FIRN_TRY_ASSIGN(std::vector<RunChain> chains, RunChain::ReadAll(store));
  RestorePlanner planner(store, target, std::move(chains));
  if (!target.moment.time && !target.moment.sequence) {
    return planner.PlanNewest();
  }
  Result<RestorePlan> plan = target.moment.time ? planner.PlanTime() : planner.PlanSequence();
  if (evidence != nullptr && target.moment.time) {
    *evidence = planner.evidence();
  }
  return plan ? std::move(plan) : planner.WarnOfRewind(plan.error());
}

}  // namespace firn
