// SPDX-License-Identifier: Apache-2.0
#include "simulation/restore_trial.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "archive/archived_engine.h"
#include "base/text/timestamp.h"
#include "simulation/administrator.h"
#include "simulation/restored_state.h"
#include "simulation/users.h"
#include "wal/operations.h"

namespace firn::simulation {
namespace {

// Clients no longer run, so the trial knows every state.
class RestoreTrial {
 public:
  explicit RestoreTrial(World& world) : world_(world) {}

  void Run() {
    for (const auto phase :
         {&RestoreTrial::RestoreEachMember, &RestoreTrial::EnableStamps, &RestoreTrial::NoteMoment,
          &RestoreTrial::SendMemberAway, &RestoreTrial::NoteMoment, &RestoreTrial::MisleadClock,
          &RestoreTrial::NoteMoment, &RestoreTrial::RestoreMoments, &RestoreTrial::BringMemberBack,
          &RestoreTrial::NoteMoment, &RestoreTrial::RestoreMoments, &RestoreTrial::LoseFolder}) {
      if (!world_.has_failed()) {
        (this->*phase)();
      }
    }
  }

 private:
  struct NotedMoment {
    std::optional<ArchiveTime> time;  // Empty for the newest state.
    StoredState state;
  };
  enum class Expected : std::uint8_t { kState, kStateOrError };

  static ArchiveTime TimeAt(TestReplica& node) {
    return ArchiveTime(node.scheduler().clock().UnixNow());
  }

  void Step() {
    cluster_.Step();
    world_.machines.Step();
  }

  bool Await(const std::string& what, const std::function<bool()>& holds) {
    constexpr int kStepsMax = 6'000;
    for (int step = 0; !world_.has_failed() && !holds(); ++step) {
      step < kStepsMax ? Step() : world_.Violation("a restore trial waits in vain for " + what);
    }
    return !world_.has_failed();
  }

  // Whether the members that are present have applied the leader's whole log.
  bool IsQuiet() {
    leader_ = cluster_.Leader();
    return leader_ != nullptr && std::ranges::all_of(present_, [this](const TestReplica* node) {
             return node->is_up() && node->can_run() &&
                    node->inspect().state().leader == leader_->id() &&
                    node->inspect().applied() == leader_->inspect().raft().log().LastIndex();
           });
  }

  bool AwaitHealth() {
    std::string what = "healthy archives";
    return Await(what, [&] {
      return IsQuiet() && std::ranges::all_of(present_, [&what](TestReplica* node) {
               const Result<ArchiveStatus> status = ArchiveStatusOf(node->machine().engine());
               const std::optional<Error> error = status ? status->error : status.error();
               what = "healthy archives: " + NodeLabel(node->id()) + ": " +
                      (error ? error->context : "lags");
               return !error && status->lag.count() == 0;
             });
    });
  }

  bool Write() {
    const auto operations = std::make_shared<std::string>();
    EncodePut(*operations, "probe", std::to_string(cluster_.now()));
    const auto is_done = std::make_shared<bool>(false);
    return Await("a write", [&] {
      if (IsQuiet() && !*is_done && cluster_.now() % 10 == 0) {
        leader_->replica().Submit(
            {.operations = *operations, .author = AuthorAt(*leader_, "probe")}, false,
            [operations, is_done](const CommandReply& reply) {
              *is_done |= reply.status == CommandStatus::kDone;
            });
      }
      return *is_done && IsQuiet();
    });
  }

  void EnableStamps() {
    Await("the cluster level", [this] {
      if (!IsQuiet() || cluster_.now() % 10 != 0) {
        return false;
      }
      if (leader_->replica().cluster_level() < kClusterLevel) {
        leader_->replica().AllowNewestLevel();
        return false;
      }
      return true;
    });
  }

  // Notes a time with no entry in the steps before and after it.
  void NoteMoment() {
    int quiet_steps = 0;
    const auto has_been_quiet = [&] {
      quiet_steps = IsQuiet() ? quiet_steps + 1 : 0;
      return quiet_steps > 2;
    };
    if (Write() && Await("a quiet moment", has_been_quiet)) {
      moments_.push_back({TimeAt(*leader_) - kStep, StoredStateOf(leader_->machine()).value()});
    }
  }

  void SendMemberAway() {
    absentee_ = present_[random_.Below(present_.size())];
    if (present_.size() < 3) {
      return;
    }
    std::erase(present_, absentee_);
    switch (random_.Below(3)) {
      case 0: absentee_->Stop(); break;
      case 1: world_.machines.Crash(*absentee_, CrashKind::kPowerLoss); break;
      default: cluster_.isolated = {absentee_->host()}; break;
    }
  }

  void BringMemberBack() {
    world_.Heal();
    world_.machines.StartAll();
    present_ = world_.Members();
  }

  // The leader's clock is wrong for one write.
  void MisleadClock() {
    if (random_.OneIn(2)) {
      ++world_.report.counts["clock jumps"];
      TestReplica& node = *leader_;
      node.scheduler().SetWallClockError(std::chrono::minutes(random_.OneIn(2) ? 10 : -10));
      if (Write()) {
        node.scheduler().SetWallClockError({});
      }
    }
  }

  void Check(const std::string& what, const std::shared_ptr<ObjectStore>& bucket,
             const NotedMoment& moment, Expected expected) {
    const Result<StoredState> restored = RestoreState(bucket, moment.time, moment.state);
    ++world_.report.counts[restored ? "restores" : "refused restores"];
    const std::string subject =
        what + (moment.time ? " at " + text::Timestamp(moment.time->time_since_epoch()) : "");
    if (!restored) {
      if (expected == Expected::kState) {
        world_.Violation(subject + " cannot be restored: " + restored.error().Describe());
      }
    } else if (const std::string rows = DifferenceOf(*restored, moment.state); !rows.empty()) {
      world_.Violation(subject + " restores other rows than the store had: entry " +
                       std::to_string(restored->index) + " for " +
                       std::to_string(moment.state.index) + rows);
    }
  }

  void RestoreMember(TestReplica& node) {
    Check("the archive of " + NodeLabel(node.id()), world_.archives.CopyOf({&node}),
          {std::nullopt, StoredStateOf(node.machine()).value()}, Expected::kState);
  }

  bool SyncArchive(TestReplica& node) {
    node.scheduler().RunUntilIdle();
    const Result<void> synced = SyncArchiveOf(node.machine().engine(), std::chrono::seconds(30));
    if (!synced) {
      world_.Violation("the archive of " + NodeLabel(node.id()) +
                       " cannot be restored: " + synced.error().Describe());
    }
    return synced.has_value();
  }

  void RestoreEachMember() {
    cluster_.Steps(10);  // A store that was just installed begins to archive at the next tick.
    for (TestReplica* node : present_) {
      if (SyncArchive(*node)) {
        RestoreMember(*node);
      }
    }
  }

  // The folders of all nodes that are behind, and the leader's with a fault.
  std::shared_ptr<FaultyObjectStore> BucketWithFault() {
    std::vector<TestReplica*> nodes = cluster_.hosts();
    std::erase_if(nodes, [this](const TestReplica* node) {
      return node != leader_ && std::ranges::count(present_, node) > 0;
    });
    auto bucket = world_.archives.CopyOf(nodes);
    const std::string folder = FolderOf(leader_->identity()).name() + "/";
    const std::string part = folder + (random_.OneIn(2) ? "manifest/" : "log/");
    const std::vector<ObjectInfo> objects = bucket->Objects(part);
    const std::size_t chosen = random_.Below(objects.size());
    const StoreRequest request = random_.OneIn(3) ? StoreRequest::kList : StoreRequest::kGet;
    // Nothing shows that the newest object is missing.
    const bool is_newest = chosen == (part.ends_with("log/") ? objects.size() - 1 : 0);
    switch (random_.Below(is_newest ? 3 : 4)) {
      case 0: bucket->Throttle(request, 1 + random_.Below(6), part); break;
      case 1: bucket->Deny(request, part); break;
      case 2: bucket->Damage(objects[chosen].name, random_.Next()); break;
      default: bucket->Drop(objects[chosen].name); break;
    }
    return bucket;
  }

  void RestoreMoments() {
    if (!Write() ||  // It proves the last moment.
        !std::ranges::all_of(present_, [this](TestReplica* node) { return SyncArchive(*node); })) {
      return;
    }
    if (cluster_.size() > world_.Members().size()) {
      ++world_.report.counts["restore trials with a removed member"];
    }
    const NotedMoment newest{std::nullopt, StoredStateOf(leader_->machine()).value()};
    const auto whole = world_.archives.CopyOf(cluster_.hosts());
    Check("the cluster", whole, newest, Expected::kState);
    for (const NotedMoment& moment : moments_) {
      // The earlier moments may have expired.
      Check("the cluster", whole, moment,
            &moment == &moments_.back() ? Expected::kState : Expected::kStateOrError);
      Check("a member that was away", world_.archives.CopyOf({absentee_}), moment,
            Expected::kStateOrError);
      const auto faulty = BucketWithFault();
      Check("a bucket with a fault", faulty, random_.OneIn(2) ? moment : newest,
            Expected::kStateOrError);
    }
  }

  // Not the tables, most of which are cold.
  void LoseFolder() {
    if (random_.OneIn(2)) {
      return;
    }
    ++world_.report.counts["lost archive folders"];
    TestReplica& node = *present_[random_.Below(present_.size())];
    world_.archives.LoseFolder(node, random_.OneIn(2) ? "manifest/" : "log/");
    for (auto steps = (kProofInterval + std::chrono::seconds(2)) / kStep; steps > 0; --steps) {
      Step();
    }
    if (AwaitHealth()) {
      RestoreMember(node);
    }
  }

  World& world_;
  TestCluster& cluster_ = world_.cluster;
  Random& random_ = world_.random;
  std::vector<TestReplica*> present_ = world_.Members();
  TestReplica* leader_ = nullptr;  // As of the last IsQuiet.
  TestReplica* absentee_ = nullptr;
  std::vector<NotedMoment> moments_;
};

}  // namespace

void CheckRestores(World& world) {
  if (world.Members().front()->setup().archive != nullptr) {
    RestoreTrial(world).Run();
  }
}

}  // namespace firn::simulation
