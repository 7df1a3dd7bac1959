// SPDX-License-Identifier: Apache-2.0
#include "server/firn/level_wait.h"

#include <chrono>
#include <cstdint>
#include <string>

#include "replica/types/wide_commits.h"
#include "server/member/replica_failure.h"

namespace firn::server {
namespace {

struct LevelFeature {
  std::uint64_t level;
  const char* name = nullptr;  // Null if the call can do without the level.
  const char* advice = nullptr;
};
constexpr LevelFeature kRangeDeleteFeature{
    kLevelOfRangeDeletes, "DeleteRange",
    "nothing was deleted: upgrade, start or remove that member, or delete key by key"};
constexpr LevelFeature kDatabaseFeature{
    kLevelOfTransactions, "DatabaseService",
    "nothing was written: upgrade, start or remove that member"};
constexpr LevelFeature kCommitListFeature{
    kLevelOfCommitLists, "an Exchange with commits",
    "nothing was written: upgrade, start or remove that member, or use Commit"};
constexpr LevelFeature kWideCommitFeature{
    kLevelOfWideCommits, "a batch with this many operations",
    "nothing was written: upgrade, start or remove that member; split the batch until then"};

// How long a call waits while another call raises the level.
constexpr std::chrono::seconds kLevelWaitMax{5};
constexpr std::chrono::seconds kOptionalLevelWaitMax{1};  // Within a client's first attempt.

struct LevelWait {
  // A node without a leader answers as for any write, rather than occupy a worker.
  void Start() const {
    service.replica.Read([*this](CommandStatus status) {
      service.workers.Submit([*this, status] {
        status == CommandStatus::kDone
            ? Raise()
            : call.End(StatusOfFailure(status, RequestKind::kRead, service.replica));
      });
    });
  }

  void Raise() const {
    constexpr std::uint64_t kLevelRetryMs = 100;
    const auto obstacle = service.level.RaiseTo(feature.level);
    const bool may_wait = obstacle && obstacle->member.empty() && service.clock.Now() < deadline &&
                          service.availability.is_open() && !call.IsAbandoned();
    if (may_wait) {
      service.replica.RetryLater([*this] { Start(); });
    } else if (!obstacle || feature.name == nullptr) {
      call.Post([&restarted = call] { restarted.Restart(); });
    } else if (!obstacle->member.empty()) {
      call.End(StatusOf(RefusedInThisState(rpc::Cause::kClusterLevelTooLow,
                                           std::string(feature.name) + " needs cluster level " +
                                               std::to_string(feature.level) + ", but " +
                                               obstacle->member + "; " + feature.advice)));
    } else {
      call.End(StatusOf(Overloaded(
          rpc::Cause::kBusy, std::string(feature.name) + " waits for the cluster level to rise",
          kLevelRetryMs)));
    }
  }

  const KeyService& service;
  CallContext& call;
  LevelFeature feature;
  std::chrono::nanoseconds deadline;
};

}  // namespace

bool RequireLevel(const KeyService& service, CallContext& call, Command::Kind kind) {
  const LevelFeature& feature = kind == Command::Kind::kDeleteRange  ? kRangeDeleteFeature
                                : kind == Command::Kind::kCommitList ? kCommitListFeature
                                                                     : kDatabaseFeature;
  if (kind < Command::Kind::kDeleteRange || service.replica.cluster_level() >= feature.level) {
    return true;
  }
  LevelWait{service, call, feature, service.clock.Now() + kLevelWaitMax}.Start();
  return false;
}

bool RequireLevelForSize(const KeyService& service, CallContext& call, const Command& command) {
  if (service.replica.cluster_level() >= kLevelOfWideCommits || !IsWideCommit(command)) {
    return true;
  }
  LevelWait{service, call, kWideCommitFeature, service.clock.Now() + kLevelWaitMax}.Start();
  return false;
}

void TryLevel(const KeyService& service, CallContext& call, std::uint64_t level) {
  LevelWait{service, call, {level}, service.clock.Now() + kOptionalLevelWaitMax}.Start();
}

}  // namespace firn::server
