// SPDX-License-Identifier: Apache-2.0
#include "replica/hand_over.h"

#include <tuple>

namespace firn {
namespace {

NodeId BestCandidate(const LeaderStatus& status, bool must_be_far_ahead) {
  NodeId successor;
  std::tuple<bool, bool, bool, LogIndex> best;
  for (const LeaderStatus::Candidate& candidate : status.candidates) {
    const bool is_intact = !candidate.is_store_damaged;
    const bool is_eligible = must_be_far_ahead ? is_intact && candidate.is_far_ahead
                                               : is_intact || !status.is_store_damaged;
    const bool may_have_space = !status.lacks_space || candidate.id != status.predecessor;
    const std::tuple fitness(is_intact, candidate.keeps_up, may_have_space, candidate.match);
    if (is_eligible && (successor == NodeId{} || fitness > best)) {
      successor = candidate.id;
      best = fitness;
    }
  }
  return successor;
}

}  // namespace

NodeId DecideHandOver(const LeaderStatus& status) {
  const bool is_damaged = status.is_store_damaged || status.is_log_damaged;
  if (status.is_removed || status.lacks_space || (is_damaged && !status.has_tried_recently)) {
    return PickSuccessor(status);
  }
  return status.is_behind && !status.has_tried_recently ? BestCandidate(status, true) : NodeId{};
}

NodeId PickSuccessor(const LeaderStatus& status) { return BestCandidate(status, false); }

}  // namespace firn
