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

void CopyDetector::Start() { AwaitReplay(context_.seen.status.raft.hard.commit); }

// Until then the member list may have an address that this node has left, where its old directory
// may have been started by mistake.
void CopyDetector::AwaitReplay(LogIndex commit) {
  if (context_.seen.status.applied >= commit) {
    Check();
  } else if (!context_.has_ended()) {
    context_.After(kStatusInterval, [this, commit] { AwaitReplay(commit); });
  }
}

// The copy of a cluster's only member dials nobody, and is a cluster of its own. One that
// advertises the original's address is found through the other members, most of which connect
// meanwhile.
void CopyDetector::Check() {
  const OnHolder note = [this](const std::optional<Holder>& holder) {
    NoteHolder(holder);
    context_.After(kRetryInterval, [this] { AskUnconnectedMembers(); });
  };
  const MemberStatus* own = context_.own();
  if (own == nullptr || context_.seen.status.members.size() == 1 ||
      own->member.peer_address == context_.settings.advertised.peer ||
      own->member.peer_address == own_address_) {
    return note(std::nullopt);
  }
  ProbeHolder(own->id, note);
}

// A member that is connected to the holder does not dial a copy.
void CopyDetector::AskUnconnectedMembers() {
  if (context_.has_ended()) {
    return;
  }
  std::vector<Call> calls;
  for (const MemberStatus& each : context_.seen.status.members) {
    if (each.id != context_.self().node && !each.member.is_unstarted() &&
        !context_.seen.reach[each.id].has_incoming) {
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
    const bool is_there = view && view->cluster == context_.self().cluster && view->node == member;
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
