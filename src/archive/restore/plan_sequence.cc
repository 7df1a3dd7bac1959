// SPDX-License-Identifier: Apache-2.0
//
// Plans the restore of a sequence or revision.
//
// Several chains may have the number, for example after a takeover by a restored copy. The newest
// wins. A replica's chains are grouped into histories (rewind.h), and an abandoned history may have
// used the same revision for another write. So the search moves to an earlier history only if the
// later one is proved to continue it.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "archive/restore/chain_search.h"
#include "base/check.h"

namespace firn {
namespace {

// Searches the chains of one history, newest first. Damage that may hide the number ends the
// search.
Result<RestorePlan> PlanSequenceIn(ChainSearch& search, std::span<RunChain> history) {
  const RestorePlan wanted{.target = search.target};
  std::optional<Error> refusal;
  for (std::size_t index = history.size(); index-- > 0; history[index].Release()) {
    RunChain& chain = history[index];
    const Result<void> visible = search.CheckNotHidden(chain);
    if (!visible) {
      return HasDamage(visible) ? refusal.value_or(visible.error()) : visible.error();
    }
    if (!chain.First()) {
      continue;
    }
    if (wanted.Excludes(chain.First()->base->point)) {
      search.after = chain.First()->base->point;
      continue;
    }
    Result<RestorePlan> plan = search.PlanIn(chain, wanted);
    if (plan || plan.error().code != ErrorCode::kNotFound) {
      return plan;
    }
    refusal = refusal.value_or(plan.error());
  }
  return refusal ? *refusal : search.NoSuchMoment();
}

// Whether `history` has the state at which the history of `previous` was abandoned, and so
// continues it. Histories without a base may lie between the two.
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

}  // namespace

Result<RestorePlan> PlanSequence(ChainSearch& search) {
  const RunChain::Bounds& last = search.chains.back().bounds();
  if (HistoryOf(last.rewind) != HistoryOf(last.last_rewind)) {
    return search.target.CannotRestore(
        search.store,
        ": the tables of the current history are not uploaded, or its manifests are lost");
  }
  std::optional<Error> refusal;
  for (auto end = search.chains.end();;) {
    const std::uint64_t number = HistoryOf((end - 1)->bounds().rewind);
    const auto begin = std::find_if(search.chains.begin(), end, [number](const RunChain& it) {
      return HistoryOf(it.bounds().rewind) == number;
    });
    const std::span<RunChain> history(begin, end);
    const bool has_lower_state =
        search.before.has_value();  // Then the first refusal names the nearest.
    Result<RestorePlan> plan = PlanSequenceIn(search, history);
    if (plan || plan.error().code != ErrorCode::kNotFound) {
      return plan;
    }
    refusal = has_lower_state ? refusal.value_or(plan.error()) : plan.error();
    FIRN_TRY_ASSIGN(const bool continues, begin == search.chains.begin()
                                              ? Result<bool>(false)
                                              : HasRegainedEnd(history, *(begin - 1)));
    if (!continues) {
      return *refusal;
    }
    end = begin;
  }
}

}  // namespace firn
