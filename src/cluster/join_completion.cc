// SPDX-License-Identifier: Apache-2.0
#include "cluster/join_completion.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "base/check.h"
#include "cluster/initial_cluster.h"
#include "cluster/join_file.h"
#include "cluster/member/status_queries.h"
#include "cluster/moved_members.h"
#include "cluster/peer_calls.h"
#include "cluster/takeover/member_folder.h"
#include "db/engine.h"
#include "net/log.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::milliseconds kJoinPollInterval{10};
constexpr int kPublicationPolls = 300;
constexpr int kPollsPerRemovalCheck = 300;
constexpr int kPollsPerSearch = 20;

bool HasMajorityOfAnnouncedVoters(const ReplicaStatus& status) {
  const auto is_pending = [](const MemberStatus& each) {
    return each.is_learner && each.member.wants_vote;
  };
  return std::ranges::count(status.members, false, &MemberStatus::is_learner) >
         std::ranges::count_if(status.members, is_pending);
}

// Repeats the request that made this node a member, which only a leader answers.
bool WasRemovedWhileJoining(const LocalNode& node, const std::vector<Member>& initial) {
  const Identity& self = node.replica->identity();
  const MembershipRequest start{
      MembershipRequest::Kind::kStart, self.node, {FormatId(self.directory), "", ""}};
  return std::ranges::any_of(initial, [&](const Member& other) {
    const auto reply = AskPeer(node.config, other.peer_address, {self, start});
    return reply && reply->change.error == MembershipError::kNotFound;
  });
}

}  // namespace

Result<void> FinishJoining(LocalNode node, PeerTransport& transport,
                           std::function<bool()> is_stopping) {
  const ClusterSettings& config = node.config;
  FIRN_TRY_ASSIGN(const std::optional<JoinAttempt> attempt, ReadJoinFile(config.data));
  if (!attempt || !attempt->has_peer_urls()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto initial, ParseInitialCluster(attempt->join_list));
  net::Log(net::LogLevel::kInfo, "catching up with the other members");
  // A takeover creates a cluster, whatever state etcd's member was first started with.
  const bool is_existing = !config.is_new_cluster && !ReadOrigin(config.data);
  node.is_stopping = std::move(is_stopping);
  for (int poll = 1; !node.is_stopping(); ++poll) {
    const ReplicaStatus status = node.replica->Status();
    if (status.failure) {
      return *status.failure;
    }
    const MemberStatus* own = FindMember(status, node.replica->identity().node);
    if (own == nullptr || status.is_catching_up || status.raft.leader == NodeId{}) {
      if (poll % kPollsPerSearch == 0 && status.raft.leader == NodeId{}) {
        SuggestListedPeers(node, transport);
      }
      if (poll % kPollsPerRemovalCheck == 0 && WasRemovedWhileJoining(node, initial)) {
        return Error{ErrorCode::kInvalidArgument,
                     "this member was removed from its cluster: delete " +
                         FolderToDiscard(config.data) + " and add the member again"};
      }
    } else if (own->is_learner && own->member.wants_vote) {
      ChangeAtLeader(node, {MembershipRequest::Kind::kPromote, own->id, {}});
    } else if (is_existing || HasMajorityOfAnnouncedVoters(status)) {
      return DeleteJoinFile(config.data);
    }
    node.scheduler.Pause(kJoinPollInterval);
  }
  return Error{ErrorCode::kClosed, "stopped before catching up with the other members"};
}

void AwaitPublication(const LocalNode& node) {
  if (!node.uses_peer_urls() || !node.config.serves_etcd) {
    return;
  }
  const std::string name = etcd::MemberRowName(node.replica->identity().node.value);
  for (int poll = 0; poll < kPublicationPolls; ++poll) {
    if (const auto row = node.replica->engine()->Get(name, {}); !row || row->value) {
      return;
    }
    node.scheduler.Pause(kJoinPollInterval);
  }
}

}  // namespace firn::cluster
