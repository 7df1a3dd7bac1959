// SPDX-License-Identifier: Apache-2.0
#include "raft/raft.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "limits/limit.h"

namespace firn {
namespace {

using enum RaftMessageKind;

// Marks the vote requests of a node that its leader has asked to take over.
constexpr std::string_view kTransferContext = "CampaignTransfer";

// Marks the heartbeat replies of a node that has lost its vote. No read round has this length.
constexpr std::string_view kVoteLostContext = "VoteIsLost";

// The hints of vote replies. Both are sent as rejections, which is all that earlier releases see.
constexpr LogIndex kGrantedInDoubtHint{1};
constexpr LogIndex kDamagedHint{2};

// The hints of an append and of an acknowledgement. Earlier releases neither send nor read them.
constexpr LogIndex kCommitNoticeHint{1};
constexpr LogIndex kCanAwaitCommitHint{1};

// Election timeouts after a read for which a follower asks for prompt commits.
constexpr std::uint64_t kPromptTimeout = 10;
// The reply to a linearizable read brings the commit index, so only frequent ones gain from it.
constexpr std::uint64_t kPromptTicksOfRound = 2;

// Election timeouts for which a write that a power loss has torn counts as possible damage. If the
// other voters return meanwhile, the election is safe even against a disk that has zeroed a sector.
constexpr std::uint64_t kTornWriteTimeout = 4;

// Beyond these limits requests are dropped, and their senders retry.
constexpr std::size_t kHeldMessagesMax = 1'024;
constexpr std::size_t kPendingReadsMax = 1'024;

constexpr std::size_t kBufferBytesKept = std::size_t{4} << 20;

bool IsReply(RaftMessageKind kind) {
  return kind == kAppendReply || kind == kHeartbeatReply || kind == kReadIndexReply ||
         kind == kVoteReply || kind == kPreVoteReply;
}

bool IsVoteRequest(RaftMessageKind kind) { return kind == kVote || kind == kPreVote; }

RaftMessage WithBallot(RaftMessage reply, Ballot ballot) {
  reply.is_rejection = ballot != Ballot::kGranted;
  if (ballot == Ballot::kGrantedInDoubt || ballot == Ballot::kDamaged) {
    reply.hint = ballot == Ballot::kDamaged ? kDamagedHint : kGrantedInDoubtHint;
  }
  return reply;
}

Ballot BallotOf(const RaftMessage& reply) {
  if (!reply.is_rejection) {
    return Ballot::kGranted;
  }
  if (reply.hint == kGrantedInDoubtHint) {
    return Ballot::kGrantedInDoubt;
  }
  return reply.hint == kDamagedHint ? Ballot::kDamaged : Ballot::kRejected;
}

// Whether the message is a vote, a vote request or an acknowledgement of entries.
bool IsPromise(const RaftMessage& message) {
  return message.kind == kVote ||
         (message.kind == kVoteReply && BallotOf(message) > Ballot::kPending) ||
         (message.kind == kAppendReply && !message.is_rejection && message.index != LogIndex{});
}

// Whether a node that restarts with `hard` keeps the term and the vote that a promise states.
bool KeepsPromise(const HardState& hard, const RaftMessage& promise) {
  const NodeId candidate = promise.kind == kVote ? promise.from : promise.to;
  return hard.term > promise.term ||
         (hard.term == promise.term && (promise.kind == kAppendReply || hard.vote == candidate));
}

// The read round of a heartbeat or its reply, or 0.
std::uint64_t RoundOf(const RaftMessage& message) {
  return message.context.size() == sizeof(std::uint64_t)
             ? LoadLittle<std::uint64_t>(message.context.data())
             : 0;
}

std::string_view ReadContextOf(const RaftMessage& message) {
  return EntryReader(message).Next()->data;
}

}  // namespace

std::string_view Name(RaftRole role) {
  constexpr std::array kNames = {"follower", "candidate", "leader", "pre-candidate"};
  return kNames[static_cast<std::size_t>(role)];
}

Result<std::unique_ptr<Raft>> Raft::Start(const RaftConfig& config, const RecoveredState& recovered,
                                          RaftStorage& storage, RaftHost& host) {
  const std::array indexes = {Previous(storage.FirstIndex()), recovered.applied,
                              recovered.hard.commit, storage.LastIndex()};
  if (!std::ranges::is_sorted(indexes)) {
    return Error{ErrorCode::kCorruption,
                 "applied index " + std::to_string(recovered.applied.value) + " and commit index " +
                     std::to_string(recovered.hard.commit.value) + " do not fit a log from " +
                     std::to_string(storage.FirstIndex().value) + " to " +
                     std::to_string(storage.LastIndex().value)};
  }
  return std::unique_ptr<Raft>(new Raft(config, recovered, storage, host));
}

Raft::Raft(const RaftConfig& config, const RecoveredState& recovered, RaftStorage& storage,
           RaftHost& host)
    : config_(config),
      host_(host),
      random_(config.seed),
      state_{.hard = recovered.hard, .leader = {}},
      written_term_(recovered.hard.term),
      log_(storage),
      applied_(recovered.applied),
      loss_(recovered.loss) {
  // The leader hears of it like any loss, so it refills the log even if the write had finished.
  if (const std::optional<InterruptedWrite>& write = recovered.interrupted) {
    FIRN_INVARIANT("I-R32", !loss_, loss_.bound.index);
    loss_ = {PossibleLoss::Kind::kTail, write->bound};
    doubt_expiry_ = write->cause == InterruptedWrite::Cause::kCrash
                        ? 0
                        : kTornWriteTimeout * config_.election_ticks;
  }
  if (loss_) {
    doubt_id_ = 1 + random_.Below(INT64_MAX);
  }
  EndDoubtWhenRefilled();
  SetMembership(recovered.membership);
  ChangeRole(RaftRole::kFollower, term());
  // The commit index on disk lags, but a change in the log proves the one before it committed.
  // Without this, the node could campaign with a membership that is two changes old (I-R3).
  const LogIndex last_change = LastChangeUpTo(log_.LastIndex());
  if (last_change > applied_) {
    CommitUpTo(LastChangeUpTo(Previous(last_change)));
  }
}

void Raft::Step(const RaftMessage& message) {
  if (message.kind == kReadIndex) {  // It has no term.
    return OnReadRequest(message.from, message.log_term, ReadContextOf(message));
  }
  PeerProgress* const peer = FindPeer(message.from);
  const bool is_reply = IsReply(message.kind);
  if (is_reply && peer == nullptr) {
    return;
  }
  if (message.kind == kVoteReply || message.kind == kPreVoteReply) {
    LearnCommit({message.log_term, message.commit});
  }
  if (!AcceptTerm(message)) {
    return;
  }
  if (is_reply) {
    OnReply(*peer, message);
  } else if (IsVoteRequest(message.kind)) {
    OnVoteRequest(message);
  } else if (message.kind == kTimeoutNow) {
    if (state_.role == RaftRole::kFollower && MayCampaign()) {
      RequestVotes(kTransferContext);
    }
  } else if (!is_leader()) {
    OnLeaderMessage(message);
  }
}

// Adopts a newer term, and tells a stale leader of ours (§3.3). Returns whether to go on.
bool Raft::AcceptTerm(const RaftMessage& message) {
  if (message.term < term()) {
    // With either option, our vote requests would not make that leader step down.
    if ((message.kind == kAppend || message.kind == kHeartbeat) &&
        (config_.pre_vote || config_.check_quorum)) {
      Acknowledge(message.from, {});
    }
    return message.kind == kPreVote;  // The rejection carries our term.
  }
  if (message.term > term()) {
    const bool has_live_leader =
        config_.check_quorum && state_.leader != NodeId{} && elapsed_ < config_.election_ticks;
    if (IsVoteRequest(message.kind) && has_live_leader && message.context != kTransferContext) {
      return false;
    }
    const bool is_hypothetical = message.kind == kPreVote || (message.kind == kPreVoteReply &&
                                                              BallotOf(message) > Ballot::kPending);
    if (!is_hypothetical) {
      ChangeRole(RaftRole::kFollower, message.term);
    }
  }
  return true;
}

void Raft::OnLeaderMessage(const RaftMessage& message) {
  if (state_.role != RaftRole::kFollower) {
    StepDown();
  }
  state_.leader = message.from;
  ResetElectionTimer();
  if (message.kind == kHeartbeat) {
    loss_ ? OnHeartbeatInDoubt(message) : OnHeartbeat(message);
  } else if (loss_.kind != PossibleLoss::Kind::kVote) {  // It may have promised a later term.
    message.kind == kAppend ? OnAppend(message) : OnSnapshot(message);
  }
}

void Raft::OnReply(PeerProgress& peer, const RaftMessage& reply) {
  const auto is = [&](RaftRole role, RaftMessageKind kind) {
    return state_.role == role && reply.kind == kind;
  };
  if (is(RaftRole::kLeader, kAppendReply)) {
    peer.recently_active = true;
    const bool could_await_commit = std::exchange(
        peer.can_await_commit, !reply.is_rejection && reply.hint == kCanAwaitCommitHint);
    reply.is_rejection ? OnAppendRejected(peer, reply) : OnAppendAccepted(peer, reply.index);
    if (could_await_commit && LacksCommit(peer)) {
      AnnounceCommit(peer);
    }
  } else if (is(RaftRole::kLeader, kHeartbeatReply)) {
    peer.recently_active = reply.context != kVoteLostContext;
    if (reply.is_rejection) {
      OnDoubtReported(peer, reply);
    } else {
      peer.doubt = {};
      peer.applied = reply.index;
    }
    OnHeartbeatReply(peer, reply);
  } else if (is(RaftRole::kFollower, kReadIndexReply)) {
    OnReadReply(reply);
  } else if (is(RaftRole::kCandidate, kVoteReply) || is(RaftRole::kPreCandidate, kPreVoteReply)) {
    CountVote(peer, BallotOf(reply));
  }
}

RaftMessage Raft::MessageTo(NodeId to, RaftMessageKind kind) const {
  return {.kind = kind, .to = to, .from = id(), .term = term()};
}

void Raft::Send(const RaftMessage& message) {
  FIRN_INVARIANT("I-R14", !IsPromise(message), message.to, message.term);
  host_.Send(MessageWriter(message, buffer_).Finish());
}

// For a message whose write has finished.
void Raft::Deliver(const RaftMessage& message) {
  const bool counts_own_entry =
      message.to == id() && message.kind == kAppendReply && message.term == term() && is_leader();
  FIRN_INVARIANT("I-R1", !counts_own_entry || message.index <= log_.DurableIndex(), message.index,
                 log_.DurableIndex());
  message.to == id() ? Step(message) : host_.Send(MessageWriter(message, buffer_).Finish());
}

// For a message that promises something about the term, the vote or the log (I-R14).
void Raft::SendAfterWrite(const RaftMessage& message) {
  FIRN_INVARIANT("I-R33", loss_.kind != PossibleLoss::Kind::kVote || !IsPromise(message),
                 message.to);
  std::vector<RaftMessage>& held = log_.open_write().messages;
  if (message.to == id() || held.size() < kHeldMessagesMax) {
    held.push_back(message);
  } else {
    NoteLimitReached(Limit::kRaftReplies);
  }
}

// A new vote always comes with a message. The commit index alone is not worth a write.
bool Raft::HasWrite() const {
  const LogWrite& write = log_.open_write();
  return write.snapshot || !write.entries.empty() || !write.messages.empty() ||
         term() != written_term_ || LossToStore().kind != written_loss_;
}

LogWrite& Raft::BeginWrite() {
  FIRN_INVARIANT("I-R38", commit() <= log_.LastIndex(), commit(), log_.LastIndex());
  LogWrite& write = log_.BeginWrite();
  write.hard = state_.hard;
  write.loss = LossToStore();
  written_term_ = term();
  written_loss_ = write.loss.kind;
  return write;
}

void Raft::FinishWrite() {
  const LogWrite& write = log_.FinishWrite();
  if (write.snapshot) {
    applied_ = write.snapshot->index;
  }
  EndDoubtWhenRefilled();
  for (const RaftMessage& message : write.messages) {
    FIRN_INVARIANT("I-R2", !IsPromise(message) || KeepsPromise(write.hard, message), message.term,
                   write.hard.term, write.hard.vote);
    Deliver(message);
  }
}

LogIndex Raft::AppliableIndex() const {
  return std::max(applied_, std::min(commit(), log_.DurableIndex()));
}

void Raft::OnApplied(const EntryView& entry) {
  FIRN_INVARIANT("I-R38", entry.index <= commit(), entry.index, commit());
  applied_ = entry.index;
  unapplied_bytes_ -= std::min<std::uint64_t>(unapplied_bytes_, entry.data.size());
  LeaveJointWhenDue();
}

void Raft::ReportDisk(bool is_stalled) {
  is_disk_stalled_ = is_stalled && !membership_.IsSoleVoter(id());
  if (is_disk_stalled_ && is_leader()) {
    StepDown();
  }
}

void Raft::ChangeRole(RaftRole role, Term new_term) {
  FIRN_INVARIANT("I-R37", new_term >= term(), new_term, term());
  if (new_term != term()) {
    state_.hard.term = new_term;
    state_.hard.vote = {};
  }
  state_.role = role;
  state_.leader = {};
  election_timeout_ = config_.election_ticks + random_.Below(config_.election_ticks);
  ResetElectionTimer();
  for (PeerProgress& peer : peers_) {
    peer = {.id = peer.id, .next = log_.LastIndex().Next(), .is_learner = peer.is_learner};
  }
  transferee_ = {};
  unapplied_bytes_ = 0;
  read_round_ = race_round_ = overdue_round_ = 0;
  has_deferred_ = false;
  reads_.clear();
  read_contexts_.clear();
}

// The empty entry commits what earlier leaders left behind (§3.6.2).
void Raft::BecomeLeader() {
  FIRN_INVARIANT("I-R6", log_.PendingSnapshot() == nullptr);
  FIRN_INVARIANT("I-R3", LastChangeUpTo(commit()) <= applied_, commit(), applied_);
  FIRN_INVARIANT("I-R32",
                 loss_.kind == PossibleLoss::Kind::kTail || loss_.IsRepairedAt(log_.last()),
                 log_.LastIndex(), loss_.bound.index);
  ChangeRole(RaftRole::kLeader, term());
  state_.leader = id();
  last_change_ = log_.LastIndex();
  term_start_ = log_.LastIndex().Next();
  PeerProgress& self = *FindPeer(id());
  self.match = log_.DurableIndex();
  self.recently_active = true;
  self.Restart(ReplicationState::kReplicate);
  AppendAsLeader(EntryKind::kData, {});
}

void Raft::ResetElectionTimer() {
  elapsed_ = 0;
  election_due_ = election_timeout_;
}

void Raft::Tick() {
  ++ticks_;
  ++elapsed_;
  if (buffer_.capacity() > kBufferBytesKept) {
    std::string().swap(buffer_);
  }
  if (is_leader()) {
    TickLeader();
  } else if (elapsed_ >= election_due_ + (campaigns_last_ ? 2 * config_.election_ticks : 0)) {
    Campaign();
  }
}

void Raft::TickLeader() {
  if (elapsed_ >= config_.election_ticks) {
    elapsed_ = 0;
    if (config_.check_quorum) {
      if (Quorum([](const PeerProgress& peer) { return std::uint64_t{peer.recently_active}; }) ==
          0) {
        return StepDown();
      }
      for (PeerProgress& peer : peers_) {
        peer.recently_active = peer.id == id();
      }
    }
    if (std::exchange(transferee_, {}) != NodeId{}) {  // The transfer has timed out.
      LeaveJointWhenDue();
    }
  }
  SendHeartbeats();
}

void Raft::SendHeartbeats() {
  if (config_.defers_messages) {
    ++read_round_;
    race_round_ = race_round_ == 0 ? read_round_ : race_round_;
  }
  BroadcastHeartbeat();
}

// A candidate counts votes by its applied membership, which must be the last committed one.
bool Raft::MayCampaign() const {
  return membership_.HasVoter(id()) && !is_disk_stalled_ && log_.PendingSnapshot() == nullptr &&
         Judge(log_.last()) > Ballot::kPending && LastChangeUpTo(commit()) == applied_;
}

// §3.4
void Raft::Campaign() {
  if (!is_leader() && MayCampaign()) {
    config_.pre_vote ? RequestPreVotes() : RequestVotes({});
  }
}

RaftMessage Raft::VoteRequest(NodeId to, RaftMessageKind kind) const {
  RaftMessage request = MessageTo(to, kind);
  request.log_term = log_.last().term;
  request.index = log_.last().index;
  return request;
}

// Pre-votes promise nothing, so neither side waits for its disk.
void Raft::RequestPreVotes() {
  ChangeRole(RaftRole::kPreCandidate, term());
  for (const PeerProgress& peer : peers_) {
    if (!peer.is_learner && peer.id != id()) {
      RaftMessage request = VoteRequest(peer.id, kPreVote);
      request.term = term().Next();
      Send(request);
    }
  }
  CountVote(*FindPeer(id()), Judge(log_.last()));
}

// The requests wait for the disk too. Otherwise a candidate could crash, campaign in the same term
// with a shorter log, and win with the votes for its longer one.
void Raft::RequestVotes(std::string_view context) {
  ChangeRole(RaftRole::kCandidate, term().Next());
  state_.hard.vote = id();
  for (const PeerProgress& peer : peers_) {
    if (!peer.is_learner && peer.id != id()) {
      RaftMessage request = VoteRequest(peer.id, kVote);
      request.context = context;
      SendAfterWrite(request);
    }
  }
  SendAfterWrite(WithBallot(MessageTo(id(), kVoteReply), Judge(log_.last())));
}

// §3.6.1. A node in doubt vouches only for a log that has all that it may have acknowledged.
Ballot Raft::Judge(LogPosition candidate) const {
  if (candidate < log_.last()) {
    return Ballot::kRejected;
  }
  if (loss_.IsRepairedAt(candidate)) {
    return Ballot::kGranted;
  }
  if (loss_.kind != PossibleLoss::Kind::kTail) {
    return Ballot::kDamaged;
  }
  return is_in_doubt() ? Ballot::kGrantedInDoubt : Ballot::kGranted;
}

// Learners answer too: they may not know of their promotion yet.
void Raft::OnVoteRequest(const RaftMessage& request) {
  const NodeId vote = state_.hard.vote;
  const bool is_free_now = vote == NodeId{} ? state_.leader == NodeId{} : vote == request.from;
  const bool is_free = request.term == term() ? is_free_now : request.term > term();
  const Ballot ballot = is_free ? Judge({request.log_term, request.index}) : Ballot::kRejected;
  const bool is_granted = ballot > Ballot::kPending;
  RaftMessage reply = WithBallot(
      MessageTo(request.from, request.kind == kVote ? kVoteReply : kPreVoteReply), ballot);
  if (!is_granted && config_.rejections_carry_commit) {
    reply.commit = commit();
    reply.log_term = log_.TermAt(commit());
  }
  if (request.kind == kPreVote) {
    // A candidate ignores a reply from an earlier term, but it may need this one.
    reply.term = is_granted                   ? request.term
                 : ballot == Ballot::kDamaged ? std::max(term(), Term{request.term.value - 1})
                                              : term();
    return Send(reply);
  }
  if (is_granted) {
    FIRN_INVARIANT("I-R37", state_.hard.vote == NodeId{} || state_.hard.vote == request.from,
                   state_.hard.vote, request.from);
    state_.hard.vote = request.from;
    ResetElectionTimer();
  }
  SendAfterWrite(reply);
}

void Raft::CountVote(PeerProgress& peer, Ballot ballot) {
  if (peer.ballot == Ballot::kPending) {
    peer.ballot = ballot;
  }
  const auto result = static_cast<Ballot>(
      Quorum([](const PeerProgress& voter) { return static_cast<std::uint64_t>(voter.ballot); }));
  if (result < Ballot::kPending) {
    StepDown();
  } else if (result == Ballot::kGranted ||
             (result == Ballot::kGrantedInDoubt && OutweighsDoubt(membership_.voters) &&
              OutweighsDoubt(membership_.outgoing_voters))) {
    state_.role == RaftRole::kPreCandidate ? RequestVotes({}) : BecomeLeader();
  }
}

// A power loss can tear the last write on every voter, but damage strikes only a minority. The
// candidate wins if the voters that may have had an entry that it lacks are too few to commit one.
bool Raft::OutweighsDoubt(const std::vector<NodeId>& voters) {
  const auto count = [&](Ballot ballot) {
    return std::ranges::count(voters, ballot,
                              [&](NodeId voter) { return FindPeer(voter)->ballot; });
  };
  const std::ptrdiff_t minority = (std::ssize(voters) - 1) / 2;
  const std::ptrdiff_t damaged = count(Ballot::kDamaged);
  const std::ptrdiff_t may_be_damaged =
      std::clamp(minority, damaged, damaged + count(Ballot::kGrantedInDoubt));
  return count(Ballot::kRejected) + count(Ballot::kPending) + may_be_damaged <=
         std::ssize(voters) / 2;
}

// A removed voter with the longest log refuses its vote and cannot campaign. Its commit index lets
// the candidate apply the removal, after which it no longer needs that vote (I-R35).
void Raft::LearnCommit(LogPosition committed) {
  if (!is_leader() && committed.index > commit() && log_.Contains(committed)) {
    CommitUpTo(committed.index);
    if (state_.role != RaftRole::kFollower && !MayCampaign()) {
      StepDown();
    }
  }
}

void Raft::ForgetLeader() {
  if (!is_leader()) {
    state_.leader = {};
  }
}

// §3.10. The leader refuses proposals until the target has taken over, or for one election timeout.
void Raft::TransferLeadership(NodeId to) {
  if (!is_leader() || !membership_.HasVoter(to) || to == id() || to == transferee_) {
    return;
  }
  transferee_ = to;
  elapsed_ = 0;
  AnnounceDeferredCommits();
  if (PeerProgress& peer = *FindPeer(to); peer.match == log_.LastIndex()) {
    Send(MessageTo(to, kTimeoutNow));
  } else {
    SendAppend(peer);
  }
}

// §3.5
void Raft::OnAppend(const RaftMessage& message) {
  const auto acknowledge = [&](LogIndex index) {
    if (message.hint != kCommitNoticeHint) {
      Acknowledge(message.from, index);
    }
  };
  if (message.index < commit()) {
    return acknowledge(commit());
  }
  const LogPosition previous{message.log_term, message.index};
  if (!log_.Contains(previous)) {
    RaftMessage reply = MessageTo(message.from, kAppendReply);
    reply.is_rejection = true;
    reply.index = message.index;
    reply.hint = log_.LastPossibleMatch(previous);
    reply.log_term = log_.TermAt(reply.hint);
    return Send(reply);
  }
  LogIndex last = message.index;
  for (EntryReader entries(message); const std::optional<EntryView> entry = entries.Next();) {
    if (!log_.Contains({entry->term, entry->index})) {
      FIRN_INVARIANT("I-R38", entry->index > commit(), entry->index, commit());
      log_.Append({entry->term, entry->index, entry->kind, std::string(entry->data)});
    }
    last = entry->index;
  }
  // Entries beyond this message may still be another leader's.
  CommitUpTo(std::min(message.commit, last));
  acknowledge(last);
}

void Raft::OnHeartbeat(const RaftMessage& message) {
  if (message.commit > log_.LastIndex()) {
    has_log_regressed_ = true;
    return;
  }
  CommitUpTo(message.commit);
  RaftMessage reply = MessageTo(message.from, kHeartbeatReply);
  reply.context = message.context;
  if (config_.heartbeats_carry_progress) {
    reply.index = applied_;
    if (message.hint == LogIndex{}) {  // Not the echo of a doubt that has ended since.
      announced_commit_ = std::max(announced_commit_, message.index);
    }
  }
  Send(reply);
}

void Raft::OnSnapshot(const RaftMessage& message) {
  Restore(SnapshotOf(message));
  Acknowledge(message.from, commit());
}

void Raft::Acknowledge(NodeId leader, LogIndex index) {
  RaftMessage reply = MessageTo(leader, kAppendReply);
  reply.index = index;
  can_await_commit_ = config_.defers_messages && leader != id() && ticks_ >= prompt_until_;
  if (can_await_commit_) {
    reply.hint = kCanAwaitCommitHint;
  }
  SendAfterWrite(reply);
}

// If the last acknowledgement has allowed the leader to wait, another one takes that back.
void Raft::RequestPromptCommits() {
  prompt_until_ = ticks_ + kPromptTimeout * config_.election_ticks;
  if (can_await_commit_ && !is_leader() && state_.leader != NodeId{} && !loss_) {
    Acknowledge(state_.leader, commit());
  }
}

void Raft::CommitUpTo(LogIndex index) { state_.hard.commit = std::max(commit(), index); }

ProposalStatus Raft::CheckLeadership() const {
  if (!is_leader()) {
    return ProposalStatus::kNotLeader;
  }
  return transferee_ != NodeId{} || !membership_.HasMember(id()) ? ProposalStatus::kHandingOver
                                                                 : ProposalStatus::kAppended;
}

ProposalStatus Raft::Propose(std::string data) {
  if (const ProposalStatus status = CheckLeadership(); status != ProposalStatus::kAppended) {
    return status;
  }
  if (std::min<std::uint64_t>(unapplied_bytes_, data.size()) > 0 &&
      unapplied_bytes_ + data.size() > config_.unapplied_bytes_max) {
    return ProposalStatus::kThrottled;
  }
  AppendAsLeader(EntryKind::kData, std::move(data));
  return ProposalStatus::kAppended;
}

// The leader writes in parallel with its followers, and acknowledges like one of them (§10.2.1).
void Raft::AppendAsLeader(EntryKind kind, std::string data) {
  FIRN_INVARIANT("I-R3", kind == EntryKind::kData || LastChangeUpTo(log_.LastIndex()) <= applied_,
                 log_.LastIndex(), applied_);
  unapplied_bytes_ += data.size();
  log_.Append({term(), log_.LastIndex().Next(), kind, std::move(data)});
  Acknowledge(id(), log_.LastIndex());
  BroadcastAppend();
}

void Raft::BroadcastAppend() {
  for (PeerProgress& peer : peers_) {
    SendAppend(peer);
  }
}

void Raft::BroadcastHeartbeat() {
  for (PeerProgress& peer : peers_) {
    SendHeartbeat(peer);
  }
}

// A heartbeat checks no log position, so it may only commit what the peer has acknowledged.
void Raft::SendHeartbeat(PeerProgress& peer) {
  peer.asked_round = read_round_;
  if (peer.id == id()) {
    peer.read_round = read_round_;
    return;
  }
  std::array<char, sizeof read_round_> round{};
  StoreLittle(round.data(), read_round_);
  const bool has_rounds =
      race_round_ != 0 || !reads_.empty() ||
      std::ranges::any_of(peers_, [](const auto& each) { return each.doubt.vote_round != 0; });
  RaftMessage heartbeat = MessageTo(peer.id, kHeartbeat);
  heartbeat.commit = peer.sent_commit = std::min(commit(), peer.match);
  if (has_rounds && read_round_ > 0) {
    heartbeat.context = {round.data(), round.size()};
  }
  if (peer.doubt.id != 0 && IsTermConfirmedFor(peer)) {
    heartbeat.hint = {peer.doubt.id};
    heartbeat.log_term = log_.last().term;
    heartbeat.index = log_.last().index;
  } else if (config_.heartbeats_carry_progress) {
    heartbeat.index = commit();
  }
  Send(heartbeat);
}

bool Raft::IsWindowFull(const PeerProgress& peer) const {
  std::uint64_t bytes = 0;
  for (const PeerProgress::InFlight& message : peer.in_flight) {
    bytes += message.bytes;
  }
  return peer.in_flight.size() >= config_.in_flight_messages_max ||
         bytes >= config_.in_flight_bytes_max;
}

bool Raft::HasEntriesFor(const PeerProgress& peer) const {
  return peer.next <= log_.LastIndex() && !IsWindowFull(peer);
}

// Returns whether it sent an append. One without entries carries the commit index, and its
// rejection shows that earlier ones were lost.
bool Raft::SendAppend(PeerProgress& peer, AppendKind kind) {
  if (peer.id == id() || peer.is_paused()) {
    return false;
  }
  if (peer.next < log_.FirstIndex()) {
    SendSnapshot(peer);
    return false;
  }
  const bool has_entries = kind == AppendKind::kEntries && HasEntriesFor(peer);
  if (has_entries && !log_.Prepare(peer.next)) {
    return false;
  }
  RaftMessage message = MessageTo(peer.id, kAppend);
  message.index = Previous(peer.next);
  message.log_term = log_.TermAt(message.index);
  message.commit = commit();
  message.hint = kind == AppendKind::kCommitNotice ? kCommitNoticeHint : LogIndex{};
  MessageWriter writer(message, buffer_);
  PeerProgress::InFlight sent{.last = message.index};
  while (has_entries && sent.last < log_.LastIndex() && log_.Prepare(sent.last.Next())) {
    const std::optional<EntryView> entry = log_.ViewAt(sent.last.Next());
    if (!entry) {
      SendSnapshot(peer);
      return false;
    }
    if (entry->index > peer.next && sent.bytes + entry->data.size() >= config_.message_bytes_max) {
      break;
    }
    writer.Add(*entry);
    sent = {entry->index, sent.bytes + entry->data.size()};
  }
  host_.Send(writer.Finish());

  peer.sent_commit = commit();
  if (peer.state == ReplicationState::kProbe) {
    peer.awaits_reply = HasEntriesFor(peer);
    peer.retry_tick = ticks_ + config_.probe_retry_ticks;
    return true;
  }
  if (has_entries) {
    peer.in_flight.push_back(sent);
    peer.next = sent.last.Next();
    FIRN_INVARIANT("I-R25", peer.in_flight.size() <= config_.in_flight_messages_max, peer.id);
  }
  peer.awaits_reply = IsWindowFull(peer);
  peer.retry_tick = ticks_ + std::min<std::uint64_t>(config_.probe_retry_ticks, 1);
  return true;
}

// Making a snapshot is expensive, so a peer that may be down gets none.
void Raft::SendSnapshot(PeerProgress& peer) {
  if (!peer.recently_active) {
    return;
  }
  if (const std::optional<StateSnapshot> snapshot = host_.Snapshot()) {
    peer.Restart(ReplicationState::kSnapshot, snapshot->index);
    peer.pending_snapshot = peer.sent_commit = snapshot->index;
    host_.Send(MessageWriter(MessageTo(peer.id, kSnapshot), buffer_).Finish(&*snapshot));
  }
}

void Raft::OnAppendRejected(PeerProgress& peer, const RaftMessage& reply) {
  if (peer.state == ReplicationState::kReplicate && reply.index > peer.match) {
    peer.Restart(ReplicationState::kProbe);
    SendAppend(peer);
  } else if (peer.state == ReplicationState::kProbe && reply.index.Next() == peer.next) {
    // Both sides skip whole terms. Earlier releases send a hint without its term.
    const Term limit = reply.log_term == Term{} ? term() : reply.log_term;
    peer.Restart(ReplicationState::kProbe,
                 log_.LastPossibleMatch({limit, std::min(reply.hint, Previous(reply.index))}));
    SendAppend(peer);
  }
}

void Raft::OnAppendAccepted(PeerProgress& peer, LogIndex index) {
  const bool is_news =
      peer.state == ReplicationState::kProbe ? index >= peer.match : index > peer.match;
  if (!is_news || index > log_.LastIndex()) {
    return;
  }
  peer.match = index;
  peer.next = std::max(peer.next, index.Next());
  peer.awaits_reply = false;
  if (peer.state == ReplicationState::kReplicate) {
    std::erase_if(peer.in_flight, [index](const auto& sent) { return sent.last <= index; });
  } else if (peer.state == ReplicationState::kProbe || index.Next() >= log_.FirstIndex()) {
    peer.Restart(ReplicationState::kReplicate);
  }
  if (!AdvanceCommit() && LacksCommit(peer)) {
    AnnounceCommit(peer);
  }
  while (HasEntriesFor(peer) && SendAppend(peer)) {
  }
  if (peer.id == transferee_ && index == log_.LastIndex()) {
    Send(MessageTo(peer.id, kTimeoutNow));
  }
}

void Raft::OnHeartbeatReply(PeerProgress& peer, const RaftMessage& reply) {
  if (ticks_ >= peer.retry_tick) {
    // Heartbeats overtake appends, so the entries of the last probe may still be on their way.
    const bool repeats_probe = std::exchange(peer.awaits_reply, false) &&
                               peer.state == ReplicationState::kProbe &&
                               config_.probe_retry_ticks > 0;
    if (peer.match < log_.LastIndex() || peer.state == ReplicationState::kProbe) {
      SendAppend(peer, repeats_probe ? AppendKind::kEmpty : AppendKind::kEntries);
    }
  }
  if (const std::uint64_t answered = RoundOf(reply); answered != 0) {
    peer.read_round = std::clamp(answered, peer.read_round, read_round_);
    peer.seen_round = std::max(peer.seen_round, peer.read_round);
    ChooseQuickVoters();
    ReleaseReads();
  }
}

// Only entries of the leader's own term are committed by counting replicas (§3.6.2).
bool Raft::AdvanceCommit() {
  const LogIndex index{Quorum([](const PeerProgress& peer) { return peer.match.value; })};
  if (index <= commit() || index < term_start_) {
    return false;
  }
  FIRN_INVARIANT("I-R39", log_.TermAt(index) == term(), index, term());
  CommitUpTo(index);
  StartReadRounds();
  for (PeerProgress& peer : peers_) {
    AnnounceCommit(peer);
  }
  return true;
}

bool Raft::LacksCommit(const PeerProgress& peer) const {
  return peer.sent_commit < std::min(commit(), Previous(peer.next));
}

// Every member hears at once of a new term, of a membership change, and before a hand-over.
void Raft::AnnounceCommit(PeerProgress& peer) {
  if (!config_.defers_messages || peer.state != ReplicationState::kReplicate ||
      HasEntriesFor(peer)) {
    SendAppend(peer);
  } else if (peer.can_await_commit && transferee_ == NodeId{} &&
             peer.sent_commit >= std::max({term_start_, last_change_, overdue_commit_})) {
    has_deferred_ = true;
  } else {
    SendAppend(peer, AppendKind::kCommitNotice);
  }
}

void Raft::AnnounceDeferredCommits() {
  for (PeerProgress& peer : peers_) {
    if (peer.can_await_commit && LacksCommit(peer)) {
      AnnounceCommit(peer);
    }
  }
}

void Raft::SendOverdue() {
  if (!is_leader()) {
    return;
  }
  AnnounceDeferredCommits();
  const std::uint64_t oldest = reads_.empty() ? 0 : reads_.front().round;
  if (oldest != 0 && oldest <= overdue_round_ && AskRemainingVoters()) {
    for (PeerProgress& peer : peers_) {
      peer.is_quick = false;  // The next round asks all voters, and so chooses again.
    }
  }
  has_deferred_ = overdue_round_ != read_round_ || overdue_commit_ != commit();
  overdue_round_ = read_round_;
  overdue_commit_ = commit();
}

void Raft::ResumeReplication() {
  for (PeerProgress& peer : peers_) {
    while (is_leader() && HasEntriesFor(peer) && SendAppend(peer)) {
    }
  }
}

void Raft::ReportUnreachable(NodeId peer_id) {
  if (PeerProgress* peer = FindPeer(peer_id)) {
    peer->retry_tick = 0;
    peer->is_quick = false;
    if (peer->state == ReplicationState::kReplicate) {
      peer->Restart(ReplicationState::kProbe);
    }
  }
}

// Replication resumes with the peer's acknowledgement or its next heartbeat reply.
void Raft::ReportSnapshot(NodeId peer_id, bool is_installed) {
  PeerProgress* peer = FindPeer(peer_id);
  if (peer != nullptr && peer->state == ReplicationState::kSnapshot) {
    peer->Restart(ReplicationState::kProbe, is_installed ? peer->pending_snapshot : LogIndex{});
    peer->awaits_reply = true;
  }
}

// Reports the doubt, with an id that the leader echoes (I-R32, I-R33). The echo was sent after this
// node started, so the leader's log then held all that this node has acknowledged and that can
// still matter.
void Raft::OnHeartbeatInDoubt(const RaftMessage& message) {
  if (message.hint.value == doubt_id_) {
    loss_.bound = std::min(loss_.bound, LogPosition{message.log_term, message.index});
    if (loss_.kind == PossibleLoss::Kind::kVote) {
      loss_.kind = PossibleLoss::Kind::kLog;
      state_.hard.vote = message.from;
    }
    EndDoubtWhenRefilled();
  }
  // The commit index refers to the log before the loss. Only one that ends in this term matches it.
  if (log_.last().term == term()) {
    CommitUpTo(std::min(message.commit, log_.LastIndex()));
  }
  RaftMessage reply = MessageTo(message.from, kHeartbeatReply);
  reply.is_rejection = true;
  reply.hint = {doubt_id_};
  reply.log_term = log_.last().term;
  reply.index = log_.last().index;
  reply.context = message.context;
  if (loss_.kind == PossibleLoss::Kind::kVote) {  // Its answer must confirm no read.
    reply.context = kVoteLostContext;
    reply.commit = {RoundOf(message)};
  }
  Send(reply);
}

void Raft::EndDoubtWhenRefilled() {
  if (loss_ && loss_.IsRepairedAt({log_.TermAt(log_.DurableIndex()), log_.DurableIndex()})) {
    loss_ = {};
  }
}

void Raft::OnDoubtReported(PeerProgress& peer, const RaftMessage& reply) {
  const bool is_vote_lost = reply.context == kVoteLostContext;
  if (peer.doubt.id != reply.hint.value || (peer.doubt.vote_round != 0) != is_vote_lost) {
    peer.doubt = {.id = reply.hint.value, .vote_round = is_vote_lost ? ++read_round_ : 0};
  }
  peer.seen_round = std::clamp(reply.commit.value, peer.seen_round, read_round_);
  const bool has_match = reply.index >= peer.match && log_.Contains({reply.log_term, reply.index});
  if (peer.match != LogIndex{} && !has_match) {
    peer.match = {};
    if (peer.state != ReplicationState::kSnapshot) {
      peer.Restart(ReplicationState::kProbe, log_.LastIndex());
    }
  }
}

// A node that has lost its vote may have given it to any voter in any term. Each candidate stores
// its term before it asks, so there is no such vote if all other voters are still in this term.
bool Raft::IsTermConfirmedFor(const PeerProgress& doubter) {
  const std::uint64_t round = doubter.doubt.vote_round;
  const auto has_answered = [&](const PeerProgress& peer) {
    return peer.is_learner || peer.id == id() || peer.id == doubter.id || peer.seen_round >= round;
  };
  return round == 0 || (last_change_ <= applied_ && std::ranges::all_of(peers_, has_answered) &&
                        Quorum([](const PeerProgress& peer) { return peer.read_round; }) >= round);
}

// §5.1. A log that already has the snapshot's last entry is kept: what follows may be acknowledged.
void Raft::Restore(StateSnapshot snapshot) {
  if (snapshot.index > commit() && snapshot.membership.HasMember(id())) {
    if (state_.role != RaftRole::kFollower) {
      StepDown();
    }
    CommitUpTo(snapshot.index);
    if (!log_.Contains({snapshot.term, snapshot.index})) {
      SetMembership(snapshot.membership);
      log_.Reset(std::move(snapshot));
    }
  }
}

void Raft::OnRestored(LogIndex applied, Membership membership) {
  if (state_.role != RaftRole::kFollower) {
    StepDown();
  }
  FIRN_INVARIANT("I-R34", applied >= applied_, applied, applied_);
  applied_ = applied;
  CommitUpTo(applied);
  if (log_.PendingSnapshot() == nullptr) {
    SetMembership(std::move(membership));
  }
}

// §6.4. The leader numbers its heartbeat rounds itself. A request that the network repeats gets a
// new round, so old replies never confirm a new read.
void Raft::ReadIndex(std::string_view context) {
  if (is_leader()) {
    OnReadRequest(id(), term(), context);
  } else if (state_.leader != NodeId{}) {
    prompt_until_ = std::max(prompt_until_, ticks_ + kPromptTicksOfRound);
    RaftMessage request{.kind = kReadIndex, .to = state_.leader, .from = id()};
    if (config_.defers_messages && !loss_) {
      request.log_term = term();  // It proves as much as a heartbeat reply, for this read (I-R53).
    }
    SendWithContext(request, context);
  }
}

void Raft::OnReadReply(const RaftMessage& reply) {
  if (!loss_ && reply.commit <= log_.LastIndex()) {
    CommitUpTo(reply.commit);
  }
  host_.OnReadIndex(reply.index, ReadContextOf(reply));
}

void Raft::OnReadRequest(NodeId from, Term sender_term, std::string_view context) {
  if (!is_leader()) {
    return;
  }
  if (reads_.size() >= kPendingReadsMax) {
    return NoteLimitReached(Limit::kRaftReads);
  }
  if (membership_.IsSoleVoter(id())) {  // Its first entry may never be written on a full disk.
    return AnswerRead(from, std::max(commit(), Previous(term_start_)), context);
  }
  reads_.push_back({.from = from,
                    .index = {},
                    .round = 0,
                    .context_size = context.size(),
                    .witness = sender_term == term() ? from : NodeId{}});
  read_contexts_ += context;
  if (commit() >= term_start_) {
    StartReadRounds();
  }
}

void Raft::StartReadRounds() {
  for (PendingRead& read : reads_) {
    if (read.round == 0) {
      read.index = commit();
      read.round = ++read_round_;
      config_.defers_messages ? AskQuorum(read) : BroadcastHeartbeat();
    }
  }
  if (config_.defers_messages) {
    ReleaseReads();  // The leader and a witness may be a quorum.
  }
}

// A reader of an earlier release is always asked, because the heartbeat brings it the commit index.
void Raft::AskQuorum(const PendingRead& read) {
  for (PeerProgress& peer : peers_) {
    if (peer.id == id() || (peer.id == read.from && peer.id != read.witness)) {
      SendHeartbeat(peer);
    }
  }
  for (PeerProgress& peer : peers_) {
    if (peer.is_quick && peer.id != read.witness && peer.asked_round < read.round &&
        !HasQuorum(read, &PeerProgress::asked_round)) {
      SendHeartbeat(peer);
    }
  }
  if (!HasQuorum(read, &PeerProgress::asked_round)) {
    AskRemainingVoters();
    race_round_ = race_round_ == 0 ? read_round_ : race_round_;
  } else if (!HasQuorum(read, &PeerProgress::read_round)) {
    has_deferred_ = true;
  }
}

// Returns whether there were any.
bool Raft::AskRemainingVoters() {
  bool has_asked = false;
  for (PeerProgress& peer : peers_) {
    if (!peer.is_learner && peer.asked_round < read_round_) {
      SendHeartbeat(peer);
      has_asked = true;
    }
  }
  return has_asked;
}

void Raft::ChooseQuickVoters() {
  if (race_round_ != 0 &&
      Quorum([](const PeerProgress& peer) { return peer.read_round; }) >= race_round_) {
    for (PeerProgress& peer : peers_) {
      peer.is_quick = !peer.is_learner && peer.read_round >= race_round_;
    }
    race_round_ = 0;
  }
}

// Whether the witness and the members whose `round` has reached that of the read are a quorum.
bool Raft::HasQuorum(const PendingRead& read, std::uint64_t PeerProgress::* round) {
  const auto reached = [&](const PeerProgress& peer) {
    return peer.id == read.witness ? read.round : peer.*round;
  };
  return Quorum(reached) >= read.round;
}

// A read with a witness needs fewer replies, so it does not wait for the reads before it.
void Raft::ReleaseReads() {
  std::size_t context_offset = 0;
  for (auto read = reads_.begin(); read != reads_.end() && read->round != 0;) {
    if (!HasQuorum(*read, &PeerProgress::read_round)) {
      context_offset += read->context_size;
      ++read;
      continue;
    }
    FIRN_INVARIANT("I-R39", read->index >= term_start_, read->index, term_start_);
    AnswerRead(read->from, read->index,
               std::string_view(read_contexts_).substr(context_offset, read->context_size));
    read_contexts_.erase(context_offset, read->context_size);
    read = reads_.erase(read);
  }
}

void Raft::AnswerRead(NodeId to, LogIndex index, std::string_view context) {
  if (to == id()) {
    return host_.OnReadIndex(index, context);
  }
  RaftMessage reply = MessageTo(to, kReadIndexReply);
  reply.index = index;
  if (PeerProgress* peer = FindPeer(to); peer != nullptr && config_.defers_messages) {
    reply.commit = std::min(commit(), peer->match);  // As in a heartbeat.
    if (std::exchange(peer->can_await_commit, false) && reply.commit < commit()) {
      AnnounceCommit(*peer);
    }
  }
  SendWithContext(reply, context);
}

void Raft::SendWithContext(const RaftMessage& message, std::string_view context) {
  MessageWriter writer(message, buffer_);
  writer.Add({.data = context});
  host_.Send(writer.Finish());
}

// Chapter 4.
ProposalStatus Raft::ProposeChange(const MembershipChange& change) {
  if (const ProposalStatus status = CheckLeadership(); status != ProposalStatus::kAppended) {
    return status;
  }
  if (last_change_ > applied_) {
    return ProposalStatus::kChangePending;
  }
  if (!ApplyMembershipChange(membership_, change)) {
    return ProposalStatus::kInvalidChange;
  }
  last_change_ = log_.LastIndex().Next();
  AppendAsLeader(EntryKindOf(change), Encode(change));
  return ProposalStatus::kAppended;
}

// A leader that loses its vote goes on replicating until its owner transfers the leadership. If it
// stepped down now, the others might never learn that the change is committed (§4.2.2).
Result<void> Raft::ApplyChange(const MembershipChange& change) {
  Result<Membership> changed = ApplyMembershipChange(membership_, change);
  if (!changed) {
    return std::move(changed).error();
  }
  SetMembership(*std::move(changed));
  if (!membership_.HasVoter(id())) {
    return {};
  }
  if (!membership_.HasVoter(transferee_)) {
    transferee_ = {};
  }
  if (is_leader() && !AdvanceCommit()) {
    for (PeerProgress& peer : peers_) {
      if (HasEntriesFor(peer)) {
        SendAppend(peer);
      }
    }
  }
  return {};
}

void Raft::LeaveJointWhenDue() {
  if (membership_.leaves_automatically) {
    ProposeChange({.transition = MembershipChange::Transition::kLeaveJoint});
  }
}

// A new member is probed with the last entry, and counts as active until the next quorum check.
void Raft::SetMembership(Membership membership) {
  membership_ = std::move(membership);
  std::vector<PeerProgress> peers;
  for (const NodeId member : membership_.AllMembers()) {
    if (PeerProgress* known = FindPeer(member)) {
      peers.push_back(*known);
    } else {
      peers.push_back(
          {.id = member, .next = std::max(log_.LastIndex(), LogIndex{1}), .recently_active = true});
    }
    peers.back().is_learner = !membership_.HasVoter(member);
  }
  peers_ = std::move(peers);
}

LogIndex Raft::LastChangeUpTo(LogIndex index) const {
  while (index > applied_ && log_.KindAt(index) == EntryKind::kData) {
    index = Previous(index);
  }
  return index;
}

PeerProgress* Raft::FindPeer(NodeId peer_id) {
  const auto peer = std::ranges::find(peers_, peer_id, &PeerProgress::id);
  return peer == peers_.end() ? nullptr : &*peer;
}

template <typename ValueOf>
std::uint64_t Raft::Quorum(const ValueOf& value_of) {
  const auto value_by_id = [&](NodeId member) { return value_of(*FindPeer(member)); };
  return QuorumValue(membership_, value_by_id);
}

}  // namespace firn
