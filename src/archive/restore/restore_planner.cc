// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/restore_planner.h"

#include <optional>
#include <utility>
#include <vector>

#include "archive/restore/chain_search.h"
#include "base/check.h"

namespace firn {
namespace {

Error WarnOfRewind(const ChainSearch& search, Error refusal) {
  const std::optional<Rewind>& rewind = search.chains.back().bounds().last_rewind;
  if (rewind && refusal.code == ErrorCode::kNotFound) {
    refusal.context += ". This member was behind its archive at " +
                       DescribeTime(rewind->opened_at) +
                       ", so select an earlier state by its time: revisions may have been reused";
  }
  return refusal;
}

Result<RestorePlan> PlanMoment(ChainSearch search, TimeEvidence* evidence) {
  const ExactMoment& moment = search.target.moment;
  if (!moment.time && !moment.sequence) {
    return PlanNewest(search);
  }
  Result<RestorePlan> plan = moment.time ? PlanTime(search, evidence) : PlanSequence(search);
  return plan ? std::move(plan) : WarnOfRewind(search, plan.error());
}

}  // namespace

Result<RestorePlan> PlanRestore(ArchiveStore& store, const RestoreTarget& target,
                                TimeEvidence* evidence) {
  if (target.moment.time && target.moment.sequence) {
    return Error{ErrorCode::kInvalidArgument, "a moment has a time or a sequence, not both"};
  }
  FIRN_TRY_ASSIGN(std::vector<RunChain> chains, RunChain::ReadAll(store));
  return PlanMoment({store, target, std::move(chains)}, evidence);
}

}  // namespace firn
