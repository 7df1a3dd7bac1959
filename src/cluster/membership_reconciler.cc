// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership_reconciler.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "cluster/join_file.h"
#include "cluster/member/status_queries.h"
#include "cluster/moved_members.h"
#include "cluster/peer_calls.h"
#include "cluster/takeover/member_folder.h"
#include "net/log.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

// This many probe rounds take about as long as an election.
constexpr int kProbeRounds = 8;
// This many rounds without a leader take longer than an election.
constexpr int kLeaderlessRounds = 15;

}  // namespace

MembershipReconciler::MembershipReconciler(LocalNode node, PeerTransport& transport,
                                           AdvertisedAddresses advertised,
                                           std::function<void()> on_removed)
    : node_(std::move(node)),
      transport_(transport),
      advertised_(std::move(advertised)),
      on_removed_(std::move(on_removed)),
      join_list_(SplitAddresses(node_.config.join)) {
  lane_.Submit([this] {
    const Result<void> ran = Run();
    if (!ran && ran.error().code != ErrorCode::kClosed) {  // The next startup finishes the work.
      net::Log(net::LogLevel::kError, "cannot update this node's membership: restart it to retry",
               {{"why", ran.error().context}});
    }
  });
}

Result<void> MembershipReconciler::Run() {
  FIRN_TRY_ASSIGN(const auto prober, ClusterClient::Make(node_, {advertised_.client}));
  FIRN_TRY(FindMovedMembers(prober));
  FIRN_TRY(node_.uses_peer_urls() ? PublishOverPeerPort(node_, advertised_) : PublishAddresses());
  FIRN_TRY(RequestPromotion());
  WarnAboutOtherClusters(prober);
  AwaitRemoval(prober);
  return {};
}

// While a leader is known, members find each other unaided. A leader that cannot reach this node
// stays unknown, so reaching any member that can relay our address is enough. Nodes that start
// later do their own probing.
Result<void> MembershipReconciler::FindMovedMembers(const ClusterClient& prober) {
  if (join_list_.empty() && !node_.uses_peer_urls()) {
    return {};
  }
  bool has_found_member = false;
  for (int round = 0; replica_.Status().raft.leader == NodeId{}; ++round) {
    if (has_found_member && round >= kProbeRounds) {
      return {};
    }
    has_found_member |=
        join_list_.empty() ? SuggestListedPeers(node_, transport_) : SuggestJoinList(prober);
    if (!prober.Pause()) {
      return Error{ErrorCode::kClosed, "the node is stopping"};
    }
  }
  return {};
}

bool MembershipReconciler::SuggestJoinList(const ClusterClient& prober) {
  const Identity& self = replica_.identity();
  bool has_found_member = false;
  for (const std::string& address : join_list_) {
    const auto other = prober.Probe(address);
    if (other && other->cluster_id() == self.cluster && other->node_id() != self.node.value &&
        !other->peer_address().empty()) {
      transport_.Suggest({other->node_id()}, other->peer_address());
      has_found_member = true;
    }
  }
  return has_found_member;
}

Result<void> MembershipReconciler::PublishAddresses() {
  const ReplicaStatus status = replica_.Status();
  const MemberStatus* self = FindMember(status, replica_.identity().node);
  if (self == nullptr || (self->member.peer_address == advertised_.peer &&
                          self->member.client_address == advertised_.client)) {
    return {};
  }
  std::vector<std::string> endpoints{advertised_.client};
  for (const MemberStatus& member : status.members) {
    if (member.id != self->id && !member.member.is_unstarted()) {
      endpoints.push_back(member.member.client_address);
    }
  }
  endpoints.insert(endpoints.end(), join_list_.begin(), join_list_.end());
  FIRN_TRY_ASSIGN(const auto cluster, ClusterClient::Make(node_, std::move(endpoints)));
  FIRN_TRY(cluster.AddMember({.directory = self->member.directory,
                              .peer_address = advertised_.peer,
                              .client_address = advertised_.client},
                             replica_.identity().cluster));
  net::Log(net::LogLevel::kInfo, "member addresses updated",
           {{"clients", advertised_.client}, {"peers", advertised_.peer}});
  return {};
}

// A new node is a learner until it catches up. It requests its own promotion as long as JOIN
// exists, even after a restart.
Result<void> MembershipReconciler::RequestPromotion() {
  FIRN_TRY_ASSIGN(const std::optional<JoinAttempt> attempt, ReadJoinFile(node_.config.data));
  if (!attempt) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto cluster,
                  ClusterClient::Make(node_, SplitAddresses(attempt->join_list)));
  Result<void> promoted = cluster.PromoteMember(replica_.identity().node, true);
  if (promoted) {
    net::Log(net::LogLevel::kInfo, "promoted to voter");
  } else if (promoted.error().code == ErrorCode::kClosed) {
    return promoted;
  } else {
    net::Log(net::LogLevel::kError, "promotion failed: this node remains a learner",
             {{"through", attempt->join_list}, {"why", promoted.error().context}});
  }
  return DeleteJoinFile(node_.config.data);
}

// Only warns: a node with data stays in its cluster regardless of --join.
void MembershipReconciler::WarnAboutOtherClusters(const ClusterClient& prober) {
  for (const std::string& address : join_list_) {
    const auto other = prober.Probe(address);
    if (other && other->cluster_id() != 0 && other->cluster_id() != replica_.identity().cluster) {
      net::Log(net::LogLevel::kWarning, "--join lists a node in another cluster",
               {{"address", address},
                {"advice", "to join it, stop this node, empty " + node_.config.data +
                               " and start it again"}});
    }
  }
}

// A node that is down, cut off or behind misses the commit of its removal. A joining node only has
// a provisional member list, in which it is a learner, so it cannot tell yet.
void MembershipReconciler::AwaitRemoval(const ClusterClient& prober) {
  const NodeId self = replica_.identity().node;
  for (int leaderless = 0; prober.Pause();) {
    const ReplicaStatus status = replica_.Status();
    const MemberStatus* own = FindMember(status, self);
    const bool is_unlisted = own == nullptr && !status.members.empty();
    const bool may_be_removed = own != nullptr &&
                                (!own->is_learner || !own->member.peer_urls.empty()) &&
                                status.raft.leader == NodeId{};
    leaderless = may_be_removed ? leaderless + 1 : 0;
    if (is_unlisted || (leaderless >= kLeaderlessRounds && PeerConfirmsRemoval())) {
      on_removed_();
      net::Log(net::LogLevel::kError, "this node was removed from its cluster",
               {{"advice", "delete " + FolderToDiscard(node_.config.data) +
                               (node_.uses_peer_urls() ? " and add the member again to rejoin"
                                                       : " and restart with --join to rejoin")}});
      return;
    }
    leaderless %= kLeaderlessRounds;
  }
}

// A peer that has applied at least as much as this voter and does not list it has applied its
// removal.
bool MembershipReconciler::PeerConfirmsRemoval() const {
  const Identity& self = replica_.identity();
  const ReplicaStatus status = replica_.Status();
  return std::ranges::any_of(status.members, [&](const MemberStatus& member) {
    if (member.id == self.node || member.member.client_address.empty()) {
      return false;
    }
    const auto other = ProbeMember(node_, member);
    return other && !other->members.empty() && other->applied >= status.applied &&
           !other->members.contains(self.node);
  });
}

}  // namespace firn::cluster
