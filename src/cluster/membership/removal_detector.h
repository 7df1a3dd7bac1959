// SPDX-License-Identifier: Apache-2.0
//
// Notices that this node was removed. One that is down, cut off or behind misses that entry, so it
// asks the others whenever it hears nothing.
#pragma once

#include <chrono>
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
  void AskLeader(const Member& leader);
  void Leave();

  MachineContext& context_;
  std::chrono::nanoseconds quiet_since_{0};
  LogIndex applied_;
  bool is_asking_leader_ = false;
};

}  // namespace firn::cluster
