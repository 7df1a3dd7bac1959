// SPDX-License-Identifier: Apache-2.0
//
// Finds members that have moved, at the addresses of --join or --initial-cluster. It also finds
// those that this node does not list, which cannot reach it if it has moved itself. Once it has
// data and a leader, members find each other unaided, and later nodes do their own probing.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

// Probes of the other nodes in the settings, apart from peer URLs that the member list has too.
std::vector<Call> ProbesOfListedNodes(const MachineContext& context);

class MemberFinder {
 public:
  explicit MemberFinder(MachineContext& context) : context_(context) {}

  // Probes at least once, and until the node has data and knows a leader.
  void Search();

 private:
  void NoteReply(const Call& probe, const PeerReply& reply);
  void NoteMember(const Call& probe, const PeerReply& view);

  MachineContext& context_;
  int rounds_ = 0;
  std::map<NodeId, Call> unlisted_leaders_;  // For the next round.
  std::set<std::string> in_other_clusters_;
};

}  // namespace firn::cluster
