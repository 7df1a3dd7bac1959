// SPDX-License-Identifier: Apache-2.0
#include "raft/membership.h"

#include <iterator>
#include <utility>

namespace firn {
namespace {

bool Contains(const std::vector<NodeId>& ids, NodeId id) {
  return std::ranges::binary_search(ids, id);
}

void Insert(std::vector<NodeId>& ids, NodeId id) {
  ids.insert(std::ranges::lower_bound(ids, id), id);
}

std::vector<NodeId> Union(const std::vector<NodeId>& some, const std::vector<NodeId>& others) {
  std::vector<NodeId> all;
  std::ranges::set_union(some, others, std::back_inserter(all));
  return all;
}

void ApplyStep(const MembershipChange::Step& step, Membership& membership) {
  using enum MembershipChange::Kind;
  if (step.node == NodeId{} || step.kind == kUpdate) {
    return;
  }
  std::erase(membership.voters, step.node);
  std::erase(membership.learners, step.node);
  std::erase(membership.next_learners, step.node);
  if (step.kind == kAddVoter) {
    Insert(membership.voters, step.node);
  } else if (step.kind == kAddLearner) {
    Insert(membership.HasVoter(step.node) ? membership.next_learners : membership.learners,
           step.node);
  }
}

}  // namespace

bool Membership::HasVoter(NodeId id) const {
  return Contains(voters, id) || Contains(outgoing_voters, id);
}

bool Membership::HasMember(NodeId id) const { return HasVoter(id) || Contains(learners, id); }

bool Membership::IsSoleVoter(NodeId id) const {
  return voters.size() == 1 && voters.front() == id && !is_joint();
}

std::vector<NodeId> Membership::AllMembers() const {
  return Union(Union(voters, outgoing_voters), learners);
}

Result<Membership> ApplyMembershipChange(const Membership& before, const MembershipChange& change) {
  using enum MembershipChange::Transition;
  if (change.transition == kLeaveJoint) {
    if (!before.is_joint()) {
      return Error{ErrorCode::kInvalidArgument, "no joint change is in progress"};
    }
    return Membership{.voters = before.voters,
                      .learners = Union(before.learners, before.next_learners)};
  }
  if (before.is_joint()) {
    return Error{ErrorCode::kInvalidArgument, "a joint change is in progress"};
  }
  Membership after = before;
  if (change.transition != kSimple) {
    if (before.voters.empty()) {
      return Error{ErrorCode::kInvalidArgument, "there are no voters yet"};
    }
    after.outgoing_voters = before.voters;
    after.leaves_automatically = change.transition == kJoint;
  }
  for (const MembershipChange::Step& step : change.steps) {
    ApplyStep(step, after);
  }
  if (after.voters.empty()) {
    return Error{ErrorCode::kInvalidArgument, "no voter would be left"};
  }
  std::vector<NodeId> changed;
  std::ranges::set_symmetric_difference(before.voters, after.voters, std::back_inserter(changed));
  if (changed.size() > 1 && !after.is_joint()) {
    return Error{ErrorCode::kInvalidArgument, "changing several voters needs a joint change"};
  }
  return after;
}

}  // namespace firn
