// SPDX-License-Identifier: Apache-2.0
//
// Whether a leader hands over, and to whom, as functions of its status (I-R19).
#pragma once

#include <vector>

#include "raft/types.h"

namespace firn {

struct LeaderStatus {
  // Another voter that responds, and is not in doubt.
  struct Candidate {
    NodeId id{};
    LogIndex match{};
    bool is_store_damaged = false;
    bool keeps_up = true;  // These two are from MemberLags.
    bool is_far_ahead = false;
  };

  bool is_removed = false;   // It has won an election, and then committed its own removal.
  bool lacks_space = false;  // DiskHealth::Verdict::should_hand_over.
  bool is_store_damaged = false;
  bool is_log_damaged = false;
  bool is_behind = false;
  bool has_tried_recently = false;  // Each attempt pauses writes.
  NodeId predecessor{};  // The last member that handed over to this one. It may lack space too.
  std::vector<Candidate> candidates{};
};

// The member that should take over now, or 0 if the leader is fit or no member is better off.
NodeId DecideHandOver(const LeaderStatus& status);
// The best member for a leader that is asked to hand over, or 0.
NodeId PickSuccessor(const LeaderStatus& status);

}  // namespace firn
