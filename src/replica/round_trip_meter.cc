// SPDX-License-Identifier: Apache-2.0
#include "replica/round_trip_meter.h"

#include <algorithm>

#include "raft/membership.h"

namespace firn {
namespace {

// The leader itself confirms each round when it begins.
std::uint64_t RoundConfirmedBy(const Raft& raft, NodeId member) {
  const auto peer = std::ranges::find(raft.peers(), member, &PeerProgress::id);
  return peer != raft.peers().end() ? peer->read_round : 0;
}

}  // namespace

void RoundTripMeter::AddSample(std::chrono::nanoseconds sample) {
  const std::chrono::nanoseconds now = clock_.Now();
  if (!window_began_ || now - *window_began_ >= kWindow) {
    shortest_ = window_began_ ? shortest_in_window_ : sample;
    shortest_in_window_ = sample;
    window_began_ = now;
  }
  shortest_in_window_ = std::min(shortest_in_window_, sample);
  shortest_ = std::min(shortest_, sample);
}

void RoundTripMeter::NoteTick(const Raft& raft) {
  if (raft.is_leader() && (!timed_ || timed_->term != raft.term())) {
    timed_ = {
        .term = raft.term(), .round = RoundConfirmedBy(raft, raft.id()), .sent_at = clock_.Now()};
    NoteHeartbeatReply(raft);  // A sole voter needs no reply.
  }
}

void RoundTripMeter::NoteHeartbeatReply(const Raft& raft) {
  const auto confirmed = [&raft](NodeId member) { return RoundConfirmedBy(raft, member); };
  if (timed_ && raft.is_leader() && timed_->term == raft.term() &&
      QuorumValue(raft.membership(), confirmed) >= timed_->round) {
    AddSample(clock_.Now() - timed_->sent_at);
    timed_.reset();
  }
}

}  // namespace firn
