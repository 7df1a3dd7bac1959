// SPDX-License-Identifier: Apache-2.0
// Drives Raft on one node. It turns messages, commands, ticks and finished disk writes into log
// entries, outgoing messages, applied state and replies. Two helpers watch the disk and retire
// stores.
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
// Detects a stalled or full disk. A leader with such a disk prevents the election of a healthy one,
// so it first transfers leadership and, failing that, steps down. A lasting stall stops the node; a
// full disk does not, since space may be freed. Measures time in ticks.

class DiskStallDetector {
 public:
  // `timeout_ticks` is the longest a write may take.
  DiskStallDetector(std::uint64_t election_ticks, std::uint64_t timeout_ticks)
      : election_ticks_(election_ticks), timeout_ticks_(timeout_ticks) {}

  enum class Advice : std::uint8_t { kGoOn, kHandOver, kGiveUp };
  // `is_writing`: a write is in flight. `is_full`: the node is waiting for disk space.
  Advice Tick(bool is_writing, bool is_full, bool is_leader) {
    write_ticks_ = is_writing ? write_ticks_ + 1 : 0;
    full_ticks_ = is_full ? full_ticks_ + 1 : 0;
    if (write_ticks_ > timeout_ticks_) {
      return Advice::kGiveUp;
    }
    return is_leader && overdue_ticks() == election_ticks_ ? Advice::kHandOver : Advice::kGoOn;
  }

  // Report the result of a write.
  void NoteWritten() {
    write_ticks_ = 0;
    log_is_full_ = false;
  }
  void NoteNoSpace() {
    write_ticks_ = 0;  // The disk is responsive.
    log_is_full_ = true;
  }

  // Whether the last write failed with kNoSpace.
  bool log_is_full() const { return log_is_full_; }
  bool is_stalled() const { return overdue_ticks() >= 2 * election_ticks_; }
  // Age of the write in flight.
  std::uint64_t write_ticks() const { return write_ticks_; }

 private:
  std::uint64_t overdue_ticks() const { return std::max(write_ticks_, full_ticks_); }

  const std::uint64_t election_ticks_;
  const std::uint64_t timeout_ticks_;
  std::uint64_t write_ticks_ = 0;
  std::uint64_t full_ticks_ = 0;
  bool log_is_full_ = false;
};

// --- Retired stores.
//
// Stores that a snapshot replaced, or that were fetched but not installed. A store's files are
// deleted once its last reader releases it. Not thread-safe.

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

  // Closes stores and removes unreferenced ones. Closing waits for compactions, so it uses a lane.
  void Turn() {
    static_cast<void>(closing_.Take());
    if (!to_close_.empty() && !closing_.is_in_flight()) {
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
  // Random per run, so that proposal ids, read contexts and checkpoint ids never repeat.
  std::uint64_t boot = 0;
  std::uint64_t election_ticks = 10;
  std::uint64_t group_bytes_max = std::uint64_t{1} << 20;
  std::uint64_t waiting_bytes_max = std::uint64_t{32} << 20;  // Limit on queued commands.
  std::uint64_t log_bytes_kept = std::uint64_t{64} << 20;     // Retained for peers to catch up.
  // A follower drops appends while more committed bytes than this wait to be applied.
  std::uint64_t apply_backlog_bytes_max = std::uint64_t{64} << 20;
  // Under load, delay commands and reads to batch them. The owner bounds the delay (StopBatching).
  bool gathers = false;
  std::uint64_t disk_timeout_ticks = 600;        // A write that takes longer stops the node.
  std::uint64_t audit_history_interval = 1'024;  // Entries between checksum comparisons.
  std::uint64_t audit_rows_interval = std::uint64_t{1} << 20;  // Entries between row hashes.
  ReplicaTimings* timings = nullptr;                           // Optional. Must outlive the driver.
  PlantedDefect defect = PlantedDefect::kNone;                 // For tests only.
};

// The driver's dependencies, which must outlive it.
struct DriverParts {
  NodeParts& node;  // Its machine is replaced when a state snapshot is installed.
  const NodeSetup& setup;
  PeerSender& peers;
  Scheduler& scheduler;
  // Asks the owner to call Turn soon. Called on any thread; must be quick and not call back.
  std::function<void()> wake;
  // Called when the store is replaced or the etcd state, membership or cluster level changes,
  // before any reply that depends on it. May be null.
  std::function<void(const StateMachine&)> on_store;
};

class Driver final : private RaftHost {
 public:
  // kCorruption when log and tables contradict each other.
  static Result<std::unique_ptr<Driver>> Start(const DriverConfig& config,
                                               const DriverParts& parts);
  ~Driver();

  // Inputs. Call Turn after each one, or after a batch of them.
  Result<void> Tick(std::uint64_t elapsed_ms);  // kCorruption: the flushed state is unreadable.
  // Ignores malformed messages. The transport has verified the sender.
  void Receive(NodeId from, PeerMessageKind kind, std::string_view bytes);
  // The command's views must stay valid until `reply` is called, exactly once and possibly inline.
  // A follower forwards the command to the leader or replies kNotLeader.
  void Submit(const Command& command, bool may_forward, Proposals::Reply reply);
  // Replies kDone once the state machine holds every write that any node acknowledged before the
  // call, or kUnknown if that cannot be confirmed.
  void Read(ReadIndexQueue::Reply reply);
  void ReadStale(std::uint64_t age_ms_max, const ReadIndexQueue::Reply& reply) {
    reads_.AddStale(age_ms_max, applied(), reply);
  }
  // One change at a time. Replies once it is applied.
  void ChangeMembership(const MembershipRequest& request,
                        std::function<void(const MembershipReply&)> reply);
  void TransferLeadership(NodeId to);  // 0 picks the most up-to-date voter.
  // Fails pending commands. Those already in the log get kUnknown.
  void GiveUpWaiting() { proposals_.AbortPending(); }
  void PeerUnreachable(NodeId peer);

  // Does all pending work without waiting. Errors are fatal: the node must stop.
  Result<void> Turn();

  // How many more requests would complete the current batch; 0 if it is not waiting for any. After
  // StopBatching, the next Turn sends the partial batch.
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
  // The leader's view of its peers; may be a few ticks old.
  const std::vector<PeerProgress>& progress() const { return progress_; }
  // Whether a snapshot is being installed.
  bool is_installing() const { return raft_->log().PendingSnapshot() != nullptr; }
  // Age of the write in flight.
  std::uint64_t write_overdue_ticks() const { return disk_.write_ticks(); }
  // Whether the node lacks disk space for its log, its tables or an incoming snapshot.
  bool needs_space() const { return IsFull() || fetcher_.lacks_space(); }

 private:
  // What the log lane has made durable.
  struct Written {
    RaftLog::Places places;
    std::optional<LogPlace> start;  // Where the log restarts after a snapshot.
  };
  struct PendingChange {
    NodeId node;
    LogIndex index;  // The reply waits for this entry.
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
  // Whether the peer sent a Raft message within the last election timeout and has not been reported
  // unreachable since.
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

  // etcd leases.
  void AnswerOnLease(const etcd::AskLease& question, Proposals::Reply reply);
  void AdvanceLeaseClock();
  void RevokeExpired();
  Proposals::Reply OnceAppliedHere(Proposals::Reply reply);

  // State snapshots.
  Result<Written> WriteInstall(const VoteRecord& record) const;
  void SwitchStore();
  void MakeRoomForLog();
  void DropFetched();

  // Trims flushed entries that no peer is likely to need, and deletes the segments that the flushed
  // state no longer refers to.
  Result<void> TrimLog();
  LogIndex NeededByLaggingPeers() const;
  Result<void> WatchDisk();
  // Syncs the log periodically at process durability.
  Result<void> SyncBehind();
  // Whether a full disk blocks writing or applying.
  bool IsFull() const;
  void NoteProgress();

  const DriverConfig config_;
  const DriverParts parts_;
  std::unique_ptr<Raft> raft_;
  RaftState state_;
  std::map<NodeId, std::uint64_t> heard_;  // Tick of each peer's last Raft message.
  std::uint64_t ticks_ = 0;
  std::vector<PeerProgress> progress_;
  std::chrono::nanoseconds lease_clock_ = parts_.scheduler.clock().Now();  // As last read.
  std::size_t revocations_in_flight_ = 0;

  LogWrite* writing_ = nullptr;  // From Raft::BeginWrite to FinishWrite.
  DiskStallDetector disk_;
  bool retry_write_ = false;  // The disk was full; retry at the next tick.
  VoteRecord durable_vote_;
  bool is_unsynced_ = false;   // Entries were written since SyncBehind last started a sync.
  WalNumber released_;         // Segments of the log below this one are deleted, or being deleted.
  LogIndex newest_change_;     // The last membership change applied in this run.
  LogIndex inherited_change_;  // The last one in the log when this node became the leader.
  std::optional<PendingChange> change_;
  std::optional<CheckpointFetcher::Fetched> fetched_;  // To be installed.
  std::uint64_t store_ = 0;                            // The number of the active store.

  Proposals proposals_;
  ReadIndexQueue reads_;
  Forwarder forwarder_;
  ConsistencyChecker checker_;
  CheckpointSource source_;
  CheckpointFetcher fetcher_;
  // Declared last: their destructors wait for tasks that use the members above.
  LaneTask<Result<Written>> write_;
  LaneTask<Result<void>> release_;
  RetiredStores retired_;
  LaneTask<Result<void>> sync_;
};

}  // namespace firn
