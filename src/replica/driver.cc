// SPDX-License-Identifier: Apache-2.0
#include "replica/driver.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "env/descriptor_table.h"
#include "replica/commit_list_filter.h"
#include "replica/membership_rules.h"
#include "replica/snapshot/store_repair.h"
#include "replica/types/lanes.h"
#include "replica/types/wide_commits.h"
#include "wal/operations.h"

namespace firn {
namespace {

// While a write is in flight, queued commands are proposed only once they reach this size.
constexpr std::uint64_t kGroupBytesEager = 64 << 10;

// A leader whose own disk is the slow one holds at most this much for its next write.
constexpr std::uint64_t kUnwrittenBytesMax = std::uint64_t{16} << 20;

// A follower applies at most this many times as fast as its compactions would let a leader write.
// That bounds their backlog, and never delays a follower that is as fast as its leader.
constexpr std::uint64_t kFollowerRateFactor = 2;

// The progress of peers is copied for the status every few ticks.
constexpr std::uint64_t kProgressTicks = 4;

constexpr std::uint64_t kChangeTimeout = 10;  // Election timeouts.

// Sync interval at process durability: 100 ms at the server's tick rate.
constexpr std::uint64_t kSyncTicks = 2;

// Election timeouts by which even a voter that campaigns last has given up on its leader.
constexpr std::uint64_t kSilentLeaderTimeout = 4;

// The forwarder has checked what it receives.
bool IsValid(const Command& command, bool is_forwarded) {
  return (is_forwarded || !IsDatabaseCommand(command) || CheckDatabaseCommand(command)) &&
         FitsEngineBatch(command);
}

// Sessions are small, and a client needs one to delete.
bool ConsumesSpace(const Command& command) {
  if (command.kind == Command::Kind::kEtcd) {
    const Result<etcd::Request> request = etcd::DecodeRequest(command.operations);
    return request && etcd::ConsumesSpace(request->command);
  }
  if (IsDatabaseCommand(command)) {
    return EstimateWrites(command).consumes_space;
  }
  bool has_puts = false;
  static_cast<void>(VisitOperations(command.operations, [&](const BatchOperation& operation) {
    has_puts =
        has_puts || (operation.kind == Kind::kPut && !operation.key.starts_with(kReservedPrefix));
    return Result<void>();
  }));
  return has_puts;
}

// Only these show that the sender leads and counts the receiver as a member. A leader also answers
// the reads of a removed node, and asks for votes after it has stepped down.
bool IsReplication(RaftMessageKind kind) {
  return kind == RaftMessageKind::kAppend || kind == RaftMessageKind::kHeartbeat ||
         kind == RaftMessageKind::kSnapshot;
}

std::optional<etcd::AskLease> LeaseQuestionOf(const Command& command) {
  return command.kind == Command::Kind::kEtcd ? etcd::AskLeaseOf(command.operations) : std::nullopt;
}

}  // namespace

Result<std::unique_ptr<Driver>> Driver::Start(const DriverContext& context, NodeParts& node) {
  std::unique_ptr<Driver> driver(new Driver(context, node));
  FIRN_TRY(driver->StartRaft());
  driver->links_.SetMembers(driver->replica_state().members);
  return driver;
}

Result<void> Driver::StartRaft() {
  const ReplicaState& state = replica_state();
  durable_vote_ = node_.vote_file->record();
  // The vote's term is older than the log's only if the vote is lost or the directory is new.
  const HardState hard{
      .term = std::max(durable_vote_.term, log().TermAt(log().LastIndex())),
      .vote = durable_vote_.vote,
      .commit = std::max(state.index, std::min(log().recovered_commit(), log().LastIndex()))};
  const RaftConfig raft{.id = config_.id,
                        .seed = config_.seed ^ (ticks_ << 32),
                        .election_ticks = config_.election_ticks,
                        .message_bytes_max = config_.group_bytes_max};
  const RecoveredState recovered{hard, state.index, state.membership, durable_vote_.loss,
                                 node_.interrupted};
  FIRN_TRY_ASSIGN(raft_, Raft::Start(raft, recovered, storage_, *this));
  if (const std::string* reason = doubt()) {
    doubts_ = {.count = doubts_.count + 1, .last_damage = *reason};
  }
  if (state.membership.IsSoleVoter(config_.id)) {
    raft_->ScheduleElection(1);
  }
  NoteState();
  return {};
}

Driver::~Driver() {
  leader_lease_.Revoke();
  write_.Await();
  GiveUpWaiting();
  FinishChange(CommandStatus::kUnknown);
  // The lane is FIFO, so this waits until stores have been closed and removed.
  LaneTask<bool>(context_, kWholeStoreLane).Start([] { return true; });
}

Result<void> Driver::Tick(std::uint64_t elapsed_ms) {
  ++ticks_;
  FIRN_TRY(repair_.Tick(*raft_));
  TickRaft();
  FIRN_TRY(ActOnFitness());
  proposals_.Tick(elapsed_ms);
  gate_.Tick();
  holds_.Tick();
  entry_clock_.Tick(engine()->LatestSequence());
  cluster_clock_.Tick();
  level_gate_.Tick();
  leases_.Tick();
  reads_.Tick();
  forwarder_.Tick();
  storage_.Tick();
  replacer_.Tick();
  loans_.Tick();
  for (const NodeId peer : source_.Tick()) {
    raft_->ReportSnapshot(peer, false);
  }
  if (ticks_ % kProgressTicks == 0) {
    NoteProgress();
  }
  if (change_ && change_->reply && ++change_->ticks > kChangeTimeout * config_.election_ticks) {
    std::exchange(change_->reply, nullptr)({CommandStatus::kUnknown, change_->node});
  }
  if (std::exchange(retry_write_, false)) {
    StartWrite();
  }
  replacer_.SweepRetired();
  is_maintenance_due_ = true;
  return SyncLogPeriodically();
}

bool Driver::IsWritingVote() const {
  return state_.hard.vote != NodeId{} &&
         (state_.hard.term != durable_vote_.term || state_.hard.vote != durable_vote_.vote);
}

// The election timer waits for this node's vote, or a slow disk would lose every election. A
// candidate then waits as long again, because the disks of the voters may be as slow as its own.
void Driver::TickRaft() {
  raft_->SetCampaignsLast(fitness().campaign_delay != CampaignDelay::kNone);
  if (IsWritingVote()) {
    ++vote_ticks_;
  } else if (state_.role == RaftRole::kCandidate && vote_ticks_ > 0) {
    --vote_ticks_;
  } else {
    vote_ticks_ = 0;
    // Campaigns that began during a promise would all resume at its end, and split the vote.
    if (state_.leader != NodeId{} || !promise_.BlocksUntil(raft_->term().Next())) {
      raft_->Tick();
      round_trips_.NoteTick(*raft_);
    }
  }
  // A campaign does this sooner, but learners and some voters never campaign.
  if (ticks_ - leader_heard_at_ > kSilentLeaderTimeout * config_.election_ticks) {
    raft_->ForgetLeader();
  }
}

Result<void> Driver::ActOnFitness() {
  FIRN_TRY_ASSIGN(const Fitness verdict,
                  fitness_.Tick(write_.is_in_flight(), proposals_.waiting_bytes() > 0));
  leases_.SetPaused(fitness_.is_apply_waiting());
  if (verdict.hand_over != HandOverReason::kNone) {
    HandOver(verdict.successor);
  }
  if (verdict.step_down != StepDownReason::kNone) {
    raft_->StepDown();
  }
  raft_->ReportDisk(verdict.disk_stall != DiskStall::kNone);
  if (verdict.leaves_election_to_others) {
    raft_->ScheduleElection(config_.election_ticks);
  }
  NoteState();
  return {};
}

void Driver::HandOver(NodeId successor) {
  raft_->TransferLeadership(successor);
  fitness_.NoteHandOver();
}

void Driver::Receive(NodeId from, PeerMessageKind kind, std::string_view bytes) {
  switch (kind) {
    case PeerMessageKind::kRaft: ReceiveRaft(from, bytes); return;
    case PeerMessageKind::kForward:
      if (auto accepted =
              forwarder_.Receive(from, bytes, is_leader() ? state_.hard.term : Term{})) {
        Submit(accepted->command, Route::kForwarded, NewWaiter(std::move(accepted->reply)));
      }
      return;
    case PeerMessageKind::kForwardReply: forwarder_.ReceiveReply(bytes); return;
    case PeerMessageKind::kFetch:
      if (const Result<FetchRequest> request = DecodeFetchRequest(bytes);
          request && !repair_.ReceiveRequest(from, *request, *raft_, newest_change_) &&
          !loans_.ReceiveRequest(from, *request)) {
        source_.Receive(from, *request);
      }
      return;
    case PeerMessageKind::kChunk:
      if (const Result<Chunk> chunk = DecodeChunk(bytes);
          chunk && !repair_.ReceiveOffer(from, *chunk, durable_vote_.term)) {
        replacer_.Receive(from, *chunk);
      }
      return;
    case PeerMessageKind::kInstalled:
      if (const Result<Installed> report = DecodeInstalled(bytes);
          report && source_.Receive(from, *report)) {
        raft_->ReportSnapshot(from, report->is_in_place);
      }
      return;
    case PeerMessageKind::kRelay:
    case PeerMessageKind::kPing: return;
    case PeerMessageKind::kLinkProbe: links_.ReceiveProbe(from, bytes); return;
    case PeerMessageKind::kLinkReport: links_.ReceiveReport(from, bytes); return;
    case PeerMessageKind::kClockProbe: cluster_clock_.ReceiveProbe(from, bytes); return;
    case PeerMessageKind::kClockReport: cluster_clock_.ReceiveReport(from, bytes); return;
    case PeerMessageKind::kLoan: loans_.ReceiveNotice(from, bytes); return;
    case PeerMessageKind::kColdTables: gate_.ReceiveAnnouncement(from, bytes); return;
    case PeerMessageKind::kLoadRows: gate_.ReceiveRequests(from, bytes); return;
    case PeerMessageKind::kRowsLoaded: gate_.ReceiveAnswers(from, bytes); return;
    case PeerMessageKind::kChecksum:
      if (const Result<ChecksumReport> sum = DecodeChecksumReport(bytes)) {
        checker_.Receive(from, *sum);
      }
      return;
  }
}

// Raft sees a snapshot only once its files are here (I-R6). The leader repeats what is dropped.
void Driver::ReceiveRaft(NodeId from, std::string_view bytes) {
  const std::optional<RaftMessage> message = DecodeRaftMessage(bytes);
  if (!message || message->from != from || message->to != config_.id) {
    return;
  }
  last_heard_[from] = ticks_;
  if (IsReplication(message->kind) && message->term >= state_.hard.term) {
    leader_heard_at_ = ticks_;
  }
  if (message->kind == RaftMessageKind::kTimeoutNow) {
    fitness_.NoteHandOverFrom(from);
    disk_.NoteHandOverToThis();
  }
  // Nobody hears of a vote before it is on disk. If that takes longer than an election timeout,
  // another voter campaigns meanwhile, and this node's pre-vote would let it void the election.
  if (message->kind == RaftMessageKind::kPreVote && IsWritingVote()) {
    return;
  }
  if (message->kind == RaftMessageKind::kAppend &&
      (!repair_.MayAppend() || log().BytesOf(applied().Next(), raft_->AppliableIndex()) >
                                   config_.apply_backlog_bytes_max)) {
    return;
  }
  if (message->kind == RaftMessageKind::kSnapshot) {
    if (const StateSnapshot snapshot = SnapshotOf(*message); snapshot.index > raft_->commit()) {
      // A fetched one is installed first, and without its vote the node would ignore this one.
      if (!replacer_.has_fetched() && raft_->loss().kind != PossibleLoss::Kind::kVote) {
        replacer_.Fetch(from, message->term, std::string(bytes), snapshot);
      }
      return;
    }
  }
  if (config_.needs_prompt_commits) {
    NoteReader();
  }
  leader_lease_.Receive(*message, *raft_);
  promise_.Receive(*message);
  raft_->Step(*message);
  if (message->kind == RaftMessageKind::kHeartbeatReply) {
    round_trips_.NoteHeartbeatReply(*raft_);
  }
  NoteState();
}

void Driver::Send(const RaftMessage& message) {
  // A follower may not know yet that its leader has started, so only a leader skips a member.
  // A leader may need a voter to commit the very entry that starts it.
  const std::map<NodeId, Member>& members = replica_state().members;
  if (const auto to = members.find(message.to);
      is_leader() && message.kind != RaftMessageKind::kSnapshot && to != members.end() &&
      to->second.is_unstarted() && !IsActive(message.to)) {
    return;
  }
  if (message.kind == RaftMessageKind::kSnapshot) {
    source_.NoteSent(message.to);
  }
  SendStamped(message);
}

// Only messages without entries get a stamp.
void Driver::SendStamped(RaftMessage message) {
  leader_lease_.Stamp(message, *raft_);
  promise_.Stamp(message);
  std::string bytes;
  context_.peers.Send(message.lease_stamp == 0 ? message : MessageWriter(message, bytes).Finish());
}

void Driver::Submit(const Command& command, Route route, CommandWaiter& waiter) {
  if (!IsValid(command, route == Route::kForwarded)) {
    waiter.OnReply({.status = CommandStatus::kRefused});
  } else if (level_gate_.is_open() || !(is_leader() || MayForward(route))) {
    SubmitPastGate(command, route, waiter);
  } else if (fitness_.refuses_requests()) {
    waiter.OnReply({.status = CommandStatus::kUnfit});
  } else {
    level_gate_.Hold(waiter,
                     [this, command, route, &waiter] { SubmitPastGate(command, route, waiter); });
  }
}

bool Driver::MayForward(Route route) const {
  return route == Route::kForwardable && state_.leader != NodeId{} && IsActive(state_.leader);
}

void Driver::SubmitPastGate(const Command& command, Route route, CommandWaiter& waiter) {
  if (is_leader()) {
    SubmitAsLeader(command, route, waiter);
  } else if (MayForward(route)) {
    Forward(command, waiter);
  } else {
    waiter.OnReply({.status = CommandStatus::kNotLeader});
  }
}

void Driver::SubmitAsLeader(const Command& command, Route route, CommandWaiter& waiter) {
  const bool is_list = command.kind == Command::Kind::kCommitList;
  if (fitness_.refuses_requests()) {
    waiter.OnReply({.status = CommandStatus::kUnfit});
  } else if (const std::optional<etcd::AskLease> question = LeaseQuestionOf(command)) {
    leases_.Answer(*question, waiter);
  } else if (command.kind == Command::Kind::kHold) {
    holds_.SubmitHold(command, waiter);
  } else if (disk_.IsFull() || (!is_list && LacksSpaceFor(command))) {
    const bool lacks_descriptors = route == Route::kForwarded && posix::LacksDescriptors();
    waiter.OnReply(
        {.status = lacks_descriptors ? CommandStatus::kOverloaded : CommandStatus::kFull});
  } else if (!is_list && !range_deletes_.Admit(command, *engine(), clock_)) {
    waiter.OnReply({.status = CommandStatus::kOverloaded});
  } else {
    is_list ? QueueCommitList(command, waiter) : QueueWrite(command, waiter);
  }
}

bool Driver::LacksSpaceFor(const Command& command) const {
  return disk_.IsLowOnSpace() && ConsumesSpace(command);
}

void Driver::QueueWrite(const Command& command, CommandWaiter& waiter) {
  has_database_commands_ = has_database_commands_ || IsDatabaseCommand(command);
  holds_.empty() ? gate_.Add(command, waiter) : holds_.SubmitWrite(command, waiter);
}

// Whatever would refuse or delay a single commit leaves it out of a list. The throttle comes last,
// because it counts what it admits.
void Driver::QueueCommitList(const Command& list, CommandWaiter& waiter) {
  const auto may_run = [&](const Command& commit) {
    return !LacksSpaceFor(commit) && !gate_.AsksForRows(commit) &&
           !holds_.WouldPark(commit, list) && range_deletes_.Admit(commit, *engine(), clock_);
  };
  SubmitFiltered(list, waiter, may_run, std::bind_front(&Driver::QueueWrite, this));
}

void Driver::GiveUpWaiting() {
  level_gate_.RefuseHeld(CommandStatus::kNotLeader);
  holds_.AbortPending();
  gate_.AbortPending();
}

// The response to an etcd write is read from this node's store. A blank node does not know whether
// clients must log in.
void Driver::Forward(const Command& command, CommandWaiter& waiter) {
  const bool needs_store = command.kind == Command::Kind::kEtcd && !LeaseQuestionOf(command);
  const auto send = [&](CommandWaiter& then) {
    forwarder_.Send(command, state_.hard.term, state_.leader, then);
  };
  NoteReader();
  if (!fitness_.refuses_requests()) {
    send(needs_store ? OnceAppliedHere(waiter) : waiter);
  } else if (needs_store || repair_.is_blank()) {
    waiter.OnReply({.status = CommandStatus::kUnfit});
  } else {
    send(NewWaiter([&waiter](const CommandReply& given) {
      const bool needs_new_roles = given.outcome.code == Outcome::Code::kAuthChanged;
      waiter.OnReply(needs_new_roles ? CommandReply{.status = CommandStatus::kUnfit} : given);
    }));
  }
}

// Gives etcd clients read-your-writes on the node they are connected to.
CommandWaiter& Driver::OnceAppliedHere(CommandWaiter& waiter) {
  return NewWaiter([this, &waiter](const CommandReply& given) {
    if (given.status != CommandStatus::kDone) {
      return waiter.OnReply(given);
    }
    // An etcd command's revision identifies its entry (StateMachine::RunEtcd).
    const LogIndex index{(given.outcome.revision + 1) >> kOrdinalBits};
    reads_.AwaitIndex(index, [&waiter, given](CommandStatus status) {
      waiter.OnReply({.status = status, .outcome = given.outcome});
    });
  });
}

void Driver::Read(ReadCallback reply) { reads_.Add(std::move(reply)); }

void Driver::ChangeMembership(const MembershipRequest& request,
                              std::function<void(const MembershipReply&)> reply) {
  const NodeId node = request.node;
  if (!is_leader()) {
    return reply({CommandStatus::kNotLeader, node});
  }
  if (change_ || replica_state().membership.is_joint()) {
    return reply({CommandStatus::kOverloaded, node, "another membership change is in progress"});
  }
  NoteProgress();
  std::vector<PeerProgress> peers = progress_;
  for (PeerProgress& peer : peers) {
    // A member in doubt may not be able to vote, and one on a broken link cannot help to commit.
    peer.recently_active = peer.recently_active && peer.doubt.id == 0 && !links_.IsBroken(peer.id);
  }
  const LogIndex caught_up_at =
      std::max(fitness_.lags().applied_recently(),
               std::min(applied(), log().TrimPoint(config_.promotion_lag_bytes_max)));
  const auto checked = CheckMembershipChange(request, {.state = replica_state(),
                                                       .self = config_.id,
                                                       .commit = state_.hard.commit,
                                                       .peers = peers,
                                                       .caught_up_at = caught_up_at,
                                                       .is_term_new = fitness_.lags().is_term_new(),
                                                       .borrowers = loans_.Borrowers()});
  if (const auto* settled = std::get_if<MembershipReply>(&checked)) {
    reply(*settled);
    if (settled->status == CommandStatus::kNotLeader) {
      TransferLeadership({});
    }
    return;
  }
  const auto& change = std::get<MembershipChange>(checked);
  const ProposalStatus status = raft_->ProposeChange(change);
  if (status == ProposalStatus::kAppended) {
    change_ = {change.steps.front().node, raft_->log().LastIndex(), std::move(reply)};
  } else if (status == ProposalStatus::kChangePending) {
    reply({CommandStatus::kOverloaded, node,
           "an earlier membership change has not been applied yet; retry"});
  } else {
    reply({CommandStatus::kOverloaded, node, "a leadership transfer is in progress"});
  }
}

void Driver::NoteState() {
  const RaftState state = raft_->state();
  const bool lost =
      is_leader() && (state.role != RaftRole::kLeader || state.hard.term != state_.hard.term);
  const bool is_new_term = state.hard.term != state_.hard.term;
  const bool begins = state.role == RaftRole::kLeader && (!is_leader() || is_new_term);
  state_ = state;
  if (config_.timings != nullptr && state.leader != NodeId{}) {
    config_.timings->etcd.NoteLeaderIn(state.hard.term.value);
  }
  if (lost) {
    leader_lease_.Revoke();
    GiveUpWaiting();
    FinishChange(CommandStatus::kUnknown);
  }
  if (is_new_term) {
    forwarder_.ExpireSoon(state.hard.term);
  }
  if (begins) {
    inherited_change_ = raft_->LastChangeUpTo(raft_->log().LastIndex());
    leases_.BeginToLead(raft_->log().LastIndex());
    fitness_.BeginToLead();
    NoteProgress();
  }
}

void Driver::FinishChange(CommandStatus status) {
  if (const std::optional<PendingChange> change = std::exchange(change_, std::nullopt);
      change && change->reply) {
    change->reply({.status = status, .node = change->node});
  }
}

// The commit index reaches the disk only with a later entry. Without one, a restart would need the
// vote of a member that the operator has already switched off, or ignore that of a new voter. Raft
// refuses it during a transfer.
void Driver::RecordChange() {
  if (change_ && !change_->index && raft_->Propose({}) == ProposalStatus::kAppended) {
    change_->index = raft_->log().LastIndex();
  }
}

void Driver::TransferLeadership(NodeId to) {
  if (is_leader()) {
    raft_->TransferLeadership(to != NodeId{} ? to : fitness_.PickSuccessor());
  } else if (to == config_.id && state_.leader == NodeId{} && state_.role != RaftRole::kCandidate) {
    raft_->ScheduleElection(1);
  }
}

// The snapshot message may have been lost, so Raft must resend it. A peer that is already fetching
// the same checkpoint simply continues.
void Driver::MessagesLost(NodeId peer) {
  links_.NoteReset(peer);
  raft_->ReportUnreachable(peer);
  forwarder_.Resend(peer);
  if (source_.IsAwaitedBy(peer)) {
    raft_->ReportSnapshot(peer, false);
  }
}

void Driver::PeerUnreachable(NodeId peer) {
  forwarder_.ExpireSoon(Term{}, peer);
  MessagesLost(peer);
  last_heard_.erase(peer);
  if (peer == state_.leader) {
    SuspectLeader();
  }
}

// When a leader's process dies, its port refuses dials long before an election timeout. The voters
// then campaign two ticks apart, which avoids a split vote. A false alarm is harmless: the pre-vote
// fails unless a majority has lost the leader too.
void Driver::SuspectLeader() {
  const auto goes_first = [this](NodeId id) { return id < config_.id && id != state_.leader; };
  const auto rank =
      static_cast<std::uint64_t>(std::ranges::count_if(raft_->membership().voters, goes_first));
  raft_->ScheduleElection(std::min(2 * rank + 2, raft_->ticks_until_election()));
  raft_->ForgetLeader();
  NoteState();
}

bool Driver::IsActive(NodeId peer) const {
  const auto heard = last_heard_.find(peer);
  return heard != last_heard_.end() && ticks_ - heard->second <= config_.election_ticks;
}

// A peer with a hung disk still answers heartbeats.
bool Driver::HelpsToCommit(NodeId peer) const {
  const auto progress = std::ranges::find(progress_, peer, &PeerProgress::id);
  return IsActive(peer) && progress != progress_.end() &&
         progress->match.Next() >= log().FirstIndex() &&
         fitness_.commit_stall_ticks() < config_.election_ticks;
}

// Raft clears recently_active at each quorum check, so use the driver's own record instead.
void Driver::NoteProgress() {
  progress_.clear();
  if (is_leader()) {
    progress_ = raft_->peers();
    for (PeerProgress& peer : progress_) {
      peer.recently_active = peer.id == config_.id || IsActive(peer.id);
    }
    source_.NoteProgress(progress_, log().TrimPoint(config_.log_bytes_kept));
  }
}

Result<void> Driver::Turn() {
  if (raft_->has_log_regressed()) {
    return Error{ErrorCode::kCorruption,
                 context_.node.directory +
                     ": the log is missing entries that this node acknowledged, probably because "
                     "the directory was rolled back to a snapshot or copy; to avoid losing writes, "
                     "remove member " +
                     std::to_string(config_.id.value) + " and rejoin with an empty directory"};
  }
  if (std::optional<Result<RaftLog::Places>> written = write_.Take()) {
    FIRN_TRY(FinishWrite(*std::move(written)));
  }
  if (const std::optional<Applier::Batch> batch = applier_.Take()) {
    FIRN_TRY(FinishBatch(*batch));
  }
  if (!applier_.is_busy() && std::exchange(is_maintenance_due_, false)) {
    FIRN_TRY(MaintainLog());
  }
  if (storage_.Turn()) {
    raft_->ResumeReplication();
  }
  source_.Turn();
  FIRN_TRY_ASSIGN(const bool has_caught_up, replacer_.Turn({.applied = applied(),
                                                            .appliable = raft_->AppliableIndex(),
                                                            .is_applying = applier_.is_busy()}));
  if (has_caught_up) {
    SwitchStore();
    raft_->OnRestored(applied(), replica_state().membership);
    NoteState();
  }
  BeginWrite();  // The disk works while entries are applied.
  time_marker_.Turn();
  StartReadRound();
  level_gate_.Turn();
  FIRN_TRY(ApplyCommitted());
  if (repair_.is_store_broken()) {
    GiveUpWaiting();
  } else if (is_leader() && level_gate_.is_open()) {
    leases_.Turn(disk_.IsFull());
  }
  reads_.CompleteApplied(applied());  // A renewal may become a proposal here.
  reads_.SetUnfit(fitness_.refuses_requests());
  holds_.Turn();
  expiry_checker_.Turn(engine());
  gate_.Turn();
  RecordChange();
  ProposeGroup();
  BeginWrite();
  SendOverdue();
  batch_due_at_ = std::min(read_pacer_.TakeDeadline(), group_pacer_.TakeDeadline());
  leader_lease_.UpdateGate(*raft_, !fitness_.refuses_requests());
  prefetcher_.Turn(engine());
  return checker_.Turn(replica_state().membership);
}

void Driver::StartReadRound() {
  const std::optional<std::string> context = reads_.StartRound(state_.hard.term, state_.leader);
  if (!context) {
    return;
  }
  if (!leader_lease_.Holds(*raft_)) {
    return raft_->ReadIndex(*context);
  }
  reads_.Confirm(raft_->commit(), *context);
  if (leader_lease_.IsRenewalDue(*raft_)) {
    raft_->SendHeartbeats();
  }
}

// A round that a lease confirms does not come here, because it says nothing about the network.
void Driver::OnReadIndex(LogIndex index, std::string_view context) {
  if (const std::optional<std::chrono::nanoseconds> latency = reads_.Confirm(index, context)) {
    round_trips_.AddSample(*latency);
  }
}

// The timer keeps its pace under load, so that no single request has to set or cancel it.
void Driver::SendOverdue() {
  if (!raft_->has_deferred()) {
    overdue_at_ = std::chrono::nanoseconds::max();
    return;
  }
  const std::chrono::nanoseconds now = clock_.Now();
  if (now >= overdue_at_ || overdue_at_ == std::chrono::nanoseconds::max()) {
    raft_->SendOverdue();
    overdue_at_ =
        raft_->has_deferred() ? now + config_.overdue_interval : std::chrono::nanoseconds::max();
  }
}

// While an uncommitted entry is being written, only a large group is worth another.
void Driver::ProposeGroup() {
  // A leader appends nothing behind its own removal. With the longest log it would refuse the votes
  // that the others need, and could not campaign itself.
  const std::vector<NodeId>& voters = raft_->membership().voters;
  if (applied() < inherited_change_ || !std::ranges::binary_search(voters, config_.id) ||
      !repair_.MayAppend()) {
    return;
  }
  const bool is_waiting = writing_ != nullptr && raft_->commit() < raft_->log().LastIndex();
  if (!is_leader() || !proposals_.IsGroupDue() || proposed_bytes_ >= kUnwrittenBytesMax ||
      (is_waiting && proposals_.waiting_bytes() < kGroupBytesEager)) {
    return;
  }
  // A cluster that has never had a transaction depends on no clock, and keeps its formats.
  const bool needs_time = has_database_commands_ || replica_state().time != UnixTime{0};
  const std::optional<ClusterTime> time = needs_time ? cluster_clock_.ReadForGroup() : std::nullopt;
  if (IsThrottled() || (needs_time && !time)) {
    return;
  }
  std::string group = proposals_.BuildGroup(entry_clock_.ReadForGroup(), time);
  const std::size_t bytes = group.size();
  const ProposalStatus status = raft_->Propose(std::move(group));
  if (status == ProposalStatus::kAppended) {
    entry_clock_.NoteAppended();
    proposed_bytes_ += bytes;
    Throttle(bytes);
  }
  proposals_.OnProposed(status);
}

// Backpressure from compaction (I-C4). It delays a leader's proposals, since delaying its applies
// would block reads too. A follower can only delay its applies.
void Driver::Throttle(std::uint64_t bytes) {
  const auto delay = engine()->for_replica().ChargeNonBlockingWrite(bytes);
  throttled_until_ = delay ? std::optional(clock_.Now() + *delay) : std::nullopt;
}

// A fetched snapshot is stepped right before a write begins, so that write has no entries.
void Driver::BeginWrite() {
  const std::optional<std::chrono::nanoseconds> promise_end = promise_.BlocksUntil(raft_->term());
  promise_ends_at_ = promise_end.value_or(std::chrono::nanoseconds::max());
  if (writing_ != nullptr || promise_end) {
    return;
  }
  if (const CheckpointFetcher::Fetched* fetched = replacer_.undecided();
      fetched != nullptr && !applier_.is_busy()) {
    StepFetched(*fetched);
  }
  if (!raft_->HasWrite()) {
    return;
  }
  LogWrite& write = raft_->BeginWrite();
  CheckWrite(write);
  proposed_bytes_ = 0;
  for (const LogEntry& entry : write.entries) {
    prefetcher_.Add(entry);
  }
  if (write.snapshot || !write.entries.empty() || write.hard.term != durable_vote_.term ||
      write.hard.vote != durable_vote_.vote || write.loss.kind != durable_vote_.loss.kind) {
    writing_ = &write;
    StartWrite();
  } else {
    raft_->FinishWrite();  // Its messages only had to wait for the previous write.
  }
}

void Driver::CheckWrite(const LogWrite& write) const {
  const VoteRecord& before = durable_vote_;
  FIRN_INVARIANT("I-R2", write.hard.term >= before.term, write.hard.term, before.term);
  const bool has_voted = write.hard.term == before.term && before.vote != NodeId{} &&
                         before.loss.kind != PossibleLoss::Kind::kVote;
  FIRN_INVARIANT("I-R2", !has_voted || write.hard.vote == before.vote, write.hard.vote,
                 before.vote);
  if (write.snapshot) {
    FIRN_INVARIANT("I-R6", replacer_.has_fetched() && write.entries.empty(), write.snapshot->index);
  } else if (!write.entries.empty()) {
    const LogIndex first = write.entries.front().index;
    FIRN_INVARIANT("I-R21", first > std::min(applied(), durable_last()), first, applied(),
                   durable_last());
  }
}

// A node that has always been the only voter records no lease, so its next start does not wait.
void Driver::StartWrite() {
  const bool may_promise = has_other_voters() || durable_vote_.lease.count() > 0;
  write_.Start([this, last = log().LastIndex(), others = has_other_voters(),
                lease = may_promise ? promise_.DurationToStore() : std::chrono::milliseconds(0)] {
    return node_.log_reserve->Retry([&] { return Write(last, others, lease); });
  });
}

// Runs on the log lane.
Result<RaftLog::Places> Driver::Write(LogIndex durable_last, bool has_other_voters,
                                      std::chrono::milliseconds lease) const {
  VoteRecord record = node_.vote_file->record();
  record.term = writing_->hard.term;
  record.vote = writing_->hard.vote;
  record.loss = writing_->loss;
  record.lease = lease;
  record.has_other_voters = has_other_voters || record.loss;
  RaftLog::Places places;
  if (writing_->snapshot) {
    FIRN_TRY_ASSIGN(const LogPlace start, replacer_.WriteInstall(record, *writing_->snapshot));
    places.push_back(start);
  } else {
    FIRN_TRY(node_.vote_file->Write(record));
    FIRN_TRY_ASSIGN(places, WriteEntries(durable_last));
  }
  if (log().end().segment != record.log_end.segment) {  // Or its loss would leave no trace.
    FIRN_TRY(RecordLogEnd(node_));
  }
  return places;
}

Result<RaftLog::Places> Driver::WriteEntries(LogIndex durable_last) const {
  if (writing_->entries.empty()) {
    return RaftLog::Places();
  }
  const std::chrono::nanoseconds start = clock_.Now();
  auto places = log().Write(writing_->entries, std::min(writing_->hard.commit, durable_last));
  if (config_.timings != nullptr) {
    AddLatency(config_.timings->log_writes, clock_.Now() - start);
    if (context_.node.durability == Durability::kDisk) {
      config_.timings->etcd.NoteLogSync(clock_.Now() - start);
    }
  }
  return places;
}

Result<void> Driver::FinishWrite(Result<RaftLog::Places> written) {
  retry_write_ = !written && written.error().code == ErrorCode::kNoSpace;
  disk_.NoteWriteEnded(retry_write_);
  if (retry_write_) {
    // The log has priority over a fetch, which could not be installed before this write anyway.
    if (!is_installing()) {
      replacer_.FreeDiskSpace();
    }
    return {};
  }
  FIRN_TRY_ASSIGN(const RaftLog::Places places, std::move(written));
  is_unsynced_ = context_.node.durability == Durability::kProcess;
  LogWrite& write = *std::exchange(writing_, nullptr);
  if (write.snapshot) {
    log().AdoptStart({write.snapshot->index, write.snapshot->term}, places.front());
    SwitchStore();
  } else {
    log().Adopt(write.entries, places);
  }
  durable_vote_ = node_.vote_file->record();
  raft_->FinishWrite();
  NoteState();
  return {};
}

// A leader does not wait for its own disk once a quorum has a group. Its tables may then be ahead
// of its log after a crash, and the log restarts behind them, as after a snapshot (I-R1).
bool Driver::IsAppliable(LogIndex index) const {
  return index <= raft_->AppliableIndex() || (is_leader() && index <= raft_->commit() &&
                                              raft_->log().KindAt(index) == EntryKind::kData);
}

bool Driver::MayApply() const {
  return !applier_.is_busy() && IsAppliable(applied().Next()) &&
         engine()->for_replica().HasRoom() && repair_.may_apply() &&
         replacer_.undecided() == nullptr && !replacer_.is_about_to_switch(applied()) &&
         (is_leader() || !IsThrottled());
}

// A membership change reads no row, and Raft must follow it at once, so it is applied here.
Result<void> Driver::ApplyCommitted() {
  while (MayApply()) {
    FIRN_INVARIANT("I-R6", !is_installing(), applied());
    if (std::vector<StoredEntry> batch = NextBatch(); !batch.empty()) {
      applier_.Start(std::move(batch));
    } else if (const Result<LogEntry> change = log().Read(applied().Next())) {
      FIRN_TRY(ApplyChange(*change));
    } else {
      FIRN_TRY(repair_.OnEntryUnreadable(change.error()));
    }
  }
  CountStall();
  NoteState();
  return {};
}

std::vector<StoredEntry> Driver::NextBatch() const {
  std::vector<StoredEntry> batch;
  std::uint64_t bytes = 0;
  for (LogIndex index = applied().Next(); bytes < kAppliedBytesPerBatch && IsAppliable(index) &&
                                          raft_->log().KindAt(index) == EntryKind::kData;
       index = index.Next()) {
    const LogEntry* unwritten = raft_->log().FindUnwritten(index);
    batch.push_back(unwritten != nullptr ? StoredEntry{*unwritten, {}} : log().Find(index));
    bytes += unwritten != nullptr ? unwritten->data.size() : log().BytesOf(index, index.Next());
    if (checker_.IsComparedAt(index)) {
      break;
    }
  }
  return batch;
}

Result<void> Driver::FinishBatch(const Applier::Batch& batch) {
  for (const Applier::AppliedEntry& group : batch.applied) {
    FinishGroup(group);
  }
  NoteState();
  if (batch.store_error) {
    return repair_.CheckStore(*batch.store_error, *raft_);
  }
  return batch.log_error ? repair_.OnEntryUnreadable(*batch.log_error) : Result<void>();
}

void Driver::FinishGroup(const Applier::AppliedEntry& group) {
  if (ReplicaTimings* timings = config_.timings) {
    timings->etcd.NoteApplied(group.start, group.end);
    if (!group.entry.data.empty()) {
      AddLatency(timings->applies, group.end - group.start);
      timings->groups.Add(group.result.outcomes.size());
    }
  }
  if (!is_leader()) {
    Throttle(group.entry.data.size() / kFollowerRateFactor);
  }
  if (group.result.has_read_disk) {
    prefetcher_.NoteColdEntry();
  }
  leases_.NoteApplied(group.result.lease_changes);
  proposals_.CompleteApplied(group.result);
  NoteApplied(group.entry);
}

void Driver::NoteApplied(const LogEntry& entry) {
  FIRN_INVARIANT("I-R1", entry.index <= raft_->commit(), entry.index, raft_->commit());
  if (change_ && change_->index && entry.index >= *change_->index &&
      !replica_state().membership.is_joint()) {
    FinishChange(CommandStatus::kDone);
  }
  proposals_.NoteApplied();
  holds_.NoteApplied();
  if (entry.index == applied()) {
    checker_.NoteApplied(machine());
  }
  raft_->OnApplied(entry.view());
}

// The engine cannot see this wait, because the driver never blocks in it.
void Driver::CountStall() {
  const bool is_stalled = IsAppliable(applied().Next()) && !engine()->for_replica().HasRoom();
  if (!is_stalled && !stall_counted_to_) {
    return;
  }
  const std::chrono::nanoseconds now = clock_.Now();
  engine()->for_replica().NoteStall(now - stall_counted_to_.value_or(now), !is_stalled);
  stall_counted_to_ = is_stalled ? std::optional(now) : std::nullopt;
  if (is_stalled && config_.timings != nullptr) {
    config_.timings->etcd.NoteStall(now);
  }
}

// Raft sends to a new member at once, so the transport learns of it first. A joint change is
// answered when its second entry is applied.
Result<void> Driver::ApplyChange(const LogEntry& entry) {
  FIRN_TRY_ASSIGN(const MembershipChange change, DecodeMembershipChange(entry.view()));
  const std::size_t members_before = replica_state().members.size();
  const std::size_t voters_before = replica_state().membership.voters.size();
  FIRN_TRY(machine().ApplyChange(entry, change));
  applier_.Refresh();
  newest_change_ = entry.index;
  context_.host.OnMembersChanged(replica_state());
  context_.peers.SetMembers(replica_state().members);
  FIRN_TRY(raft_->ApplyChange(change));
  if (is_leader() && raft_->membership().HasVoter(config_.id) &&
      (replica_state().members.size() < members_before ||
       replica_state().membership.voters.size() > voters_before)) {
    if (!change_) {  // An earlier leader proposed it.
      change_ = PendingChange();
    }
    change_->index.reset();
  }
  NoteApplied(entry);
  return {};
}

std::optional<StateSnapshot> Driver::Snapshot() {
  if (store_damage()) {
    return std::nullopt;
  }
  // The peer must be able to continue from the log, so the snapshot covers unreadable entries too.
  const LogIndex trimmed{log().FirstIndex().value - 1};
  const LogIndex unreadable = std::min(storage_.last_unreadable(), applied());
  return source_.Get(engine(), std::max({trimmed, unreadable, newest_change_}));
}

void Driver::StepFetched(const CheckpointFetcher::Fetched& fetched) {
  const RaftMessage message = DecodeRaftMessage(fetched.message).value();
  StoreRepair::IsOffer(message) ? raft_->Restore(SnapshotOf(message)) : raft_->Step(message);
  NoteState();
  if (!is_installing()) {
    repair_.OnSpareStore(*raft_);
  }
}

void Driver::SwitchStore() {
  repair_.OnStoreReplaced();
  replacer_.Switch();
  applier_.Refresh();
  loans_.Announce();
  newest_change_ = std::max(newest_change_, applied());
}

Result<void> Driver::MaintainLog() {
  if (repair_.IsLogReopenDue(*raft_) && writing_ == nullptr && !raft_->HasWrite() &&
      !trimmer_.is_busy() && !sync_.is_in_flight()) {
    FIRN_TRY(ReopenLog());
  }
  if (repair_.is_blank()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const ReplicaState flushed, machine().Flushed());
  FIRN_INVARIANT("I-R4", flushed.index <= applied(), flushed.index, applied());
  time_marker_.Maintain(engine()->for_replica(), flushed);
  FIRN_TRY(repair_.ScrubLog(flushed.min_log_segment));
  return repair_.CheckStore(TrimLog(flushed), *raft_);
}

Result<void> Driver::TrimLog(const ReplicaState& flushed) {
  // A node that loses its log must still know from its store that it is not alone.
  if (flushed.index < newest_change_ && flushed.membership.IsSoleVoter(config_.id) &&
      has_other_voters()) {
    FIRN_TRY(engine()->for_replica().FlushSoon());
  }
  return trimmer_.Tick(flushed,
                       {.peers = progress_,
                        .pinned = source_.pinned(),
                        .needs_all_entries = is_installing() || repair_.NeedsAllEntries(),
                        .needs_all_segments = scrubber_.is_busy(),
                        .needs_space = disk_.IsLowOnSpace() && !repair_.is_store_broken()});
}

Result<void> Driver::ReopenLog() {
  raft_->StepDown();
  NoteState();
  FIRN_TRY_ASSIGN(const bool is_reopened, repair_.ReopenLog(*raft_));
  return is_reopened ? StartRaft() : Result<void>();
}

// Runs concurrently with writes. A power failure loses at most two ticks plus one sync.
Result<void> Driver::SyncLogPeriodically() {
  if (std::optional<Result<void>> synced = sync_.Take()) {
    FIRN_TRY(*synced);
  }
  if (is_unsynced_ && !sync_.is_in_flight() && ticks_ % kSyncTicks == 0) {
    is_unsynced_ = false;
    sync_.Start([&log = log(), &clock = clock_, timings = config_.timings] {
      const std::chrono::nanoseconds start = clock.Now();
      Result<void> result = log.Sync();
      if (timings != nullptr) {
        timings->etcd.NoteLogSync(clock.Now() - start);
      }
      return result;
    });
  }
  return {};
}

}  // namespace firn
