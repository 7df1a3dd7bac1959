// SPDX-License-Identifier: Apache-2.0
//
// Whether every member of the cluster supports what this release may write into the log: authors of
// commands, and what else came with level 1. While clusters are upgraded node by node, some members
// would stop at an entry that they do not know. So the level is a row of the replicated store, and
// is written once all members have said that they support it. It never falls. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/mutex.h"
#include "env/scheduler.h"
#include "replica/replica.h"
#include "rpc/support/worker_pool.h"

namespace firn::server {

class ClusterLevel {
 public:
  // All of it outlives this.
  struct Setup {
    Replica& replica;
    Scheduler& scheduler;  // For waiting.
    const Clock& clock;
    WorkerPool& workers;
    // The level that the member supports, by its own account. Blocks for about a second at most;
    // an error when it does not answer.
    std::function<Result<std::uint64_t>(const MemberStatus& member)> ask;
    std::function<bool()> is_stopping;
    bool serves_etcd = false;
  };
  explicit ClusterLevel(Setup setup) : setup_(std::move(setup)) {}

  // As applied here: what is submitted here from now on comes after the row. Cheap.
  bool is_raised() const { return setup_.replica.cluster_level() >= kClusterLevel; }

  // Raises it if every member supports it. True: it is raised now. Blocks, for a few seconds if
  // there is no leader. False at once while another thread is at it, and for some seconds after a
  // member did not support it.
  bool Raise() FIRN_EXCLUDES(mutex_) { return RaiseFor(Trigger::kRequest); }

  // To be called periodically. The leader raises the level in the background if etcd's API is in
  // use, which includes users.
  void Tend();

 private:
  // Each backs off separately: a failure in the background must not delay enabling users.
  enum class Trigger : std::uint8_t { kRequest, kTimer };

  bool RaiseFor(Trigger trigger) FIRN_EXCLUDES(mutex_);
  // What stands in the way; empty: nothing.
  std::string TryToRaise();
  std::string WhoLacksIt() const;
  bool WriteRow();
  // Whether all that was acknowledged before is applied here.
  bool CatchUp();

  const Setup setup_;
  Mutex mutex_;
  bool is_busy_ FIRN_GUARDED_BY(mutex_) = false;
  std::map<Trigger, std::chrono::nanoseconds> ask_again_at_ FIRN_GUARDED_BY(mutex_);
  std::string obstacle_ FIRN_GUARDED_BY(mutex_);  // As it was logged last.
};

}  // namespace firn::server
