// SPDX-License-Identifier: Apache-2.0
//
// What comes in, and the turn that does all there is to do; driver_ready.cc has the Ready in it.
#include "replica/driver.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/propagate.h"
#include "replica/membership_rules.h"
#include "storage/wal/operations.h"

namespace firn {
namespace {

// While a write is under way, so much waits before it goes into an entry of its own.
constexpr std::uint64_t kGroupBytesEager = 64 << 10;

// How far peers are is asked so seldom because the answer is built anew each time.
constexpr std::uint64_t kProgressTicks = 4;

constexpr std::uint64_t kChangePatience = 10;  // Election timeouts.

// Expired leases per log entry: few enough to apply in a millisecond or two.
constexpr std::size_t kRevokedAtOnce = 100;

// Of entries that have come since the last write began. A leader that sends more finds out that it
// was lost, and sends it again.
constexpr std::uint64_t kUnwrittenBytesMax = std::uint64_t{16} << 20;

// A member can win an election while its removal is in the log, and then commit that removal. Raft
// lets it go on leading, but drops all its proposals and may confirm its reads without a quorum.
bool IsRemovedLeader(const RaftState& raft, const ReplicaState& state) {
  const std::vector<NodeId>& voters = state.membership.voters;
  return raft.role == RaftRole::kLeader && std::ranges::find(voters, raft.leader) == voters.end();
}

// Half the revisions of an entry are left for what sessions have to write.
Result<bool> FitsOneEntry(const Command& command) {
  if (command.kind == Command::Kind::kEtcd ||  // It is refused when it is applied.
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

Driver::Driver(const DriverConfig& config, const DriverParts& parts)
    : config_(config),
      parts_(parts),
      disk_(config.election_ticks, config.disk_patience_ticks),
      durable_vote_(parts.node.vote_file->record()),
      store_(durable_vote_.store),
      proposals_({.boot = config.boot,
                  .group_bytes_max = config.group_bytes_max,
                  .waiting_bytes_max = config.waiting_bytes_max,
                  .gathers = config.gathers}),
      reads_({.clock = parts.scheduler.clock(),
              .node = config.id,
              .boot = config.boot,
              .patience_ticks = config.election_ticks,
              .reuses_contexts = IsPlanted(config.defect, PlantedDefect::kReadContextReused),
              .gathers = config.gathers}),
      forwarder_(
          {.peers = parts.peers, .boot = config.boot, .born = parts.node.vote_file->record().term}),
      auditor_({.node = config.id,
                .peers = parts.peers,
                .scheduler = parts.scheduler,
                .history_interval = config.audit_history_interval,
                .rows_interval = config.audit_rows_interval,
                .wake = parts.wake}),
      source_({.files = *parts.setup.environment.files,
               .scheduler = parts.scheduler,
               .directory = parts.setup.directory,
               .peers = parts.peers,
               .first_id = config.boot,
               .patience_ticks = 10 * config.election_ticks,
               .wake = parts.wake}),
      fetcher_({.node = parts.setup,
                .peers = parts.peers,
                .first_store = durable_vote_.store + 1,
                .resend_ticks = config.election_ticks,
                .patience_ticks = 20 * config.election_ticks,
                .wake = parts.wake}),
      write_(parts.scheduler, parts.wake),
      release_(parts.scheduler, parts.wake),
      retired_(parts.scheduler, parts.wake,
               [this](std::uint64_t store) { fetcher_.Remove(store); }),
      sync_(parts.scheduler, parts.wake) {}

Result<std::unique_ptr<Driver>> Driver::Start(const DriverConfig& config,
                                              const DriverParts& parts) {
  std::unique_ptr<Driver> driver(new Driver(config, parts));
  RaftConfig raft;
  raft.id = config.id;
  raft.applied = driver->applied();
  driver->advanced_ = raft.applied;
  raft.seed = config.seed;
  raft.election_ticks = config.election_ticks;
  raft.message_bytes_max = config.group_bytes_max;
  parts.node.machine->Plant(config.defect);
  if (IsPlanted(config.defect, PlantedDefect::kCommittedTruncated)) {
    parts.node.log->ForgetLast();
  }
  raft.on_panic = [own = driver.get()](std::string_view text) { own->panic_ = text; };
  FIRN_TRY_ASSIGN(driver->raft_, Raft::Start(raft, *driver));
  parts.peers.SetMembers(driver->replica_state().members);
  return driver;
}

Driver::~Driver() {
  write_.Await();
  LoseLeadership();
}

// --- What Raft reads.

HardState Driver::InitialState() {
  const LogIndex commit =
      std::clamp(log().recovered_commit(), applied(), std::max(applied(), log().LastIndex()));
  // A vote is older than the log only when the vote's file was made after it: at the start.
  return {.term = std::max(durable_vote_.term, log().TermAt(log().LastIndex())),
          .vote = durable_vote_.vote,
          .commit = commit};
}

// An entry that cannot be read back is as if trimmed: a peer gets a snapshot instead. Where the
// node itself needs it, Raft panics, and the reason is the disk's.
std::vector<LogEntry> Driver::Entries(LogIndex low, LogIndex high, std::uint64_t bytes_max) {
  unreadable_.reset();
  std::vector<LogEntry> entries;
  std::uint64_t bytes = 0;
  for (LogIndex index = low; index < high; index = index.Next()) {
    Result<LogEntry> entry = log().Read(index);
    if (!entry) {
      unreadable_ = entry.error();
      break;
    }
    bytes += entry->data.size();
    if (bytes > bytes_max && !entries.empty()) {
      break;
    }
    entries.push_back(*std::move(entry));
  }
  return entries;
}

// --- Inputs.

// While a state snapshot is being installed the election timer must not run (I-R6).
Result<void> Driver::Tick(std::uint64_t elapsed_ms) {
  ++ticks_;
  if (!is_installing() || Has(PlantedDefect::kTickDuringInstall)) {
    raft_->Tick();
  }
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
    if (IsRemovedLeader(state_, replica_state())) {
      TransferLeadership({});
    }
  }
  if (change_ && ++change_->ticks > kChangePatience * config_.election_ticks) {
    std::exchange(change_, std::nullopt)
        ->reply({.status = CommandStatus::kUnknown, .node = {}, .reason = {}});
  }
  if (retry_write_) {
    retry_write_ = false;
    StartWrite();
  }
  has_input_ = true;
  retired_.Turn();
  FIRN_TRY(WatchDisk());
  FIRN_TRY(SyncBehind());
  return TrimLog();
}

void Driver::Receive(NodeId from, PeerMessageKind kind, std::string_view bytes) {
  has_input_ = true;
  switch (kind) {
    case PeerMessageKind::kRaft: ReceiveRaft(from, bytes); return;
    case PeerMessageKind::kForward:
      forwarder_.Receive(from, bytes, is_leader() ? state_.hard.term : Term{},
                         [this](const Command& command, Forwarder::Reply reply) {
                           Accept(command, false, std::move(reply));
                         });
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
    case PeerMessageKind::kAudit:
      if (const Result<AuditSum> sum = DecodeAuditSum(bytes)) {
        auditor_.Receive(from, *sum);
      }
      return;
  }
}

// A snapshot waits until its files are here; a call to lead, until no change of the membership is
// on its way, for the node would count votes by the old one (I-R3). Both come again.
void Driver::ReceiveRaft(NodeId from, std::string_view message) {
  heard_[from] = ticks_;
  if (is_installing()) {
    return;
  }
  const std::optional<RaftMessageKind> kind = PeekKind(message);
  if (kind == RaftMessageKind::kAppend) {
    if (unwritten_bytes_ > kUnwrittenBytesMax) {
      return;
    }
    unwritten_bytes_ += message.size();
  }
  if (kind == RaftMessageKind::kSnapshot) {
    if (const Result<StateSnapshot> state = DecodeSnapshotMessage(message);
        state && state->index > state_.hard.commit) {
      if (!fetched_) {  // Else the one whose files are here is installed first.
        fetcher_.Begin(from, std::string(message), *state);
      }
      return;
    }
  }
  if (kind == RaftMessageKind::kTimeoutNow && HasUnappliedChange()) {
    return;
  }
  if (kind == RaftMessageKind::kReadIndex && IsRemovedLeader(state_, replica_state())) {
    return;
  }
  const Result<void> stepped = raft_->Step(message);
  if (!stepped && stepped.error().code == ErrorCode::kCorruption) {
    const std::string id = std::to_string(config_.id.value);
    set_back_ = Error{ErrorCode::kCorruption,
                      parts_.setup.directory +
                          ": this directory is older than what the node has acknowledged, as after "
                          "a return to a snapshot or a copy; so that no write is lost, remove "
                          "member " +
                          id + " and let it join with an empty directory"};
  }
}

bool Driver::HasUnappliedChange() const {
  LogIndex seen = log().LastIndex();
  for (LogIndex index = applied().Next(); index <= seen; index = index.Next()) {
    if (log().KindAt(index) == EntryKind::kMembership) {
      return true;
    }
  }
  if (ready_.exists()) {
    for (const LogEntry& entry : ready_.ready().entries) {
      if (entry.kind == EntryKind::kMembership) {
        return true;
      }
      seen = std::max(seen, entry.index);
    }
  }
  return state_.hard.commit > seen;
}

// Members that do not know authors would stop at one. What another member has forwarded comes from
// behind the row that says that all know them, though it may not be applied here yet.
void Driver::Submit(const Command& command, bool may_forward, Proposals::Reply reply) {
  Command accepted = command;
  if (machine().cluster_level() < kLevelOfAuthors) {
    accepted.author = {};
  }
  Accept(accepted, may_forward, std::move(reply));
}

void Driver::Accept(const Command& command, bool may_forward, Proposals::Reply reply) {
  const Result<bool> fits = FitsOneEntry(command);
  const bool is_etcd = command.kind == Command::Kind::kEtcd;
  const auto question = is_etcd && is_leader() ? etcd::AskLeaseOf(command.operations)
                                               : std::optional<etcd::AskLease>();
  if (!fits || !*fits) {
    reply({.status = CommandStatus::kRefused, .outcome = {}});
  } else if (question) {
    AnswerOnLease(*question, std::move(reply));
  } else if (is_leader() && IsFull()) {
    reply({.status = CommandStatus::kFull, .outcome = {}});
  } else if (is_leader()) {
    proposals_.Add(command, std::move(reply));
  } else if (may_forward && state_.leader != NodeId{} && IsHeard(state_.leader)) {
    forwarder_.Send(command, state_.hard.term, state_.leader,
                    is_etcd ? OnceAppliedHere(std::move(reply)) : std::move(reply));
  } else {
    reply({.status = CommandStatus::kNotLeader, .outcome = {}});
  }
}

// Whoever has changed something through etcd's API sees that at the node that he asked.
Proposals::Reply Driver::OnceAppliedHere(Proposals::Reply reply) {
  return [this, reply = std::move(reply)](const CommandReply& given) {
    if (given.status != CommandStatus::kDone) {
      return reply(given);
    }
    // For a command of etcd's API the revision identifies the entry (StateMachine::RunEtcd).
    const LogIndex index{(given.outcome.revision + 1) >> kOrdinalBits};
    reads_.AwaitIndex(index, [reply, given](CommandStatus status) {
      reply({.status = status, .outcome = given.outcome});
    });
  };
}

// --- Leases of etcd's API. Deadlines are the leader's alone.

// A renewal counts only if no other node has come to lead meanwhile, which would not know of it.
void Driver::AnswerOnLease(const etcd::AskLease& question, Proposals::Reply reply) {
  const auto answer = [this, question, term = state_.hard.term,
                       reply = std::move(reply)](CommandStatus status) {
    if (status == CommandStatus::kDone && (!is_leader() || state_.hard.term != term)) {
      status = CommandStatus::kUnknown;
    }
    Outcome outcome;
    if (status == CommandStatus::kDone) {
      AdvanceLeaseClock();
      outcome.details = etcd::Encode(machine().lessor().Answer(question));
    }
    reply({.status = status, .outcome = outcome});
  };
  if (Has(PlantedDefect::kRenewalWithoutQuorum)) {
    answer(CommandStatus::kDone);
  } else {
    Read(answer);
  }
}

// Time for which the node was stopped does not count: its clients could not renew anything.
void Driver::AdvanceLeaseClock() {
  constexpr std::chrono::nanoseconds kStepMax = std::chrono::milliseconds(kElapsedMax);
  const std::chrono::nanoseconds now = parts_.scheduler.clock().Now();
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
    const std::uint64_t moment = is_wide ? FirstRevisionAfter(replica_state()) - 1 : 0;
    const auto command = std::make_shared<const std::string>(
        etcd::Encode(etcd::Revoke{.lease = lease, .has_expired = true, .expired_at = moment}));
    ++revocations_in_flight_;
    proposals_.Add({.kind = Command::Kind::kEtcd, .operations = *command},
                   [this, command](const CommandReply&) { --revocations_in_flight_; });
  }
}

void Driver::Read(ReadRounds::Reply reply) {
  if (Has(PlantedDefect::kReadWithoutQuorum)) {
    reply(CommandStatus::kDone);
    return;
  }
  reads_.Add(std::move(reply));
}

void Driver::ChangeMembership(const MembershipRequest& request,
                              std::function<void(const MembershipReply&)> reply) {
  const NodeId node = request.node;
  if (!is_leader()) {
    reply({.status = CommandStatus::kNotLeader, .node = node, .reason = {}});
    return;
  }
  if (change_) {
    reply({.status = CommandStatus::kOverloaded,
           .node = node,
           .reason = "another change is under way"});
    return;
  }
  NoteProgress();
  const auto checked = CheckMembershipChange(request, {.state = replica_state(),
                                                       .self = config_.id,
                                                       .commit = state_.hard.commit,
                                                       .peers = progress_});
  if (const auto* settled = std::get_if<MembershipReply>(&checked)) {
    reply(*settled);
    if (settled->status == CommandStatus::kNotLeader) {
      TransferLeadership({});
    }
    return;
  }
  const auto& change = std::get<MembershipChange>(checked);
  has_input_ = true;
  if (raft_->ProposeChange(change)) {
    change_ = {.change = change, .index = LastProposed(), .reply = std::move(reply), .ticks = 0};
  } else {
    reply({.status = CommandStatus::kOverloaded,
           .node = node,
           .reason = "leadership is being handed over"});
  }
}

// A leader has written, in its own eyes, whatever it has appended.
LogIndex Driver::LastProposed() {
  const std::vector<PeerProgress> peers = raft_->Status().peers;
  const auto own = std::ranges::find(peers, config_.id, &PeerProgress::id);
  return own == peers.end() ? LogIndex{} : own->match;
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
  if (to != NodeId{} && to != config_.id) {
    raft_->TransferLeadership(to);
    has_input_ = true;
  }
}

// A snapshot message may be among what was lost. A peer that has it goes on fetching; told of the
// same checkpoint again, it takes that for the same.
void Driver::PeerUnreachable(NodeId peer) {
  raft_->ReportUnreachable(peer);
  heard_.erase(peer);
  forwarder_.Lose(peer);
  if (source_.IsAwaitedBy(peer)) {
    raft_->ReportSnapshot(peer, false);
  }
}

bool Driver::IsHeard(NodeId peer) const {
  const auto heard = heard_.find(peer);
  return heard != heard_.end() && ticks_ - heard->second <= config_.election_ticks;
}

// Raft forgets now and then whom it has heard of, to count them anew: the driver knows better.
void Driver::NoteProgress() {
  progress_.clear();
  if (is_leader()) {
    progress_ = raft_->Status().peers;
    for (PeerProgress& peer : progress_) {
      peer.recently_active = peer.id == config_.id || IsHeard(peer.id);
    }
    if (source_.is_serving()) {
      source_.NoteProgress(progress_, log().TrimPoint(config_.log_bytes_kept));
    }
  }
}

// --- The turn.

Result<void> Driver::Turn() {
  for (bool progress = true; progress;) {
    progress = false;
    if (std::optional<Result<Written>> written = write_.Take()) {
      FIRN_TRY(FinishWrite(*std::move(written)));
    }
    if (ready_.exists() && ready_.is_written()) {
      FIRN_TRY(FinishReady());
    }
    source_.Turn();
    if (std::optional<CheckpointFetcher::Fetched> fetched = fetcher_.Turn()) {
      fetched_ = std::move(fetched);
    }
    StartReadRound();
    RevokeExpired();
    ProposeGroup();
    if (ready_.exists() && has_input_) {
      TakeOutboxNow();
      WriteVoteAlone();
    } else if (write_.is_under_way()) {
      // A record, after which the next Ready has its turn.
    } else if (!ready_.exists() && (raft_->HasReady() || ready_.holds_for_next())) {
      FIRN_TRY(StartReady());
      progress = ready_.is_written();
    } else if (!ready_.exists() && fetched_) {
      FIRN_TRY(Install());
      progress = ready_.exists() && ready_.is_written();
    }
    has_input_ = false;
    reads_.Answer(applied());
    FIRN_TRY(auditor_.Turn(replica_state().membership));
    if (set_back_) {
      return *set_back_;
    }
    if (raft_->panicked()) {
      return unreadable_ ? *unreadable_ : Error{ErrorCode::kCorruption, "raft panicked: " + panic_};
    }
  }
  return {};
}

// While a write is under way only a large group is worth an entry.
void Driver::ProposeGroup() {
  if (!is_leader() || !proposals_.IsGroupDue() ||
      (ready_.exists() && proposals_.waiting_bytes() < kGroupBytesEager)) {
    return;
  }
  has_input_ = true;
  proposals_.AllowWideGroups(allows_wide_groups());
  proposals_.ProposeGroup([this](const std::string& group) {
    if (raft_->Propose(group)) {
      return Proposals::Answered::kTaken;
    }
    return raft_->Status().transferee == NodeId{} ? Proposals::Answered::kNotYet
                                                  : Proposals::Answered::kRefused;
  });
}

void Driver::StartReadRound() {
  const NodeId leader = IsRemovedLeader(state_, replica_state()) ? NodeId{} : state_.leader;
  if (const std::optional<std::string> context =
          reads_.StartRound({.term = state_.hard.term, .leader = leader})) {
    raft_->ReadIndex(*context);
    has_input_ = true;
  }
}

}  // namespace firn
