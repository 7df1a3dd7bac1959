// SPDX-License-Identifier: Apache-2.0
//
// A single-threaded test cluster: the nodes of replica_testing.h on a simulated network. A seed
// determines all latencies and losses.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "engine/engine_testing.h"
#include "raft/safety_monitor.h"
#include "replica/replica_testing.h"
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
};

inline constexpr std::uint64_t kWideLink = UINT64_MAX;

struct ClusterSetup {
  std::uint64_t nodes = 1;
  std::uint64_t seed = 0;
  std::uint64_t log_bytes_kept = 100 << 10;
  // Called on a safety violation, such as two leaders in a term or divergence. If null, aborts.
  std::function<void(const std::string&)> violation;
  bool scrubs_often = false;  // Every two seconds.
};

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
  // A node that is not a member yet.
  TestReplica& AddNode(std::uint64_t id) {
    Add({id}, {});
    return node(id);
  }

  FaultRates fault_rates;
  std::vector<NodeId> isolated;
  std::set<std::pair<NodeId, NodeId>> cut;  // Blocked (from, to) links.
  // What a node can send in a step, to all peers together. Data queues for it in order, and control
  // messages overtake the queue.
  std::uint64_t link_bytes_per_step = kWideLink;

  TestReplica& node(std::uint64_t id) { return *nodes_.at({id}); }
  std::size_t size() const { return nodes_.size(); }
  std::uint64_t now() const { return now_; }  // In steps.
  Random& random() { return random_; }

  std::uint64_t chunks() const { return chunks_; }          // Checkpoint chunks delivered.
  std::uint64_t data_bytes() const { return data_bytes_; }  // Sent, without control messages.

  // Resets all connections. What is on its way is lost, and the redials succeed at once.
  void ResetConnections() {
    wire_.clear();
    uplinks_.clear();
    for (auto& [id, node] : nodes_) {
      for (auto peer = nodes_.begin(); peer != nodes_.end() && node->is_up(); ++peer) {
        if (peer->first != id) {
          node->driver().MessagesLost(peer->first);
        }
      }
    }
  }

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
      RunTasks(*node);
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
      cluster_.Enqueue({from_, {PeerMessageKind::kRaft, message.to, std::string(message.bytes)}},
                       ClassOf(message.kind));
    }
    void Send(const PeerMessage& message) override {
      cluster_.Enqueue({from_, message}, ClassOf(message.kind));
    }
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
  struct Uplink {
    std::deque<Letter> queue;
    std::uint64_t sent = 0;  // Bytes of the first letter.
  };

  void Add(NodeId id, const Membership& membership) {
    senders_[id] = std::make_unique<Sender>(*this, id);
    nodes_[id] =
        std::make_unique<TestReplica>(TestReplica::Setup{.id = id,
                                                         .membership = membership,
                                                         .seed = random_.Next(),
                                                         .log_bytes_kept = setup_.log_bytes_kept,
                                                         .violation = setup_.violation,
                                                         .scrubs_often = setup_.scrubs_often},
                                      *senders_[id]);
  }
  // The lanes stay held until the next step, also while a test waits for something else.
  void RunTasks(TestReplica& node) {
    SteppedScheduler& scheduler = node.scheduler();
    scheduler.HoldLane(kApplyLane, node.apply_idle > 0 && random_.Below(100) < node.apply_idle);
    const auto write_age = node.driver().write_overdue_ticks() * kTickMs;
    scheduler.HoldLane(kRaftLogLane, write_age < node.sync_ms);
    for (int task = 0; task < 4 && !node.disk_is_stuck &&
                       random_.Below(100) >= std::max(fault_rates.disk_idle, node.disk_idle);
         ++task) {
      scheduler.RunOne();
    }
  }
  bool IsIsolated(NodeId id) const { return std::ranges::find(isolated, id) != isolated.end(); }

  void Enqueue(Letter letter, SendClass send_class) {
    const bool is_data = send_class != SendClass::kControl;
    data_bytes_ += is_data ? letter.message.bytes.size() : 0;
    if (is_data && link_bytes_per_step != kWideLink) {
      uplinks_[letter.from].queue.push_back(std::move(letter));
    } else {
      Post(letter.from, letter.message);
    }
  }

  void Transmit() {
    for (auto& [from, link] : uplinks_) {
      for (std::uint64_t room = link_bytes_per_step; !link.queue.empty(); link.queue.pop_front()) {
        const std::uint64_t rest = link.queue.front().message.bytes.size() - link.sent;
        if (rest > room) {
          link.sent += room;
          break;
        }
        room -= rest;
        link.sent = 0;
        Post(from, link.queue.front().message);
      }
    }
  }

  void Post(NodeId from, const PeerMessage& message) {
    if (random_.Below(100) < fault_rates.loss) {
      return;
    }
    wire_.emplace(now_ + 1 + random_.Below(fault_rates.delay_max), Letter{from, message});
    if (random_.Below(100) < fault_rates.duplication) {
      wire_.emplace(now_ + 1 + random_.Below(4 * fault_rates.delay_max), Letter{from, message});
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
  std::map<NodeId, Uplink> uplinks_;
  std::multimap<std::uint64_t, Letter> wire_;
  SafetyMonitor monitor_;
  std::map<LogIndex, std::uint64_t> checksums_;
  std::uint64_t now_ = 0;
  std::uint64_t chunks_ = 0;
  std::uint64_t data_bytes_ = 0;
  std::map<NodeId, std::unique_ptr<TestReplica>> nodes_;  // Last: their destructors send messages.
};

}  // namespace firn
