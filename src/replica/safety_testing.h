// SPDX-License-Identifier: Apache-2.0
//
// What must hold after every turn of every node in a test cluster (cluster_testing.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "raft/safety_monitor.h"
#include "replica/replica_testing.h"

namespace firn {

class ClusterSafety {
 public:
  // Records the term that a message promises. The sender must never restart in an older one.
  void NoteSent(const TestReplica& node, const RaftMessage& message) {
    Promise& promise = PromiseOf(node);
    if (message.kind == RaftMessageKind::kVote || message.kind == RaftMessageKind::kVoteReply ||
        (message.kind == RaftMessageKind::kAppendReply && !message.is_rejection)) {
      promise.term = std::max(promise.term, message.term);
    }
    if (!message.is_rejection &&
        (message.kind == RaftMessageKind::kVoteReply ||
         (message.kind == RaftMessageKind::kAppendReply && message.index != LogIndex{}))) {
      promise.supported = std::max(promise.supported, message.term);
    }
  }

  // Both return what the node does wrong, or an empty text.
  std::string CheckStart(TestReplica& node) {
    Promise& promise = PromiseOf(node);
    const VoteRecord record = node.replica().parts().vote_file->record();
    if (record.loss.kind == PossibleLoss::Kind::kVote) {
      // Its own candidacy may have left no trace, and binds no other node.
      promise.term = promise.supported;
      return "";
    }
    return record.term < promise.term ? "has forgotten its term" : "";
  }
  std::string CheckTurn(TestReplica& node) {
    if (const std::string property = raft_.Check(node.inspect().raft()); !property.empty()) {
      return "violates " + property;
    }
    const ReplicaState& state = node.machine().state();
    if (checksums_.try_emplace(state.index, state.checksum).first->second != state.checksum) {
      return "has another history up to " + std::to_string(state.index.value);
    }
    return "";
  }

 private:
  struct Promise {
    Term term;
    Term supported;  // The last term in which it voted for another node, or took its entries.
  };

  Promise& PromiseOf(const TestReplica& node) { return promises_[{node.host(), node.disks()}]; }

  SafetyMonitor raft_;
  std::map<LogIndex, std::uint64_t> checksums_;
  std::map<std::pair<NodeId, std::uint64_t>, Promise> promises_;
};

}  // namespace firn
