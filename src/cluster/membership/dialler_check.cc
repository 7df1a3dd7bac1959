// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/dialler_check.h"

#include <utility>

#include "cluster/member/status_queries.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

std::string ListedAddress(const PeerReply& view, NodeId member) {
  return view.members.contains(member) ? view.members.at(member).peer_address : "";
}

// Whether the process at the dialler's registered address is the dialler, under another name.
bool IsDialler(const PeerReply& holder, const event::UnregisteredDialler& dialler) {
  return holder.peer_address == dialler.address ||
         ListedAddress(holder, dialler.node) == dialler.address;
}

}  // namespace

void DiallerCheck::Probe(NodeId node, Call call, const OnView& next) {
  context_.Await<Result<PeerReply>>(std::move(call), [this, node,
                                                      next](const Result<PeerReply>& view) {
    next(view && view->cluster == context_.self().cluster && view->node == node ? &*view : nullptr);
  });
}

// A dialler that cannot be probed proves nothing, and could not be answered either.
void DiallerCheck::Check(const event::UnregisteredDialler& dialler) {
  if (!busy_.insert(dialler.node).second) {
    return;
  }
  const auto probe_dialler = [this, dialler] {
    Probe(dialler.node, {Port::kPeer, SplitAddresses(dialler.address), dialler.node},
          [this, dialler](const PeerReply* view) {
            view != nullptr&& IsDialler(*view, dialler) ? Settle(dialler, DisputesWith(*view))
                                                        : CheckLater(dialler.node);
          });
  };
  const MemberStatus* known = FindMember(context_.seen.status, dialler.node);
  if (known == nullptr) {
    return probe_dialler();
  }
  Probe(dialler.node, {Port::kPeer, PeerAddressesOf(known->member)},
        [this, dialler, probe_dialler, member = *known](const PeerReply* holder) {
          if (holder == nullptr) {
            return probe_dialler();
          }
          IsDialler(*holder, dialler) ? Settle(dialler, {}) : Refuse(dialler, member);
        });
}

// A dialler that lists itself as this node does is about to register its move, and its list may be
// outdated. Any other claims to know later changes, so all the moves in its list must be true.
std::vector<DiallerCheck::Dispute> DiallerCheck::DisputesWith(const PeerReply& view) const {
  std::vector<Dispute> disputes;
  for (const MemberStatus& each : context_.seen.status.members) {
    std::string claimed = ListedAddress(view, each.id);
    const bool differs = !claimed.empty() && claimed != each.member.peer_address;
    if (each.id == view.node && !differs) {
      return {};
    }
    if (differs && each.id != view.node && each.id != context_.self().node) {
      disputes.push_back({each, std::move(claimed)});
    }
  }
  return disputes;
}

// A move is false if the member still runs at its old address and knows of none, unless both
// addresses lead to it.
void DiallerCheck::Settle(const event::UnregisteredDialler& dialler,
                          std::vector<Dispute> disputes) {
  if (disputes.empty()) {
    busy_.erase(dialler.node);
    return context_.Emit(action::Approve{dialler.node, dialler.address});
  }
  const Dispute dispute = std::move(disputes.back());
  disputes.pop_back();
  const auto note = [this, dialler, dispute, disputes](const PeerReply* holder) {
    const MemberStatus& member = dispute.member;
    if (holder == nullptr || ListedAddress(*holder, member.id) != member.member.peer_address) {
      return Settle(dialler, disputes);
    }
    Probe(member.id, {Port::kPeer, {dispute.claimed_address}},
          [this, dialler, member, disputes, process = holder->process](const PeerReply* moved) {
            moved != nullptr && moved->process == process ? Settle(dialler, disputes)
                                                          : Refuse(dialler, member);
          });
  };
  Probe(dispute.member.id, {Port::kPeer, PeerAddressesOf(dispute.member.member)}, note);
}

void DiallerCheck::CheckLater(NodeId dialler) {
  context_.After(kRetryInterval, [this, dialler] { busy_.erase(dialler); });
}

void DiallerCheck::Refuse(const event::UnregisteredDialler& dialler, const MemberStatus& original) {
  if (std::exchange(refused_[dialler.node], dialler.address) != dialler.address) {
    context_.Log(
        net::LogLevel::kWarning, "refusing a node that seems to run on a copied disk",
        {{"from", NodeLabel(dialler.node) + " at " + dialler.address},
         {"why", NodeLabel(original.id) + " is running at " + original.member.peer_address},
         {"advice", "stop that node, or start it at its registered address"}});
  }
  CheckLater(dialler.node);
}

}  // namespace firn::cluster
