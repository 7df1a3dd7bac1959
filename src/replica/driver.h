// SPDX-License-Identifier: Apache-2.0
// Drives Raft on one node. It turns messages, commands, ticks and finished disk writes into log
// entries, outgoing messages, applied state and replies.
//
// Raft decides when each message may leave. The driver serves its two storage flows:
//
//   write  One LogWrite at a time runs on the log lane. Commands that arrive meanwhile share the
//          next entry, so batches grow with the load and with the latency of the disk.
//   apply  One batch of committed entries at a time runs on the apply lane, while the memtables
//          have room. Whatever else changes the state machine happens between two batches.
//
// Leases, log trimming, store replacement and repair each have a class of their own, and fitness.h
// judges whether the node serves, campaigns or leads. Only the driver changes Raft's state.
//
// A command is answered once its entry is applied here, a read once its read index is.
//
// Not thread-safe. Timeouts count ticks; leases and the age of reads use the clock. Rules are
// numbered in docs/internals/invariants.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/engine.h"
#include "firn/result.h"
#include "raft/raft.h"
#include "replica/applier.h"
#include "replica/batch_pacer.h"
#include "replica/cluster_clock.h"
#include "replica/cold_row_gate.h"
#include "replica/consistency_checker.h"
#include "replica/disk_health.h"
#include "replica/entry_clock.h"
#include "replica/expiry_checker.h"
#include "replica/fitness_monitor.h"
#include "replica/forwarder.h"
#include "replica/hold_queue.h"
#include "replica/leader_lease.h"
#include "replica/lease_keeper.h"
#include "replica/lease_promise.h"
#include "replica/level_gate.h"
#include "replica/link_monitor.h"
#include "replica/loan_keeper.h"
#include "replica/log_read_ahead.h"
#include "replica/log_scrubber.h"
#include "replica/log_trimmer.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/node/node_parts.h"
#include "replica/node_repair.h"
#include "replica/proposals.h"
#include "replica/range_delete_throttle.h"
#include "replica/read_index_queue.h"
#include "replica/round_trip_meter.h"
#include "replica/row_prefetcher.h"
#include "replica/snapshot/checkpoint_fetcher.h"
#include "replica/snapshot/checkpoint_source.h"
#include "replica/snapshot/checkpoint_transfer.h"
#include "replica/store_replacer.h"
#include "replica/time_marker.h"
#include "replica/types/lanes.h"
#include "replica/types/replica_status.h"
#include "replica/types/requests.h"

namespace firn {

class Driver final : private RaftHost {
 public:
  // kCorruption when log and tables contradict each other. `node` must outlive the driver, which
  // replaces its machine when it installs a snapshot.
  static Result<std::unique_ptr<Driver>> Start(const DriverContext& context, NodeParts& node);
  ~Driver();

  // Inputs. Call Turn after each one, or after a batch of them.
  Result<void> Tick(std::uint64_t elapsed_ms);  // kCorruption: the flushed state is unreadable.
  // Ignores malformed messages. The transport has verified the sender.
  void Receive(NodeId from, PeerMessageKind kind, std::string_view bytes);
  // The command's views must stay valid until the reply, which may come inline.
  enum class Route : std::uint8_t {
    kLocal,        // A follower replies kNotLeader.
    kForwardable,  // A follower forwards the command to the leader.
    kForwarded,    // From a follower; never forwarded again.
  };
  void Submit(const Command& command, Route route, CommandWaiter& waiter);
  // Replies kDone once the state machine holds every write that any node acknowledged before the
  // call, or kUnknown if that cannot be confirmed.
  void Read(ReadCallback reply);
  void ReadStale(std::uint64_t age_ms_max, const ReadCallback& reply) {
    NoteReader();
    reads_.AddStale(age_ms_max, applied(), reply);
  }
  // Someone reads or follows this node's store, so the node should learn of commits at once.
  void NoteReader() { raft_->RequestPromptCommits(); }
  // See TimeMarker::Advance.
  void AdvanceTime(ReadCallback reply) { time_marker_.Advance(std::move(reply)); }
  // See LevelGate.
  void AllowNewestLevel() { level_gate_.AllowNewestLevel(); }
  // One change at a time. Replies once it is applied.
  void ChangeMembership(const MembershipRequest& request,
                        std::function<void(const MembershipReply&)> reply);
  // 0 picks the most up-to-date voter. A node without a leader that names itself campaigns.
  void TransferLeadership(NodeId to);
  // Ends all holds and fails pending commands. Those already in the log get kUnknown.
  void GiveUpWaiting();
  // Recent messages to the peer may have been lost, but it may well be up.
  void MessagesLost(NodeId peer);
  // The peer is probably down.
  void PeerUnreachable(NodeId peer);
  // See kLinkProgressBytes.
  void LinkProgressed(NodeId peer) { links_.NoteProgress(peer); }

  // Does all pending work without waiting. Errors are fatal: the node must stop.
  Result<void> Turn();
  // When a Turn is due even without input. It moves to an earlier time at most once for a batch.
  std::chrono::nanoseconds deadline() const {
    return std::min({overdue_at_, promise_ends_at_, batch_due_at_, holds_.deadline()});
  }

  // Whether the next Turn may have to wait for a file.
  bool may_use_files() const { return is_maintenance_due_ || is_fetching(); }

  bool is_leader() const { return state_.role == RaftRole::kLeader; }
  const RaftState& state() const { return state_; }
  const Raft& raft() const { return *raft_; }
  const ReplicaState& replica_state() const { return applier_.state(); }
  LogIndex applied() const { return applier_.state().index; }
  LogIndex durable_last() const { return log().LastIndex(); }
  std::uint64_t waiting_bytes() const { return proposals_.waiting_bytes(); }
  std::uint64_t unapplied_bytes() const {
    return log().BytesOf(applied().Next(), durable_last().Next());
  }
  // The leader's view of its peers; may be a few ticks old.
  const std::vector<PeerProgress>& progress() const { return progress_; }
  // Whether a snapshot is being installed.
  bool is_installing() const { return raft_->log().PendingSnapshot() != nullptr; }
  // Whether another store is on its way, or waits to be installed.
  bool is_fetching() const { return replacer_.is_fetching(); }
  // Age of the write in flight.
  std::uint64_t write_overdue_ticks() const { return disk_.write_ticks(); }
  // Whether the node lacks disk space for its log, its tables or an incoming snapshot.
  bool needs_space() const {
    return disk_.IsFull() || disk_.IsLowOnSpace() ||
           replacer_.lacks_space(applied(), store_damage().has_value());
  }
  // Damage that awaits repair, if any: it names the file.
  const std::optional<Error>& store_damage() const { return repair_.store_damage(); }
  const RepairHistory& store_repairs() const { return repair_.store_repairs(); }
  const std::optional<Error>& log_damage() const { return repair_.log_damage(); }
  // Why the node is in doubt about its log or its vote (I-R32), or null.
  const std::string* doubt() const { return raft_->is_in_doubt() ? &node_.loss_reason : nullptr; }
  const RepairHistory& doubts() const { return doubts_; }
  Fitness fitness() const { return fitness_.Judge(); }
  std::chrono::milliseconds behind_for() const { return entry_clock_.BehindFor(); }
  const ClusterClock& cluster_clock() const { return cluster_clock_; }
  bool awaits_cold_row() const { return applier_.awaits_cold_row(); }
  // It may outlive the driver, and is closed then.
  std::shared_ptr<const LeaseGate> lease_gate() const { return leader_lease_.gate(); }
  HoldStatus hold_status() const { return holds_.status(); }

 private:
  struct PendingChange {
    NodeId node;
    std::optional<LogIndex> index;  // The reply waits for this entry. See RecordChange.
    std::function<void(const MembershipReply&)> reply;  // Null if no caller waits.
    std::uint64_t ticks = 0;
  };

  Driver(const DriverContext& context, NodeParts& node)
      : links_(context.config.id, context.peers),
        context_{context.config, context.node, links_, context.host},
        node_(node) {}

  StateMachine& machine() const {
    FIRN_CHECK(!applier_.is_busy());
    return *node_.machine;
  }
  const std::shared_ptr<Engine>& engine() const { return node_.machine->shared_engine(); }
  RaftLog& log() const { return *node_.log; }

  // RaftHost.
  void Send(const RaftMessage& message) override;
  void OnReadIndex(LogIndex index, std::string_view context) override;
  std::optional<StateSnapshot> Snapshot() override;

  Result<void> StartRaft();
  void ReceiveRaft(NodeId from, std::string_view bytes);
  bool MayForward(Route route) const;
  void SubmitPastGate(const Command& command, Route route, CommandWaiter& waiter);
  void SubmitAsLeader(const Command& command, Route route, CommandWaiter& waiter);
  bool LacksSpaceFor(const Command& command) const;
  void QueueWrite(const Command& command, CommandWaiter& waiter);
  void QueueCommitList(const Command& list, CommandWaiter& waiter);
  void Forward(const Command& command, CommandWaiter& waiter);
  CommandWaiter& OnceAppliedHere(CommandWaiter& waiter);
  void ProposeGroup();
  void Throttle(std::uint64_t bytes);
  bool IsThrottled() const { return throttled_until_ && clock_.Now() < *throttled_until_; }
  void SuspectLeader();
  // Whether the peer sent a Raft message within an election timeout and has not been reported
  // unreachable since.
  bool IsActive(NodeId peer) const;
  // Whether it follows this leader's log. While nothing commits, no peer counts.
  bool HelpsToCommit(NodeId peer) const;

  bool IsWritingVote() const;
  void TickRaft();
  Result<void> ActOnFitness();
  void HandOver(NodeId successor);
  void SendOverdue();
  void StartReadRound();
  void SendStamped(RaftMessage message);

  // After each call that may change Raft's role or term.
  void NoteState();
  // Replies to the pending membership change, if any.
  void FinishChange(CommandStatus status);
  void RecordChange();

  void BeginWrite();
  // Asserts that the write undoes nothing that this node has promised or applied.
  void CheckWrite(const LogWrite& write) const;
  void StartWrite();
  Result<RaftLog::Places> Write(LogIndex durable_last, bool has_other_voters,
                                std::chrono::milliseconds lease) const;
  Result<RaftLog::Places> WriteEntries(LogIndex durable_last) const;
  Result<void> FinishWrite(Result<RaftLog::Places> written);

  Result<void> ApplyCommitted();
  bool IsAppliable(LogIndex index) const;
  bool MayApply() const;
  std::vector<StoredEntry> NextBatch() const;
  Result<void> FinishBatch(const Applier::Batch& batch);
  void FinishGroup(const Applier::AppliedEntry& group);
  void NoteApplied(const LogEntry& entry);
  void CountStall();
  Result<void> ApplyChange(const LogEntry& entry);

  // State snapshots.
  void StepFetched(const CheckpointFetcher::Fetched& fetched);
  void SwitchStore();

  bool has_other_voters() const { return !raft_->membership().IsSoleVoter(config_.id); }

  // Scrubs and trims the log, and reopens a damaged one. Runs between batches, once a tick.
  Result<void> MaintainLog();
  Result<void> ReopenLog();
  Result<void> TrimLog(const ReplicaState& flushed);  // Fails only if the store cannot flush.
  // Syncs the log periodically at process durability.
  Result<void> SyncLogPeriodically();
  void NoteProgress();

  LinkMonitor links_;  // All messages leave through it.
  const DriverContext context_;
  const DriverConfig& config_ = context_.config;
  const Clock& clock_ = context_.scheduler.clock();
  NodeParts& node_;
  LogReadAhead storage_{context_, node_};
  std::unique_ptr<Raft> raft_;
  RaftState state_;
  RepairHistory doubts_;
  std::map<NodeId, std::uint64_t> last_heard_;  // Tick of each peer's last Raft message.
  std::uint64_t leader_heard_at_ = 0;           // Tick of the last append, heartbeat or snapshot.
  std::uint64_t ticks_ = 0;
  std::uint64_t vote_ticks_ = 0;  // How long the last vote took to write; counts down again.
  std::vector<PeerProgress> progress_;
  std::optional<std::chrono::nanoseconds> stall_counted_to_;  // Set while applying is stalled.
  std::optional<std::chrono::nanoseconds> throttled_until_;   // See Throttle.
  std::chrono::nanoseconds overdue_at_ = std::chrono::nanoseconds::max();

  LogWrite* writing_ = nullptr;       // From Raft::BeginWrite to FinishWrite.
  std::uint64_t proposed_bytes_ = 0;  // Since the last write began.
  bool retry_write_ = false;          // The disk was full; retry at the next tick.
  VoteRecord durable_vote_ = node_.vote_file->record();
  bool is_unsynced_ = false;  // Entries were written since SyncLogPeriodically last started a sync.
  LogIndex newest_change_;    // The last membership change applied in this run.
  LogIndex inherited_change_;  // The last one in the log when this node became the leader.
  std::optional<PendingChange> change_;

  bool is_maintenance_due_ = false;
  bool has_database_commands_ = false;  // This node has accepted one as the leader.

  LeaderLease leader_lease_{config_, clock_};
  LeasePromise promise_{config_.leader_lease, clock_, durable_vote_};
  // Set while a write waits for that promise.
  std::chrono::nanoseconds promise_ends_at_ = std::chrono::nanoseconds::max();

  RoundTripMeter round_trips_{clock_};
  BatchPacer read_pacer_{clock_, round_trips_};
  BatchPacer group_pacer_{clock_, round_trips_};
  std::chrono::nanoseconds batch_due_at_ = std::chrono::nanoseconds::max();

  Applier applier_{context_, node_};
  RowPrefetcher prefetcher_{context_};
  ClusterClock cluster_clock_{{.config = config_,
                               .clock = clock_,
                               .peers = links_,
                               .raft = state_,
                               .applier = applier_,
                               .is_active = [this](NodeId peer) { return IsActive(peer); }}};
  // These outlive the queues, whose destructors reply to their requests.
  LevelGate level_gate_{{.context = context_,
                         .node = node_,
                         .raft = state_,
                         .applier = applier_,
                         .submit = [this](const Command& command, CommandWaiter& waiter) {
                           SubmitPastGate(command, Route::kForwardable, waiter);
                         }}};
  EntryClock entry_clock_{
      {.context = context_,
       .raft = state_,
       .applier = applier_,
       .read = [this](ReadCallback reply) { Read(std::move(reply)); },
       .submit = [this](const Command& command,
                        CommandWaiter& waiter) { Submit(command, Route::kForwardable, waiter); }}};
  TimeMarker time_marker_{
      {.context = context_,
       .applied = applier_.state(),
       .clock = cluster_clock_,
       .mark = [this](CommandCallback reply) { entry_clock_.Mark(std::move(reply)); },
       .read = [this](ReadCallback reply) { Read(std::move(reply)); }}};
  Forwarder forwarder_{context_.peers, config_.boot, durable_vote_.term};
  Proposals proposals_{config_, group_pacer_};
  ColdRowGate gate_{{.context = context_,
                     .node = node_,
                     .applier = applier_,
                     .proposals = proposals_,
                     .is_active = [this](NodeId peer) { return IsActive(peer); },
                     .hand_over =
                         [this](NodeId successor) {
                           if (!fitness_.has_tried_to_hand_over()) {
                             HandOver(successor);
                           }
                         }}};
  HoldQueue holds_{
      {.clock = clock_,
       .pass_on = [this](const Command& command,
                         CommandWaiter& waiter) { gate_.Add(command, waiter); },
       .visit_pending = [this](const auto& visit) { gate_.VisitPending(visit); },
       .keeps_order = [this](const Command& command) { return gate_.KeepsOrder(command); }}};
  ExpiryChecker expiry_checker_{context_, cluster_clock_, holds_};
  RangeDeleteThrottle range_deletes_;
  ReadIndexQueue reads_{context_, read_pacer_};
  LeaseKeeper leases_{{clock_, state_, node_.machine, applier_, gate_, reads_}};
  ConsistencyChecker checker_{context_};
  CheckpointSource source_{context_};
  LogScrubber scrubber_{context_, node_};
  StoreReplacer replacer_{context_, node_, scrubber_};
  NodeRepair repair_{{context_, node_, scrubber_, storage_, replacer_, source_, applier_}};
  LoanKeeper loans_{{.context = context_,
                     .node = node_,
                     .applier = applier_,
                     .replacer = replacer_,
                     .repair = repair_,
                     .source = source_,
                     .helps_to_commit = [this](NodeId peer) { return HelpsToCommit(peer); }}};
  DiskHealth disk_{context_, node_};
  FitnessMonitor fitness_{{.config = config_,
                           .node = node_,
                           .raft = raft_,
                           .state = state_,
                           .applier = applier_,
                           .repair = repair_,
                           .replacer = replacer_,
                           .disk = disk_,
                           .links = links_,
                           .is_active = [this](NodeId peer) { return IsActive(peer); }}};
  LogTrimmer trimmer_{context_, node_};
  // Declared last: their destructors wait for tasks that use the members above.
  LaneTask<Result<RaftLog::Places>> write_{context_, kRaftLogLane};
  LaneTask<Result<void>> sync_{context_, kLogSyncLane};
};

}  // namespace firn
