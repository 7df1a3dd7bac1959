// SPDX-License-Identifier: Apache-2.0
#include "simulation/liveness.h"

#include <algorithm>
#include <string>

#include "wal/operations.h"

namespace firn::simulation {
namespace {

// A leader outside the majority may hang for ten election timeouts before it steps down, and a
// member may then need a snapshot.
constexpr int kCommitStepsMax = 1'500;

class LivenessTrial {
 public:
  explicit LivenessTrial(World& world) : world_(world) {}

  void Run() {
    if (!ChooseMajority()) {
      return;
    }
    HealMajority();
    if (AwaitCommit("")) {
      const bool is_kill = world_.random.OneIn(2);
      const char* occasion =
          is_kill ? " after a kill inside a write" : " after a power loss inside a write";
      AwaitCommit(CrashInWrites(is_kill ? CrashKind::kKill : CrashKind::kPowerLoss)
                      ? occasion
                      : " a second time");
    }
  }

 private:
  bool ChooseMajority() {
    for (TestReplica* node : world_.Members()) {
      if (!node->may_be_damaged && !world_.machines.IsRetired(*node)) {
        majority_.push_back(node);
      }
    }
    if (!world_.quorums.IsQuorum(majority_)) {
      return false;
    }
    for (std::size_t tries = majority_.size(); tries > 0; --tries) {
      std::vector<TestReplica*> fewer = majority_;
      std::erase(fewer, majority_[world_.random.Below(majority_.size())]);
      if (world_.quorums.IsQuorum(fewer)) {
        majority_ = fewer;
      }
    }
    return true;
  }

  void HealMajority() {
    TestCluster& cluster = world_.cluster;
    const auto is_inside = [this](NodeId host) {
      return std::ranges::find(majority_, host, &TestReplica::host) != majority_.end();
    };
    cluster.fault_rates = {};
    cluster.link_bytes_per_step = kWideLink;
    std::erase_if(cluster.isolated, is_inside);
    for (auto* links : {&cluster.cut, &cluster.small_mtu}) {
      std::erase_if(*links, [&](const auto& link) {
        return is_inside(link.first) && is_inside(link.second);
      });
    }
    for (TestReplica* node : cluster.hosts()) {
      if (is_inside(node->host())) {
        world_.machines.Heal(*node);
      } else if (node->is_running() && world_.random.OneIn(2)) {
        world_.machines.Crash(*node, CrashKind::kKill);
      }
    }
  }

  // Makes every entry span several sectors.
  void WriteInEachStep(int steps) {
    for (; steps > 0; --steps) {
      if (TestReplica* leader = world_.cluster.Leader()) {
        WriteProbe().Send(*leader);
      }
      world_.Step();
    }
  }

  // A kill tears a record in its write, and a power loss in the sync that follows. Returns whether
  // a node has crashed.
  bool CrashInWrites(CrashKind kind) {
    Random& random = world_.random;
    WriteInEachStep(5);
    for (TestReplica* node : majority_) {
      if (node->is_up() && (node->inspect().is_leader() || random.OneIn(2))) {
        node->device().PlanCrash({.kind = kind,
                                  .name_part = ".wal",
                                  .nth = kind == CrashKind::kKill ? 1u : 2u,
                                  .seed = random.Next()});
      }
    }
    WriteInEachStep(10);
    for (TestReplica* node : majority_) {
      world_.machines.RepairDisk(*node);
    }
    return std::ranges::any_of(majority_,
                               [](TestReplica* node) { return node->device().has_crashed(); });
  }

  // A membership change that was under way may end the majority, and with it the trial.
  bool AwaitCommit(const std::string& occasion) {
    WriteProbe probe;
    for (int step = 0; probe.commits() == 0; ++step) {
      if (world_.has_failed() || !world_.quorums.IsQuorum(majority_)) {
        return false;
      }
      if (step == kCommitStepsMax) {
        world_.Violation("a healthy majority commits no write" + occasion + ":" + Names());
        return false;
      }
      for (TestReplica* node : majority_) {
        world_.machines.Start(*node);
      }
      probe.Step(world_, majority_, false);
    }
    ++world_.report.counts["liveness trials" + occasion];
    return true;
  }

  std::string Names() const {
    std::string names;
    for (const TestReplica* node : majority_) {
      names += " " + std::to_string(node->id().value);
    }
    return names;
  }

  World& world_;
  std::vector<TestReplica*> majority_;
};

}  // namespace

void WriteProbe::Send(TestReplica& node) {
  if (!node.is_up()) {
    return;
  }
  const auto operations = std::make_shared<std::string>();
  if (kind_ == Kind::kPut) {
    EncodePut(*operations, "probe", std::string(1'200, 'p'));  // Several sectors.
  } else {
    EncodeDelete(*operations, "probe");
  }
  node.replica().Submit({.operations = *operations, .author = AuthorAt(node, "probe")}, true,
                        [operations, commits = commits_](const CommandReply& reply) {
                          *commits += reply.status == CommandStatus::kDone ? 1 : 0;
                        });
}

void WriteProbe::Step(World& world, const std::vector<TestReplica*>& nodes, bool is_ending) {
  if (world.cluster.now() % 10 == 0) {
    Send(*nodes[world.random.Below(nodes.size())]);
  }
  world.Step(is_ending);
}

void CheckLiveness(World& world) { LivenessTrial(world).Run(); }

}  // namespace firn::simulation
