// SPDX-License-Identifier: Apache-2.0
// A single-threaded test cluster: the real engine, log, vote file, Raft and driver over simulated
// disks and a simulated network. A seed determines all latencies and losses.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "engine/test_engine.h"
#include "raft/safety_monitor.h"
#include "replica/driver.h"
#include "replica/node_opener.h"
#include "wal/log_format.h"

namespace firn {

inline constexpr std::uint64_t kApplyBacklogBytes = 100 << 10;
inline constexpr std::uint64_t kTickMs = 50;
inline constexpr std::chrono::milliseconds kStep{10};  // Simulated time per step.

// A node whose disk survives restarts.
class TestReplica : private DriverHost {
 public:
  struct Setup {
    NodeId id;
    Membership membership;  // Empty for a node that joins.
    std::uint64_t seed = 0;
    std::uint64_t log_bytes_kept = 100 << 10;
    PlantedDefect defect = PlantedDefect::kNone;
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
  bool disk_is_stuck = false;
  bool may_be_damaged = false;  // Set by a test that has damaged its files: reads may fail.
  std::vector<std::string> warnings;
  // The clock advances, but the node does not run and messages queue up. Calling its driver
  // simulates a request that arrives just as it resumes.
  bool is_paused = false;
  unsigned disk_idle = 0;         // Overrides Weather::disk_idle if higher.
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
    config.defect = setup_.defect;
    config.audit_history_interval = 16;
    config.audit_rows_interval = 64;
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
                        .manifest_bytes_max = VersionSet::kRollOverBytes,
                        .scrub = setup_.scrubs_often ? std::optional(kFastScrub) : std::nullopt},
        .directory = kNodeDirectory,
        .engine = SmallOptions(),
        .durability = durability,
        .boot_id = "boot",
        .log_segment_bytes = 64 << 10,
        .log_cache_bytes = 16 << 10,
        .warn = [this](const std::string& text) { warnings.push_back(text); },
        .defect = setup_.defect};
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

// Fault rates, in percent.
struct Weather {
  unsigned loss = 0;
  unsigned duplication = 0;
  std::uint64_t delay_max = 1;  // Maximum message delay, in steps.
  unsigned disk_idle = 0;       // Chance that a disk does nothing in a step.
};

struct ClusterSetup {
  std::uint64_t nodes = 1;
  std::uint64_t seed = 0;
  std::uint64_t log_bytes_kept = 100 << 10;
  PlantedDefect defect = PlantedDefect::kNone;
  // Called on a safety violation, such as two leaders in a term or divergence. If null, aborts.
  std::function<void(const std::string&)> violation;
  bool scrubs_often = false;  // Every two seconds.
};

class TestCluster {
 public:
  TestCluster(std::uint64_t count, std::uint64_t seed)
      : TestCluster(ClusterSetup{.nodes = count,
                                 .seed = seed,
                                 .log_bytes_kept = 100 << 10,
                                 .defect = PlantedDefect::kNone,
                                 .violation = {}}) {}
  explicit TestCluster(ClusterSetup setup) : setup_(std::move(setup)), random_(setup_.seed) {
    if (!setup_.violation) {
      setup_.violation = [](const std::string& text) { FIRN_CHECK(false, text); };
    }
    Membership membership;
    for (std::uint64_t id = 1; id <= setup_.nodes; ++id) {
      membership.voters.push_back({id});
    }
    for (const NodeId id : membership.voters) {
      Add(id, membership);
    }
  }
  // A node that is not a member yet.
  TestReplica& AddNode(std::uint64_t id) {
    Add({id}, {});
    return node(id);
  }

  Weather weather;
  std::vector<NodeId> isolated;
  std::set<std::pair<NodeId, NodeId>> cut;  // Blocked (from, to) links.

  TestReplica& node(std::uint64_t id) { return *nodes_.at({id}); }
  std::size_t size() const { return nodes_.size(); }
  std::uint64_t now() const { return now_; }  // In steps.
  Random& random() { return random_; }

  std::uint64_t chunks() const { return chunks_; }  // Checkpoint chunks delivered.

  // The leader of the newest term among the nodes that are up, or null.
  TestReplica* Leader() {
    TestReplica* leader = nullptr;
    for (auto& [id, node] : nodes_) {
      if (node->is_up() && node->driver().is_leader() &&
          (leader == nullptr ||
           node->driver().state().hard.term > leader->driver().state().hard.term)) {
        leader = node.get();
      }
    }
    return leader;
  }

  // A step is 10 ms: disks work, messages arrive, every fifth step ticks.
  void Step() {
    ++now_;
    for (auto& [id, node] : nodes_) {
      if (!node->is_up()) {
        continue;
      }
      node->scheduler().Advance(kStep);
      if (node->is_paused) {
        continue;
      }
      for (int task = 0; task < 4 && !node->disk_is_stuck &&
                         random_.Below(100) >= std::max(weather.disk_idle, node->disk_idle);
           ++task) {
        node->scheduler().RunOne();
      }
      if ((now_ + id.value) % 5 == 0) {
        const Result<void> ticked = node->driver().Tick(kTickMs);
        if (!ticked && on_error) {
          on_error(*node, ticked.error());
          continue;
        }
        ticked.value();
      }
      Turn(*node);
    }
    Deliver();
  }
  void Steps(int count) {
    for (int i = 0; i < count; ++i) {
      Step();
    }
  }
  // Steps until `done`. Returns false if the limit is reached first.
  bool StepUntil(const std::function<bool()>& done, int limit = 2000) {
    for (int i = 0; i < limit; ++i) {
      if (done()) {
        return true;
      }
      Step();
    }
    return done();
  }

  // Handles a node's fatal error. If null, the test fails.
  std::function<void(TestReplica&, const Error&)> on_error;

  void Turn(TestReplica& node) {
    const Result<void> turned = node.driver().Turn();
    if (!turned && on_error) {
      on_error(node, turned.error());
      return;
    }
    turned.value();
    if (const std::string property = monitor_.Check(node.driver().raft()); !property.empty()) {
      setup_.violation("node " + std::to_string(node.id().value) + " violates " + property);
    }
    CheckAgreement(node);
  }

 private:
  class Sender final : public PeerSender {
   public:
    Sender(TestCluster& cluster, NodeId from) : cluster_(cluster), from_(from) {}
    void Send(const RaftMessage& message) override {
      cluster_.nodes_.at(from_)->NotePromise(message);
      cluster_.Post(
          from_,
          {.kind = PeerMessageKind::kRaft, .to = message.to, .bytes = std::string(message.bytes)});
    }
    void Send(const PeerMessage& message) override { cluster_.Post(from_, message); }
    void SetMembers(const std::map<NodeId, Member>& members) override {
      (void)members;  // The simulated network reaches every node.
    }

   private:
    TestCluster& cluster_;
    NodeId from_;
  };
  struct Letter {
    NodeId from;
    PeerMessage message;
  };

  void Add(NodeId id, const Membership& membership) {
    senders_[id] = std::make_unique<Sender>(*this, id);
    nodes_[id] =
        std::make_unique<TestReplica>(TestReplica::Setup{.id = id,
                                                         .membership = membership,
                                                         .seed = random_.Next(),
                                                         .log_bytes_kept = setup_.log_bytes_kept,
                                                         .defect = setup_.defect,
                                                         .violation = setup_.violation,
                                                         .scrubs_often = setup_.scrubs_often},
                                      *senders_[id]);
  }
  bool IsIsolated(NodeId id) const { return std::ranges::find(isolated, id) != isolated.end(); }

  void Post(NodeId from, const PeerMessage& message) {
    if (random_.Below(100) < weather.loss) {
      return;
    }
    wire_.emplace(now_ + 1 + random_.Below(weather.delay_max), Letter{from, message});
    if (random_.Below(100) < weather.duplication) {
      wire_.emplace(now_ + 1 + random_.Below(4 * weather.delay_max), Letter{from, message});
    }
  }

  void Deliver() {
    while (!wire_.empty() && wire_.begin()->first <= now_) {
      const Letter letter = std::move(wire_.extract(wire_.begin()).mapped());
      const auto to = nodes_.find(letter.message.to);
      if (to == nodes_.end() || !to->second->is_up() || IsIsolated(letter.from) ||
          IsIsolated(letter.message.to) || cut.contains({letter.from, letter.message.to})) {
        NoteUnreachable(letter);
        continue;
      }
      if (to->second->is_paused) {
        wire_.emplace(now_ + 1, letter);
        continue;
      }
      chunks_ += letter.message.kind == PeerMessageKind::kChunk ? 1 : 0;
      to->second->driver().Receive(letter.from, letter.message.kind, letter.message.bytes);
      Turn(*to->second);
    }
  }

  // Reports only some undeliverable messages, like a real transport.
  void NoteUnreachable(const Letter& letter) {
    const auto from = nodes_.find(letter.from);
    if (from != nodes_.end() && from->second->is_up() && random_.OneIn(8)) {
      from->second->driver().PeerUnreachable(letter.message.to);
    }
  }

  // Nodes that applied the same index must have the same checksum.
  void CheckAgreement(TestReplica& node) {
    const ReplicaState& state = node.machine().state();
    const std::uint64_t known = checksums_.emplace(state.index, state.checksum).first->second;
    if (known != state.checksum) {
      setup_.violation("node " + std::to_string(node.id().value) + " has another history up to " +
                       std::to_string(state.index.value));
    }
  }

  ClusterSetup setup_;
  Random random_;
  std::map<NodeId, std::unique_ptr<Sender>> senders_;
  std::multimap<std::uint64_t, Letter> wire_;
  SafetyMonitor monitor_;
  std::map<LogIndex, std::uint64_t> checksums_;
  std::uint64_t now_ = 0;
  std::uint64_t chunks_ = 0;
  std::map<NodeId, std::unique_ptr<TestReplica>> nodes_;  // Last: their destructors send messages.
};

}  // namespace firn
