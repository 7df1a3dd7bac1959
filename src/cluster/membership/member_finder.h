// SPDX-License-Identifier: Apache-2.0
//
// Finds members that have moved, at the addresses of --join or --initial-cluster. Once a leader is
// known, members find each other unaided, and nodes that start later do their own probing.
#pragma once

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

  // Probes at least once, and until a leader is known.
  void Search();

 private:
  void NoteReply(const Call& probe, const PeerReply& reply);

  MachineContext& context_;
  int rounds_ = 0;
  std::set<std::string> in_other_clusters_;
};

}  // namespace firn::cluster
