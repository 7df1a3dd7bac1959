// SPDX-License-Identifier: Apache-2.0
//
// What the three kinds of restore share: the archive's chains, and the search within one of them.
//
// Within a chain, one bisection over the manifests finds the last base before a moment, and one
// over the pieces finds how far that base's run reaches. Choosing the chain is the hard part,
// because times and sequences may repeat between chains. Each kind has its own rule for that, in
// plan_newest.cc, plan_sequence.cc and plan_time.cc. Not thread-safe.
#pragma once

#include <optional>
#include <vector>

#include "archive/restore/restore_plan.h"
#include "archive/restore/restore_planner.h"
#include "archive/restore/run_chain.h"

namespace firn {

struct ChainSearch {
  // These two require that the plan's moment is not before the chain's first base. FindBase fills
  // in the last base up to the moment, and returns the end of its run. PlanIn also proves that the
  // run reaches the moment.
  Result<RunEnd> FindBase(RunChain& chain, RestorePlan& plan) const;
  Result<RestorePlan> PlanIn(RunChain& chain, RestorePlan plan);
  // Fails if the moment may lie in damaged manifests at the start of the chain.
  Result<void> CheckNotHidden(RunChain& chain);
  // Returns the chain with a replica's newest state, among those up to `from` that end by `until`.
  // Null if there is none.
  Result<RunChain*> FurthestChain(RunChain& from, StampTime until);
  // Returns a refusal that names the states `before` and `after`. One of them must be set.
  Error NoSuchMoment() const;

  ArchiveStore& store;
  const RestoreTarget& target;
  std::vector<RunChain> chains;  // Oldest first.
  // The nearest states on either side of the moment that the search has seen.
  std::optional<StatePoint> before{};
  std::optional<StatePoint> after{};
};

// Returns the chain's last state and its history. RunChain::End must have succeeded.
inline HistoryPoint EndOf(RunChain& chain) { return {chain.End()->point, chain.bounds().rewind}; }
// Plans the chain's last state.
Result<RestorePlan> PlanEnd(RunChain& chain);

Result<RestorePlan> PlanNewest(ChainSearch& search);
Result<RestorePlan> PlanSequence(ChainSearch& search);
Result<RestorePlan> PlanTime(ChainSearch& search, TimeEvidence* evidence);

}  // namespace firn
