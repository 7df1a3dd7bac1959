// SPDX-License-Identifier: Apache-2.0
//
// A node of a test cluster (cluster_testing.h): the real engine, log, vote file, Raft and driver on
// a simulated disk.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "engine/engine_testing.h"
#include "raft/safety_monitor.h"
#include "replica/driver.h"
#include "replica/node/node_opener.h"
#include "wal/segment_reader.h"

namespace firn {

inline constexpr std::uint64_t kApplyBacklogBytes = 100 << 10;
// A node whose disk survives restarts.
class TestReplica : private DriverHost {
 public:
  struct Setup {
    NodeId id;
    Membership membership;  // Empty for a node that joins.
    std::uint64_t seed = 0;
    std::uint64_t log_bytes_kept = 100 << 10;
    std::function<void(const std::string&)> violation;
    bool scrubs_often = false;
  };

  TestReplica(Setup setup, PeerSender& peers)
      : log_bytes_kept(setup.log_bytes_kept),
        setup_(std::move(setup)),
        peers_(peers),
        memory_(std::make_shared<MemoryFileSystem>()) {
    const std::uint64_t start = setup_.membership.voters.empty() ? 0 : 1;
    ReplicaState initial;
    initial.index = {start};
    initial.term = {start};
    initial.membership = setup_.membership;
    for (const NodeId id : setup_.membership.voters) {
      initial.members[id] = MemberOf(id);
      initial.largest_node = std::max(initial.largest_node, id);
    }
    BeginLife();
    CreateNode(NodeSetupNow(), {.cluster = 1, .node = setup_.id, .directory = setup_.seed}, initial)
        .value();
    Start();
  }

  ~TestReplica() override {
    on_stop = nullptr;
    Stop();
  }

  bool is_up() const { return driver_ != nullptr; }
  Driver& driver() { return *driver_; }
  void Submit(const Command& command, bool may_forward, CommandCallback reply) {
    driver_->Submit(command, may_forward ? Driver::Route::kForwardable : Driver::Route::kLocal,
                    NewWaiter(std::move(reply)));
  }
  StateMachine& machine() { return *parts_->machine; }
  static Member MemberOf(NodeId id) {
    const std::string name = "node" + std::to_string(id.value);
    return {.directory = name, .peer_address = name + ":1", .client_address = name + ":2"};
  }
  SteppedScheduler& scheduler() { return *scheduler_; }
  std::uint64_t log_bytes_kept;               // Takes effect at the next start.
  Durability durability = Durability::kDisk;  // Likewise.
  std::size_t log_reserve_files = 0;          // Likewise.
  bool disk_is_stuck = false;
  bool may_be_damaged = false;  // Set by a test that has damaged its files: reads may fail.
  std::vector<std::string> warnings;
  // The clock advances, but the node does not run and messages queue up. Calling its driver
  // simulates a request that arrives just as it resumes.
  bool is_paused = false;
  unsigned disk_idle = 0;         // Overrides FaultRates::disk_idle if higher.
  unsigned sync_ms = 0;           // How long a write of the log takes, rounded to ticks.
  unsigned apply_idle = 0;        // Chance that applying waits for a read in a step, in percent.
  std::function<void()> on_stop;  // Called before any stop or crash. May be null.
  std::vector<std::string> Listing() { return memory_->List(kNodeDirectory).value(); }
  MemoryFileSystem& disk() { return *memory_; }  // Also while it is down.
  std::size_t segment_count() { return wal::ListSegments(*memory_, "/node/raft").value().size(); }
  FaultyFileSystem& files() { return *files_; }
  NodeId id() const { return setup_.id; }

  // Records a term promised to peers. The node must never restart in an older one.
  void NotePromise(const RaftMessage& message) {
    if (message.kind == RaftMessageKind::kVote || message.kind == RaftMessageKind::kVoteReply ||
        (message.kind == RaftMessageKind::kAppendReply && !message.is_rejection)) {
      promised_ = std::max(promised_, message.term);
    }
    if (!message.is_rejection &&
        (message.kind == RaftMessageKind::kVoteReply ||
         (message.kind == RaftMessageKind::kAppendReply && message.index != LogIndex{}))) {
      supported_ = std::max(supported_, message.term);
    }
  }

  // Loses a random part of the unsynced data.
  void LosePower(Random& random) { StopAs(memory_->CloneAfterPowerLoss(random)); }
  void Kill() { StopAs(memory_->CloneAfterKill()); }
  // Restarts from an earlier copy of the disk.
  void SetBack(const std::shared_ptr<MemoryFileSystem>& earlier) {
    StopAs(earlier);
    promised_ = supported_ = {};
    Start();
  }
  void SetDisk(std::shared_ptr<MemoryFileSystem> disk) {
    memory_ = std::move(disk);
  }  // While down.
  const NodeSetup& setup() const { return node_setup_; }
  void Stop() {
    if (on_stop) {
      on_stop();
    }
    if (scheduler_ != nullptr) {  // The driver waits for its tasks.
      scheduler_->HoldLane(kApplyLane, false);
      scheduler_->HoldLane(kRaftLogLane, false);
    }
    driver_.reset();
    parts_.reset();
    scheduler_.reset();
  }
  void Start() { TryStart().value(); }
  Result<void> TryStart() {
    BeginLife();
    node_setup_ = NodeSetupNow();
    FIRN_TRY_ASSIGN(parts_, OpenNode(node_setup_));
    const VoteRecord record = parts_->vote_file->record();
    if (record.loss.kind == PossibleLoss::Kind::kVote) {
      promised_ = supported_;  // Its own candidacy may have left no trace, and binds no other node.
    } else if (record.term < promised_) {
      setup_.violation("node " + std::to_string(setup_.id.value) + " has forgotten its term");
    }
    DriverConfig config;
    config.id = parts_->identity.node;
    config.seed = setup_.seed * 31 + boots_;
    config.log_bytes_kept = log_bytes_kept;
    config.apply_backlog_bytes_max = kApplyBacklogBytes;
    config.history_checksum_interval = 16;
    config.row_checksum_interval = 64;
    if (setup_.scrubs_often) {
      config.scrub_round_ticks = 20;
      config.scrub_rounds_per_reread = 1;
    }
    config.boot = (setup_.id.value << 48) + (boots_ << 32);
    engine_ = &machine().engine();
    FIRN_TRY_ASSIGN(driver_, Driver::Start({config, node_setup_, peers_, *this}, *parts_));
    return {};
  }
  // Whether the node runs, knows of no damage, and would find none in its files after a kill.
  bool IsIntact() {
    if (!is_up() || driver_->store_damage() || driver_->log_damage() || driver_->doubt() ||
        driver_->is_fetching()) {
      return false;
    }
    NodeSetup copy = node_setup_;
    copy.environment.files = memory_->CloneAfterKill();
    copy.environment.scheduler = std::make_shared<SteppedScheduler>(1);
    bool has_warned = false;
    copy.warn = [&has_warned](const std::string&) { has_warned = true; };
    const Result<NodeParts> parts = OpenNode(copy);
    return parts && !has_warned && !parts->store_damage &&
           parts->vote_file->record().loss.kind < PossibleLoss::Kind::kLog &&
           parts->machine->engine().Verify();
  }
  // Snapshots installed, across restarts.
  std::uint64_t installs() const { return installs_; }
  // The last durable log index, as of the last time the node was up.
  LogIndex durable_last() {
    durable_last_ = is_up() ? driver_->durable_last() : durable_last_;
    return durable_last_;
  }

 private:
  void Wake() override {}
  void OnMembersChanged(const ReplicaState&) override {}
  void OnStoreChanged(const StateMachine& changed) override {
    installs_ += std::exchange(engine_, &changed.engine()) != &changed.engine() ? 1 : 0;
  }

  void StopAs(std::shared_ptr<MemoryFileSystem> after) {
    durable_last();
    Stop();
    memory_ = std::move(after);
  }
  void BeginLife() {
    ++boots_;
    files_ = std::make_shared<FaultyFileSystem>(memory_);
    scheduler_ = std::make_shared<SteppedScheduler>(setup_.seed + boots_);
  }
  NodeSetup NodeSetupNow() {
    constexpr ScrubOptions kFastScrub{.bytes_per_second = 1 << 30,
                                      .pause = std::chrono::seconds(2)};
    return {
        .environment = {.files = files_,
                        .scheduler = scheduler_,
                        .seed = setup_.seed,
                        .scrub = setup_.scrubs_often ? std::optional(kFastScrub) : std::nullopt},
        .directory = kNodeDirectory,
        .engine = SmallOptions(),
        .durability = durability,
        .boot_id = "boot",
        .log_segment_bytes = 64 << 10,
        .log_cache_bytes = 16 << 10,
        .log_reserve_files = log_reserve_files,
        .warn = [this](const std::string& text) { warnings.push_back(text); }};
  }

  static constexpr const char* kNodeDirectory = "/node";
  const Setup setup_;
  PeerSender& peers_;
  std::uint64_t boots_ = 0;
  Term promised_;
  Term supported_;  // The last term in which it voted for another node, or took its entries.
  std::uint64_t installs_ = 0;
  const Engine* engine_ = nullptr;
  LogIndex durable_last_;
  std::shared_ptr<MemoryFileSystem> memory_;
  std::shared_ptr<FaultyFileSystem> files_;
  std::shared_ptr<SteppedScheduler> scheduler_;
  NodeSetup node_setup_;
  std::optional<NodeParts> parts_;
  std::unique_ptr<Driver> driver_;
};

}  // namespace firn
