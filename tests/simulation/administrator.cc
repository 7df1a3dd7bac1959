// SPDX-License-Identifier: Apache-2.0
#include "simulation/administrator.h"

#include <string>
#include <utility>

namespace firn::simulation {
namespace {

constexpr std::size_t kVotersMin = 3;
constexpr std::size_t kVotersMax = 5;

MembershipRequest Removal(NodeId node) {
  return {.kind = MembershipRequest::Kind::kRemove, .node = node, .member = {}};
}

MembershipRequest Promotion(NodeId node, NodeId replaces) {
  return {
      .kind = MembershipRequest::Kind::kPromote, .node = node, .member = {}, .replaces = replaces};
}

}  // namespace

void Administrator::FoundCluster() {
  for (std::size_t i = 0; i < kVotersMin; ++i) {
    world_.machines.Add({.voters = {{1}, {2}, {3}}});
  }
  world_.Step();
}

void Administrator::EnterJointMembership() {
  constexpr int kStepsMax = 1'000;
  for (int step = 0; !membership().is_joint() && !world_.has_failed(); ++step) {
    if (step == kStepsMax) {
      return world_.Violation("no voter is replaced");
    }
    if (TestReplica* leader = world_.cluster.Leader();
        leader != nullptr && !requests_->is_waiting) {
      AdvanceReplacement(*leader);
    }
    world_.Step();
  }
}

void Administrator::AdvanceReplacement(TestReplica& leader) {
  if (leader.replica().cluster_level() < kLevelOfJointChanges) {
    const auto raise = std::make_shared<const std::string>(EncodeClusterLevel(kClusterLevel));
    requests_->is_waiting = true;
    leader.replica().Submit(
        {.operations = *raise}, false,
        [raise, requests = requests_](const CommandReply&) { requests->is_waiting = false; });
  } else if (membership().learners.empty()) {
    AddLearner(leader);
  } else if (const NodeId voter = AnyVoter(); voter != leader.id()) {
    Ask(leader, Promotion(membership().learners.front(), voter));
  }
}

void Administrator::Step() {
  for (const NodeId id : std::exchange(requests_->removed, {})) {
    if (TestReplica* node = world_.cluster.Find(id)) {
      world_.damage.Forget(node->host());
      world_.machines.Retire(*node);
    }
  }
  TestReplica* leader = world_.cluster.Leader();
  if (leader != nullptr && !requests_->is_waiting &&
      random_.OneIn(membership().learners.empty() ? 80 : 20) &&
      (membership().voters.size() < kVotersMax || world_.damage.CountVictims() <= 1)) {
    ChangeMembers(*leader);
  }
}

// Most promotions are refused, and retried.
void Administrator::ChangeMembers(TestReplica& leader) {
  const Membership& now = membership();
  if (!now.learners.empty() && random_.OneIn(24)) {
    Ask(leader, Removal(now.learners.front()));
  } else if (!now.learners.empty()) {
    const bool is_joint =
        leader.replica().cluster_level() >= kLevelOfJointChanges && !random_.OneIn(4);
    Ask(leader, Promotion(now.learners.front(), is_joint ? AnyVoter() : NodeId{}));
  } else if (now.voters.size() < kVotersMax && random_.OneIn(2)) {
    AddLearner(leader);
  } else if (now.voters.size() > kVotersMin && random_.OneIn(2)) {
    Ask(leader, Removal(AnyVoter()));
  } else {
    leader.replica().TransferLeadership(AnyVoter());
  }
}

void Administrator::AddLearner(TestReplica& leader) {
  const NodeId id = world_.machines.Add({}).host();
  Ask(leader,
      {.kind = MembershipRequest::Kind::kAdd, .node = id, .member = TestReplica::MemberOf(id)});
}

void Administrator::Ask(TestReplica& leader, const MembershipRequest& request) {
  const NodeId leaving =
      request.kind == MembershipRequest::Kind::kRemove ? request.node : request.replaces;
  requests_->is_waiting = true;
  requests_->may_be_removing |= leaving != NodeId{};
  leader.replica().ChangeMembership(request,
                                    [leaving, requests = requests_](const MembershipReply& reply) {
                                      requests->is_waiting = false;
                                      if (reply.status == CommandStatus::kDone) {
                                        requests->may_be_removing = false;
                                        if (leaving != NodeId{}) {
                                          requests->removed.push_back(leaving);
                                        }
                                      }
                                    });
}

NodeId Administrator::AnyVoter() {
  return membership().voters[random_.Below(membership().voters.size())];
}

std::size_t Administrator::MinoritySize() const {
  return membership().voters.size() == kVotersMax && !requests_->may_be_removing ? 2 : 1;
}

}  // namespace firn::simulation
