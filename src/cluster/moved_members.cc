// SPDX-License-Identifier: Apache-2.0
#include "cluster/moved_members.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "cluster/initial_cluster.h"
#include "cluster/member/status_queries.h"
#include "cluster/peer_calls.h"
#include "env/posix_file_system.h"
#include "net/endpoint.h"
#include "net/log.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

constexpr std::string_view kAdvertisedFileName = "ADVERTISED";
// Another member may have to give up the address first.
constexpr int kUrlRefusalsMax = 50;
constexpr std::chrono::milliseconds kUrlRetryInterval{200};
constexpr std::chrono::seconds kSoleVoterWaitMax{5};

std::vector<Member> ListedMembers(const ClusterSettings& config) {
  return ParseInitialCluster(config.initial_cluster).value_or(std::vector<Member>());
}

bool LeadsToSelf(const LocalNode& node, const std::string& address) {
  const Identity& self = node.replica->identity();
  const Result<PeerReply> reply = AskPeer(node.config, address);
  return reply && reply->cluster == self.cluster && reply->node == self.node;
}

// `before` is empty at the first start after a takeover, a recovery or an upgrade.
bool HasMoved(const LocalNode& node, const Member& registered, const std::string& advertised,
              const std::string& before) {
  if (IsAtAnyOf(registered, net::UrlOfAddress(advertised, false))) {
    return false;
  }
  if (net::IsLocal(advertised) != net::IsLocal(registered.peer_address)) {
    return !net::IsLocal(advertised);  // etcd's default for a missing flag, also in a restore.
  }
  return !before.empty() ||
         (!LeadsToSelf(node, registered.peer_address) && LeadsToSelf(node, advertised));
}

std::string UrlsAt(const ClusterSettings& config, const std::string& advertised) {
  const std::string url = net::UrlOfAddress(advertised, config.peer_port_has_tls);
  const std::vector<Member> listed = ListedMembers(config);
  const auto own = std::ranges::find(listed, config.name, &Member::name);
  return own != listed.end() && IsAtAnyOf(*own, url) ? own->peer_urls : url;
}

// Returns false if the leader keeps refusing.
Result<bool> UpdateOwnUrls(const LocalNode& node, const std::string& urls) {
  const MembershipRequest request{
      MembershipRequest::Kind::kUpdate, node.replica->identity().node, {"", "", "", urls}};
  for (int refusals = 0; !node.is_stopping(); node.scheduler.Pause(kUrlRetryInterval)) {
    const MembershipReply reply = ChangeAtLeader(node, request);
    if (reply.status == CommandStatus::kDone) {
      net::Log(net::LogLevel::kInfo, "member addresses updated", {{"peers", urls}});
      return true;
    }
    if (reply.status == CommandStatus::kRefused &&
        (++refusals == kUrlRefusalsMax || reply.error == MembershipError::kNotFound)) {
      net::Log(net::LogLevel::kWarning, "the member list keeps this member's old peer URL",
               {{"why", reply.reason}, {"advice", "run `etcdctl member update` with " + urls}});
      return false;
    }
  }
  return Error{ErrorCode::kClosed, "the node is stopping"};
}

// Leaves the peer URLs of a member that has some to PublishPeerUrls.
Result<void> PublishPlainAddresses(const LocalNode& node, const AdvertisedAddresses& advertised) {
  const ReplicaStatus status = node.replica->Status();
  const MemberStatus* self = FindMember(status, node.replica->identity().node);
  if (self == nullptr ||
      (self->member.client_address == advertised.client &&
       (!self->member.peer_urls.empty() || self->member.peer_address == advertised.peer))) {
    return {};
  }
  const MembershipRequest request{
      MembershipRequest::Kind::kAdd,
      self->id,
      {self->member.directory, advertised.peer, advertised.client, "http://" + advertised.peer}};
  while (!node.is_stopping()) {
    const MembershipReply reply = ChangeAtLeader(node, request);
    if (reply.status == CommandStatus::kDone || reply.error == MembershipError::kNotFound) {
      return {};
    }
    if (reply.status == CommandStatus::kRefused) {
      return Error{ErrorCode::kInvalidArgument, reply.reason};
    }
  }
  return Error{ErrorCode::kClosed, "the node is stopping"};
}

Result<void> PublishPeerUrls(const LocalNode& node, const std::string& advertised) {
  const std::string path = JoinPath(node.config.data, kAdvertisedFileName);
  const std::string before = ReadWholeFile(*PosixFileSystem(), path).value_or(std::string());
  const ReplicaStatus status = node.replica->Status();
  const MemberStatus* self = FindMember(status, node.replica->identity().node);
  if (self == nullptr || before == advertised) {
    return {};
  }
  const std::string urls = UrlsAt(node.config, advertised);
  // A restored member has only an address, which stands for one URL.
  const bool lacks_urls = self->member.peer_urls.empty() && SplitAddresses(urls).size() > 1;
  if (lacks_urls || HasMoved(node, self->member, advertised, before)) {
    FIRN_TRY_ASSIGN(const bool is_updated, UpdateOwnUrls(node, urls));
    if (!is_updated) {
      return {};
    }
  }
  static_cast<void>(ReplaceFile(path, advertised));  // On a full disk, the next start checks again.
  return {};
}

}  // namespace

// --initial-cluster is often outdated, and then lists addresses at which no node responds.
bool SuggestListedPeers(const LocalNode& node, PeerTransport& transport) {
  const Identity& self = node.replica->identity();
  const ReplicaStatus status = node.replica->Status();
  bool has_asked = false;
  for (const Member& listed : ListedMembers(node.config)) {
    const auto is_there = [&listed](const MemberStatus& each) {
      return each.member.name == listed.name && IsAtAnyOf(each.member, listed.peer_urls);
    };
    if (listed.name == node.config.name || std::ranges::any_of(status.members, is_there)) {
      continue;
    }
    has_asked = true;
    const Result<PeerReply> reply = AskPeer(node.config, listed.peer_address);
    if (reply && reply->cluster == self.cluster && reply->node != self.node) {
      transport.Suggest(reply->node, listed.peer_address);
    }
  }
  return !has_asked || std::ranges::any_of(status.members, [&](const MemberStatus& each) {
    return transport.ReachOf(each.id).is_connected();
  });
}

Result<void> PublishOverPeerPort(const LocalNode& node, const AdvertisedAddresses& advertised) {
  FIRN_TRY(PublishPlainAddresses(node, advertised));
  return PublishPeerUrls(node, advertised.peer);
}

void PublishIfSoleVoter(LocalNode node, const AdvertisedAddresses& advertised,
                        const std::function<bool()>& is_stopping) {
  const auto is_other_voter = [self = node.replica->identity().node](const MemberStatus& each) {
    return each.id != self && !each.is_learner;
  };
  const ReplicaStatus status = node.replica->Status();
  if (!node.uses_peer_urls() || !IsVoter(status, node.replica->identity().node) ||
      std::ranges::any_of(status.members, is_other_voter)) {
    return;
  }
  const Clock& clock = node.scheduler.clock();
  node.is_stopping = [&, end = clock.Now() + kSoleVoterWaitMax] {
    return is_stopping() || clock.Now() >= end;
  };
  static_cast<void>(PublishOverPeerPort(node, advertised));  // The reconciler retries and reports.
}

}  // namespace firn::cluster
