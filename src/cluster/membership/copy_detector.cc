// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/copy_detector.h"

#include <chrono>
#include <utility>
#include <vector>

#include "cluster/member/status_queries.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::seconds kCopyCheckInterval{1};

}  // namespace

void CopyDetector::Start() {
  commit_at_start_ = context_.seen.status.raft.hard.commit;
  Check();
}

void CopyDetector::CheckBeforeMove(const NextStep& next) {
  const MemberStatus* own = context_.own();
  const AdvertisedAddresses& advertised = context_.settings.advertised;
  const bool moves = own != nullptr && (own->member.peer_address != advertised.peer ||
                                        own->member.client_address != advertised.client);
  moves ? ProbeOwnAddress(next) : next();
}

// Until the log is replayed, the member list may have an address that this node has left, where its
// old directory may have been started by mistake. The copy of a cluster's only member is a cluster
// of its own, unless it has been told to join others.
void CopyDetector::ProbeOwnAddress(const NextStep& next) {
  const MemberStatus* own = context_.own();
  if (context_.has_ended() || own == nullptr || own->member.peer_address == own_address_ ||
      (context_.seen.status.members.size() == 1 && context_.JoinList().empty())) {
    return next();
  }
  if (context_.seen.status.applied < commit_at_start_) {
    return context_.After(kStatusInterval, [this, next] { ProbeOwnAddress(next); });
  }
  ProbeHolder(own->id, [this, next](const std::optional<Holder>& holder) {
    NoteHolder(holder);
    if (!context_.stored.fence) {
      next();
    }
  });
}

// A node that a leader has accepted may have acknowledged entries, so its original is now the stale
// one. The delay lets the members connect.
void CopyDetector::Check() {
  const NextStep ask = [this] { context_.After(kRetryInterval, [this] { AskMembers(); }); };
  context_.knows_leader() ? ask() : ProbeOwnAddress(ask);
}

// A copy has no leader, or it lacks the connections of the members that its original has.
void CopyDetector::AskMembers() {
  if (context_.has_ended()) {
    return;
  }
  std::vector<Call> calls;
  for (const MemberStatus& each : context_.seen.status.members) {
    if (each.id != context_.self().node && !each.member.is_unstarted() &&
        (!context_.seen.reach[each.id].has_incoming || !context_.is_caught_up())) {
      calls.push_back({Port::kPeer, PeerAddressesOf(each.member), each.id, {context_.self()}});
    }
  }
  const auto note = [this](std::size_t, const Result<PeerReply>& view) {
    if (view && view->cluster == context_.self().cluster) {
      NoteHolder(view->holder);
    }
    return !context_.has_ended();
  };
  context_.CallInTurn({std::move(calls), note,
                       [this] { context_.After(kCopyCheckInterval, [this] { Check(); }); }});
}

// The read makes a majority confirm the registered address.
void CopyDetector::FindHolder(NodeId member, const OnHolder& done) {
  if (!context_.is_caught_up() || !sought_.insert(member).second) {
    return done(std::nullopt);
  }
  const OnHolder finish = [this, member, done](const std::optional<Holder>& holder) {
    sought_.erase(member);
    done(holder);
  };
  context_.Await<CommandStatus>(action::ReadBarrier{}, [this, member, finish](CommandStatus read) {
    read == CommandStatus::kDone ? ProbeHolder(member, finish) : finish(std::nullopt);
  });
}

void CopyDetector::ProbeHolder(NodeId member, const OnHolder& done) {
  const MemberStatus* listed = FindMember(context_.seen.status, member);
  if (listed == nullptr) {
    return done(std::nullopt);
  }
  const auto note = [this, member, done,
                     address = listed->member.peer_address](const Result<PeerReply>& view) {
    const MemberStatus* now = FindMember(context_.seen.status, member);  // It may have just moved.
    const bool is_there = now != nullptr && now->member.peer_address == address && view &&
                          view->cluster == context_.self().cluster && view->node == member;
    done(is_there ? std::optional(Holder{view->process, address}) : std::nullopt);
  };
  context_.Await<Result<PeerReply>>(Call{Port::kPeer, PeerAddressesOf(listed->member)}, note);
}

void CopyDetector::NoteHolder(const std::optional<Holder>& holder) {
  if (!holder) {
    return;
  }
  if (holder->process == context_.settings.process) {
    own_address_ = holder->address;
    return;
  }
  context_.Fence("its data directory is a copy of " + NodeLabel(context_.self().node) +
                 " of cluster " + FormatId(context_.self().cluster) + ", which was running at " +
                 holder->address);
}

}  // namespace firn::cluster
