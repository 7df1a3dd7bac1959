// SPDX-License-Identifier: Apache-2.0
//
// Drives Raft on one node: takes what comes in (messages, commands, ticks, finished disk writes),
// turns it into entries, messages, disk writes and applied state, and answers those who asked.
//
// Raft decides when each message may leave. The driver serves its two storage flows:
//
//   write  One LogWrite at a time runs on the log lane. Commands that arrive meanwhile share the
//          next entry, so batches grow with the load and with the latency of the disk.
//   apply  Committed entries go to the state machine while its memtables have room.
//
// A command is answered once its entry is applied here, a read once its read index is.
//
// Not thread-safe. Timeouts count ticks; leases and the age of reads use the clock. Rules are
// numbered in docs/invariants.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/planted_defect.h"
#include "db/engine.h"
#include "env/scheduler.h"
#include "firn/result.h"
#include "raft/raft.h"
#include "replica/checkpoint_fetcher.h"
#include "replica/checkpoint_source.h"
#include "replica/consistency_checker.h"
#include "replica/forwarder.h"
#include "replica/lane_task.h"
#include "replica/node_directory.h"
#include "replica/proposals.h"
#include "replica/read_index_queue.h"
#include "replica/requests.h"
#include "replica/timings.h"

namespace firn {

// --- Disk stall detector.
//
// Notices a disk that has stopped or is full, and says what follows. A leader with such a disk
// keeps its followers from electing one that could work: it is to hand over, and if that does not
// help, to step down. A disk that does not come back ends the node; one that is full may have
// space again. Knows no clock: time is ticks.

class DiskStallDetector {
 public:
  // A write may take so many ticks.
  DiskStallDetector(std::uint64_t election_ticks, std::uint64_t patience_ticks)
      : election_ticks_(election_ticks), patience_ticks_(patience_ticks) {}

  enum class Advice : std::uint8_t { kGoOn, kHandOver, kGiveUp };
  // Each tick: whether a write is under way, and whether something waits for space.
  Advice Tick(bool is_writing, bool is_full, bool is_leader) {
    write_ticks_ = is_writing ? write_ticks_ + 1 : 0;
    full_ticks_ = is_full ? full_ticks_ + 1 : 0;
    if (write_ticks_ > patience_ticks_) {
      return Advice::kGiveUp;
    }
    return is_leader && overdue_ticks() == election_ticks_ ? Advice::kHandOver : Advice::kGoOn;
  }

  // How a write has ended.
  void NoteWritten() {
    write_ticks_ = 0;
    log_is_full_ = false;
  }
  void NoteNoSpace() {
    write_ticks_ = 0;  // The disk has answered.
    log_is_full_ = true;
  }

  // Whether the last write found no space.
  bool log_is_full() const { return log_is_full_; }
  bool is_stalled() const { return overdue_ticks() >= 2 * election_ticks_; }
  // For how long the disk has not finished the write that it has.
  std::uint64_t write_ticks() const { return write_ticks_; }

 private:
  std::uint64_t overdue_ticks() const { return std::max(write_ticks_, full_ticks_); }

  const std::uint64_t election_ticks_;
  const std::uint64_t patience_ticks_;
  std::uint64_t write_ticks_ = 0;
  std::uint64_t full_ticks_ = 0;
  bool log_is_full_ = false;
};

// --- Retired stores.
//
// Stores that a state snapshot has replaced, or that were fetched and are not wanted. Readers may
// still be in one: its files go when the last of them has let go of it. One thread.

class RetiredStores {
 public:
  // `remove` deletes the files of the store with that number.
  RetiredStores(Scheduler& scheduler, std::function<void()> wake,
                std::function<void(std::uint64_t)> remove)
      : remove_(std::move(remove)), closing_(scheduler, std::move(wake)) {}

  void Add(std::uint64_t number, const std::shared_ptr<Engine>& engine) {
    stores_.push_back({.number = number, .engine = engine});
    to_close_.push_back(engine);
  }

  // Closes and removes what can be by now. Closing waits for compactions, so a lane does it.
  void Turn() {
    static_cast<void>(closing_.Take());
    if (!to_close_.empty() && !closing_.is_under_way()) {
      closing_.Start(Lane::kTransfer, [engine = std::move(to_close_.back())]() mutable {
        const Result<void> closed = engine->Close();
        engine.reset();
        return closed;
      });
      to_close_.pop_back();
    }
    std::erase_if(stores_, [this](const Store& store) {
      if (!store.engine.expired()) {
        return false;
      }
      remove_(store.number);
      return true;
    });
  }

 private:
  struct Store {
    std::uint64_t number = 0;
    std::weak_ptr<Engine> engine;
  };

  const std::function<void(std::uint64_t)> remove_;
  std::vector<Store> stores_;
  std::vector<std::shared_ptr<Engine>> to_close_;
  LaneTask<Result<void>> closing_;
};

// --- Driver.

struct DriverConfig {
  NodeId id;
  std::uint64_t seed = 0;
  // Random, of this run: makes proposals, read contexts and ids of checkpoints unique for ever.
  std::uint64_t boot = 0;
  std::uint64_t election_ticks = 10;
  std::uint64_t group_bytes_max = std::uint64_t{1} << 20;
  std::uint64_t waiting_bytes_max = std::uint64_t{32} << 20;  // Of commands; more are refused.
  std::uint64_t log_bytes_kept = std::uint64_t{64} << 20;     // For peers that were away.
  // A follower accepts no more entries while so many committed bytes wait for its memtables.
  std::uint64_t apply_backlog_bytes_max = std::uint64_t{64} << 20;
  // Commands and reads wait for others when many came lately; the owner bounds that (StopBatching).
  bool gathers = false;
  std::uint64_t disk_patience_ticks = 600;       // A write that takes longer ends the node.
  std::uint64_t audit_history_interval = 1'024;  // Entries between comparisons of checksums,
  std::uint64_t audit_rows_interval = std::uint64_t{1} << 20;  // and of all rows.
  ReplicaTimings* timings = nullptr;            // Outlives the driver. Null: nobody wants to know.
  PlantedDefect defect = PlantedDefect::kNone;  // Tests alone.
};

// What a driver works with. Outlives it.
struct DriverParts {
  NodeParts& node;         // Its machine is replaced when a state snapshot is installed.
  const NodeSetup& setup;  // The node's.
  PeerSender& peers;
  Scheduler& scheduler;
  std::function<void()> wake;  // Any thread: makes the owner call Turn soon. Short, calls nothing.
  // The state machine has another store, or what it says of etcd's API, the members or the
  // cluster's level has changed; called before anything is answered that needs it. May be null.
  std::function<void(const StateMachine&)> on_store;
};

class Driver final : private RaftHost {
 public:
  // kCorruption when log and tables contradict each other.
  static Result<std::unique_ptr<Driver>> Start(const DriverConfig& config,
                                               const DriverParts& parts);
  ~Driver();

  // Inputs; each is followed by Turn, one or many at a time.
  Result<void> Tick(std::uint64_t elapsed_ms);  // kCorruption: what was flushed cannot be read.
  // What is no message is ignored: the transport has checked who sends.
  void Receive(NodeId from, PeerMessageKind kind, std::string_view bytes);
  // The command's views must hold until the reply, which comes once, from Turn or at once. Where
  // this node does not lead, the command goes to the leader, or is answered with kNotLeader.
  void Submit(const Command& command, bool may_forward, Proposals::Reply reply);
  // Replies with kDone once the state machine holds every write that was acknowledged anywhere
  // before the call, with kUnknown when that could not be found out.
  void Read(ReadIndexQueue::Reply reply);
  void ReadStale(std::uint64_t age_ms_max, const ReadIndexQueue::Reply& reply) {
    reads_.AddStale(age_ms_max, applied(), reply);
  }
  // One at a time; the reply comes when it was applied.
  void ChangeMembership(const MembershipRequest& request,
                        std::function<void(const MembershipReply&)> reply);
  void TransferLeadership(NodeId to);  // 0: the voter that is furthest.
  // Answers the commands that wait here: kUnknown for those that are in the log already.
  void GiveUpWaiting() { proposals_.AbortPending(); }
  void PeerUnreachable(NodeId peer);

  // Does all there is to do and does not wait. An error is final: the node must stop.
  Result<void> Turn();

  // How many more would make a group of those that wait; 0: none are waited for. A Turn after
  // StopBatching goes on with what is there.
  struct Missing {
    std::size_t commands = 0;
    std::size_t reads = 0;

    bool any() const { return commands + reads > 0; }
  };
  Missing missing() const {
    return {.commands = is_leader() ? proposals_.missing_from_batch() : 0,
            .reads = reads_.missing_from_batch()};
  }
  void StopBatching() {
    proposals_.StopBatching();
    reads_.StopBatching();
  }

  bool is_leader() const { return state_.role == RaftRole::kLeader; }
  const RaftState& state() const { return state_; }
  const Raft& raft() const { return *raft_; }
  const ReplicaState& replica_state() const { return machine().state(); }
  LogIndex applied() const { return machine().state().index; }
  LogIndex durable_last() const { return log().LastIndex(); }
  std::uint64_t waiting_bytes() const { return proposals_.waiting_bytes(); }
  // As a leader knows its peers, as of a moment ago.
  const std::vector<PeerProgress>& progress() const { return progress_; }
  // A state snapshot is being put in place.
  bool is_installing() const { return raft_->log().PendingSnapshot() != nullptr; }
  // Ticks for which the disk has not finished the write that it has.
  std::uint64_t write_overdue_ticks() const { return disk_.write_ticks(); }
  // The node waits for space, for its log, its tables or the state that it is to get.
  bool needs_space() const { return IsFull() || fetcher_.lacks_space(); }

 private:
  // What the log lane has made durable.
  struct Written {
    RaftLog::Places places;
    std::optional<LogPlace> start;  // Of the log that a state snapshot begins.
  };
  struct PendingChange {
    NodeId node;
    LogIndex index;  // Of its entry.
    std::function<void(const MembershipReply&)> reply;
    std::uint64_t ticks = 0;
  };

  Driver(const DriverConfig& config, const DriverParts& parts);

  StateMachine& machine() const { return *parts_.node.machine; }
  bool allows_wide_groups() const { return machine().cluster_level() >= kLevelOfWideGroups; }
  RaftLog& log() const { return *parts_.node.log; }

  // RaftHost.
  void Send(const RaftMessage& message) override;
  void OnReadIndex(LogIndex index, std::string_view context) override {
    reads_.Confirm(index, context);
  }
  std::optional<StateSnapshot> Snapshot() override;

  void ReceiveRaft(NodeId from, std::string_view bytes);
  void Accept(const Command& command, bool may_forward, Proposals::Reply reply);
  void ProposeGroup();
  void StartReadRound();
  void SuspectLeader();
  // Whether a message of Raft has come from the peer within an election timeout, and the wire has
  // not said since that it cannot be reached.
  bool IsHeard(NodeId peer) const;

  bool Has(PlantedDefect defect) const { return IsPlanted(config_.defect, defect); }
  // After each call that may change Raft's role or term.
  void NoteState();
  void LoseLeadership();

  void BeginWrite();
  void StartWriteTask();
  Result<Written> Write(const VoteRecord& record, LogIndex commit) const;
  Result<void> FinishWrite(Result<Written> written);

  Result<void> ApplyCommitted();
  Result<void> ApplyEntry(const LogEntry& entry);
  Result<StateMachine::Applied> ApplyData(const LogEntry& entry);
  Result<void> ApplyChange(const LogEntry& entry);
  void ShowStore() const;

  // Leases of etcd's API.
  void AnswerOnLease(const etcd::AskLease& question, Proposals::Reply reply);
  void AdvanceLeaseClock();
  void RevokeExpired();
  Proposals::Reply OnceAppliedHere(Proposals::Reply reply);

  // State snapshots.
  Result<Written> WriteInstall(const VoteRecord& record) const;
  void SwitchStore();
  void MakeRoomForLog();
  void DropFetched();

  // Forgets entries that tables hold and that no peer is likely to ask for, and deletes segments
  // that the flushed state says are not needed.
  Result<void> TrimLog();
  LogIndex NeededByLaggingPeers() const;
  Result<void> WatchDisk();
  // At process durability: has what was written synced now and then.
  Result<void> SyncBehind();
  // Nothing can be written, or not be applied, until there is space on the disk.
  bool IsFull() const;
  void NoteProgress();

  const DriverConfig config_;
  const DriverParts parts_;
  std::unique_ptr<Raft> raft_;
  RaftState state_;
  std::map<NodeId, std::uint64_t> heard_;  // At which tick a message of Raft last came.
  std::uint64_t ticks_ = 0;
  std::vector<PeerProgress> progress_;
  std::chrono::nanoseconds lease_clock_ = parts_.scheduler.clock().Now();  // As last read.
  std::size_t revocations_in_flight_ = 0;                                  // Of expired leases.

  LogWrite* writing_ = nullptr;  // From Raft::BeginWrite to FinishWrite.
  DiskStallDetector disk_;
  bool retry_write_ = false;  // There was no space; to be tried again at the next tick.
  VoteRecord durable_vote_;
  bool is_unsynced_ = false;  // Entries were written since a sync of SyncBehind began.
  WalNumber released_;        // Segments of the log below this one are deleted, or being deleted.
  LogIndex newest_change_;    // The last change of the membership applied in this life.
  std::optional<PendingChange> change_;
  std::optional<CheckpointFetcher::Fetched> fetched_;  // To be installed.
  std::uint64_t store_ = 0;                            // The number of the store that counts.

  Proposals proposals_;
  ReadIndexQueue reads_;
  Forwarder forwarder_;
  ConsistencyChecker checker_;
  CheckpointSource source_;
  CheckpointFetcher fetcher_;
  // Last: they wait for lanes that use what stands above.
  LaneTask<Result<Written>> write_;
  LaneTask<Result<void>> release_;
  RetiredStores retired_;
  LaneTask<Result<void>> sync_;
};

}  // namespace firn
