// SPDX-License-Identifier: Apache-2.0
//
// Gates features that need every member's support, such as command authors (level 1), range deletes
// (3) and dense tables (6). During a rolling upgrade, older members would stop at an unknown entry,
// or at a snapshot that they cannot read. The level is therefore a row in the replicated store,
// raised to the highest that all members support. It never decreases. A member that is down
// counts with its recorded level (MemberLevels). Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "env/owned_lane.h"
#include "env/scheduler.h"
#include "replica/replica.h"
#include "server/member/member_levels.h"

namespace firn::server {

// The row with the time at which the level reached kLevelOfTokenUses. Tokens that have no signed
// deadline count from then.
inline constexpr std::string_view kTokensSinceKey =
    "\xff\xff\xff\xff"
    "t";

class ClusterLevel {
 public:
  // The referenced objects must outlive the ClusterLevel.
  struct Setup {
    Replica& replica;
    Scheduler& scheduler;  // For waiting.
    const Clock& clock;
    OwnedLane& workers;
    MemberLevels::AskForLevel ask;
    std::function<MemberLevels::Connections()> connections;
    std::function<bool()> is_stopping;
    bool serves_etcd = false;
    bool has_archive = false;
  };
  explicit ClusterLevel(Setup setup);

  // Whether the level is at least 1, which some requests need. Reflects locally applied state, so
  // later proposals follow the row in the log. Cheap.
  bool is_raised() const { return setup_.replica.cluster_level() >= kLevelOfAuthors; }

  // Raises the level if every member supports it, and returns whether it is raised. Blocks, for a
  // few seconds if there is no leader. Returns false immediately during another thread's attempt
  // and for a few seconds after a failure, unless a member has reconnected since.
  bool Raise() FIRN_EXCLUDES(mutex_) { return !RaiseTo(kLevelOfAuthors); }

  // Why the level has not risen.
  struct Obstacle {
    // "member 2 runs an older release". Empty if there was no leader or another attempt is running.
    std::string member{};
    bool needs_upgrade = false;

    friend bool operator==(const Obstacle&, const Obstacle&) = default;
  };
  // Like Raise, for any level. Returns nullopt once the level is at least `wanted`.
  std::optional<Obstacle> RaiseTo(std::uint64_t wanted) FIRN_EXCLUDES(mutex_) {
    return RaiseFor(Trigger::kRequest, wanted);
  }

  // For a request that can do without the level, and so should not wait for a member that hangs.
  // Returns true if a member has prevented the last attempt, and none has reconnected since. It
  // then tries again in the background. Does not block.
  bool DeferIfObstructed(std::uint64_t wanted) FIRN_EXCLUDES(mutex_);

  // Call periodically. The leader raises the level in the background if the etcd API, including
  // auth, is in use, or if the store has data for a newer file format. So does any member with an
  // archive. Until then, every member keeps the record of the members' levels current.
  void MaybeRaiseInBackground();

 private:
  // Each backs off separately: a failure in the background must not delay enabling users.
  enum class Trigger : std::uint8_t { kRequest, kTimer };

  struct Failure {
    Obstacle obstacle{};
    std::chrono::nanoseconds retry_at{0};
    MemberLevels::Connections connections{};  // Before the attempt.

    bool Repeats(const Obstacle& next) const { return retry_at.count() > 0 && obstacle == next; }
  };

  std::optional<Obstacle> RaiseFor(Trigger trigger, std::uint64_t wanted) FIRN_EXCLUDES(mutex_);
  std::optional<Obstacle> TryToRaise(Trigger trigger, std::uint64_t wanted);
  struct Support {
    std::uint64_t level = kClusterLevel;
    Obstacle obstacle{};  // The member that supports no more.
  };
  Support AskMembers(Trigger trigger, std::uint64_t wanted);
  Support AskMember(const MemberStatus& member, Trigger trigger, std::uint64_t wanted);
  bool IsStartOverdue() FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  const cluster::BlockingReplica blocking_;
  MemberLevels member_levels_;
  Mutex mutex_;
  // When the timer stops waiting for members that have never started.
  std::optional<std::chrono::nanoseconds> starts_due_ FIRN_GUARDED_BY(mutex_);
  bool is_busy_ FIRN_GUARDED_BY(mutex_) = false;
  // The last one of each trigger and wanted level.
  std::map<std::pair<Trigger, std::uint64_t>, Failure> failures_ FIRN_GUARDED_BY(mutex_);
  std::optional<Obstacle> logged_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
