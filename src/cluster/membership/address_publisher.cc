// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/address_publisher.h"

#include <algorithm>
#include <chrono>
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
constexpr std::chrono::seconds kSelfProbeInterval{5};

}  // namespace

void AddressPublisher::Publish(const NextStep& next) {
  const MemberStatus* own = context_.own();
  if (own == nullptr || context_.has_ended()) {
    return next();
  }
  const bool uses_urls = context_.settings.uses_peer_urls;
  const Member& listed = own->member;
  if (listed.is_unstarted() ||  // This node has not applied its admission yet.
      (listed.client_address == advertised_.client &&
       (listed.peer_address == advertised_.peer || (uses_urls && !listed.peer_urls.empty())))) {
    return CheckPeerUrls(next);
  }
  // Any URL makes the leader keep those that the member has. With its id, a member that was
  // removed is not added again.
  const MembershipRequest change{MembershipRequest::Kind::kAdd,
                                 own->id,
                                 {listed.directory, advertised_.peer, advertised_.client,
                                  uses_urls ? "http://" + advertised_.peer : ""}};
  RetryChange(context_, change, Requester::kThisNode, [this, next](const MembershipReply& reply) {
    if (reply.status == CommandStatus::kDone) {
      context_.Log(net::LogLevel::kInfo, "member addresses updated",
                   {{"clients", advertised_.client}, {"peers", advertised_.peer}});
      return CheckPeerUrls(next);
    }
    if (reply.status != CommandStatus::kRefused) {
      context_.LogRetry(net::LogLevel::kWarning, reply.reason);
      return context_.After(kRetryInterval, [this, next] { Publish(next); });
    }
    if (reply.error != MembershipError::kNotFound) {
      context_.Log(net::LogLevel::kError,
                   "cannot update this node's membership: restart it to retry",
                   {{"why", reply.reason}});
    }
    next();
  });
}

void AddressPublisher::CheckPeerUrls(const NextStep& next) {
  const std::string& before = context_.stored.advertised;
  if (!context_.settings.uses_peer_urls || context_.own() == nullptr ||
      before == advertised_.peer || std::exchange(has_checked_urls_, true)) {
    return next();
  }
  const Member& listed = context_.own()->member;
  const auto settle = [this, next](bool has_moved) {
    has_moved ? PublishPeerUrls(0, next) : RecordAdvertised(next);
  };
  if (IsAtAnyOf(listed, net::UrlOfAddress(advertised_.peer, false))) {
    // A restored member has only an address, which stands for one URL.
    settle(listed.peer_urls.empty() && SplitAddresses(OwnUrls()).size() > 1);
  } else if (net::IsLocal(advertised_.peer) != net::IsLocal(listed.peer_address)) {
    settle(!net::IsLocal(advertised_.peer));  // A local one is etcd's default for a missing flag.
  } else if (!before.empty()) {
    settle(true);
  } else {  // The first start after a takeover, a recovery or an upgrade.
    FindSelf(listed.peer_address, next);
  }
}

// If neither address answers, the node serves and goes on probing.
void AddressPublisher::FindSelf(const std::string& listed, const NextStep& next) {
  if (context_.own() == nullptr || context_.has_ended()) {
    return next();
  }
  if (context_.own()->member.peer_address != listed) {  // An administrator has decided.
    return RecordAdvertised(next);
  }
  const auto note = [this, listed, next](bool has_moved) {
    if (has_moved) {
      return PublishPeerUrls(0, next);
    }
    context_.After(kSelfProbeInterval, [this, listed] { FindSelf(listed, [] {}); });
    next();
  };
  LeadsToSelf(listed, [this, note, next](bool is_still_there) {
    is_still_there ? RecordAdvertised(next) : LeadsToSelf(advertised_.peer, note);
  });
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

void AddressPublisher::PublishPeerUrls(int refusals, const NextStep& next) {
  const MembershipRequest change{
      MembershipRequest::Kind::kUpdate, context_.self().node, {"", "", "", OwnUrls()}};
  const auto note = [this, refusals, next](const MembershipReply& reply) {
    if (reply.status == CommandStatus::kDone) {
      context_.Log(net::LogLevel::kInfo, "member addresses updated", {{"peers", OwnUrls()}});
      return RecordAdvertised(next);
    }
    const int count = refusals + (reply.status == CommandStatus::kRefused ? 1 : 0);
    if (count < kUrlRefusalsMax && reply.error != MembershipError::kNotFound &&
        !context_.has_ended()) {
      return context_.After(kRetryInterval, [this, count, next] { PublishPeerUrls(count, next); });
    }
    context_.Log(
        net::LogLevel::kWarning, "the member list keeps this member's old peer URL",
        {{"why", reply.reason}, {"advice", "run `etcdctl member update` with " + OwnUrls()}});
    next();
  };
  RetryChange(context_, change, Requester::kThisNode, note);
}

// On a full disk, the next start checks again.
void AddressPublisher::RecordAdvertised(const NextStep& next) {
  context_.Await<Result<void>>(action::StoreFile{kAdvertisedFileName, advertised_.peer},
                               [next](const Result<void>&) { next(); });
}

}  // namespace firn::cluster
