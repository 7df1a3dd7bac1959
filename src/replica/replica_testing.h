// SPDX-License-Identifier: Apache-2.0
//
// A machine of a test cluster (cluster_testing.h): a simulated disk and scheduler with their
// faults, on which the real Replica runs.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "db/version/superblock.h"
#include "engine/engine_testing.h"
#include "env/testing/simulated_disk.h"
#include "replica/driver.h"
#include "replica/log/unsynced_marker.h"
#include "replica/node/node_directory.h"
#include "replica/node/node_opener.h"
#include "replica/replica.h"
#include "replica/replica_setup.h"
#include "replica/slow_log_testing.h"
#include "replica/types/lanes.h"
#include "wal/segment_reader.h"

namespace firn {

inline constexpr std::uint64_t kApplyBacklogBytes = 100 << 10;
inline constexpr const char* kNodeDirectory = "/node";

class TestReplica {
 public:
  struct Setup {
    NodeId host;
    std::uint64_t seed = 0;
    std::uint64_t log_bytes_kept = 100 << 10;
    std::function<void(TestReplica&)> on_start;  // Called when the replica has opened.
  };

  // The disk is empty, and no process runs.
  TestReplica(const Setup& setup, PeerSender& peers)
      : log_bytes_kept(setup.log_bytes_kept), setup_(setup), peers_(peers), random_(setup.seed) {}
  ~TestReplica() {
    on_stop = nullptr;
    disk_.on_crash = nullptr;
    Stop();
  }
  TestReplica(const TestReplica&) = delete;
  TestReplica& operator=(const TestReplica&) = delete;

  // These take effect at the next start.
  std::uint64_t log_bytes_kept;
  Durability durability = Durability::kDisk;
  std::size_t log_reserve_files = 0;
  std::function<void(ReplicaSetup&)> configure;  // May be null.

  // TestCluster applies these faults.
  bool disk_is_stuck = false;
  bool is_paused = false;   // The clock advances, but the node does not run and inputs queue up.
  unsigned disk_idle = 0;   // Overrides FaultRates::disk_idle if higher.
  unsigned sync_ms = 0;     // How long a sync on the log lane takes. See SlowLog.
  unsigned apply_idle = 0;  // Chance that applying waits for a read in a step, in percent.
  // If set, the clocks are fast and slow in turns of this length. The rates of two machines then
  // differ by up to 10%, but their times stay close to the true one.
  std::chrono::nanoseconds drift_swing{0};

  bool may_be_damaged = false;  // Set by a test that has damaged its files: reads may fail.
  std::vector<std::string> warnings;
  std::function<void()> on_stop;  // Called before the replica stops. May be null.

  static Member MemberOf(NodeId host) {
    const std::string name = "node" + std::to_string(host.value);
    return {.directory = name, .peer_address = name + ":1", .client_address = name + ":2"};
  }
  // Creates a node whose id is host(). `membership` is empty for one that joins.
  void Create(const Membership& membership) {
    const std::uint64_t start = membership.voters.empty() ? 0 : 1;
    ReplicaState initial;
    initial.index = {start};
    initial.term = {start};
    initial.membership = membership;
    for (const NodeId id : membership.voters) {
      initial.members[id] = MemberOf(id);
      initial.largest_node = std::max(initial.largest_node, id);
    }
    StartProcess();
    CreateNode(setup(), {.cluster = 1, .node = host(), .directory = setup_.seed}, initial).value();
    Stop();
  }

  void Start() { TryStart().value(); }
  Result<void> TryStart() {
    StartProcess();
    return OpenReplica();
  }
  // The two halves of a start.
  void StartProcess() {
    Stop();
    disk_.Mount();
    scheduler_ = std::make_shared<SteppedScheduler>(random_.Next());
    scheduler_->KeepOutermost(kRaftLogLane);  // Both wait for flushes.
    scheduler_->KeepOutermost(kWholeStoreLane);
    scheduler_->Advance(booted_at_);
    for (std::uint64_t boot = 0; boot < reboots_; ++boot) {
      scheduler_->manual_clock().Reboot();
    }
    scheduler_->Advance(time_ - booted_at_);
    blocked_ = {};
    slow_log_ = {};
    replica_setup_ = NewSetup();
  }
  Result<void> OpenReplica() {
    if (configure) {
      configure(replica_setup_);
    }
    FIRN_TRY_ASSIGN(replica_, Replica::Open(replica_setup_));
    identity_ = replica_->identity();
    engine_ = &machine().engine();
    setup_.on_start(*this);
    return {};
  }
  // Ends the process, which is a clean shutdown unless it has crashed or failed.
  void Stop() {
    if (scheduler_ == nullptr) {
      return;
    }
    durable_last();
    if (on_stop) {
      on_stop();
    }
    scheduler_->ReleaseLanes();  // The replica waits for its tasks.
    replica_.reset();
    scheduler_->RunUntilIdle();
    replica_setup_.node.archive.reset();
    scheduler_.reset();
  }
  void Crash(CrashKind kind, Random& random) {
    durable_last();
    disk_.Crash(kind, random);
    kind == CrashKind::kPowerLoss ? Reboot() : Stop();
  }
  // Ends the process. The next one has another boot ID, and an uptime that starts now.
  void Reboot() {
    Stop();
    booted_at_ = time_;
    ++reboots_;
  }
  void Kill() { Crash(CrashKind::kKill, random_); }
  // Loses a random part of the unsynced data.
  void LosePower(Random& random) { Crash(CrashKind::kPowerLoss, random); }
  // Restarts from an earlier copy of the disk.
  void SetBack(const std::shared_ptr<MemoryFileSystem>& earlier) {
    Kill();
    SetDisk(earlier);
    Start();
  }
  // Only while it is down.
  void SetDisk(std::shared_ptr<MemoryFileSystem> disk) {
    disk_.Replace(std::move(disk));
    ++disks_;
  }

  // A task that waits moves the process's clock ahead. The whole process is then blocked until the
  // cluster's time has caught up.
  void PassTime(std::chrono::nanoseconds duration) {
    if (drift_swing.count() > 0) {
      const bool is_fast =
          (static_cast<std::uint64_t>(true_time_ / drift_swing) + host().value) % 2 == 0;
      true_time_ += duration;
      duration += duration * (is_fast ? 47 : -47) / 1'000;
    }
    time_ += duration;
    if (is_running()) {
      const auto spent = std::min(duration, scheduler_->waited() - blocked_);
      blocked_ += spent;
      scheduler_->Advance(duration - spent);
    }
  }
  bool can_run() const { return is_running() && !is_paused && blocked_ == scheduler_->waited(); }
  // See Replica::Poll.
  Result<bool> Poll() {
    if (std::exchange(has_direct_input_, false)) {
      replica_->Wake();
    }
    Result<bool> turned = replica_->Poll();
    installs_ += std::exchange(engine_, &machine().engine()) != &machine().engine() ? 1 : 0;
    durable_last();
    return turned;
  }

  bool is_running() const { return scheduler_ != nullptr && !disk_.has_crashed(); }
  bool is_up() const { return is_running() && replica_ != nullptr; }
  NodeId host() const { return setup_.host; }  // The number of the machine.
  // As of the last time the node was up.
  const Identity& identity() const { return identity_; }
  NodeId id() const { return identity_.node; }
  LogIndex durable_last() {
    durable_last_ = is_up() ? inspect().durable_last() : durable_last_;
    return durable_last_;
  }
  std::uint64_t installs() const { return installs_; }  // Of snapshots, across restarts.
  std::uint64_t disks() const { return disks_; }        // Counts SetDisk.

  Replica& replica() { return *replica_; }
  const Driver& inspect() const { return replica_->driver(); }
  StateMachine& machine() { return *replica_->parts().machine; }
  // These two bypass the replica's queue, so that a test of the driver sees the effect at once.
  Driver& driver() {
    has_direct_input_ = true;
    return replica_->driver();
  }
  void Submit(const Command& command, bool may_forward, CommandCallback reply) {
    driver().Submit(command, may_forward ? Driver::Route::kForwardable : Driver::Route::kLocal,
                    NewWaiter(std::move(reply)));
  }

  const NodeSetup& setup() const { return replica_setup_.node; }
  SteppedScheduler& scheduler() { return *scheduler_; }
  SlowLog& slow_log() { return slow_log_; }
  FaultyFileSystem& files() { return *disk_.files(); }
  SimulatedDisk& device() { return disk_; }
  MemoryFileSystem& disk() { return disk_.content(); }  // Also while it is down.
  std::vector<std::string> Listing() { return disk().List(kNodeDirectory).value(); }
  std::size_t segment_count() { return wal::ListSegments(disk(), "/node/raft").value().size(); }

  // Whether the injected faults explain a failed read of the store.
  bool Explains(const Error& error) const {
    return may_be_damaged || (setup().archive != nullptr && error.code == ErrorCode::kUnavailable);
  }
  // Whether the node runs, knows of no damage, and would find none in its files after a kill.
  // `copy_archive` must give the copy of a node with an archive one of its own.
  bool IsIntact(const std::function<void(NodeSetup&)>& copy_archive = nullptr) {
    if (!is_up() || inspect().store_damage() || inspect().log_damage() || inspect().doubt() ||
        inspect().is_fetching() || !HasIntactSuperblock() ||
        !IsLogOfThisBoot(disk(), LogPath(setup()), setup().boot_id).value_or(false)) {
      return false;
    }
    NodeSetup copy = setup();
    copy.environment.files = disk().CloneAfterKill();
    copy.environment.scheduler = std::make_shared<SteppedScheduler>(1);
    if (copy.archive != nullptr) {
      copy_archive(copy);
    }
    bool has_warned = false;
    copy.warn = [&has_warned](const std::string&) { has_warned = true; };
    const Result<NodeParts> parts = OpenNode(copy);
    return parts && !has_warned && !parts->store_damage &&
           parts->vote_file->record().loss.kind < PossibleLoss::Kind::kLog &&
           parts->machine->engine().Verify();
  }

 private:
  // A start goes by the other slot if one is damaged, but the scrub reports it.
  bool HasIntactSuperblock() {
    const std::string store = StorePath(setup(), replica_->parts().vote_file->record().store);
    const Result<SuperSlot> slot = Superblock::Read(disk(), store);
    return slot && Superblock::Verify(disk(), store, slot->durable);
  }
  // The sizes are small, so that a few writes fill memtables and segments.
  ReplicaSetup NewSetup() {
    return {.node = {.environment = {.files = disk_.files(),
                                     .scheduler = scheduler_,
                                     .seed = random_.Next()},
                     .directory = kNodeDirectory,
                     .engine = SmallOptions(),
                     .durability = durability,
                     .boot_id = disk_.boot_id(),
                     .log_segment_bytes = 64 << 10,
                     .log_cache_bytes = 16 << 10,
                     .log_reserve_files = log_reserve_files,
                     .warn = [this](const std::string& text) { warnings.push_back(text); }},
            .peers = &peers_,
            .driver = {.log_bytes_kept = log_bytes_kept,
                       .apply_backlog_bytes_max = kApplyBacklogBytes,
                       .history_checksum_interval = 16,
                       .row_checksum_interval = 64},
            .on_failure = {}};
  }

  const Setup setup_;
  PeerSender& peers_;
  Random random_;
  SimulatedDisk disk_;
  std::uint64_t disks_ = 0;
  std::chrono::nanoseconds time_{0};
  std::chrono::nanoseconds booted_at_{0};
  std::uint64_t reboots_ = 0;
  std::chrono::nanoseconds true_time_{0};  // Since the drift began.
  std::chrono::nanoseconds blocked_{0};    // The part of the scheduler's waits that has passed.
  Identity identity_;
  LogIndex durable_last_;
  std::uint64_t installs_ = 0;
  const Engine* engine_ = nullptr;
  bool has_direct_input_ = false;
  std::shared_ptr<SteppedScheduler> scheduler_;
  SlowLog slow_log_;
  ReplicaSetup replica_setup_;
  std::unique_ptr<Replica> replica_;
};

}  // namespace firn
