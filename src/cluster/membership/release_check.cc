// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/release_check.h"

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "replica/types/member_addresses.h"

namespace firn::cluster {
namespace {

constexpr std::chrono::seconds kLevelPollInterval{1};
// The nodes that have waited with the founder get this long to become members.
constexpr std::chrono::seconds kJoinTimeout{10};

}  // namespace

bool FailIfTooOld(MachineContext& context, const PeerReply& reply, const std::string& node) {
  if (reply.supported_level >= kBaseLevel) {
    return false;
  }
  context.Fail({ErrorCode::kConflict,
                node + " runs a release before 0.6.0, which cannot work with this one: upgrade "
                       "every member to 0.6.0 first, or stop all members and then start them with "
                       "this release"});
  return true;
}

// Without a member's id, a call does not ask the transport, which does not run yet.
void CheckReleases(MachineContext& context, const Identity& self,
                   const std::map<NodeId, Member>& members, const NextStep& next) {
  std::vector<Call> calls;
  std::vector<Member> asked;
  for (const auto& [id, member] : members) {
    if (id != self.node && !member.is_unstarted()) {
      calls.push_back({Port::kPeer, PeerAddressesOf(member)});
      asked.push_back(member);
    }
  }
  const auto is_fit = [&context, self](const Call& call, const Result<PeerReply>& reply) {
    return !reply || reply->cluster != self.cluster ||
           !FailIfTooOld(context, *reply, NodeLabel(reply->node) + " at " + call.addresses.front());
  };
  // The first releases answer only on the client port, and have no peer URLs.
  const auto retries = std::make_shared<std::vector<Call>>();
  const auto judge = [=](std::size_t call, const Result<PeerReply>& reply) {
    if (!reply && asked[call].peer_urls.empty()) {
      retries->push_back({Port::kClient, SplitAddresses(asked[call].client_address)});
    }
    return is_fit(calls[call], reply);
  };
  const auto judge_retry = [=](std::size_t call, const Result<PeerReply>& reply) {
    return is_fit((*retries)[call], reply);
  };
  const auto unless_failed = [&context](const NextStep& step) -> NextStep {
    return [&context, step] { context.has_ended() ? void() : step(); };
  };
  const NextStep retry = [=, &context] {
    context.CallInTurn({*retries, judge_retry, unless_failed(next)});
  };
  context.CallInTurn({calls, judge, unless_failed(retry)});
}

// Only the founder has data, so it is the first leader, and its first write raises the level.
void UpgradeWatch::Start() {
  if (context_.progress.has_earlier_founder) {
    return context_.After(kJoinTimeout, [this] { Poll(); });
  }
  if (context_.progress.start_kind == StartKind::kFounded) {
    context_.Emit(action::AllowNewestLevel{});
  }
  Poll();
}

// A sole member's startup waits for the level.
void UpgradeWatch::PollLater() {
  const ReplicaStatus& status = context_.seen.status;
  context_.After(
      status.members.size() == 1 && !status.needs_space ? kStatusInterval : kLevelPollInterval,
      [this] { Poll(); });
}

void UpgradeWatch::Poll() {
  const std::uint64_t level = context_.seen.cluster_level;
  if (level >= kClusterLevel || context_.has_ended()) {
    return;
  }
  if (level >= kBaseLevel && context_.is_caught_up() &&
      context_.seen.status.raft.leader == context_.self().node) {
    return AskMembers();
  }
  PollLater();
}

// A member that has never started has no release yet. Like any node that joins later, it must
// support the level that it finds.
void UpgradeWatch::AskMembers() {
  std::vector<Call> calls;
  std::vector<NodeId> asked;
  for (const MemberStatus& member : context_.seen.status.members) {
    if (member.id != context_.self().node && !member.member.is_unstarted()) {
      calls.push_back(ProbeOf(member, /*uses_peer_urls=*/true));
      asked.push_back(member.id);
    }
  }
  const auto judge = [this, asked](std::size_t call, const Result<PeerReply>& reply) {
    if (!reply || reply->cluster != context_.self().cluster || reply->node != asked[call]) {
      obstacle_ = NodeLabel(asked[call]) + " does not answer: start or remove it";
    } else if (reply->supported_level < kClusterLevel) {
      obstacle_ = NodeLabel(asked[call]) + " runs an earlier release: upgrade it";
    }
    return obstacle_.empty();
  };
  const auto finish = [this, count = context_.seen.status.members.size()] {
    if (obstacle_.empty() && count == context_.seen.status.members.size()) {
      context_.Emit(action::AllowNewestLevel{});
    } else if (!obstacle_.empty() && std::exchange(logged_, obstacle_) != obstacle_) {
      context_.Log(net::LogLevel::kInfo,
                   "the cluster level cannot rise to " + std::to_string(kClusterLevel) + " yet",
                   {{"why", obstacle_}});
    }
    PollLater();
  };
  obstacle_.clear();
  context_.CallInTurn({std::move(calls), judge, finish});
}

}  // namespace firn::cluster
