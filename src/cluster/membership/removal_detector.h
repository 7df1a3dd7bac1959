// SPDX-License-Identifier: Apache-2.0
//
// Notices that this node was removed. One that is down, cut off or behind misses that entry, so it
// asks the others whenever it hears nothing. It then asks the leader whether it may be switched off
// (docs/internals/membership.md, "Removal").
#pragma once

#include <chrono>
#include <set>
#include <vector>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

class RemovalDetector {
 public:
  explicit RemovalDetector(MachineContext& context) : context_(context) {}

  // Leads to Phase::kRemoved, or to kFailed if the node has not finished joining.
  void Start();

 private:
  void Check();
  std::vector<Call> Probes() const;
  // Returns whether to ask another member.
  bool NoteView(const PeerReply& view);
  void AskLeader(NodeId id, const Member& leader);
  void NoteRemoval();
  void Release();
  bool is_finished() const;

  MachineContext& context_;
  std::chrono::nanoseconds quiet_since_{0};
  LogIndex applied_;
  std::set<NodeId> asked_leaders_;  // Until they answer.
  bool is_removed_ = false;
};

}  // namespace firn::cluster
