// SPDX-License-Identifier: Apache-2.0
#include "simulation/quorum_monitor.h"

#include <algorithm>
#include <iterator>

#include "raft/membership.h"

namespace firn::simulation {
namespace {

constexpr std::uint64_t kSettlingSteps = 300;

bool HasQuorum(const Membership& membership, const std::function<bool(NodeId)>& counts) {
  return QuorumValue(membership, [&](NodeId id) -> std::uint64_t { return counts(id) ? 1 : 0; }) >
         0;
}

}  // namespace

void QuorumMonitor::Step() {
  NoteMemberships();
  if (TestReplica& node = cluster_.node(1 + cluster_.now() % cluster_.size()); node.is_up()) {
    CheckList(node);
    if (std::size_t& flushed = flushed_voters_[node.id()];
        flushed != node.machine().state().membership.voters.size()) {
      flushed = node.machine().Flushed().value().membership.voters.size();
    }
  }
}

void QuorumMonitor::NoteMemberships() {
  for (TestReplica* node : cluster_.hosts()) {
    if (node->is_up() && node->machine().state().index > applied_) {
      const ReplicaState& state = node->machine().state();
      if (state.membership != membership()) {
        history_[applied_] = state.membership;
        changed_at_ = cluster_.now();
      }
      applied_ = state.index;
    }
    if (cluster_.now() - changed_at_ < kSettlingSteps) {
      settling_end_ = std::max({settling_end_, applied_, node->durable_last()});
    }
  }
}

// Raft adopts the membership of a snapshot before the store is switched.
void QuorumMonitor::CheckList(TestReplica& node) const {
  if (node.inspect().is_installing()) {
    return;
  }
  const Membership& counted = node.inspect().raft().membership();
  std::vector<NodeId> voters = counted.AllMembers();
  std::erase_if(voters, [&](NodeId id) { return !counted.HasVoter(id); });
  std::vector<NodeId> listed;
  for (const MemberStatus& member : node.replica().Status().members) {
    if (!member.is_learner) {
      listed.push_back(member.id);
    }
  }
  if (!listed.empty() && listed.size() < founding_voters) {
    violation_(NodeLabel(node.id()) + " counts fewer voters than the cluster was founded with");
  }
  if (listed != voters) {
    violation_(NodeLabel(node.id()) + " lists other voters than it counts: " +
               std::to_string(listed.size()) + " and " + std::to_string(voters.size()));
  }
}

// A change counts once it is applied, so the old membership may commit a few entries behind it.
void QuorumMonitor::CheckDurable(LogIndex index, const std::string& how) {
  NoteMemberships();
  const auto has_entry = [&](NodeId voter) {
    TestReplica* node = cluster_.Find(voter);
    return node != nullptr && (node->may_be_damaged || node->durable_last() >= index);
  };
  const int back = index <= settling_end_ ? 2 : 1;
  const auto first = std::ranges::prev(history_.lower_bound(index), back, history_.begin());
  if (std::none_of(first, history_.end(),
                   [&](const auto& entry) { return HasQuorum(entry.second, has_entry); })) {
    violation_("entry " + std::to_string(index.value) + " was " + how + " with only " +
               std::to_string(std::ranges::count_if(membership().voters, has_entry)) + " of " +
               std::to_string(membership().voters.size()) + " voters having it on disk");
  }
}

bool QuorumMonitor::IsQuorum(const std::vector<TestReplica*>& nodes) const {
  const auto is_among = [&](NodeId id) {
    return std::ranges::find(nodes, id, &TestReplica::id) != nodes.end();
  };
  return !membership().voters.empty() && HasQuorum(membership(), is_among) &&
         std::ranges::all_of(nodes, [&](const TestReplica* node) {
           return !node->is_up() || HasQuorum(node->inspect().raft().membership(), is_among);
         });
}

std::size_t QuorumMonitor::VotersAfterRestart() const {
  std::size_t voters = membership().voters.size();
  for (const auto& [id, flushed] : flushed_voters_) {
    voters = flushed > 0 && membership().HasVoter(id) ? std::min(voters, flushed) : voters;
  }
  return voters;
}

std::uint64_t QuorumMonitor::joint_phases() const {
  return static_cast<std::uint64_t>(
      std::ranges::count_if(history_, [](const auto& entry) { return entry.second.is_joint(); }));
}

}  // namespace firn::simulation
