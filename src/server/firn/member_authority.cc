// SPDX-License-Identifier: Apache-2.0

#include "server/firn/member_authority.h"

#include <algorithm>
#include <string>

#include "replica/types/requests.h"

namespace firn::server {

namespace {

RpcError Denied(const std::string& why) {
  return {.code = rpc::RpcCode::kPermissionDenied,
          .cause = rpc::Cause::kPermissionDenied,
          .effect = rpc::Effect::kNotApplied,
          .text = "permission denied: " + why};
}

std::optional<RpcError> CheckAddition(const Member& newcomer, const cluster::NodeProof& proof,
                                      const std::vector<MemberStatus>& members) {
  const auto known = std::ranges::find(
      members, newcomer.directory, [](const MemberStatus& each) { return each.member.directory; });
  if (known != members.end()) {
    const bool is_unchanged = known->member.peer_address == newcomer.peer_address &&
                              known->member.client_address == newcomer.client_address;
    return is_unchanged || proof.IsSignedBy(known->id, known->member.peer_address)
               ? std::nullopt
               : std::optional(Denied(proof.name() + " cannot change the addresses of " +
                                      NodeLabel(known->id) + ": only that node or root can"));
  }
  const auto occupant =
      std::ranges::find(members, newcomer.peer_address,
                        [](const MemberStatus& each) { return each.member.peer_address; });
  if (occupant != members.end() && !proof.IsSignedBy(occupant->id, newcomer.peer_address)) {
    return Denied(proof.name() + " cannot replace " + NodeLabel(occupant->id) + " at " +
                  newcomer.peer_address +
                  ": this requires a certificate for that address, or root");
  }
  return proof.HasCertificateFor(newcomer.peer_address)
             ? std::nullopt
             : std::optional(Denied(proof.name() + " cannot add a node at " +
                                    newcomer.peer_address +
                                    ": this requires a certificate for that address, or root"));
}

}  // namespace

std::optional<RpcError> CheckAuthority(const MembershipRequest& request,
                                       const cluster::NodeProof& proof,
                                       const std::vector<MemberStatus>& members) {
  switch (request.kind) {
    case MembershipRequest::Kind::kAdd: return CheckAddition(request.member, proof, members);
    case MembershipRequest::Kind::kPromote: {
      if (request.replaces != NodeId{}) {
        break;
      }
      const auto member = std::ranges::find(members, request.node, &MemberStatus::id);
      const std::string address = member == members.end() ? "" : member->member.peer_address;
      return proof.IsSignedBy(request.node, address)
                 ? std::nullopt
                 : std::optional(Denied("only " + NodeLabel(request.node) +
                                        " itself or root can request its promotion"));
    }
    default: break;
  }
  return Denied("only root can remove members");
}

}  // namespace firn::server
