// SPDX-License-Identifier: Apache-2.0
//
// Plans the restore of a time.
//
// A wall clock can be set back, so it may show the same time more than once. Times are ordered only
// within one era of one chain. Each such stretch in which the clock has shown the wanted time, or
// may have, is a passage. The planner reads both ends of every chain and collects the passages.
// With none, the time is outside the history. With one, a bisection finds the state. With several,
// the time is ambiguous, and is refused unless all of them have the same state (I-A18).
//
// A passage need not be logged. If a writer has crashed at 10:00 and the next has started at 10:05,
// the clock has shown 10:02, and writes of that time may be lost. Such a passage restores nothing.
// But it keeps an earlier one with the same time from passing for the only one.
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
#include "archive/restore/chain_search.h"
#include "base/check.h"

namespace firn {
namespace {

class TimePlanner {
 public:
  explicit TimePlanner(ChainSearch& search) : search_(search) {}

  Result<RestorePlan> Plan();
  bool is_ambiguous() const { return is_ambiguous_; }

 private:
  struct Passage {
    RunChain* chain = nullptr;
    StateRange states{};  // The first and the last state of the era.
    MomentProof proof = MomentProof::kLog;
    bool is_logged = true;       // Otherwise the time falls after the end of a writer's log.
    std::size_t later_eras = 0;  // How many of era_starts_ follow it in the log.
  };

  const ClockTick& tick() const { return *search_.target.moment.time; }
  Result<void> CollectPassages();
  Result<void> AddPassages(RunChain& chain);
  Result<void> AddEra(RunChain& chain, const StateRange& era);
  Result<bool> IsBetweenOpens(RunChain& chain, std::uint64_t era);
  void AddTail(RunChain& chain, const StateRange& last_era);
  void DropRepeatedPassages();
  Result<RestorePlan> PlanPassage(const Passage& passage);
  Result<StateRange> Around(const RestorePlan& plan);
  Result<void> CheckNotSkipped(const Passage& passage, const RestorePlan& plan);
  Result<RestorePlan> PlanAmbiguousTime();
  Result<RestorePlan> AllowForUnstampedReplay(RunChain& chain, RestorePlan plan);

  ChainSearch& search_;
  std::vector<Passage> passages_;  // Newest first.
  // The first states of the eras that start after the wanted time, newest first.
  std::vector<StatePoint> era_starts_;
  std::optional<StampTime> next_chain_start_;
  bool is_ambiguous_ = false;
};

Result<RestorePlan> TimePlanner::Plan() {
  FIRN_TRY(CollectPassages());
  DropRepeatedPassages();
  if (passages_.empty()) {
    return search_.NoSuchMoment();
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

Result<void> TimePlanner::CollectPassages() {
  for (std::size_t index = search_.chains.size(); index-- > 0;) {
    RunChain& chain = search_.chains[index];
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
  return {};
}

// The chains must be added newest first.
Result<void> TimePlanner::AddPassages(RunChain& chain) {
  FIRN_TRY(search_.CheckNotHidden(chain));
  if (!chain.First()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const std::vector<StateRange> eras, chain.Eras(search_.target.abandoned_at));
  const StampTime limit = next_chain_start_.value_or(StampTime::max());
  next_chain_start_ = eras.front().first.time;
  if (eras.back().last.time < tick().first && tick().last < limit) {
    AddTail(chain, eras.back());
  }
  for (auto era = eras.rbegin(); era != eras.rend(); ++era) {
    if (tick().last < era->first.time) {
      era_starts_.push_back(era->first);
      if (!search_.after || era->first.time <= search_.after->time) {
        search_.after = era->first;
      }
    } else if (tick().first > era->last.time) {
      if (!search_.before || era->last.time > search_.before->time) {
        search_.before = era->last;
      }
    } else {
      FIRN_TRY(AddEra(chain, *era));
    }
  }
  return {};
}

// The wanted time lies within this era. If it falls between two opens, the rule of AddTail applies.
// That takes a bisection to find out, and matters only if there is a later passage.
Result<void> TimePlanner::AddEra(RunChain& chain, const StateRange& era) {
  const Result<bool> is_gap =
      passages_.empty() ? Result<bool>(false) : IsBetweenOpens(chain, era.first.era);
  if (!HasDamage(is_gap)) {
    FIRN_TRY(is_gap);
  }
  const bool is_logged = !is_gap || !*is_gap;
  if (is_logged || std::ranges::none_of(passages_, &Passage::is_logged)) {
    passages_.push_back(
        {.chain = &chain, .states = era, .is_logged = is_logged, .later_eras = era_starts_.size()});
  }
  return {};
}

Result<bool> TimePlanner::IsBetweenOpens(RunChain& chain, std::uint64_t era) {
  if (chain.First()->base->run == chain.Last()->base->run) {
    return false;
  }
  RestorePlan plan{.target = search_.target, .era = era};
  FIRN_TRY_ASSIGN(const RunEnd end, search_.FindBase(chain, plan));
  if (end.damage || Stamp{era, tick().first} <= end.point.stamp()) {
    return false;
  }
  FIRN_TRY_ASSIGN(const ArchiveManifest next,
                  ReadManifestWithBase(search_.store, plan.manifest.number + 1));
  return next.epoch == next.base->run;
}

// The wanted time lies after this chain, and before the next if there is one. At the very end of
// the log, a close proves that nothing was written since.
void TimePlanner::AddTail(RunChain& chain, const StateRange& last_era) {
  const RunEnd& end = *chain.End();
  Passage tail{.chain = &chain, .states = last_era, .is_logged = false};
  if (&chain == &search_.chains.back() && end.piece &&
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

// Several passages may describe one pass of the clock. A replica logs entries again after a crash,
// with the same stamps, so one era of one history counts once, and the chain that reaches furthest
// represents it. The leader's stamps also outrank the member's own times of era 0.
void TimePlanner::DropRepeatedPassages() {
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
    // One passage ends in the tick in which the next begins.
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

Result<RestorePlan> TimePlanner::PlanPassage(const Passage& passage) {
  return search_.PlanIn(
      *passage.chain,
      {.target = search_.target, .era = passage.states.first.era, .proof = passage.proof});
}

// Returns the last state up to the wanted time, and the state after it.
Result<StateRange> TimePlanner::Around(const RestorePlan& plan) {
  const ArchiveBase& base = *plan.manifest.base;
  return StatesAround(search_.store, {base.first_piece, plan.pieces_end}, {base.point, plan.end},
                      {plan.era, tick().last});
}

// A clock that is ahead from a restart or an election on starts no era. A record at 10:00 and the
// next at 15:00 then look like five idle hours, although the second was written at 10:01. The error
// shows only once the clock is corrected: a later era starts before 15:00. The times between the
// two records are then refused, because the state of 10:00 may lack their writes.
Result<void> TimePlanner::CheckNotSkipped(const Passage& passage, const RestorePlan& plan) {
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
  return search_.target.CannotRestore(
      search_.store, ": the clock may have jumped over it, from " +
                         search_.target.Describe(around.first) + " to " +
                         search_.target.Describe(around.last) + ": select the state by its number");
}

// Succeeds only if nothing was written between the passages. The refusal lists their states.
Result<RestorePlan> TimePlanner::PlanAmbiguousTime() {
  std::string choices;
  std::optional<RestorePlan> common;
  std::optional<std::pair<std::uint64_t, StatePoint>> previous;  // A run and its state.
  for (auto passage = passages_.rbegin(); passage != passages_.rend(); ++passage) {
    choices += choices.empty() ? "" : ", or ";
    Result<RestorePlan> plan = PlanPassage(*passage);
    if (!plan && plan.error().code == ErrorCode::kNotFound) {
      choices +=
          "a state after " + search_.target.Describe(*search_.before) + " that is not archived";
      is_ambiguous_ = true;
      continue;
    }
    // If a read below fails, the time still counts as ambiguous.
    const bool was_ambiguous = std::exchange(is_ambiguous_, true);
    FIRN_TRY_ASSIGN(common, std::move(plan));
    FIRN_TRY_ASSIGN(const StateRange around, Around(*common));
    const StatePoint& state = around.first;
    choices += search_.target.Describe(state);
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
  return search_.target.CannotRestore(search_.store,
                                      ": the clock was set back, so that time may mean " + choices +
                                          ": select the state by its number");
}

// In era 0, the entries that a replica applies again after a crash get new times. An earlier chain
// may then have had a later state by the wanted time, and that state is the answer.
Result<RestorePlan> TimePlanner::AllowForUnstampedReplay(RunChain& chain, RestorePlan plan) {
  FIRN_TRY_ASSIGN(RunChain* const earlier, search_.FurthestChain(chain, tick().last));
  FIRN_TRY_ASSIGN(const StateRange around, Around(plan));
  if (earlier == nullptr || earlier == &chain ||
      earlier->End()->point.applied.index <= around.first.applied.index) {
    return plan;
  }
  FIRN_TRY_ASSIGN(RestorePlan further, PlanEnd(*earlier));
  further.proof = plan.proof;
  return further;
}

}  // namespace

Result<RestorePlan> PlanTime(ChainSearch& search, TimeEvidence* evidence) {
  TimePlanner planner(search);
  Result<RestorePlan> plan = planner.Plan();
  if (evidence != nullptr) {
    *evidence = {.is_ambiguous = planner.is_ambiguous(),
                 .last_before = search.before,
                 .is_after_end = search.before && !search.after && !planner.is_ambiguous()};
  }
  return plan;
}

}  // namespace firn
