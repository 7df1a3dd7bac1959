// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the transport accepts a node of this cluster that dials from an address which the
// member list does not have for it. The node may have moved or joined, or it may come from cloned
// disks. Clones that were a majority have a history of their own, which would replace this node's.
// So the node is refused while an original answers at its registered address.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

class DiallerCheck {
 public:
  explicit DiallerCheck(MachineContext& context) : context_(context) {}

  // Leads to an action::Approve, or to nothing: the dialler keeps dialling.
  void Check(const event::UnregisteredDialler& dialler);

 private:
  // A member for which the dialler has another address than this node.
  struct Dispute {
    MemberStatus member;
    std::string claimed_address;
  };
  using OnView = std::function<void(const PeerReply*)>;

  // The view is null unless that node answers.
  void Probe(NodeId node, Call call, const OnView& next);
  std::vector<Dispute> DisputesWith(const PeerReply& view) const;
  void Settle(const event::UnregisteredDialler& dialler, std::vector<Dispute> disputes);
  void Refuse(const event::UnregisteredDialler& dialler, const MemberStatus& original);
  void CheckLater(NodeId dialler);

  MachineContext& context_;
  std::set<NodeId> busy_;                  // Being checked, or refused a moment ago.
  std::map<NodeId, std::string> refused_;  // The addresses that have been logged.
};

}  // namespace firn::cluster
