// SPDX-License-Identifier: Apache-2.0
#include "simulation/simulation.h"

#include <algorithm>
#include <memory>
#include <set>

#include "base/hash.h"
#include "raft/raft.h"
#include "simulation/client.h"
#include "simulation/damage_injector.h"
#include "simulation/etcd_clients.h"
#include "simulation/users.h"

namespace firn::simulation {
namespace {

constexpr std::uint64_t kFirstNodes = 3;
constexpr std::size_t kVotersMax = 5;
constexpr int kClients = 8;
constexpr int kCalmSteps = 600;                // No faults, clients still active.
constexpr int kAwaySteps = 150;                // The first calm steps, with one node isolated.
constexpr int kRestStepsMax = 3'000;           // Time limit for convergence.
constexpr std::uint64_t kCalmInstallsMax = 3;  // Per node.
constexpr int kSlowSyncSteps = 500;            // Slow syncs on all members, and no other fault.
constexpr int kHandOverSteps = 600;  // Time limit for replacing a leader that cannot apply.
constexpr int kBadLinkSteps = 300;   // Resets and narrow links, and no other fault.
constexpr int kJointSteps = 1'000;   // Time limit for entering a joint membership without faults.
constexpr std::uint64_t kNarrowLinkBytes = 4 << 10;  // Per step.

class World {
 public:
  explicit World(const SimulationSetup& setup)
      : setup_(setup),
        random_(setup.seed * 2 + 1),
        cluster_({.nodes = kFirstNodes,
                  .seed = setup.seed,
                  .log_bytes_kept = 1 << 10,
                  .violation = [this](const std::string& text) { Violation(text); },
                  .scrubs_often = setup.damages_files}) {
    cluster_.on_error = [this](TestReplica& node, const Error& error) { OnError(node, error); };
    seen_.on_acknowledged = [this](const Outcome& outcome) {
      CheckMajority({outcome.revision >> kOrdinalBits}, "acknowledged");
    };
    for (int i = 0; i < kClients; ++i) {
      clients_.push_back(std::make_unique<SimulatedClient>(cluster_, seen_, random_.Next(),
                                                           "user" + std::to_string(i)));
    }
    if (setup.seed % 4 == 0) {
      users_ = std::make_unique<Users>(cluster_, setup.seed,
                                       [this](const std::string& text) { Violation(text); });
    }
    etcd_clients_ = std::make_unique<EtcdClients>(
        cluster_,
        EtcdClientsSetup{
            .seed = setup.seed,
            .violation = [this](const std::string& text) { Violation(text); },
            .on_delivered =
                [this](LogIndex applied) { CheckMajority(applied, "delivered to a watcher"); }});
  }
  ~World() { etcd_clients_->End(); }
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  SimulationReport Run() {
    if (begins_joint_) {
      EnterJointMembership();
    }
    for (int step = 0; step < setup_.steps && !IsOver(); ++step) {
      if (step % 100 == 0) {
        ChangeFaults();
      }
      MaybeCrash();
      MaybeReset();
      MaybeSpoilDisk();
      MaybeDamageFiles();
      MaybeHoldInstallation();
      MaybeChangeMembership();
      Restart(false);
      StepAll(false);
    }
    Calm();
    if (has_bad_links_ && !IsOver()) {
      EndureBadLinks();
    }
    if (has_slow_members_ && !IsOver()) {
      EndureSlowSyncs();
    }
    if (has_slow_members_ && !IsOver()) {
      EndureHangingApplies();
    }
    if (!IsOver()) {
      CheckHistories();
    }
    return TakeReport();
  }

 private:
  bool IsOver() const { return !report_.violations.empty() || !seen_.violations.empty(); }
  void Violation(const std::string& text) {
    seen_.violations.push_back(text + damage_.description());
  }

  void StepAll(bool is_ending) {
    NoteMembership();
    MaybeFlush();
    for (const auto& client : clients_) {
      client->Step(is_ending);
    }
    etcd_clients_->Step(is_ending);
    if (users_) {
      users_->Step(is_ending);
    }
    cluster_.Step();
    Retire();
  }

  // Otherwise flushes would be too rare for any log to be trimmed.
  void MaybeFlush() {
    TestReplica& node = cluster_.node(1 + random_.Below(cluster_.size()));
    if (random_.OneIn(15) && node.is_up()) {
      static_cast<void>(node.machine().engine().Flush());
    }
  }

  void NoteMembership() {
    if (TestReplica* leader = cluster_.Leader()) {
      const Membership& now = leader->machine().state().membership;
      if (now != membership_) {
        report_.joint_phases += now.is_joint() ? 1 : 0;
        membership_ = now;
        changed_at_ = cluster_.now();
      }
    }
  }

  void ChangeFaults() {
    cluster_.fault_rates = {.loss = static_cast<unsigned>(random_.Below(25)),
                            .duplication = static_cast<unsigned>(random_.Below(50)),
                            .delay_max = 1 + random_.Below(random_.OneIn(6) ? 300 : 5),
                            .disk_idle = static_cast<unsigned>(random_.Below(90))};
    cluster_.link_bytes_per_step =
        has_bad_links_ && random_.OneIn(3) ? kNarrowLinkBytes : kWideLink;
    cluster_.isolated.clear();
    cluster_.cut.clear();
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      cluster_.node(id).disk_idle = random_.OneIn(4) ? 97 : 0;
      cluster_.node(id).disk_is_stuck = random_.OneIn(12);
      cluster_.node(id).is_paused = random_.OneIn(12);
      cluster_.node(id).sync_ms = random_.OneIn(6) ? 400 : 0;
      cluster_.node(id).apply_idle = random_.OneIn(12) ? 100 : random_.OneIn(6) ? 90 : 0;
    }
    if (random_.Below(8) < calmness_) {
      return;
    }
    const NodeId one{1 + random_.Below(cluster_.size())};
    const NodeId other{1 + random_.Below(cluster_.size())};
    switch (random_.Below(4)) {
      case 0: cluster_.isolated.push_back(one); break;
      case 1: cluster_.cut.insert({one, other}); break;
      case 2:  // A partition.
        for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
          if (random_.OneIn(2)) {
            cluster_.cut.insert({one, {id}});
            cluster_.cut.insert({{id}, one});
          }
        }
        break;
      default: break;
    }
  }

  void MaybeReset() {
    if (has_bad_links_ && random_.OneIn(50)) {
      cluster_.ResetConnections();
    }
  }

  // Bad links alone must cost no election, and must not stop the writes.
  void EndureBadLinks() {
    TestReplica& leader = *cluster_.Leader();
    const Term term = leader.driver().state().hard.term;
    const LogIndex applied = leader.driver().applied();
    cluster_.link_bytes_per_step = kNarrowLinkBytes;
    for (int step = 0; step < kBadLinkSteps && !IsOver(); ++step) {
      MaybeReset();
      StepAll(false);
    }
    cluster_.link_bytes_per_step = kWideLink;
    if (!leader.is_up() || !leader.driver().is_leader() ||
        leader.driver().state().hard.term != term) {
      Violation("bad links cost an election:" + DescribeNodes());
    } else if (leader.driver().applied().value < applied.value + kBadLinkSteps / 30) {
      Violation("bad links stop the writes:" + DescribeNodes());
    }
    ComeToRest();
  }

  // Syncs that are slow on all members must cost no election, and must not stop the writes.
  void EndureSlowSyncs() {
    TestReplica& leader = *cluster_.Leader();
    const Term term = leader.driver().state().hard.term;
    const LogIndex applied = leader.driver().applied();
    const auto sync_ms = static_cast<unsigned>(300 + random_.Below(900));
    for (TestReplica* member : Members(leader)) {
      member->sync_ms = sync_ms;
    }
    for (int step = 0; step < kSlowSyncSteps && !IsOver(); ++step) {
      StepAll(false);
    }
    for (TestReplica* member : Members(leader)) {
      member->sync_ms = 0;
    }
    if (!leader.driver().is_leader() || leader.driver().state().hard.term != term) {
      Violation("slow syncs cost an election:" + DescribeNodes());
    } else if (leader.driver().applied() == applied) {
      Violation("slow syncs stop the writes:" + DescribeNodes());
    }
    ComeToRest();
  }

  // The members that can apply must take over from a leader that cannot.
  void EndureHangingApplies() {
    TestReplica& hanging = *cluster_.Leader();
    hanging.apply_idle = 100;
    for (int step = 0; step < kHandOverSteps && !IsOver(); ++step) {
      StepAll(false);
    }
    hanging.apply_idle = 0;
    if (cluster_.Leader() == nullptr || cluster_.Leader() == &hanging) {
      Violation("no member takes over from a leader that cannot apply:" + DescribeNodes());
    }
    ComeToRest();
  }

  void MaybeCrash() {
    if (!random_.OneIn(120 * calmness_)) {
      return;
    }
    if (random_.OneIn(8)) {  // The power fails everywhere.
      for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
        if (cluster_.node(id).is_up()) {
          Crash(cluster_.node(id), false);
        }
      }
    }
    TestReplica& node = cluster_.node(1 + random_.Below(cluster_.size()));
    if (node.is_up()) {
      Crash(node, random_.OneIn(3));
    }
  }

  void Crash(TestReplica& node, bool is_killed) {
    ++report_.crashes;
    if (is_killed) {
      node.Kill();
    } else {
      node.LosePower(random_);
    }
  }

  void MaybeSpoilDisk() {
    TestReplica& node = cluster_.node(1 + random_.Below(cluster_.size()));
    if (!node.is_up()) {
      return;
    }
    if (!random_.OneIn(200)) {
      return;
    }
    switch (random_.Below(3)) {
      case 0: node.files().Plant({.kind = OperationKind::kSync}); break;
      case 1:
        node.files().Plant(
            {.kind = OperationKind::kAllocate, .for_ever = true, .code = ErrorCode::kNoSpace});
        break;
      default: node.files().ClearFaults(); break;
    }
  }

  // Two nodes are a minority only of five voters, and only while no removal may be under way.
  void MaybeDamageFiles() {
    const std::uint64_t id = 1 + random_.Below(cluster_.size());
    if (!setup_.damages_files || !random_.OneIn(40 * calmness_) || gone_.contains(id)) {
      return;
    }
    TestReplica& node = cluster_.node(id);
    if (node.is_up() && random_.OneIn(2)) {
      Crash(node, random_.OneIn(2));
    }
    const bool has_five = membership_.voters.size() == kVotersMax && !may_be_removing_;
    damage_.Strike(node, has_five ? 2 : 1);
  }

  // Stalls a disk during a snapshot installation, until the next ChangeFaults.
  void MaybeHoldInstallation() {
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      TestReplica& node = cluster_.node(id);
      if (node.is_up() && node.driver().is_installing() && random_.OneIn(4)) {
        node.disk_is_stuck = true;
      }
    }
  }

  // An injected disk failure crashes the node. It is restarted later.
  void OnError(TestReplica& node, const Error& error) {
    if (error.code == ErrorCode::kCorruption) {
      Violation("node " + std::to_string(node.id().value) + " stopped: " + error.Describe());
    }
    Crash(node, false);
  }

  void Restart(bool all) {
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      TestReplica& node = cluster_.node(id);
      if (!node.is_up() && !gone_.contains(id) && (all || random_.OneIn(60))) {
        if (const Result<void> started = node.TryStart(); !started) {
          Violation("node " + std::to_string(id) +
                    " does not start: " + started.error().Describe());
          return;
        }
      }
    }
  }

  // A replacement needs a raised cluster level and a learner that has caught up, which faults
  // rarely allow. So it begins without them, and they strike while both majorities decide.
  void EnterJointMembership() {
    for (int step = 0; step < kJointSteps && !IsOver(); ++step) {
      NoteMembership();
      if (membership_.is_joint()) {
        return;
      }
      if (TestReplica* leader = cluster_.Leader(); leader != nullptr && !is_changing_) {
        AdvanceReplacement(*leader);
      }
      StepAll(false);
    }
    Violation("no voter is replaced:" + DescribeNodes());
  }

  void AdvanceReplacement(TestReplica& leader) {
    if (leader.machine().cluster_level() < kLevelOfJointChanges) {
      is_changing_ = true;
      leader.Submit({.operations = raise_level_}, false,
                    [this](const CommandReply&) { is_changing_ = false; });
    } else if (membership_.learners.empty()) {
      AddLearner(leader);
    } else {
      Ask(leader, MembershipRequest::Kind::kPromote, membership_.learners.front(),
          {leader.id().value % kFirstNodes + 1});
    }
  }

  void AddLearner(TestReplica& leader) {
    const NodeId next{cluster_.size() + 1};
    Ask(leader, MembershipRequest::Kind::kAdd, next);
    cluster_.AddNode(next.value);
  }

  // One change at a time, sent to the current leader. Most promotions are refused, and retried.
  void MaybeChangeMembership() {
    TestReplica* leader = cluster_.Leader();
    if (leader == nullptr || is_changing_ ||
        !random_.OneIn(membership_.learners.empty() ? 80 : 20)) {
      return;
    }
    const Membership membership = leader->machine().state().membership;
    if (membership.voters.size() == kVotersMax && damage_.CountVictims() > 1) {
      return;
    }
    if (!membership.learners.empty() && random_.OneIn(24)) {
      Ask(*leader, MembershipRequest::Kind::kRemove, membership.learners.front());
    } else if (!membership.learners.empty()) {
      const bool is_joint =
          leader->machine().cluster_level() >= kLevelOfJointChanges && !random_.OneIn(4);
      Ask(*leader, MembershipRequest::Kind::kPromote, membership.learners.front(),
          is_joint ? membership.voters[random_.Below(membership.voters.size())] : NodeId{});
    } else if (membership.voters.size() < kVotersMax && random_.OneIn(2)) {
      AddLearner(*leader);
    } else if (membership.voters.size() > kFirstNodes && random_.OneIn(2)) {
      Ask(*leader, MembershipRequest::Kind::kRemove,
          membership.voters[random_.Below(membership.voters.size())]);
    } else {
      leader->driver().TransferLeadership(
          membership.voters[random_.Below(membership.voters.size())]);
    }
  }

  void Ask(TestReplica& leader, MembershipRequest::Kind kind, NodeId node, NodeId replaces = {}) {
    is_changing_ = true;
    may_be_removing_ =
        may_be_removing_ || kind == MembershipRequest::Kind::kRemove || replaces != NodeId{};
    leader.driver().ChangeMembership(
        {.kind = kind, .node = node, .member = TestReplica::MemberOf(node), .replaces = replaces},
        [this, kind, node, replaces](const MembershipReply& reply) {
          is_changing_ = false;
          if (reply.status != CommandStatus::kDone) {
            return;
          }
          ++report_.membership_changes;
          may_be_removing_ = false;
          if (kind == MembershipRequest::Kind::kRemove) {
            to_retire_.push_back(node.value);
          } else if (replaces != NodeId{}) {
            to_retire_.push_back(replaces.value);
          }
        });
  }

  // Stops removed nodes, which cannot be done inside a reply callback.
  void Retire() {
    for (const std::uint64_t id : std::exchange(to_retire_, {})) {
      gone_.insert(id);
      damage_.Forget({id});
      if (cluster_.node(id).is_up()) {
        cluster_.node(id).Stop();
      }
    }
  }

  // Skipped around membership changes, when the quorum may be that of the old membership.
  void CheckMajority(LogIndex index, const std::string& what) {
    NoteMembership();
    TestReplica* leader = cluster_.Leader();
    if (leader == nullptr || cluster_.now() - changed_at_ < 300 || is_changing_) {
      return;
    }
    const auto& voters = leader->machine().state().membership.voters;
    const auto durable = std::ranges::count_if(voters, [&](NodeId voter) {
      TestReplica& node = cluster_.node(voter.value);
      return node.may_be_damaged || node.durable_last() >= index;
    });
    if (static_cast<std::size_t>(durable) < voters.size() / 2 + 1) {
      Violation("entry " + std::to_string(index.value) + " was " + what + " with only " +
                std::to_string(durable) + " of " + std::to_string(voters.size()) +
                " voters having it on disk:" + DescribeNodes());
    }
  }

  // Clears all faults and restarts all nodes. Clients continue while one node with a slow disk is
  // isolated and catches up. Then the cluster must converge.
  void Calm() {
    cluster_.fault_rates = {};
    cluster_.link_bytes_per_step = kWideLink;
    cluster_.isolated.clear();
    cluster_.cut.clear();
    std::vector<std::uint64_t> installs;
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      cluster_.node(id).disk_idle = 0;
      cluster_.node(id).disk_is_stuck = false;
      cluster_.node(id).is_paused = false;
      cluster_.node(id).sync_ms = 0;
      cluster_.node(id).apply_idle = 0;
      if (cluster_.node(id).is_up()) {
        cluster_.node(id).files().ClearFaults();
      }
      installs.push_back(cluster_.node(id).installs());
    }
    TestReplica& slow = cluster_.node(1 + random_.Below(cluster_.size()));
    for (int step = 0; step < kCalmSteps && !IsOver(); ++step) {
      cluster_.isolated.clear();
      if (step < kAwaySteps) {
        cluster_.isolated.push_back(slow.id());
      }
      slow.disk_idle = 90;
      Restart(true);
      StepAll(false);
    }
    cluster_.isolated.clear();
    slow.disk_idle = 0;
    if (!ComeToRest()) {
      return;
    }
    for (std::size_t i = 0; i < installs.size(); ++i) {
      if (cluster_.node(i + 1).installs() - installs[i] > kCalmInstallsMax) {
        Violation("node " + std::to_string(i + 1) + " got the whole state again and again");
      }
    }
  }

  // Returns false after a violation.
  bool ComeToRest() {
    for (int rest = 0; rest < kRestStepsMax && !IsOver() && !IsAtRest(); ++rest) {
      Restart(true);
      StepAll(true);
    }
    if (!IsOver() && !IsAtRest()) {
      Violation("the cluster does not come to rest: " + Unrest() + DescribeNodes());
    }
    return !IsOver();
  }

  bool IsAtRest() {
    const bool is_idle = std::ranges::all_of(clients_, [](const auto& c) { return c->is_idle(); });
    TestReplica* leader = cluster_.Leader();
    if (!is_idle || leader == nullptr || membership_.is_joint() || (users_ && !users_->is_idle())) {
      return false;
    }
    const bool are_equal = std::ranges::all_of(Members(*leader), [&](TestReplica* node) {
      return node->is_up() && node->driver().applied() == leader->driver().applied() &&
             node->driver().state().leader == leader->id();
    });
    if (!are_equal || !Unrest().empty()) {
      return false;
    }
    const auto is_healed = [](TestReplica* node) { return !node->may_be_damaged; };
    if (cluster_.now() % 50 == 0) {
      damage_.CountVictims();
    }
    return std::ranges::all_of(Members(*leader), is_healed);
  }
  // What the etcd clients are still waiting for.
  std::string Unrest() {
    TestReplica* leader = cluster_.Leader();
    return leader == nullptr ? "nobody leads" : etcd_clients_->Unrest(*leader);
  }

  std::vector<TestReplica*> Members(TestReplica& leader) {
    const Membership& membership = leader.machine().state().membership;
    std::vector<TestReplica*> members;
    for (const auto* ids : {&membership.voters, &membership.learners}) {
      for (const NodeId id : *ids) {
        members.push_back(&cluster_.node(id.value));
      }
    }
    return members;
  }

  std::string DescribeNodes() {
    std::string text;
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      TestReplica& node = cluster_.node(id);
      text += "\n  node " + std::to_string(id) + ": ";
      if (!node.is_up()) {
        text += gone_.contains(id) ? "removed" : "down";
        continue;
      }
      const RaftState& state = node.driver().state();
      text += std::string(Name(state.role)) + ", term " + std::to_string(state.hard.term.value) +
              ", leader " + std::to_string(state.leader.value) + ", applied " +
              std::to_string(node.driver().applied().value) + ", log to " +
              std::to_string(node.durable_last().value) + ", " +
              std::to_string(node.machine().state().membership.voters.size()) +
              " voters, log from " + std::to_string(node.driver().raft().log().FirstIndex().value);
      text += node.driver().doubt() != nullptr ? ", in doubt: " + *node.driver().doubt() : "";
      text += node.driver().store_damage() ? ", " + node.driver().store_damage()->context : "";
      for (const PeerProgress& peer : node.driver().progress()) {
        text += "\n    peer " + std::to_string(peer.id.value) + ": match " +
                std::to_string(peer.match.value) + ", next " + std::to_string(peer.next.value) +
                ", snapshot " + std::to_string(peer.pending_snapshot.value);
      }
    }
    return text;
  }

  void CheckHistories() {
    TestReplica& leader = *cluster_.Leader();
    for (TestReplica* node : Members(leader)) {
      if (node->machine().state().checksum != leader.machine().state().checksum) {
        Violation("nodes at rest have different histories");
      }
      clients_.front()->CheckAll(*node);
    }
    etcd_clients_->CheckHistory();
    for (const auto& [key, history] : seen_.histories) {
      const Verdict verdict = CheckLinearizable(history);
      if (verdict != Verdict::kLinearizable) {
        Violation("key" + std::to_string(key) +
                  (verdict == Verdict::kTooHard ? ": too hard to check" : ": not linearizable") +
                  "\n" + Describe(history));
      }
    }
  }

  SimulationReport TakeReport() {
    report_.violations = seen_.violations;
    report_.acknowledged = seen_.acknowledged;
    report_.reads = seen_.reads;
    report_.scans = seen_.scans;
    report_.damaged_files = damage_.counts();
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      report_.installs += cluster_.node(id).installs();
      report_.trace = Mix64(report_.trace, cluster_.node(id).durable_last().value);
    }
    report_.trace = Mix64(report_.trace, seen_.acknowledged * 1'000'003 + seen_.reads);
    return report_;
  }

  const SimulationSetup setup_;
  Random random_;
  const std::uint64_t calmness_ = 1 + random_.Below(6);  // Higher means fewer faults.
  const bool has_bad_links_ = setup_.seed % 3 == 0;
  const bool has_slow_members_ = setup_.seed % 3 == 1;
  const bool begins_joint_ = setup_.seed % 3 == 2;
  const std::string raise_level_ = EncodeClusterLevel(kClusterLevel);
  SimulationReport report_;
  Observations seen_;
  std::vector<std::unique_ptr<SimulatedClient>> clients_;
  std::set<std::uint64_t> gone_;
  std::vector<std::uint64_t> to_retire_;
  bool is_changing_ = false;
  bool may_be_removing_ = false;  // A removal was requested, and no change has finished since.
  Membership membership_;         // The leader's last known membership, as of changed_at_.
  std::uint64_t changed_at_ = 0;
  std::unique_ptr<EtcdClients> etcd_clients_;
  std::unique_ptr<Users> users_;  // Set for every fourth seed.
  DamageInjector damage_{cluster_, setup_.seed * 2};
  TestCluster cluster_;  // Last: nodes reply to clients as they are destroyed.
};

}  // namespace

SimulationReport Simulate(const SimulationSetup& setup) { return World(setup).Run(); }

}  // namespace firn::simulation
