// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/address_publisher.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/membership/change_router.h"
#include "cluster/membership/initial_cluster.h"
#include "net/endpoint.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

// Another member may have to give up the address first.
constexpr int kUrlRefusalsMax = 50;

}  // namespace

void AddressPublisher::Publish(NextStep next) {
  next_ = std::move(next);
  PublishPlainAddresses();
}

void AddressPublisher::Finish() { std::exchange(next_, nullptr)(); }

void AddressPublisher::PublishPlainAddresses() {
  const MemberStatus* own = context_.own();
  if (own == nullptr || context_.has_ended()) {
    return Finish();
  }
  const bool uses_urls = context_.settings.uses_peer_urls;
  const Member& listed = own->member;
  if (listed.is_unstarted() ||  // This node has not applied its admission yet.
      (listed.client_address == advertised_.client &&
       (listed.peer_address == advertised_.peer || (uses_urls && !listed.peer_urls.empty())))) {
    return CheckPeerUrls();
  }
  // Any URL makes the leader keep those that the member has. With its id, a member that was
  // removed is not added again.
  const MembershipRequest change{MembershipRequest::Kind::kAdd,
                                 own->id,
                                 {listed.directory, advertised_.peer, advertised_.client,
                                  uses_urls ? "http://" + advertised_.peer : ""}};
  RetryChange(context_, change, Requester::kThisNode, [this](const MembershipReply& reply) {
    if (reply.status == CommandStatus::kDone) {
      context_.Log(net::LogLevel::kInfo, "member addresses updated",
                   {{"clients", advertised_.client}, {"peers", advertised_.peer}});
      return CheckPeerUrls();
    }
    if (reply.status != CommandStatus::kRefused) {
      context_.LogRetry(net::LogLevel::kWarning, reply.reason);
      return context_.After(kRetryInterval, [this] { PublishPlainAddresses(); });
    }
    if (reply.error != MembershipError::kNotFound) {
      context_.Log(net::LogLevel::kError,
                   "cannot update this node's membership: restart it to retry",
                   {{"why", reply.reason}});
    }
    Finish();
  });
}

void AddressPublisher::CheckPeerUrls() {
  const std::string& before = context_.stored.advertised;
  if (!context_.settings.uses_peer_urls || context_.own() == nullptr ||
      before == advertised_.peer || std::exchange(has_checked_urls_, true)) {
    return Finish();
  }
  const Member& listed = context_.own()->member;
  const auto settle = [this](bool has_moved) {
    has_moved ? PublishPeerUrls(0) : RecordAdvertised();
  };
  if (IsAtAnyOf(listed, net::UrlOfAddress(advertised_.peer, false))) {
    // A restored member has only an address, which stands for one URL.
    settle(listed.peer_urls.empty() && SplitAddresses(OwnUrls()).size() > 1);
  } else if (net::IsLocal(advertised_.peer) != net::IsLocal(listed.peer_address)) {
    settle(!net::IsLocal(advertised_.peer));  // A local one is etcd's default for a missing flag.
  } else if (!before.empty()) {
    settle(true);
  } else {  // The first start after a takeover, a recovery or an upgrade.
    LeadsToSelf(listed.peer_address, [this, settle](bool is_still_there) {
      is_still_there ? settle(false) : LeadsToSelf(advertised_.peer, settle);
    });
  }
}

void AddressPublisher::LeadsToSelf(const std::string& address,
                                   const std::function<void(bool)>& next) {
  context_.Await<Result<PeerReply>>(
      Call{Port::kPeer, SplitAddresses(address)},
      [self = context_.self(), next](const Result<PeerReply>& reply) {
        next(reply && reply->cluster == self.cluster && reply->node == self.node);
      });
}

std::string AddressPublisher::OwnUrls() const {
  const MembershipSettings& settings = context_.settings;
  const std::string url = net::UrlOfAddress(advertised_.peer, settings.peer_port_has_tls);
  const auto listed = ParseInitialCluster(settings.initial_cluster).value_or(std::vector<Member>());
  const auto own = std::ranges::find(listed, settings.name, &Member::name);
  return own != listed.end() && IsAtAnyOf(*own, url) ? own->peer_urls : url;
}

void AddressPublisher::PublishPeerUrls(int refusals) {
  const MembershipRequest change{
      MembershipRequest::Kind::kUpdate, context_.self().node, {"", "", "", OwnUrls()}};
  const auto note = [this, refusals](const MembershipReply& reply) {
    if (reply.status == CommandStatus::kDone) {
      context_.Log(net::LogLevel::kInfo, "member addresses updated", {{"peers", OwnUrls()}});
      return RecordAdvertised();
    }
    const int count = refusals + (reply.status == CommandStatus::kRefused ? 1 : 0);
    if (count < kUrlRefusalsMax && reply.error != MembershipError::kNotFound &&
        !context_.has_ended()) {
      return context_.After(kRetryInterval, [this, count] { PublishPeerUrls(count); });
    }
    context_.Log(
        net::LogLevel::kWarning, "the member list keeps this member's old peer URL",
        {{"why", reply.reason}, {"advice", "run `etcdctl member update` with " + OwnUrls()}});
    Finish();
  };
  RetryChange(context_, change, Requester::kThisNode, note);
}

// On a full disk, the next start checks again.
void AddressPublisher::RecordAdvertised() {
  context_.Await<Result<void>>(action::StoreFile{kAdvertisedFileName, advertised_.peer},
                               [this](const Result<void>&) { Finish(); });
}

}  // namespace firn::cluster
