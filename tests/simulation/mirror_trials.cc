// SPDX-License-Identifier: Apache-2.0
#include "simulation/mirror_trials.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <string>
#include <utility>

#include "simulation/administrator.h"
#include "simulation/mirror_client.h"

namespace firn::simulation {
namespace {

// The limit exceeds the longest delay between two copies.
void AwaitAndCompare(MirrorClient& mirror, DatabaseContext& context,
                     const std::function<void()>& step) {
  constexpr int kStepsMax = 5'000;
  mirror.Heal();
  std::string unrest;
  for (int steps = 0; steps < kStepsMax; ++steps) {
    step();
    TestReplica* const leader = context.cluster.Leader();
    unrest = leader == nullptr   ? "no member leads"
             : !mirror.is_idle() ? "a call waits"
                                 : mirror.Unrest(*leader);
    if (unrest.empty()) {
      return mirror.CompareCopy(*leader);
    }
  }
  context.violation("a mirror does not come to rest: " + unrest);
}

// It has one member and no faults.
struct LoneCluster {
  LoneCluster(std::uint64_t seed, const std::function<void(const std::string&)>& violation)
      : cluster(1, seed),
        clocks(cluster, violation),
        context{cluster, clocks, violation, [](const Outcome&) {}} {}

  TestReplica& node() { return cluster.node(1); }
  void Step() {
    if (cluster.now() % 20 == 0 && node().replica().cluster_level() < kClusterLevel) {
      node().replica().AllowNewestLevel();
    }
    cluster.Step();
    clocks.Step();
  }

  TestCluster cluster;
  ClockMonitor clocks;
  DatabaseContext context;
};

// The second cluster runs from the start, so that both have the same time. It gets the backup's
// rows by a commit, because a mirror sees no more of a restore than rows, revisions and the id.
class MirrorRestoreTrial {
 public:
  MirrorRestoreTrial(std::uint64_t seed, SimulationReport& report)
      : random_(seed), report_(report) {}

  void Run() {
    if (!Await("the cluster level", [this] {
          return old_.context.DrawNode(random_) != nullptr &&
                 new_.context.DrawNode(random_) != nullptr;
        })) {
      return;
    }
    for (int i = 0; i < 2; ++i) {
      clients_.emplace_back(old_.context, history_, random_.Next());
    }
    const std::uint64_t percent = random_.Below(50);
    StepsWithEntries(100, percent);
    TransactionRecord restore = CopyRows();
    StepsWithEntries(80, percent);
    Steps(20);
    const auto has_commits = [](MirrorClient& each) { return each.connection().has_commits(); };
    if (!Await("the commits", [&] { return std::ranges::none_of(clients_, has_commits); })) {
      return;
    }
    Switch(std::move(restore));
    Steps(200);
    is_ending_ = true;
    if (Await("the calls",
              [this] { return std::ranges::all_of(clients_, &MirrorClient::is_idle); })) {
      CheckClients();
    }
  }

 private:
  void CheckClients() {
    for (MirrorClient& client : clients_) {
      AwaitAndCompare(client, new_.context, [this] { Step(); });
    }
    if (const std::string wrong = CheckWithMirrors(new_.context.history, history_);
        !wrong.empty()) {
      violation_(wrong);
    }
    for (const auto& [event, count] : new_.context.counts) {
      report_.counts[event + ", after a restore"] += count;
    }
  }

  bool Await(const std::string& what, const std::function<bool()>& holds) {
    constexpr int kStepsMax = 3'000;
    for (int step = 0; !holds(); ++step) {
      if (step == kStepsMax) {
        violation_("the clients wait in vain for " + what);
        return false;
      }
      Step();
    }
    return true;
  }

  void Step() {
    for (MirrorClient& client : clients_) {
      client.Step(is_ending_);
    }
    old_.Step();
    new_.Step();
  }
  void Steps(int count) {
    for (; count > 0; --count) {
      Step();
    }
  }

  void Submit(const CommitCommand& commit) {
    const Command command{.kind = Command::Kind::kCommit,
                          .operations = new_.context.history.Intern(Encode(commit))};
    new_.node().replica().Submit(command, true, [](const CommandReply&) {});
  }

  // Each entry of the second cluster raises its revision.
  void StepsWithEntries(int count, std::uint64_t percent) {
    const CommitCommand commit{.mutations = {{.kind = Mutation::Kind::kDelete,
                                              .span = Span::Key(kDefaultKeyspace, "absent")}}};
    for (; count > 0; --count) {
      if (random_.Below(100) < percent) {
        Submit(commit);
      }
      Step();
    }
  }

  // Returns the restore as a commit of the history.
  TransactionRecord CopyRows() {
    TransactionHistory& texts = new_.context.history;
    const Span all{.is_range = true};
    CommitCommand commit{.mutations = {{.kind = Mutation::Kind::kDelete, .span = all}}};
    const SeenSpan backup = ReadSpan(old_.node().replica().OpenView(), all).value();
    for (const auto& [key, row] : backup.rows) {
      commit.mutations.push_back({.span = Span::Key(kDefaultKeyspace, texts.Intern(key.second)),
                                  .value = texts.Intern(row.value)});
    }
    Submit(commit);
    return {.mutations = commit.mutations};
  }

  void Switch(TransactionRecord restore) {
    const std::uint64_t revision = new_.node().replica().OpenView().revision();
    ++report_.counts[revision < old_.node().replica().OpenView().revision()
                         ? "mirrors: restores to a lower revision"
                         : "mirrors: restores to a higher revision"];
    restore.start = restore.end = new_.clocks.TrueNow();
    restore.revision = revision + kRevisionsPerRestore;
    new_.context.history.records = old_.context.history.records;
    new_.context.history.records.push_back(std::move(restore));
    for (MirrorClient& client : clients_) {
      client.connection().MoveTo(new_.context);
    }
  }

  Random random_;
  SimulationReport& report_;
  const std::function<void(const std::string&)> violation_ = [this](const std::string& text) {
    report_.violations.push_back(text + "\n  in the trial of a restore under mirrors");
  };
  LoneCluster old_{random_.Next(), violation_};
  LoneCluster new_{random_.Next(), violation_};
  MirrorHistory history_;
  std::deque<MirrorClient> clients_;
  bool is_ending_ = false;
};

}  // namespace

void CheckMirrorAtRest(World& world) {
  DatabaseClients* const database = world.workload.database();
  if (database != nullptr && database->mirror() != nullptr) {
    AwaitAndCompare(*database->mirror(), database->context(),
                    [&world] { world.Step(/*is_ending=*/true); });
    world.ComeToRest();
  }
}

void RunMirrorRestoreTrial(std::uint64_t seed, SimulationReport& report) {
  MirrorRestoreTrial(seed, report).Run();
}

}  // namespace firn::simulation
