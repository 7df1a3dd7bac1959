// SPDX-License-Identifier: Apache-2.0
// A group becomes one batch, which the engine sees only at the end. So that commands see each
// other's effects, written keys (for conditions) and recorded results (for duplicate requests) are
// tracked alongside the batch.
#include "replica/state/state_machine.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "base/stamp.h"
#include "etcd/command.h"
#include "raft/message.h"
#include "replica/state/database_writer.h"
#include "replica/state/etcd_rows.h"
#include "replica/state/group_batch.h"
#include "replica/state/historical_reader.h"
#include "replica/state/recent_changes.h"
#include "replica/types/origin.h"

namespace firn {
namespace {

// Usually covers the rows that a command adds to its own bytes, such as its result or its history.
constexpr std::size_t kAddedBytesPerCommand = 256;

// The era is derived here, because a new leader proposes before it has applied the earlier entries.
Stamp StampAfter(const Stamp& last, const LeaderTime& now) {
  const bool starts_era = last.era == 0 || now.has_stepped || now.time < last.time;
  return {.era = last.era + (starts_era ? 1 : 0), .time = now.time};
}

}  // namespace

struct StateMachine::Group : GroupBatch {
  // Call for every command before the first one runs.
  void Reserve(const Command& command) {
    if (command.kind != Command::Kind::kEtcd) {
      // An operation is at least two bytes; recording a result adds two operations.
      etcd_count_max -= std::min<std::uint64_t>(etcd_count_max, command.operations.size() / 2 + 2);
    }
  }

  std::optional<Stamp> stamp;
  std::vector<Command> commands;
  bool is_wide = false;
  bool trims_history = false;
  std::uint64_t etcd_count_max = kGroupOperationsMax;  // What the other commands leave.
  std::optional<EtcdRows> etcd_rows;                   // Set if the group has etcd commands.
  std::vector<etcd::LeaseChange> lease_changes;
};

StateMachine::StateMachine(std::shared_ptr<Engine> engine, SessionTable sessions,
                           ReplicaState state)
    : engine_(std::move(engine)),
      sessions_(std::move(sessions)),
      state_(std::move(state)),
      recent_changes_(std::make_shared<RecentChanges>(engine_->LatestSequence().value,
                                                      FirstRevisionAfter(state_))) {
  recent_changes_->set_wall_offset(state_.wall_offset());
}

StateMachine::~StateMachine() = default;

std::size_t StateMachine::keyspace_count() const { return database_->keyspace_count(); }

Result<std::unique_ptr<StateMachine>> StateMachine::Open(std::shared_ptr<Engine> engine,
                                                         const ReplicaState& initial) {
  const AppliedPoint applied = engine->Applied();
  ReplicaState state = initial;
  if (applied.state.empty()) {
    FIRN_TRY(engine->for_replica().NoteApplied(
        {.index = initial.index.value, .state = Encode(initial)}));
    FIRN_TRY(engine->Flush());
  } else {
    FIRN_TRY_ASSIGN(state, DecodeReplicaState(applied.state));
    if (state.index.value != applied.index) {
      return Error{ErrorCode::kCorruption,
                   "replica state: at index " + std::to_string(state.index.value) +
                       ", but the tables are at index " + std::to_string(applied.index)};
    }
  }
  FIRN_TRY_ASSIGN(state.etcd.alarms,
                  etcd::ReadAlarms(HistoricalReader(engine, engine->TakeSnapshot())));
  FIRN_TRY_ASSIGN(std::vector<etcd::LeaseAge> ages,
                  etcd::ReadLeaseAges(HistoricalReader(engine, engine->TakeSnapshot())));
  FIRN_TRY_ASSIGN(SessionTable sessions, SessionTable::Load(*engine));
  FIRN_TRY_ASSIGN(const TracedRead level, engine->Get(kClusterLevelKey, {}));
  FIRN_TRY_ASSIGN(const TracedRead origin, engine->Get(kOriginKey, {}));
  auto database = std::make_unique<DatabaseWriter>(*engine);
  if (state.time != UnixTime{0}) {
    FIRN_TRY(database->Load());
  }
  std::unique_ptr<StateMachine> machine(
      new StateMachine(std::move(engine), std::move(sessions), std::move(state)));
  machine->database_ = std::move(database);
  machine->cluster_level_ = DecodeClusterLevel(level.value.value_or(""));
  machine->recorded_origin_ = DecodeOrigin(origin.value.value_or(""));
  const auto rows = OpenRows(machine->engine(), etcd::LeaseRows());
  for (; rows->valid(); rows->Next()) {
    FIRN_TRY_ASSIGN(const std::uint64_t seconds, etcd::DecodeLeaseRow(rows->value()));
    machine->lessor_.Grant(etcd::LeaseOfRow(rows->name()), seconds, rows->sequence());
  }
  FIRN_TRY(rows->status());
  const auto renewals = OpenRows(machine->engine(), etcd::RenewalRows());
  for (; renewals->valid(); renewals->Next()) {
    machine->lessor_.NoteRenewal(etcd::LeaseOfRow(renewals->name()), renewals->sequence());
  }
  FIRN_TRY(renewals->status());
  machine->lessor_.SetAges(std::move(ages));
  machine->engine().for_replica().NoteHistoryTrimmed(RetentionOf(machine->state()));
  return machine;
}

Result<void> StateMachine::FlushSoon() {
  FIRN_TRY(NoteApplied());
  return engine_->for_replica().FlushSoon();
}

Result<void> StateMachine::FlushWithMinLogSegment(WalNumber segment) {
  state_.min_log_segment = segment;
  FIRN_TRY(NoteApplied());
  FIRN_TRY(engine_->Flush());
  return {};
}

Result<StateMachine::Applied> StateMachine::Apply(const LogEntry& entry, const ReadRetry& retry) {
  FIRN_INVARIANT("I-R4", entry.index == state_.index.Next(), entry.index, state_.index);
  Applied applied;
  Group group;
  group.first_revision = FirstRevisionAfter(state_);
  group.commands.swap(spare_commands_);
  group.operations.swap(spare_operations_);
  std::swap(group.recent_changes, spare_changes_);
  if (!entry.data.empty()) {
    std::vector<Command>& commands = group.commands;
    FIRN_TRY_ASSIGN(const GroupHeader header, DecodeGroup(entry.data, commands));
    for (const Command& command : commands) {
      group.Reserve(command);
    }
    group.operations.reserve(entry.data.size() + commands.size() * kAddedBytesPerCommand);
    group.stored.emplace(*engine_, commands, retry);
    applied.proposal = header.proposal;
    group.is_wide = header.is_wide;
    state_.clock_ms += std::min(header.elapsed_ms, kElapsedMax);
    if (header.proposed_at) {
      state_.stamp = StampAfter(state_.stamp, *header.proposed_at);
      group.stamp = state_.stamp;
    }
    SetTime(header, group);
    group.recent_changes.BeginGroup(group.wall_time(), entry.data.size());
    applied.outcomes.resize(commands.size());
    for (std::size_t i = 0; i < commands.size(); ++i) {
      FIRN_TRY_ASSIGN(applied.outcomes[i], Run(commands[i], group));
    }
    database_->FinishGroup(group);
    group.count += sessions_.Expire(state_.clock_ms, group.operations);
    applied.lease_changes = std::move(group.lease_changes);
    applied.has_read_disk = group.stored->has_read_disk();
  }
  FIRN_CHECK(group.is_wide || group.count < std::uint64_t{1} << kOrdinalBits, group.count);
  state_.revision_floor = group.NextRevision();
  const std::tuple position(state_.index, state_.term, state_.checksum);
  Advance(entry, applied);
  if (const Result<void> committed = Commit(group); !committed) {  // No read may expect the entry.
    std::tie(state_.index, state_.term, state_.checksum) = position;
    return committed.error();
  }
  if (group.trims_history) {
    engine_->for_replica().NoteHistoryTrimmed(RetentionOf(state_));
  }
  KeepBuffers(group);
  return applied;
}

// The limit also bounds the commands, because each reserves kAddedBytesPerCommand.
void StateMachine::KeepBuffers(Group& group) {
  constexpr std::size_t kSpareBytesMax = std::size_t{256} << 10;
  std::swap(group.recent_changes, spare_changes_);
  if (group.operations.capacity() <= kSpareBytesMax) {
    group.commands.clear();
    group.operations.clear();
    spare_commands_ = std::move(group.commands);
    spare_operations_ = std::move(group.operations);
  }
}

void StateMachine::SetTime(const GroupHeader& header, Group& group) {
  if (const std::optional<ClusterTime>& time = header.time) {
    const UnixTime latest = time->now + time->uncertainty;
    const UnixTime before = state_.time;
    if (before == UnixTime{0}) {  // Like a new database, the cluster trusts its first time.
      state_.time_floor = time->now;
    }
    state_.time_floor = std::max(state_.time_floor, time->floor);
    state_.time = time->TurnsBack(state_.time) ? std::max(latest, state_.time_floor)
                                               : std::max(state_.time, time->now);
    const UnixTime offset_before = state_.wall_offset();
    if (time->record) {
      state_.time_record = time->record;
      recent_changes_->set_wall_offset(state_.wall_offset());
    }
    // Expired keys return, or all expiry times move. The followers' copies show neither (I-R47).
    if (state_.time < before || state_.wall_offset() != offset_before) {
      database_->RestartChanges(group);
    }
    group.uncertainty = std::max(latest, state_.time) - state_.time;
    engine_->for_replica().SetTime(state_.time);
  }
  group.time = state_.time;
  group.wall_offset = state_.wall_offset();
}

Result<void> StateMachine::StartNewHistory(ReplicaState state) {
  state_ = std::move(state);
  Group group;
  group.first_revision = state_.index.value << kOrdinalBits;
  database_->RestartChanges(group);
  database_->FinishGroup(group);
  return Commit(group);
}

// Hands the group's writes and the resulting state to the engine.
Result<void> StateMachine::Commit(Group& group) {
  recent_changes_->AddGroup(group.first_revision, group.count, group.recent_changes);
  if (group.count == 0) {
    return NoteApplied();
  }
  const std::string state = Encode(state_);
  const ReplicaWrite replica{
      .first_sequence = {group.first_revision}, .state = state, .stamp = group.stamp};
  CommitRequest request;
  request.operations = group.operations;
  request.replica = &replica;
  request.may_wait = false;
  request.is_replayed = true;
  WriteOptions options;
  options.applied_index = state_.index.value;
  FIRN_TRY(engine_->Write(request, options));
  sessions_.GroupWritten();
  return {};
}

// etcd commands carry their own auth revision.
Result<Outcome> StateMachine::Run(const Command& command, Group& group) {
  if (command.kind == Command::Kind::kEtcd) {
    return RunEtcd(command, group);
  }
  if (!IsPermittedNow(command.author)) {
    return Outcome{.code = Outcome::Code::kAuthChanged, .revision = group.LastRevision()};
  }
  if (command.kind == Command::Kind::kOpenSession) {
    const std::uint64_t revision = group.NextRevision();
    group.count += sessions_.Open(SessionIdOf(command.tag.sequence, revision),
                                  UseBy(command.author), group.operations);
    return Outcome{.code = Outcome::Code::kApplied, .revision = revision};
  }
  if (state_.etcd.auth_enabled &&
      sessions_.IsOwnedByOtherUser(command.tag.session, command.author.user)) {
    return Outcome{.code = Outcome::Code::kUnknownSession, .revision = 0};
  }
  if (command.kind == Command::Kind::kCloseSession) {
    const std::uint64_t closed = sessions_.Close(command.tag.session, group.operations);
    group.count += closed;
    return Outcome{.code = closed > 0 ? Outcome::Code::kApplied : Outcome::Code::kUnknownSession,
                   .revision = group.LastRevision()};
  }
  return RunWrite(command, group);
}

// A command has no author if the submitting member saw authentication as disabled, or ran an
// earlier release at level 0. Some members have applied such a command, so the others must too.
bool StateMachine::IsPermittedNow(const Author& author) const {
  if (author.auth_revision == 0) {
    return !state_.etcd.auth_enabled || cluster_level_ == 0;
  }
  return author.auth_revision == state_.etcd.auth_revision;
}

Result<Outcome> StateMachine::RunWrite(const Command& command, Group& group) {
  if (command.tag.session != 0) {
    FIRN_TRY_ASSIGN(const std::optional<Outcome> known,
                    group.stored->retry().Run([&] { return sessions_.Check(command.tag); }));
    if (known) {
      return *known;
    }
  }
  FIRN_TRY_ASSIGN(const Outcome outcome, database_->Run(command, group));
  if (const auto level = std::exchange(group.cluster_level_row, std::nullopt)) {
    cluster_level_ = DecodeClusterLevel(*level);
  }
  if (const auto origin = std::exchange(group.origin_row, std::nullopt)) {
    recorded_origin_ = DecodeOrigin(*origin);
  }
  if (command.tag.session != 0) {
    group.count +=
        sessions_.Remember(command.tag, outcome, UseBy(command.author), group.operations);
  }
  return outcome;
}

Result<Outcome> StateMachine::RunEtcd(const Command& command, Group& group) {
  if (!group.etcd_rows) {
    group.etcd_rows.emplace(*group.stored,
                            EtcdRows::Operations{.encoded = group.operations,
                                                 .count = group.count,
                                                 .first_revision = group.first_revision,
                                                 .count_max = group.etcd_count_max,
                                                 .is_wide = group.is_wide},
                            *key_counts_);
  }
  FIRN_TRY_ASSIGN(const etcd::Request request, etcd::DecodeRequest(command.operations));
  const etcd::StoreState before = state_.etcd;
  FIRN_TRY_ASSIGN(const etcd::TxnResult result,
                  etcd::Run(request, {.rows = *group.etcd_rows, .state = state_.etcd}));
  if (timings_ != nullptr) {
    timings_->etcd.NoteCommand(request.command, result);
  }
  if (auto change = etcd::LeaseChangeOf(request.command, result.error, group.LastRevision())) {
    group.lease_changes.push_back(*std::move(change));
  }
  if (before == etcd::StoreState{.alarms = before.alarms}) {
    engine_->for_replica().SetRetention(RetentionOf(state_));
  }
  if (state_.etcd.compacted != before.compacted) {
    group.trims_history = true;
    key_counts_->Forget(state_.etcd.compacted_sequence);
  }
  // A follower derives the entry's index from this revision, so it must not run ahead.
  const std::uint64_t revision_max = (state_.index.Next().Next().value << kOrdinalBits) - 2;
  return Outcome{.code = Outcome::Code::kApplied,
                 .revision = std::min(group.LastRevision(), revision_max),
                 .details = etcd::Encode(result)};
}

Result<void> StateMachine::ApplyChange(const LogEntry& entry, const MembershipChange& change) {
  FIRN_INVARIANT("I-R4", entry.index == state_.index.Next(), entry.index, state_.index);
  Result<Membership> changed = ApplyMembershipChange(state_.membership, change);
  if (!changed) {
    return Error{ErrorCode::kCorruption, "membership entry " + std::to_string(entry.index.value) +
                                             ": " + changed.error().context};
  }
  state_.membership = *std::move(changed);
  if (!change.context.empty() && !change.steps.empty()) {
    const NodeId node = change.steps.front().node;
    FIRN_TRY_ASSIGN(state_.members[node], DecodeMember(change.context));
    state_.largest_node = std::max(state_.largest_node, node);
  }
  std::erase_if(state_.members,
                [this](const auto& member) { return !state_.membership.HasMember(member.first); });
  Advance(entry, {});
  return NoteApplied();
}

Result<void> StateMachine::Replay(const LogEntry& entry) {
  if (entry.kind == EntryKind::kData) {
    FIRN_TRY_ASSIGN(const Applied applied, Apply(entry));
    lessor_.NoteChanges(applied.lease_changes);
    return {};
  }
  FIRN_TRY_ASSIGN(const MembershipChange change, DecodeMembershipChange(entry.view()));
  return ApplyChange(entry, change);
}

Result<void> StateMachine::NoteApplied() {
  return engine_->for_replica().NoteApplied({.index = state_.index.value, .state = Encode(state_)});
}

// Nodes that applied the same entries with the same outcomes have the same checksum, and nearly
// never otherwise.
void StateMachine::Advance(const LogEntry& entry, const Applied& applied) {
  std::uint64_t sum = Mix64(state_.checksum, entry.index.value);
  sum = Mix64(sum, entry.term.value);
  sum = Mix64(sum, Hash64(entry.data));
  for (const Outcome& outcome : applied.outcomes) {
    sum = Mix64(sum, static_cast<std::uint64_t>(outcome.code));
    sum = Mix64(sum, outcome.revision);
    if (!outcome.details.empty()) {
      sum = Mix64(sum, Hash64(outcome.details));
    }
  }
  state_.checksum = sum;
  state_.index = entry.index;
  state_.term = entry.term;
  if (state_.revision_floor <= entry.index.Next().value << kOrdinalBits) {
    state_.revision_floor = 0;
  }
}

}  // namespace firn
