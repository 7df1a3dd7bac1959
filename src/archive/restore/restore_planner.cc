// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/restore_planner.h"

#include <optional>
#include <utility>
#include <vector>

#include "archive/restore/chain_search.h"
#include "archive/restore/expiry_race.h"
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
  while (true) {
    FIRN_TRY_ASSIGN(std::vector<RunChain> chains, RunChain::ReadAll(store));
    const std::uint64_t oldest = chains.front().bounds().first_manifest;
    Result<RestorePlan> plan = PlanMoment({store, target, std::move(chains)}, evidence);
    if (!HasDamage(plan)) {
      return plan;
    }
    FIRN_TRY_ASSIGN(const bool is_outdated, HasManifestExpired(store, oldest));
    if (!is_outdated) {
      return plan;
    }
  }
}

}  // namespace firn
