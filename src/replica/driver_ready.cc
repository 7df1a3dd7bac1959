// SPDX-License-Identifier: Apache-2.0
//
// What the driver does with the outstanding Ready, in the order that driver.h tells. That order is
// what keeps data.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/propagate.h"
#include "replica/driver.h"

namespace firn {

// Whether a message may overtake the write of the Ready it came with: one that promises nothing,
// that only tells what is durable already, or that asks for nothing but to be counted in a term
// that is.
bool Driver::MayLeaveEarly(const RaftMessage& message) const {
  if (Has(PlantedDefect::kReplyBeforeSync)) {
    return true;
  }
  const bool is_of_durable_term = message.term == durable_vote_.term;
  switch (message.kind) {
    case RaftMessageKind::kReadIndex:
    case RaftMessageKind::kPreVote:
    case RaftMessageKind::kPreVoteReply: return true;
    case RaftMessageKind::kVote: return is_of_durable_term && durable_vote_.vote == config_.id;
    case RaftMessageKind::kVoteReply:
      return is_of_durable_term && (message.is_refusal || durable_vote_.vote == message.to);
    case RaftMessageKind::kAppendReply: return is_of_durable_term && message.is_refusal;
    case RaftMessageKind::kAppend:
    case RaftMessageKind::kSnapshot:
    case RaftMessageKind::kHeartbeat:
    case RaftMessageKind::kHeartbeatReply:
    case RaftMessageKind::kTimeoutNow:
    case RaftMessageKind::kReadIndexReply: return is_of_durable_term;
  }
  return false;
}

LogIndex Driver::DurableForRaft() const {
  return Has(PlantedDefect::kNoCommitClamp) ? LogIndex{~std::uint64_t{0}} : log().LastIndex();
}

void Driver::Send(const RaftMessage& message) {
  if (message.kind == RaftMessageKind::kSnapshot) {
    source_.NoteSent(message.to);
  }
  if (!disk_.is_silent()) {
    parts_.peers.Send(message);
  }
}

void Driver::Route(std::vector<RaftMessage> messages, void (OutstandingReady::*hold)(RaftMessage)) {
  for (RaftMessage& message : messages) {
    if (MayLeaveEarly(message)) {
      Send(message);
    } else {
      (ready_.*hold)(std::move(message));
    }
  }
}

Result<void> Driver::StartReady() {
  unwritten_bytes_ = 0;
  Ready ready = raft_->TakeReady(DurableForRaft());
  log().EraseHeld(ready.entries);
  FIRN_CHECK(ready.entries.empty() || ready.entries.front().index > applied(), applied());
  NoteState(ready.state);
  reads_.Take(ready.read_states, ReadIndexMax());
  if (ready.snapshot && (!fetched_ || ready.snapshot->index != fetched_->state.index)) {
    return Error{ErrorCode::kCorruption, "raft took a state snapshot of index " +
                                             std::to_string(ready.snapshot->index.value) +
                                             " whose files are not here"};
  }
  const bool is_written = ready.entries.empty() && !ready.snapshot &&
                          ready.state.hard.term == durable_vote_.term &&
                          ready.state.hard.vote == durable_vote_.vote;
  std::vector<RaftMessage> messages = std::exchange(ready.messages, {});
  ready_.Begin(std::move(ready), is_written);
  Route(std::move(messages), &OutstandingReady::Hold);
  if (!is_written) {
    StartWrite();
  }
  return {};
}

void Driver::StartWrite() {
  const VoteRecord record{.term = ready_.ready().state.hard.term,
                          .vote = ready_.ready().state.hard.vote,
                          .store = is_installing() ? fetched_->store : durable_vote_.store};
  const LogIndex commit = std::min(ready_.ready().state.hard.commit, log().LastIndex());
  write_.Start(Lane::kRaftLog, [this, record, commit] { return WriteReady(record, commit); });
}

// While a written Ready waits for room to be applied, elections go on.
void Driver::WriteVoteAlone() {
  const VoteRecord record{
      .term = state_.hard.term, .vote = state_.hard.vote, .store = durable_vote_.store};
  if (!ready_.is_written() || record == durable_vote_ || write_.is_under_way()) {
    return;
  }
  writes_vote_alone_ = true;
  write_.Start(Lane::kRaftLog, [this, record]() -> Result<Written> {
    if (!Has(PlantedDefect::kVoteNotWritten)) {
      FIRN_TRY(parts_.node.vote_file->Write(record));
    }
    return Written{};
  });
}

// In the log lane. Beside it the driver leaves the Ready alone.
Result<Driver::Written> Driver::WriteReady(const VoteRecord& record, LogIndex commit) const {
  if (ready_.has_snapshot()) {
    return WriteInstall(record);
  }
  if (record != durable_vote_ && !Has(PlantedDefect::kVoteNotWritten)) {
    FIRN_TRY(parts_.node.vote_file->Write(record));
  }
  Written written;
  if (!ready_.ready().entries.empty()) {
    const Stopwatch watch(parts_.scheduler.clock(),
                          config_.timings == nullptr ? nullptr : &config_.timings->log_writes);
    FIRN_TRY_ASSIGN(written.places, log().Write(ready_.ready().entries, commit));
  }
  return written;
}

Result<void> Driver::FinishWrite(Result<Written> written) {
  const bool was_vote_alone = std::exchange(writes_vote_alone_, false);
  if (!written) {
    if (written.error().code != ErrorCode::kNoSpace) {
      return std::move(written).error();
    }
    retry_write_ = !was_vote_alone;  // Another vote record is written with the next input.
    disk_.NoteNoSpace();
    MakeRoomForLog();
    return {};
  }
  disk_.NoteWritten();
  durable_vote_ = parts_.node.vote_file->record();
  Route(ready_.TakeHeldForNext(), &OutstandingReady::HoldForNext);
  if (was_vote_alone) {
    return {};
  }
  if (written->start) {
    const StateSnapshot& snapshot = *ready_.ready().snapshot;
    log().AdoptStart({.index = snapshot.index, .term = snapshot.term}, *written->start);
    SwitchStore();
  }
  is_unsynced_ = parts_.setup.durability == Durability::kProcess;
  log().Adopt(ready_.NoteWritten(), written->places);
  return {};
}

bool Driver::CommitsChange() const {
  for (LogIndex index = ready_.to_apply().value_or(ready_.ready().committed_last.Next());
       index <= ready_.ready().committed_last; index = index.Next()) {
    if (log().KindAt(index) == EntryKind::kMembership) {
      return true;
    }
  }
  return false;
}

void Driver::SendHeld() {
  for (const RaftMessage& message : ready_.TakeHeld()) {
    Send(message);
  }
}

// May be called again and again while memtables are full: the Ready then stays outstanding.
Result<void> Driver::FinishReady() {
  if (!CommitsChange()) {
    SendHeld();
  }
  FIRN_TRY(ApplyCommitted());
  if (ready_.to_apply()) {
    return {};
  }
  SendHeld();
  raft_->Advance();
  advanced_ = std::max(advanced_, ready_.End());
  return {};
}

// Lets out what has come while a Ready is outstanding. What has to wait waits for the next one's
// write: it may acknowledge entries that are not in this one.
void Driver::TakeOutboxNow() {
  Outbox outbox = raft_->TakeOutbox(DurableForRaft());
  NoteState(outbox.state);
  reads_.Take(outbox.read_states, ReadIndexMax());
  Route(std::move(outbox.messages), &OutstandingReady::HoldForNext);
}

void Driver::NoteState(const RaftState& state) {
  const bool lost =
      is_leader() && (state.role != RaftRole::kLeader || state.hard.term != state_.hard.term);
  const bool is_new_term = state.hard.term != state_.hard.term;
  const bool begins = state.role == RaftRole::kLeader && (!is_leader() || is_new_term);
  state_ = state;
  if (lost) {
    LoseLeadership();
  }
  if (is_new_term) {
    forwarder_.LoseAllBefore(state.hard.term);
  }
  if (begins) {
    if (!Has(PlantedDefect::kLeasesNotExtended)) {
      AdvanceLeaseClock();
      machine().lessor().BeginToLead();
    }
    NoteProgress();
  }
}

void Driver::LoseLeadership() {
  disk_.NoteLeadershipLost();
  proposals_.Lose();
  if (change_) {
    std::exchange(change_, std::nullopt)
        ->reply({.status = CommandStatus::kUnknown, .node = {}, .reason = {}});
  }
}

// --- Applying.

Result<void> Driver::ApplyCommitted() {
  for (std::optional<LogIndex> next; (next = ready_.to_apply()) && machine().HasRoom();) {
    FIRN_TRY_ASSIGN(const LogEntry entry, log().Read(*next));
    FIRN_TRY(ApplyEntry(entry));
    ready_.NoteApplied();
  }
  return {};
}

Result<void> Driver::ApplyEntry(const LogEntry& entry) {
  if (entry.kind == EntryKind::kMembership) {
    FIRN_TRY(ApplyChange(entry));
  } else {
    AdvanceLeaseClock();
    const etcd::StoreState before = replica_state().etcd;
    const std::uint64_t level_before = machine().cluster_level();
    FIRN_TRY_ASSIGN(const StateMachine::Applied applied, ApplyData(entry));
    if (replica_state().etcd != before || machine().cluster_level() != level_before) {
      ShowStore();
    }
    proposals_.Answer(applied);
    NoteSwallowedChange(entry);
  }
  proposals_.NoteApplied();
  auditor_.NoteApplied(machine());
  return {};
}

void Driver::ShowStore() const {
  if (parts_.on_store) {
    parts_.on_store(machine());
  }
}

Result<StateMachine::Applied> Driver::ApplyData(const LogEntry& entry) {
  if (config_.timings == nullptr || entry.data.empty()) {
    return machine().Apply(entry);
  }
  const Stopwatch watch(parts_.scheduler.clock(), &config_.timings->applies);
  FIRN_TRY_ASSIGN(StateMachine::Applied applied, machine().Apply(entry));
  config_.timings->groups.Add(applied.outcomes.size());
  return applied;
}

// Raft takes a change back while one before it is not applied, and leaves an empty entry in its
// place.
void Driver::NoteSwallowedChange(const LogEntry& entry) {
  if (change_ && entry.index == change_->index && entry.data.empty()) {
    std::exchange(change_, std::nullopt)
        ->reply({.status = CommandStatus::kOverloaded,
                 .node = {},
                 .reason = "the changes before this one were not applied yet; ask again"});
  }
}

Result<void> Driver::ApplyChange(const LogEntry& entry) {
  FIRN_TRY_ASSIGN(const MembershipChange change, DecodeMembershipChange(entry.data));
  FIRN_TRY(machine().ApplyChange(entry, change, raft_->ApplyChange(change)));
  newest_change_ = entry.index;
  ShowStore();
  parts_.peers.SetMembers(replica_state().members);
  if (change_ && change_->change == change) {
    std::exchange(change_, std::nullopt)
        ->reply({.status = CommandStatus::kDone, .node = change.node, .reason = {}});
  }
  return {};
}

}  // namespace firn
