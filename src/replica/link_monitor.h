// SPDX-License-Identifier: Apache-2.0
//
// Finds links that pass heartbeats but not data, such as those with too small an MTU, and tells
// whether another voter is better connected than this one (docs/internals/protocol/peer.md,
// "Links").
//
// Once per election timeout, a round, each member sends every other a probe on the data connection
// and a report on the control connection. A link is stalled if the peer keeps reporting that
// neither the probe nor much else has arrived. Reports wait for no disk, and count the parts of a
// large message, so a slow disk or a narrow link stalls nothing. A peer that sends no reports is
// down or runs an earlier release, and is not judged.
//
// A lost probe blocks its connection, which may have been good enough for small writes. So a probe
// is only as large as the messages before it on the same connection, except while a leader seeks a
// successor. Even then, the leader's connections are spared as far as possible: see NeedsProof.
//
// Runs on the driver's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>

#include "raft/types.h"
#include "replica/types/peer_message.h"

namespace firn {

// Wraps the transport, to see the size of each message.
class LinkMonitor final : public PeerSender {
 public:
  LinkMonitor(NodeId self, PeerSender& transport) : self_(self), transport_(transport) {}

  void Send(const RaftMessage& message) override;
  void Send(const PeerMessage& message) override;
  void SetMembers(const std::map<NodeId, Member>& members) override;

  void ReceiveProbe(NodeId from, std::string_view bytes);
  void ReceiveReport(NodeId from, std::string_view bytes);
  // See kLinkProgressBytes.
  void NoteProgress(NodeId from);
  // Call when the data connection to the peer has ended, before repeating any message.
  void NoteReset(NodeId to);

  struct NodeState {
    const Membership& membership;
    NodeId leader;
    std::function<bool(NodeId)> is_active;  // Whether Raft hears from the peer.
    bool is_disk_stalled = false;
    bool is_intact = true;  // Neither damaged nor in doubt.
    bool is_stuck_leader = false;
  };
  void RunRound(const NodeState& node);

  // Whether data is stalled in either direction.
  bool IsBroken(NodeId peer) const;
  // Whether the peer reports that it leads and cannot complete writes.
  bool IsStuckLeader(NodeId peer) const;
  // Whether stalled links keep this node's data from reaching a quorum.
  bool is_cut_off() const { return is_cut_off_; }
  // Whether this node has no working quorum, and another voter has proved that it has one.
  bool ShouldGiveWay() const;

 private:
  // The bits of a report.
  static constexpr std::uint64_t kProgressed = 1;
  static constexpr std::uint64_t kStalled = 2;
  static constexpr std::uint64_t kDiskStalled = 4;
  static constexpr std::uint64_t kCanLead = 8;
  static constexpr std::uint64_t kSeeksSuccessor = 16;
  static constexpr std::uint64_t kStuckLeader = 32;
  static constexpr std::uint64_t kWantsProof = 64;

  struct Link {
    bool is_reporting() const { return reporting_rounds_left > 0; }
    bool Reports(std::uint64_t flag) const { return is_reporting() && (flags & flag) != 0; }
    bool IsStalled() const;
    bool IsBroken() const { return IsStalled() || Reports(kStalled); }
    bool IsUsable() const { return !IsBroken() && !Reports(kDiskStalled); }
    bool IsProved() const {
      return outbound_proof_rounds_left > 0 && inbound_proof_rounds_left > 0;
    }
    void Age();

    // The peer's reports.
    std::uint64_t flags = 0;
    bool has_reported = false;  // In this round.
    std::uint64_t reporting_rounds_left = 0;

    // Data to the peer.
    std::uint64_t largest_sent = 0;       // Since the last probe.
    std::uint64_t unconfirmed_bytes = 0;  // The size of the probe that has yet to arrive, or 0.
    std::uint64_t missed_rounds = 0;
    std::uint64_t outbound_proof_rounds_left = 0;  // A probe of full size is a proof.

    // Data from the peer, in this round.
    std::uint64_t largest_probe = 0;
    bool has_progressed = false;
    std::uint64_t inbound_proof_rounds_left = 0;
  };

  Link* FindLink(NodeId peer);
  const Link& LinkTo(NodeId peer) const;  // A silent link if the peer is unknown.
  bool AnyPeerReports(std::uint64_t flag) const;
  void NoteSent(NodeId to, SendClass send_class, std::uint64_t bytes);
  // Whether this node forms a quorum with the peers that are up and whose links pass `counts`.
  bool HasQuorum(const NodeState& node, const std::function<bool(const Link&)>& counts) const;
  // Returns the flags that describe this node.
  std::uint64_t JudgeQuorums(const NodeState& node);
  // Returns whether a leader that still has a working quorum seeks a successor in this round.
  bool AdvanceSearch(bool is_leader);
  // Whether the peer gets a probe of full size. `flags` describe this node.
  bool NeedsProof(const NodeState& node, NodeId peer, std::uint64_t flags) const;
  void SendProbe(NodeId to, Link& link, bool needs_proof);
  void SendReport(NodeId to, Link& link, std::uint64_t flags);

  const NodeId self_;
  PeerSender& transport_;
  std::map<NodeId, Link> links_;
  bool is_cut_off_ = false;
  std::uint64_t doubted_rounds_ = 0;    // Since this leader noticed a broken link.
  std::uint64_t outranked_rounds_ = 0;  // In a row. See ShouldGiveWay.
};

}  // namespace firn
