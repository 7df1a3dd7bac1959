// SPDX-License-Identifier: Apache-2.0
//
// What a node knows about one member during its own candidacy or leadership.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "raft/types.h"

namespace firn {

enum class ReplicationState : std::uint8_t {
  kProbe,      // Looking for the last common entry, one message at a time.
  kReplicate,  // Streaming entries, up to a window of unacknowledged messages and bytes.
  kSnapshot,   // Waiting until the member has installed a snapshot.
};

// In the order of their weight.
enum class Ballot : std::uint8_t {
  kRejected,
  kDamaged,  // The voter has lost entries or its vote, and cannot judge the candidate's log.
  kPending,
  kGrantedInDoubt,  // The candidate may lack the voter's last write, which is unreadable.
  kGranted,
};

// What a leader knows about a member that is in doubt.
struct PeerDoubt {
  std::uint64_t id = 0;  // Chosen by the member at its start. 0: it is not in doubt.
  // If it has lost its vote: the heartbeat round that all other voters must answer.
  std::uint64_t vote_round = 0;
};

struct PeerProgress {
  struct InFlight {
    LogIndex last;
    std::uint64_t bytes = 0;
  };

  NodeId id{};
  LogIndex match{};             // The member has our log up to here on its disk.
  LogIndex applied{};           // As last reported. 0 from earlier releases.
  LogIndex next{};              // The next entry to send.
  LogIndex pending_snapshot{};  // Its index, in kSnapshot.
  bool is_learner = false;
  bool recently_active = false;  // Since the last quorum check.

  ReplicationState state = ReplicationState::kProbe;
  bool awaits_reply = false;  // A probe is unanswered, or the window is full.
  std::vector<InFlight> in_flight{};
  LogIndex sent_commit{};
  bool can_await_commit = false;  // Its last acknowledgement said that no client reads from it.
  bool is_quick = false;  // It was in the first quorum to answer a round that all voters got.
  std::uint64_t asked_round = 0;  // The newest read round that the member was sent.
  std::uint64_t retry_tick = 0;   // Before it, a heartbeat reply triggers no append.
  std::uint64_t read_round = 0;   // The newest that the member has confirmed.
  std::uint64_t seen_round = 0;   // The newest that it has answered, with or without its vote.
  Ballot ballot = Ballot::kPending;
  PeerDoubt doubt{};

  bool is_paused() const { return awaits_reply || state == ReplicationState::kSnapshot; }

  // Forgets what is in flight and continues after `last`, or after `match` if that is further.
  void Restart(ReplicationState new_state, LogIndex last = {}) {
    state = new_state;
    next = std::max(last, match).Next();
    sent_commit = std::min(sent_commit, Previous(next));
    pending_snapshot = {};
    awaits_reply = false;
    in_flight.clear();
  }
};

}  // namespace firn
