// SPDX-License-Identifier: Apache-2.0
//
// Gates log features that need every member's support, such as command authors (level 1). During a
// rolling upgrade, older members would stop at an unknown entry. The level is therefore a row in
// the replicated store, written once all members report support. It never decreases. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/mutex.h"
#include "env/scheduler.h"
#include "net/worker_pool.h"
#include "replica/replica.h"

namespace firn::server {

class ClusterLevel {
 public:
  // The referenced objects must outlive the ClusterLevel.
  struct Setup {
    Replica& replica;
    Scheduler& scheduler;  // For waiting.
    const Clock& clock;
    WorkerPool& workers;
    // Returns the level that the member reports, or an error if it does not respond within about a
    // second.
    std::function<Result<std::uint64_t>(const MemberStatus& member)> ask;
    std::function<bool()> is_stopping;
    bool serves_etcd = false;
  };
  explicit ClusterLevel(Setup setup) : setup_(std::move(setup)) {}

  // Reflects locally applied state, so later proposals follow the row in the log. Cheap.
  bool is_raised() const { return setup_.replica.cluster_level() >= kClusterLevel; }

  // Raises the level if every member supports it, and returns whether it is raised. Blocks, for a
  // few seconds if there is no leader. Returns false immediately during another thread's attempt
  // and for a few seconds after a failure.
  bool Raise() FIRN_EXCLUDES(mutex_) { return RaiseFor(Trigger::kRequest); }

  // Call periodically. The leader raises the level in the background if the etcd API, including
  // auth, is in use.
  void MaybeRaiseInBackground();

 private:
  // Each backs off separately: a failure in the background must not delay enabling users.
  enum class Trigger : std::uint8_t { kRequest, kTimer };

  bool RaiseFor(Trigger trigger) FIRN_EXCLUDES(mutex_);
  // Returns the reason for failure, or "" on success.
  std::string TryToRaise();
  std::string FindBlockingMember() const;

  const Setup setup_;
  Mutex mutex_;
  bool is_busy_ FIRN_GUARDED_BY(mutex_) = false;
  std::map<Trigger, std::chrono::nanoseconds> retry_at_ FIRN_GUARDED_BY(mutex_);
  std::string obstacle_ FIRN_GUARDED_BY(mutex_);  // The last one logged.
};

}  // namespace firn::server
