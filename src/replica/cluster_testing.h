// SPDX-License-Identifier: Apache-2.0
//
// A single-threaded test cluster: the nodes of replica_testing.h on a simulated network. A seed
// determines all latencies and losses. Nodes and links are addressed by TestReplica::host.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "engine/engine_testing.h"
#include "env/deferral_scope.h"
#include "replica/replica_testing.h"
#include "replica/safety_testing.h"
#include "replica/snapshot/checkpoint_transfer.h"
#include "replica/state/replica_state.h"
#include "replica/types/member.h"
#include "replica/types/peer_message.h"

namespace firn {

inline constexpr std::uint64_t kTickMs = 50;
inline constexpr std::chrono::milliseconds kStep{10};  // Simulated time per step.

// Fault rates, in percent.
struct FaultRates {
  unsigned loss = 0;
  unsigned duplication = 0;
  std::uint64_t delay_max = 1;  // Maximum message delay, in steps.
  unsigned disk_idle = 0;       // Chance that a disk does nothing in a step.
  std::uint64_t latency = 0;    // Steps that are added to the delay of every message.
};

inline constexpr std::uint64_t kWideLink = UINT64_MAX;
inline constexpr std::uint64_t kSmallMtuBytes = 1'000;

struct ClusterSetup {
  std::uint64_t nodes = 1;
  std::uint64_t seed = 0;
  std::uint64_t log_bytes_kept = 100 << 10;
  // Called on a safety violation, such as two leaders in a term or divergence. If null, aborts.
  std::function<void(const std::string&)> violation;
  bool scrubs_often = false;  // Every two seconds.
};

inline void ScrubOften(ReplicaSetup& setup) {
  setup.node.environment.scrub =
      ScrubOptions{.bytes_per_second = 1 << 30, .pause = std::chrono::seconds(2)};
  setup.driver.scrub_round_ticks = 20;
  setup.driver.scrub_rounds_per_reread = 1;
}

class TestCluster {
 public:
  TestCluster(std::uint64_t count, std::uint64_t seed)
      : TestCluster(ClusterSetup{
            .nodes = count, .seed = seed, .log_bytes_kept = 100 << 10, .violation = {}}) {}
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
  // Nodes send messages as they stop.
  ~TestCluster() {
    for (TestReplica* host : hosts_) {
      host->on_stop = nullptr;
      host->Stop();
    }
  }
  TestCluster(const TestCluster&) = delete;
  TestCluster& operator=(const TestCluster&) = delete;

  // A node that is not a member yet.
  TestReplica& AddNode(std::uint64_t id) {
    Add({id}, {});
    return node(id);
  }
  // A machine with an empty disk.
  TestReplica& AddHost(NodeId host) {
    senders_[host] = std::make_unique<Sender>(*this, host);
    const TestReplica::Setup setup{
        .host = host,
        .seed = random_.Next(),
        .log_bytes_kept = setup_.log_bytes_kept,
        .on_start = [this](TestReplica& node) { Report(node, SafetyOf(node).CheckStart(node)); }};
    TestReplica& added = *(nodes_[host] = std::make_unique<TestReplica>(setup, *senders_[host]));
    added.configure = setup_.scrubs_often ? &ScrubOften : nullptr;
    added.PassTime(kStep * now_);
    hosts_.push_back(&added);
    return added;
  }

  FaultRates fault_rates;
  std::vector<NodeId> isolated;
  std::set<std::pair<NodeId, NodeId>> cut;  // Blocked (from, to) links.
  // Links (from, to) that lose data messages above kSmallMtuBytes. As with TCP, such a message
  // blocks all later data until the connection is reset. Control messages still pass.
  std::set<std::pair<NodeId, NodeId>> small_mtu;
  // What a node can send in a step. Its peers share that equally. Data queues for it in order, and
  // control messages overtake the queue.
  std::uint64_t link_bytes_per_step = kWideLink;
  // The machine that gets a node's messages for a member, if any. Find by default.
  std::function<TestReplica*(const TestReplica&, NodeId)> route =
      [this](const TestReplica&, NodeId member) { return Find(member); };
  // Gets the messages that a server takes before its replica. A paused node loses them.
  std::function<void(const TestReplica&, NodeId from, std::string_view bytes)> on_relay;
  std::set<NodeId> copies;     // Hosts with cloned disks. Their history is not that of the cluster.
  int tasks_per_step = 4;      // On each node.
  bool admits_guests = false;  // Turns also run at the end of tasks and of deliveries.

  TestReplica& node(std::uint64_t id) { return *nodes_.at({id}); }
  const std::vector<TestReplica*>& hosts() const { return hosts_; }
  // The machine on which the member last ran, or null.
  TestReplica* Find(NodeId member) const {
    for (TestReplica* host : hosts_) {
      if (host->id() == member) {
        return host;
      }
    }
    return nullptr;
  }
  // What the host's replica has last told its transport.
  const std::map<NodeId, Member>& PeersOf(NodeId host) const { return senders_.at(host)->peers; }
  PeerSender& SenderOf(NodeId host) { return *senders_.at(host); }
  bool IsConnected(NodeId from, NodeId to) const {
    return !IsIsolated(from) && !IsIsolated(to) && !cut.contains({from, to});
  }
  std::size_t size() const { return nodes_.size(); }
  std::uint64_t now() const { return now_; }  // In steps.
  Random& random() { return random_; }

  std::uint64_t chunks() const { return chunks_; }          // Chunks delivered, without echoes.
  std::uint64_t data_bytes() const { return data_bytes_; }  // Sent, without control messages.

  // Adds all links from and to the host to `small_mtu`.
  void ShrinkMtu(NodeId host) {
    for (const TestReplica* other : hosts_) {
      small_mtu.insert({{host, other->host()}, {other->host(), host}});
    }
  }

  // Resets all connections. What is on its way is lost, and the redials succeed at once.
  void ResetConnections() {
    wire_.clear();
    uplinks_.clear();
    for (auto& [id, node] : nodes_) {
      for (auto peer = nodes_.begin(); peer != nodes_.end() && node->is_up(); ++peer) {
        if (peer->first != id && peer->second->id() != NodeId{}) {
          node->replica().MessagesLost(peer->second->id());
        }
      }
    }
  }

  // Loses the messages that have not arrived yet, as if they had still been in the host's queues.
  void DropMessagesFrom(NodeId host) {
    std::erase_if(wire_, [host](const auto& entry) { return entry.second.from == host; });
    uplinks_.erase(host);
  }

  // The leader of the newest term among the nodes that are up, or null.
  TestReplica* Leader() {
    TestReplica* leader = nullptr;
    for (TestReplica* node : hosts_) {
      if (node->is_up() && node->inspect().is_leader() &&
          (leader == nullptr ||
           node->inspect().state().hard.term > leader->inspect().state().hard.term)) {
        leader = node;
      }
    }
    return leader;
  }

  // A step is 10 ms: disks work, messages arrive, every fifth step ticks.
  void Step() {
    ++now_;
    for (TestReplica* node : hosts_) {
      node->PassTime(kStep);
      if (node->can_run()) {
        RunTasks(*node);
        Turn(*node);
      }
      if (!node->is_running()) {
        node->Stop();  // It may have crashed inside a write.
      }
    }
    Transmit();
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

  // Runs the replica until it sleeps.
  void Turn(TestReplica& node) {
    constexpr int kTurnsMax = 100;
    for (int turns = 0; node.is_up() && node.can_run(); ++turns) {
      const Result<bool> turned = node.Poll();
      if (!node.is_up()) {
        return;
      }
      if (!turned && on_error) {
        return on_error(node, turned.error());
      }
      if (!turned.value()) {
        return;
      }
      Report(node, SafetyOf(node).CheckTurn(node));
      if (turns == kTurnsMax) {
        return Report(node, "never sleeps");
      }
    }
  }

 private:
  class Sender final : public PeerSender {
   public:
    Sender(TestCluster& cluster, NodeId from) : cluster_(cluster), from_(from) {}
    void Send(const RaftMessage& message) override {
      if (node().is_running()) {
        cluster_.SafetyOf(node()).NoteSent(node(), message);
        cluster_.Enqueue(
            {from_, node().id(), {PeerMessageKind::kRaft, message.to, std::string(message.bytes)}},
            ClassOf(message.kind));
      }
    }
    void Send(const PeerMessage& message) override {
      if (node().is_running()) {
        cluster_.Enqueue({from_, node().id(), message}, ClassOf(message));
      }
    }
    void SetMembers(const std::map<NodeId, Member>& members) override { peers = members; }

    std::map<NodeId, Member> peers;

   private:
    TestReplica& node() { return cluster_.node(from_.value); }

    TestCluster& cluster_;
    NodeId from_;
  };
  struct Letter {
    NodeId from;    // A host.
    NodeId sender;  // Its member.
    PeerMessage message;
  };
  struct DataConnection {
    std::deque<Letter> queue;
    std::uint64_t sent = 0;              // Bytes of the first letter.
    std::uint64_t unreported_bytes = 0;  // See kLinkProgressBytes.
    std::uint64_t blocked_until = 0;     // A step, or 0. See small_mtu.
  };
  using Uplink = std::map<NodeId, DataConnection>;  // By the receiving member.

  void Add(NodeId id, const Membership& membership) {
    TestReplica& added = AddHost(id);
    added.Create(membership);
    added.Start();
    added.PassTime(kStep * (id.value % 5));  // Nodes tick in different steps.
  }
  ClusterSafety& SafetyOf(const TestReplica& node) {
    return safety_[{node.identity().cluster, copies.contains(node.host())}];
  }
  void Report(const TestReplica& node, const std::string& violation) const {
    if (!violation.empty()) {
      setup_.violation(NodeLabel(node.id()) + " " + violation);
    }
  }
  // The lanes stay held until the next step, also while a test waits for something else.
  void RunTasks(TestReplica& node) {
    if (admits_guests && node.is_up()) {
      node.replica().AdmitGuests();
    }
    SteppedScheduler& scheduler = node.scheduler();
    scheduler.HoldLane(kApplyLane, node.apply_idle > 0 && random_.Below(100) < node.apply_idle);
    node.slow_log().PassTime(scheduler, kStep, std::chrono::milliseconds(node.sync_ms));
    for (int task = 0; task < tasks_per_step && node.can_run() && !node.disk_is_stuck &&
                       random_.Below(100) >= std::max(fault_rates.disk_idle, node.disk_idle);
         ++task) {
      if (!node.slow_log().RunOne(scheduler, node.files())) {
        break;
      }
      CheckGuestTurns(node);
    }
  }
  void CheckGuestTurns(TestReplica& node) {
    if (admits_guests && node.is_up()) {
      Report(node, SafetyOf(node).CheckTurn(node));
    }
  }
  static bool IsChunk(const PeerMessage& message) {
    return message.kind == PeerMessageKind::kChunk &&
           !DecodeChunk(message.bytes).value().request.is_echo();
  }
  bool IsIsolated(NodeId id) const { return std::ranges::find(isolated, id) != isolated.end(); }

  bool HasSmallMtu(NodeId host, NodeId member) const {
    const TestReplica* to = Find(member);
    return to != nullptr && small_mtu.contains({host, to->host()});
  }

  void Enqueue(Letter letter, SendClass send_class) {
    constexpr std::uint64_t kReadTimeoutSteps = 400;  // The transport's, which may take twice that.
    if (send_class == SendClass::kControl) {
      return Post(letter);
    }
    const std::uint64_t bytes = letter.message.bytes.size();
    data_bytes_ += bytes;
    DataConnection& connection = uplinks_[letter.from][letter.message.to];
    if (connection.blocked_until != 0) {
      return;
    }
    if (bytes > kSmallMtuBytes && HasSmallMtu(letter.from, letter.message.to)) {
      connection.blocked_until = now_ + kReadTimeoutSteps + random_.Below(kReadTimeoutSteps);
    } else if (link_bytes_per_step != kWideLink) {
      connection.queue.push_back(std::move(letter));
    } else {
      ReportProgress(connection, letter, bytes);
      Post(letter);
    }
  }

  void ReportProgress(DataConnection& connection, const Letter& letter, std::uint64_t bytes) const {
    connection.unreported_bytes += bytes;
    if (connection.unreported_bytes >= kLinkProgressBytes) {
      connection.unreported_bytes = 0;
      if (TestReplica* to = ReceiverOf(letter)) {
        to->replica().LinkProgressed(letter.sender);
      }
    }
  }

  // Null if the letter cannot arrive now.
  TestReplica* ReceiverOf(const Letter& letter) const {
    TestReplica* to = route(*nodes_.at(letter.from), letter.message.to);
    const bool is_reachable = to != nullptr && to->is_up() && IsConnected(letter.from, to->host());
    return is_reachable ? to : nullptr;
  }

  void Transmit() {
    for (auto& [from, uplink] : uplinks_) {
      const auto busy = static_cast<std::uint64_t>(std::ranges::count_if(
          uplink, [](const auto& each) { return !each.second.queue.empty(); }));
      for (auto& [to, connection] : uplink) {
        TransmitOn(connection, link_bytes_per_step / std::max<std::uint64_t>(busy, 1));
        if (connection.blocked_until != 0 &&
            (now_ >= connection.blocked_until || !HasSmallMtu(from, to))) {
          connection = {};
          if (node(from.value).is_up()) {
            node(from.value).replica().MessagesLost(to);
          }
        }
      }
    }
  }

  void TransmitOn(DataConnection& connection, std::uint64_t room) {
    for (; !connection.queue.empty(); connection.queue.pop_front()) {
      const Letter& letter = connection.queue.front();
      const std::uint64_t rest = letter.message.bytes.size() - connection.sent;
      ReportProgress(connection, letter, std::min(rest, room));
      if (rest > room) {
        connection.sent += room;
        return;
      }
      room -= rest;
      connection.sent = 0;
      Post(letter);
    }
  }

  void Post(const Letter& letter) {
    if (random_.Below(100) < fault_rates.loss) {
      return;
    }
    const std::uint64_t earliest = now_ + 1 + fault_rates.latency;
    wire_.emplace(earliest + random_.Below(fault_rates.delay_max), letter);
    if (random_.Below(100) < fault_rates.duplication) {
      wire_.emplace(earliest + random_.Below(4 * fault_rates.delay_max), letter);
    }
  }

  void Deliver() {
    while (!wire_.empty() && wire_.begin()->first <= now_) {
      Letter letter = std::move(wire_.extract(wire_.begin()).mapped());
      TestReplica* to = ReceiverOf(letter);
      if (to == nullptr) {
        NoteUnreachable(letter);
        continue;
      }
      if (letter.message.kind == PeerMessageKind::kRelay && on_relay && to->can_run()) {
        on_relay(*to, letter.sender, letter.message.bytes);
        continue;
      }
      chunks_ += IsChunk(letter.message) ? 1 : 0;
      std::optional<DeferralScope> scope;
      if (admits_guests && to->can_run() && random_.OneIn(2)) {
        scope.emplace();
      }
      to->replica().Receive(letter.sender, letter.message.kind, std::move(letter.message.bytes));
      if (scope) {
        scope.reset();
        CheckGuestTurns(*to);
      }
      if (random_.OneIn(2)) {  // Otherwise it shares a turn with the next ones.
        Turn(*to);
      }
    }
    for (TestReplica* node : hosts_) {
      Turn(*node);
    }
  }

  // Reports only some undeliverable messages, like a real transport.
  void NoteUnreachable(const Letter& letter) {
    const auto from = nodes_.find(letter.from);
    if (from != nodes_.end() && from->second->is_up() && random_.OneIn(8)) {
      from->second->replica().PeerUnreachable(letter.message.to);
    }
  }

  ClusterSetup setup_;
  Random random_;
  std::map<NodeId, std::unique_ptr<Sender>> senders_;
  std::map<NodeId, Uplink> uplinks_;
  std::multimap<std::uint64_t, Letter> wire_;
  std::map<std::pair<std::uint64_t, bool>, ClusterSafety> safety_;
  std::uint64_t now_ = 0;
  std::uint64_t chunks_ = 0;
  std::uint64_t data_bytes_ = 0;
  std::map<NodeId, std::unique_ptr<TestReplica>> nodes_;
  std::vector<TestReplica*> hosts_;
};

}  // namespace firn
