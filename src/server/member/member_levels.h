// SPDX-License-Identifier: Apache-2.0
//
// Records the level that each member supports in a row of the store, so that the cluster level can
// rise while a member is down (docs/internals/format/replica-state.md, "Members' levels").
//
// A member changes its release only at a restart, and then connects again. So every node asks its
// peers after each new connection. Followers do too, because the leader may be of a release that
// records nothing. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "cluster/member/blocking_replica.h"
#include "env/owned_lane.h"
#include "replica/replica.h"

namespace firn::server {

class MemberLevels {
 public:
  // The connected peers, each with a number that changes when it reconnects.
  using Connections = std::map<NodeId, std::uint64_t>;
  // Returns the level that the member reports, or an error if it does not respond within about a
  // second.
  using AskForLevel = std::function<Result<std::uint64_t>(const MemberStatus& member)>;

  // The referenced objects must outlive the MemberLevels.
  struct Setup {
    cluster::BlockingReplica blocking;
    const Clock& clock;
    OwnedLane& workers;
    AskForLevel ask;
    std::function<Connections()> connections;
  };
  explicit MemberLevels(Setup setup) : setup_(std::move(setup)) {}

  // Call periodically.
  void MaybeRecordInBackground() FIRN_EXCLUDES(mutex_);

  // Reads the local store. Returns 0 if the member has no record, or if it has a new connection and
  // has not reported its level since.
  std::uint64_t RecordedLevelOf(NodeId member) const FIRN_EXCLUDES(mutex_);

 private:
  Connections ConnectionsOfMembers(const ReplicaStatus& status) const;
  // Returns the connections of the members that have answered, or nullopt if nothing was recorded.
  std::optional<Connections> AskAndRecord() const;

  const Setup setup_;
  mutable Mutex mutex_;
  bool is_busy_ FIRN_GUARDED_BY(mutex_) = false;
  Connections attempted_ FIRN_GUARDED_BY(mutex_);
  Connections recorded_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds retry_delay_ FIRN_GUARDED_BY(mutex_){0};
  std::chrono::nanoseconds retry_at_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn::server
