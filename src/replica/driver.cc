// SPDX-License-Identifier: Apache-2.0
#include "replica/driver.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "replica/membership_rules.h"
#include "wal/operations.h"

namespace firn {
namespace {

// While a write is in flight, queued commands are proposed only once they reach this size.
constexpr std::uint64_t kGroupBytesEager = 64 << 10;

// The progress of peers is copied for the status every few ticks.
constexpr std::uint64_t kProgressTicks = 4;

constexpr std::uint64_t kChangeTimeout = 10;  // Election timeouts.

// Expired leases per log entry: few enough to apply in a millisecond or two.
constexpr std::size_t kRevokedAtOnce = 100;

// A turn applies about this much, so that ticks and messages never wait for a long backlog.
constexpr std::uint64_t kAppliedBytesPerTurn = std::uint64_t{1} << 20;

// Sync interval at process durability: 100 ms at the server's tick rate.
constexpr std::uint64_t kSyncTicks = 2;

// Log retention for a peer that responds but lags (for example, on a full disk), as a multiple of
// log_bytes_kept.
constexpr std::uint64_t kKeptForLaggingPeers = 4;

// Half of an entry's revisions are reserved for session rows.
Result<bool> FitsOneEntry(const Command& command) {
  if (command.kind == Command::Kind::kEtcd ||  // Its size is checked when it is applied.
      command.operations.size() / 2 <= kGroupOperationsMax / 2) {
    return true;
  }
  std::uint64_t count = 0;
  FIRN_TRY(VisitOperations(command.operations, [&](const BatchOperation&) -> Result<void> {
    ++count;
    return {};
  }));
  return count <= kGroupOperationsMax / 2;
}

}  // namespace

Result<std::unique_ptr<Driver>> Driver::Start(const DriverContext& context, NodeParts& node) {
  std::unique_ptr<Driver> driver(new Driver(context, node));
  const DriverConfig& config = context.config;
  RaftLog& log = *node.log;
  node.machine->Plant(config.defect);
  if (IsPlanted(config.defect, PlantedDefect::kCommittedTruncated)) {
    log.ForgetLast();
  }
  const ReplicaState& state = driver->replica_state();
  const VoteRecord& vote = driver->durable_vote_;
  // The vote's term is older than the log's only in a directory that was just created.
  const HardState hard{
      .term = std::max(vote.term, log.TermAt(log.LastIndex())),
      .vote = vote.vote,
      .commit = std::max(state.index, std::min(log.recovered_commit(), log.LastIndex()))};
  const RaftConfig raft{.id = config.id,
                        .seed = config.seed,
                        .election_ticks = config.election_ticks,
                        .message_bytes_max = config.group_bytes_max,
                        .defect = config.defect};
  FIRN_TRY_ASSIGN(driver->raft_,
                  Raft::Start(raft, {hard, state.index, state.membership}, log, *driver));
  if (state.membership.IsSoleVoter(config.id)) {
    driver->raft_->ScheduleElection(1);
  }
  driver->NoteState();
  context.peers.SetMembers(driver->replica_state().members);
  return driver;
}

Driver::~Driver() {
  write_.Await();
  proposals_.AbortPending();
  FinishChange(CommandStatus::kUnknown);
  // The lane is FIFO, so this waits until stores have been closed and removed.
  LaneTask<bool>(context_, Lane::kTransfer).Start([] { return true; });
}

// --- Inputs.

Result<void> Driver::Tick(std::uint64_t elapsed_ms) {
  ++ticks_;
  FIRN_TRY(machine().engine().CheckWritable());
  // The election timer waits for this node's vote, or a slow disk would lose every election.
  if (state_.hard.vote == NodeId{} ||
      (state_.hard.term == durable_vote_.term && state_.hard.vote == durable_vote_.vote)) {
    raft_->Tick();
  }
  FIRN_TRY(WatchDisk());
  NoteState();
  proposals_.Tick(elapsed_ms);
  AdvanceLeaseClock();
  reads_.Tick();
  forwarder_.Tick();
  fetcher_.Tick();
  for (const NodeId peer : source_.Tick()) {
    raft_->ReportSnapshot(peer, false);
  }
  if (ticks_ % kProgressTicks == 0) {
    NoteProgress();
    // A member can win an election while its removal is in the log, and then commit that removal.
    if (!raft_->membership().HasVoter(config_.id)) {
      TransferLeadership({});
    }
  }
  if (change_ && ++change_->ticks > kChangeTimeout * config_.election_ticks) {
    FinishChange(CommandStatus::kUnknown);
  }
  if (std::exchange(retry_write_, false)) {
    write_.Start([this, last = log().LastIndex()] { return Write(last); });
  }
  SweepRetired();
  FIRN_TRY(SyncLogPeriodically());
  return TrimLog();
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
      if (const Result<FetchRequest> request = DecodeFetchRequest(bytes)) {
        source_.Receive(from, *request);
      }
      return;
    case PeerMessageKind::kChunk:
      if (const Result<Chunk> chunk = DecodeChunk(bytes)) {
        fetcher_.Receive(from, *chunk);
      }
      return;
    case PeerMessageKind::kInstalled:
      if (const Result<Installed> report = DecodeInstalled(bytes);
          report && source_.Receive(from, *report)) {
        raft_->ReportSnapshot(from, report->is_in_place);
      }
      return;
    case PeerMessageKind::kPing: return;
    case PeerMessageKind::kAudit:
      if (const Result<AuditSum> sum = DecodeAuditSum(bytes)) {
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
  if (message->kind == RaftMessageKind::kAppend &&
      log().BytesOf(applied().Next(), raft_->AppliableIndex()) > config_.apply_backlog_bytes_max) {
    return;
  }
  if (message->kind == RaftMessageKind::kSnapshot) {
    if (const StateSnapshot snapshot = SnapshotOf(*message); snapshot.index > raft_->commit()) {
      if (!fetched_) {  // Otherwise that one is installed first.
        fetcher_.Begin(from, message->term, std::string(bytes), snapshot);
      }
      return;
    }
  }
  raft_->Step(*message);
  NoteState();
}

void Driver::Send(const RaftMessage& message) {
  // A follower may not know yet that its leader has started, so only a leader skips a member.
  const std::map<NodeId, Member>& members = replica_state().members;
  if (const auto to = members.find(message.to); is_leader() &&
                                                message.kind != RaftMessageKind::kSnapshot &&
                                                to != members.end() && to->second.is_unstarted()) {
    return;
  }
  if (message.kind == RaftMessageKind::kSnapshot) {
    source_.NoteSent(message.to);
  }
  context_.peers.Send(message);
}

void Driver::Submit(Command command, Route route, CommandWaiter& waiter) {
  // Older members would stop on a command with an author. The sender of a forwarded command has
  // seen the cluster level rise, even if this node has not applied that yet.
  if (route != Route::kForwarded && machine().cluster_level() < kLevelOfAuthors) {
    command.author = {};
  }
  const bool is_etcd = command.kind == Command::Kind::kEtcd;
  const auto question = is_etcd && is_leader() ? etcd::AskLeaseOf(command.operations)
                                               : std::optional<etcd::AskLease>();
  if (!FitsOneEntry(command).value_or(false)) {
    waiter.OnReply({.status = CommandStatus::kRefused});
  } else if (question) {
    ServeLeaseRequest(*question, waiter);
  } else if (is_leader() && IsFull()) {
    waiter.OnReply({.status = CommandStatus::kFull});
  } else if (is_leader()) {
    proposals_.Add(command, waiter);
  } else if (route == Route::kForwardable && state_.leader != NodeId{} && IsActive(state_.leader)) {
    forwarder_.Send(command, state_.hard.term, state_.leader,
                    is_etcd ? OnceAppliedHere(waiter) : waiter);
  } else {
    waiter.OnReply({.status = CommandStatus::kNotLeader});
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

// --- etcd leases. Only the leader tracks deadlines.

// Confirms leadership first, because a newer leader would not know about the renewal.
void Driver::ServeLeaseRequest(const etcd::AskLease& question, CommandWaiter& waiter) {
  const auto answer = [this, question, term = state_.hard.term, &waiter](CommandStatus status) {
    if (status == CommandStatus::kDone && (!is_leader() || state_.hard.term != term)) {
      status = CommandStatus::kUnknown;
    }
    Outcome outcome;
    if (status == CommandStatus::kDone) {
      AdvanceLeaseClock();
      outcome.details = etcd::Encode(machine().lessor().Answer(question));
    }
    waiter.OnReply({.status = status, .outcome = outcome});
  };
  if (Has(PlantedDefect::kRenewalWithoutQuorum)) {
    answer(CommandStatus::kDone);
  } else {
    Read(answer);
  }
}

// Time during which the node was paused does not count, since clients could not renew.
void Driver::AdvanceLeaseClock() {
  constexpr std::chrono::nanoseconds kStepMax = std::chrono::milliseconds(kElapsedMax);
  const std::chrono::nanoseconds now = clock_.Now();
  machine().lessor().Pass(std::min(now - std::exchange(lease_clock_, now), kStepMax));
}

// The next batch is proposed when the last one is applied, so a writer never queues behind more
// than one entry of revocations. Without wide groups each revocation needs an entry of its own.
void Driver::RevokeExpired() {
  if (!is_leader() || revocations_in_flight_ > 0 || IsFull()) {
    return;
  }
  const bool is_wide = allows_wide_groups();
  for (const std::uint64_t lease : machine().lessor().TakeExpired(is_wide ? kRevokedAtOnce : 1)) {
    const std::uint64_t sequence = is_wide ? FirstRevisionAfter(replica_state()) - 1 : 0;
    const auto command = std::make_shared<const std::string>(
        etcd::Encode(etcd::Revoke{.lease = lease, .has_expired = true, .expired_at = sequence}));
    ++revocations_in_flight_;
    proposals_.Add({.kind = Command::Kind::kEtcd, .operations = *command},
                   NewWaiter([this, command](const CommandReply&) { --revocations_in_flight_; }));
  }
}

void Driver::Read(ReadCallback reply) {
  if (Has(PlantedDefect::kReadWithoutQuorum)) {
    return reply(CommandStatus::kDone);
  }
  reads_.Add(std::move(reply));
}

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
  const auto checked = CheckMembershipChange(request, {.state = replica_state(),
                                                       .self = config_.id,
                                                       .commit = state_.hard.commit,
                                                       .peers = progress_,
                                                       .cluster_level = machine().cluster_level()});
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
    proposals_.AbortPending();
    FinishChange(CommandStatus::kUnknown);
  }
  if (is_new_term) {
    forwarder_.ExpireSoon(state.hard.term);
  }
  if (begins) {
    inherited_change_ = raft_->LastChangeUpTo(raft_->log().LastIndex());
    if (!Has(PlantedDefect::kLeasesNotExtended)) {
      AdvanceLeaseClock();
      machine().lessor().BeginToLead();
    }
    NoteProgress();
  }
}

void Driver::FinishChange(CommandStatus status) {
  if (const std::optional<PendingChange> change = std::exchange(change_, std::nullopt)) {
    change->reply({.status = status, .node = change->node});
  }
}

void Driver::TransferLeadership(NodeId to) {
  if (!is_leader()) {
    return;
  }
  if (to == NodeId{}) {
    NoteProgress();
    LogIndex furthest;
    for (const PeerProgress& peer : progress_) {
      if (!peer.is_learner && peer.recently_active && peer.id != config_.id &&
          (to == NodeId{} || peer.match > furthest)) {
        to = peer.id;
        furthest = peer.match;
      }
    }
  }
  raft_->TransferLeadership(to);
}

// The snapshot message may have been lost, so Raft must resend it. A peer that is already fetching
// the same checkpoint simply continues.
void Driver::PeerUnreachable(NodeId peer) {
  raft_->ReportUnreachable(peer);
  last_heard_.erase(peer);
  forwarder_.ExpireSoon(Term{}, peer);
  if (source_.IsAwaitedBy(peer)) {
    raft_->ReportSnapshot(peer, false);
  }
  if (peer == state_.leader) {
    SuspectLeader();
  }
}

// When a leader's process dies, its connections close long before an election timeout. The voters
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

// --- The turn.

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
  source_.Turn();
  if (std::optional<CheckpointFetcher::Fetched> fetched = fetcher_.Turn()) {
    fetched_ = std::move(fetched);
  }
  BeginWrite();  // The disk works while entries are applied.
  if (const auto context = reads_.StartRound(state_.hard.term, state_.leader)) {
    raft_->ReadIndex(*context);
  }
  FIRN_TRY(ApplyCommitted());
  RevokeExpired();
  ProposeGroup();
  BeginWrite();
  reads_.CompleteApplied(applied());
  return checker_.Turn(replica_state().membership);
}

// While a write is in flight, only a large group is worth an entry.
void Driver::ProposeGroup() {
  // A leader appends nothing behind its own removal. With the longest log it would refuse the votes
  // that the others need, and could not campaign itself.
  const std::vector<NodeId>& voters = raft_->membership().voters;
  if (applied() < inherited_change_ || !std::ranges::binary_search(voters, config_.id)) {
    return;
  }
  if (!is_leader() || !proposals_.IsGroupDue() ||
      (writing_ != nullptr && proposals_.waiting_bytes() < kGroupBytesEager)) {
    return;
  }
  // Backpressure from compaction (I-C4) delays proposals. Delaying applies would block reads too.
  if (throttled_until_ && clock_.Now() < *throttled_until_) {
    return;
  }
  throttled_until_.reset();
  std::string group = proposals_.BuildGroup(allows_wide_groups());
  const std::size_t bytes = group.size();
  const ProposalStatus status = raft_->Propose(std::move(group));
  if (status == ProposalStatus::kAppended) {
    if (const auto delay = machine().engine().ChargeNonBlockingWrite(bytes)) {
      throttled_until_ = clock_.Now() + *delay;
    }
  }
  proposals_.OnProposed(status);
}

// --- Writing.

// A fetched snapshot is stepped right before a write begins, so that write has no entries.
void Driver::BeginWrite() {
  if (writing_ != nullptr) {
    return;
  }
  if (fetched_) {
    raft_->Step(DecodeRaftMessage(fetched_->message).value());
    NoteState();
    if (!is_installing()) {  // Raft has moved past it.
      DropFetched();
    }
  }
  if (!raft_->HasWrite()) {
    return;
  }
  LogWrite& write = raft_->BeginWrite();
  if (write.snapshot || !write.entries.empty() || write.hard.term != durable_vote_.term ||
      write.hard.vote != durable_vote_.vote) {
    writing_ = &write;
    write_.Start([this, last = log().LastIndex()] { return Write(last); });
  } else {
    raft_->FinishWrite();  // Its messages only had to wait for the previous write.
  }
}

// Runs on the log lane.
Result<RaftLog::Places> Driver::Write(LogIndex durable_last) const {
  const VoteRecord record{.term = writing_->hard.term,
                          .vote = writing_->hard.vote,
                          .store = writing_->snapshot ? fetched_->store : durable_vote_.store};
  if (writing_->snapshot) {
    return WriteInstall(record);
  }
  if (record != durable_vote_ && !Has(PlantedDefect::kVoteNotWritten)) {
    FIRN_TRY(node_.vote_file->Write(record));
  }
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
  write_ticks_ = 0;
  retry_write_ = log_is_full_ = !written && written.error().code == ErrorCode::kNoSpace;
  if (log_is_full_) {
    // The log has priority over a fetch, which could not be installed before this write anyway.
    if (!is_installing()) {
      fetcher_.FreeDiskSpace();
      DropFetched();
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

// --- Applying.

Result<void> Driver::ApplyCommitted() {
  for (std::uint64_t bytes = 0; applied() < raft_->AppliableIndex() && machine().HasRoom();) {
    if (bytes >= kAppliedBytesPerTurn) {
      context_.host.Wake();
      break;
    }
    FIRN_TRY_ASSIGN(const LogEntry entry, log().Read(applied().Next()));
    const std::chrono::nanoseconds start = clock_.Now();
    FIRN_TRY(entry.kind == EntryKind::kData ? ApplyGroup(entry) : ApplyChange(entry));
    if (change_ && entry.index >= change_->index && !replica_state().membership.is_joint()) {
      FinishChange(CommandStatus::kDone);
    }
    if (config_.timings != nullptr) {
      config_.timings->etcd.NoteApplied(start, clock_.Now());
    }
    proposals_.NoteApplied();
    checker_.NoteApplied(machine());
    raft_->OnApplied(entry.view());
    bytes += entry.data.size();
  }
  CountStall();
  NoteState();
  return {};
}

// The engine cannot see this wait, because the driver never blocks in it.
void Driver::CountStall() {
  const bool is_stalled = applied() < raft_->AppliableIndex() && !machine().HasRoom();
  if (!is_stalled && !stall_counted_to_) {
    return;
  }
  const std::chrono::nanoseconds now = clock_.Now();
  machine().shared_engine()->NoteStall(now - stall_counted_to_.value_or(now), !is_stalled);
  stall_counted_to_ = is_stalled ? std::optional(now) : std::nullopt;
  if (is_stalled && config_.timings != nullptr) {
    config_.timings->etcd.NoteStall(now);
  }
}

Result<void> Driver::ApplyGroup(const LogEntry& entry) {
  machine().set_timings(config_.timings);  // A snapshot may have replaced the machine.
  AdvanceLeaseClock();
  const etcd::StoreState before = replica_state().etcd;
  const std::uint64_t level_before = machine().cluster_level();
  const std::chrono::nanoseconds start = clock_.Now();
  FIRN_TRY_ASSIGN(const StateMachine::Applied applied, machine().Apply(entry));
  if (config_.timings != nullptr && !entry.data.empty()) {
    AddLatency(config_.timings->applies, clock_.Now() - start);
    config_.timings->groups.Add(applied.outcomes.size());
  }
  if (replica_state().etcd != before || machine().cluster_level() != level_before) {
    context_.host.OnStoreChanged(machine());
  }
  proposals_.CompleteApplied(applied);
  return {};
}

// Raft sends to a new member at once, so the transport learns of it first. A joint change is
// answered when its second entry is applied.
Result<void> Driver::ApplyChange(const LogEntry& entry) {
  FIRN_TRY_ASSIGN(const MembershipChange change, DecodeMembershipChange(entry.view()));
  const std::size_t members_before = replica_state().members.size();
  FIRN_TRY(machine().ApplyChange(entry, change));
  newest_change_ = entry.index;
  context_.host.OnStoreChanged(machine());
  context_.peers.SetMembers(replica_state().members);
  FIRN_TRY(raft_->ApplyChange(change));
  // The commit index reaches the disk only with a later entry. Without one, a restart would
  // need the vote of a member that the operator has already switched off.
  if (change_ && replica_state().members.size() < members_before) {
    raft_->Propose({});
    change_->index = raft_->log().LastIndex();
  }
  return {};
}

// --- Snapshots, log compaction and the health of the disk.

std::optional<StateSnapshot> Driver::Snapshot() {
  const LogIndex change =
      Has(PlantedDefect::kSnapshotOlderThanLearner) ? LogIndex{} : newest_change_;
  // The peer must be able to continue from the log, so the snapshot covers unreadable entries too.
  const LogIndex trimmed{log().FirstIndex().value - 1};
  const LogIndex unreadable = std::min(log().last_unreadable(), applied());
  return source_.Get(machine().shared_engine(), std::max({trimmed, unreadable, change}));
}

// Runs on the log lane. Writing the vote record is the commit point: before it, a restart uses the
// old store and log; after it, the new store, discarding a log that does not continue from it. The
// fetched state refers to the sender's log segments, so it is first updated to refer to ours.
Result<RaftLog::Places> Driver::WriteInstall(const VoteRecord& record) const {
  FIRN_TRY_ASSIGN(const WalNumber segment, log().BeginSegment());
  FIRN_TRY(fetched_->machine->FlushWithMinLogSegment(segment));
  FIRN_TRY(node_.vote_file->Write(record));
  const StateSnapshot& snapshot = *writing_->snapshot;
  FIRN_TRY_ASSIGN(const LogPlace start, log().WriteStart({snapshot.index, snapshot.term}));
  return RaftLog::Places{start};
}

void Driver::SwitchStore() {
  retired_.push_back({durable_vote_.store, machine().shared_engine()});
  node_.machine = std::move(fetched_->machine);
  machine().Plant(config_.defect);
  if (Has(PlantedDefect::kSessionsNotInSnapshot)) {
    machine().ForgetSessions();
  }
  newest_change_ = std::max(newest_change_, applied());
  context_.host.OnStoreChanged(machine());
  context_.peers.SetMembers(replica_state().members);
  fetcher_.Report(fetched_->from, fetched_->checkpoint, true);
  fetched_.reset();
}

// The flushed state records the oldest segment that recovery needs, as of the start of the flush.
// Trimmed entries are therefore deleted only after the next flush.
Result<void> Driver::TrimLog() {
  static_cast<void>(release_.Take());
  FIRN_TRY_ASSIGN(const ReplicaState flushed, machine().Flushed());
  // Entries that write nothing, such as failed transactions, never fill a memtable.
  if (log().BytesOf(flushed.index.Next(), applied().Next()) >
      config_.log_bytes_kept + context_.node.engine.memtable_bytes) {
    FIRN_TRY(machine().engine().FlushSoon());
  }
  LogIndex point = std::min(log().TrimPoint(config_.log_bytes_kept), flushed.index);
  if (const std::optional<LogIndex> pinned = source_.pinned();
      pinned && !Has(PlantedDefect::kTrimmedUnderTransfer)) {
    point = std::min(point, *pinned);
  }
  // Keep entries for responsive peers: a snapshot costs more, and needs space for a second store.
  const LogIndex oldest = log().TrimPoint(kKeptForLaggingPeers * config_.log_bytes_kept);
  for (const PeerProgress& peer : progress_) {
    if (peer.recently_active && peer.match >= oldest) {
      point = std::min(point, peer.match);
    }
  }
  if (point >= log().FirstIndex() && !is_installing()) {
    log().Trim(point);
    machine().SetMinLogSegment(log().min_live_segment());
  }
  if (flushed.min_log_segment > released_ && !release_.is_in_flight()) {
    released_ = flushed.min_log_segment;
    release_.Start([&log = log(), min_live = released_] { return log.ReleaseSegments(min_live); });
  }
  return {};
}

void Driver::DropFetched() {
  if (const auto fetched = std::exchange(fetched_, std::nullopt)) {
    fetcher_.Report(fetched->from, fetched->checkpoint, false);
    retired_.push_back({fetched->store, fetched->machine->shared_engine()});
  }
}

// Closing waits for compactions, so it uses a lane. Files are deleted after the last reader is
// done.
void Driver::SweepRetired() {
  for (RetiredStore& store : std::exchange(retired_, {})) {
    if (store.to_close != nullptr) {
      context_.scheduler.Submit(Lane::kTransfer, [engine = std::move(store.to_close)] {
        static_cast<void>(engine->Close());
      });
    }
    if (store.engine.expired()) {
      context_.RemoveInBackground(StorePath(context_.node, store.number));
    } else {
      retired_.push_back(std::move(store));
    }
  }
}

bool Driver::IsFull() const {
  return log_is_full_ || (!machine().HasRoom() && machine().engine().lacks_space());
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

// A leader with a stalled or full disk prevents the election of a healthy one, so it first
// transfers leadership and, failing that, steps down. A lasting stall stops the node; a full disk
// does not, since space may be freed.
Result<void> Driver::WatchDisk() {
  write_ticks_ = write_.is_in_flight() ? write_ticks_ + 1 : 0;
  full_ticks_ = IsFull() ? full_ticks_ + 1 : 0;
  const std::uint64_t overdue_ticks = std::max(write_ticks_, full_ticks_);
  raft_->ReportDisk(overdue_ticks >= 2 * config_.election_ticks);
  if (overdue_ticks == config_.election_ticks) {
    TransferLeadership({});
  }
  if (write_ticks_ <= config_.disk_timeout_ticks) {
    return {};
  }
  return Error{ErrorCode::kIo, context_.node.directory + ": a log write has been stalled for " +
                                   std::to_string(write_ticks_) + " ticks"};
}

}  // namespace firn
