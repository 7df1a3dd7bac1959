// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/dialler_check.h"

#include <chrono>
#include <utility>

#include "cluster/member/status_queries.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::seconds kDiallerRecheckDelay{1};

std::string ListedAddress(const PeerReply& view, NodeId member) {
  return view.members.contains(member) ? view.members.at(member).peer_address : "";
}

// `holder` is the answer from the member's registered address. A dialler may answer there itself,
// under another name. Releases up to 0.4.0 do not tell which name they advertise.
bool ContradictsDialler(const PeerReply& holder, const MemberStatus& member,
                        const event::UnregisteredDialler& dialler) {
  if (member.id != dialler.node) {
    return ListedAddress(holder, member.id) == member.member.peer_address;
  }
  return !holder.peer_address.empty() && holder.peer_address != dialler.address &&
         ListedAddress(holder, member.id) != dialler.address;
}

}  // namespace

void DiallerCheck::Check(const event::UnregisteredDialler& dialler) {
  if (busy_.insert(dialler.node).second) {
    context_.Await<Result<PeerReply>>(Call{Port::kPeer, SplitAddresses(dialler.address)},
                                      [this, dialler](const Result<PeerReply>& view) {
                                        ProbeNext(dialler, DisputedMembers(dialler.node, view));
                                      });
  }
}

// A dialler that lists itself as this node does is about to register its move, and its list may be
// outdated. Any other claims to know later changes, so all the moves in its list must be true.
std::vector<MemberStatus> DiallerCheck::DisputedMembers(NodeId dialler,
                                                        const Result<PeerReply>& view) const {
  const auto differs = [&view](const MemberStatus& each) {
    return view->members.contains(each.id) &&
           ListedAddress(*view, each.id) != each.member.peer_address;
  };
  const MemberStatus* known = FindMember(context_.seen.status, dialler);
  const bool is_ahead = view && view->cluster == context_.self().cluster && view->node == dialler &&
                        (known == nullptr || differs(*known));
  std::vector<MemberStatus> disputed;
  for (const MemberStatus& each : context_.seen.status.members) {
    if (each.id == dialler || (is_ahead && each.id != context_.self().node && differs(each))) {
      disputed.push_back(each);
    }
  }
  return disputed;
}

void DiallerCheck::ProbeNext(const event::UnregisteredDialler& dialler,
                             std::vector<MemberStatus> disputed) {
  if (disputed.empty()) {
    busy_.erase(dialler.node);
    return context_.Emit(action::Approve{dialler.node, dialler.address});
  }
  const MemberStatus member = std::move(disputed.back());
  disputed.pop_back();
  const auto note = [this, dialler, member, disputed](const Result<PeerReply>& holder) {
    const bool is_original = holder && holder->cluster == context_.self().cluster &&
                             holder->node == member.id &&
                             ContradictsDialler(*holder, member, dialler);
    is_original ? Refuse(dialler, member) : ProbeNext(dialler, disputed);
  };
  context_.Await<Result<PeerReply>>(Call{Port::kPeer, PeerAddressesOf(member.member)}, note);
}

void DiallerCheck::Refuse(const event::UnregisteredDialler& dialler, const MemberStatus& original) {
  if (std::exchange(refused_[dialler.node], dialler.address) != dialler.address) {
    context_.Log(
        net::LogLevel::kWarning, "refusing a node that seems to run on a copied disk",
        {{"from", NodeLabel(dialler.node) + " at " + dialler.address},
         {"why", NodeLabel(original.id) + " is running at " + original.member.peer_address},
         {"advice", "stop that node, or start it at its registered address"}});
  }
  context_.After(kDiallerRecheckDelay, [this, node = dialler.node] { busy_.erase(node); });
}

}  // namespace firn::cluster
