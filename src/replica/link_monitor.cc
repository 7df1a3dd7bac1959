// SPDX-License-Identifier: Apache-2.0
#include "replica/link_monitor.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "base/coding.h"
#include "raft/membership.h"

namespace firn {
namespace {

constexpr std::uint64_t kFullProbeBytes = 10 << 10;  // More than a jumbo frame.

// Long enough for TCP to retransmit a packet several times.
constexpr std::uint64_t kStallRounds = 6;
// How long a report or a proof holds. A proof from before a fault ends before the stall is noticed.
constexpr std::uint64_t kEvidenceRounds = 4;
// Members learn of a recovery in different rounds, which must not cost an election.
constexpr std::uint64_t kGiveWayRounds = 3;
// Long enough to collect proofs, find the leader's other links stalled, and give way.
constexpr std::uint64_t kSearchRounds = 20;
// The search is repeated at this round of a lasting fault, and at each further power of two.
constexpr std::uint64_t kSecondSearchRound = 64;

bool IsSearchRound(std::uint64_t round) {
  return round - (round < kSecondSearchRound ? 0 : std::bit_floor(round)) < kSearchRounds;
}

}  // namespace

bool LinkMonitor::Link::IsStalled() const { return missed_rounds >= kStallRounds; }

void LinkMonitor::Link::Age() {
  for (std::uint64_t* rounds :
       {&reporting_rounds_left, &outbound_proof_rounds_left, &inbound_proof_rounds_left}) {
    *rounds -= std::min<std::uint64_t>(*rounds, 1);
  }
  if (!is_reporting()) {
    missed_rounds = 0;
  } else if (has_reported && unconfirmed_bytes > 0) {
    ++missed_rounds;
  }
}

LinkMonitor::Link* LinkMonitor::FindLink(NodeId peer) {
  const auto found = links_.find(peer);
  return found == links_.end() ? nullptr : &found->second;
}

const LinkMonitor::Link& LinkMonitor::LinkTo(NodeId peer) const {
  static constexpr Link kSilent;
  return links_.contains(peer) ? links_.at(peer) : kSilent;
}

bool LinkMonitor::AnyPeerReports(std::uint64_t flag) const {
  return std::ranges::any_of(links_,
                             [flag](const auto& link) { return link.second.Reports(flag); });
}

void LinkMonitor::Send(const RaftMessage& message) {
  NoteSent(message.to, ClassOf(message.kind), message.bytes.size());
  transport_.Send(message);
}

void LinkMonitor::Send(const PeerMessage& message) {
  NoteSent(message.to, ClassOf(message), message.bytes.size());
  transport_.Send(message);
}

void LinkMonitor::NoteSent(NodeId to, SendClass send_class, std::uint64_t bytes) {
  if (Link* link = send_class == SendClass::kControl ? nullptr : FindLink(to)) {
    link->largest_sent = std::max(link->largest_sent, bytes);
    if (link->IsStalled()) {  // A smaller probe that is ahead of this message shows no recovery.
      link->unconfirmed_bytes = std::max(link->unconfirmed_bytes, std::min(bytes, kFullProbeBytes));
    }
  }
}

void LinkMonitor::NoteReset(NodeId to) {
  if (Link* link = FindLink(to)) {
    link->largest_sent = 0;
    link->unconfirmed_bytes = std::min<std::uint64_t>(link->unconfirmed_bytes, 1);
  }
}

void LinkMonitor::SetMembers(const std::map<NodeId, Member>& members) {
  std::erase_if(links_, [&](const auto& link) { return !members.contains(link.first); });
  for (const auto& [id, member] : members) {
    if (id != self_ && !member.is_unstarted()) {
      links_.try_emplace(id);
    }
  }
  transport_.SetMembers(members);
}

void LinkMonitor::ReceiveProbe(NodeId from, std::string_view bytes) {
  if (Link* link = FindLink(from)) {
    link->largest_probe = std::max<std::uint64_t>(link->largest_probe, bytes.size());
    if (bytes.size() >= kFullProbeBytes) {
      link->inbound_proof_rounds_left = kEvidenceRounds;
    }
  }
}

void LinkMonitor::NoteProgress(NodeId from) {
  if (Link* link = FindLink(from)) {
    link->has_progressed = true;
  }
}

void LinkMonitor::ReceiveReport(NodeId from, std::string_view bytes) {
  Decoder in(bytes);
  const std::uint64_t probe_bytes = in.Varint();
  const std::uint64_t flags = in.Varint();
  Link* link = FindLink(from);
  if (link == nullptr || !in.ok()) {
    return;
  }
  link->flags = flags;
  link->has_reported = true;
  link->reporting_rounds_left = kEvidenceRounds;
  if (probe_bytes >= link->unconfirmed_bytes) {
    link->unconfirmed_bytes = 0;
  }
  if (link->unconfirmed_bytes == 0 || link->Reports(kProgressed)) {
    link->missed_rounds = 0;
  }
  if (probe_bytes >= kFullProbeBytes) {
    link->outbound_proof_rounds_left = kEvidenceRounds;
  }
}

void LinkMonitor::RunRound(const NodeState& node) {
  for (auto& [id, link] : links_) {
    link.Age();
  }
  std::uint64_t flags = JudgeQuorums(node);
  if (AdvanceSearch(node.leader == self_)) {
    flags |= kSeeksSuccessor;
  }
  // A successor needs proofs also from members that do not hear the leader.
  if ((flags & kSeeksSuccessor) != 0 || AnyPeerReports(kSeeksSuccessor)) {
    flags |= kWantsProof;
  }
  for (auto& [id, link] : links_) {
    SendReport(id, link, flags);
    if (std::exchange(link.has_reported, false)) {
      SendProbe(id, link, NeedsProof(node, id, flags));
    }
  }
}

// One broken link of a leader may be the first sign that all are.
bool LinkMonitor::AdvanceSearch(bool is_leader) {
  const auto is_searching = [this] {
    return doubted_rounds_ > 0 && IsSearchRound(doubted_rounds_);
  };
  const bool has_broken_link =
      std::ranges::any_of(links_, [](const auto& link) { return link.second.IsBroken(); });
  doubted_rounds_ = is_leader && (has_broken_link || is_searching()) ? doubted_rounds_ + 1 : 0;
  return is_searching();
}

// No write travels between followers. A follower risks its connection to the leader only if it
// could take over, or if a full probe has passed the other way. A leader that commits risks none:
// the entries that pile up behind a lost probe would be too large for the next connection too.
bool LinkMonitor::NeedsProof(const NodeState& node, NodeId peer, std::uint64_t flags) const {
  const Link& link = LinkTo(peer);
  if (node.leader == self_) {
    return node.is_stuck_leader && link.IsUsable() && !HasQuorum(node, &Link::IsUsable);
  }
  if (link.Reports(kSeeksSuccessor)) {
    return (flags & kCanLead) != 0 || link.inbound_proof_rounds_left > 0;
  }
  return peer != node.leader && ((flags & kWantsProof) != 0 || link.Reports(kWantsProof));
}

bool LinkMonitor::HasQuorum(const NodeState& node,
                            const std::function<bool(const Link&)>& counts) const {
  return 0 != QuorumValue(node.membership, [&](NodeId id) {
           const Link& link = LinkTo(id);
           return std::uint64_t{id == self_ ||
                                ((link.is_reporting() || node.is_active(id)) && counts(link))};
         });
}

std::uint64_t LinkMonitor::JudgeQuorums(const NodeState& node) {
  // Raft itself deals with a quorum that is silent.
  const bool hears_quorum = HasQuorum(node, [](const Link&) { return true; });
  is_cut_off_ = hears_quorum && !HasQuorum(node, std::not_fn(&Link::IsStalled));
  const bool is_blocked = hears_quorum && !HasQuorum(node, &Link::IsUsable);
  outranked_rounds_ = is_blocked && AnyPeerReports(kCanLead) ? outranked_rounds_ + 1 : 0;
  const bool can_lead =
      node.membership.HasVoter(self_) && node.is_intact && !node.is_disk_stalled &&
      HasQuorum(node, [](const Link& link) { return link.IsUsable() && link.IsProved(); });
  return (node.is_disk_stalled ? kDiskStalled : 0U) | (can_lead ? kCanLead : 0U) |
         (is_blocked && node.leader == self_ ? kSeeksSuccessor : 0U) |
         (node.is_stuck_leader ? kStuckLeader : 0U);
}

void LinkMonitor::SendProbe(NodeId to, Link& link, bool needs_proof) {
  if (link.Reports(kProgressed) && !needs_proof) {
    return;  // A busy link needs its bandwidth.
  }
  const std::uint64_t bytes = std::max(link.unconfirmed_bytes, std::exchange(link.largest_sent, 0));
  link.unconfirmed_bytes =
      needs_proof ? kFullProbeBytes : std::clamp<std::uint64_t>(bytes, 1, kFullProbeBytes);
  transport_.Send({PeerMessageKind::kLinkProbe, to, std::string(link.unconfirmed_bytes, '\0')});
}

void LinkMonitor::SendReport(NodeId to, Link& link, std::uint64_t flags) {
  std::string report;
  PutVarint(report, std::exchange(link.largest_probe, 0));
  PutVarint(report, flags | (std::exchange(link.has_progressed, false) ? kProgressed : 0U) |
                        (link.IsStalled() ? kStalled : 0U));
  transport_.Send({PeerMessageKind::kLinkReport, to, std::move(report)});
}

bool LinkMonitor::IsBroken(NodeId peer) const { return LinkTo(peer).IsBroken(); }

bool LinkMonitor::IsStuckLeader(NodeId peer) const { return LinkTo(peer).Reports(kStuckLeader); }

bool LinkMonitor::ShouldGiveWay() const { return outranked_rounds_ >= kGiveWayRounds; }

}  // namespace firn
