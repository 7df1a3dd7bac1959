// SPDX-License-Identifier: Apache-2.0
// A process with one handle of the library, which has a mirror of the default keyspace or of a part
// of it. Four users share the handle. The process is sometimes paused, and its wall clock is wrong.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "env/testing/stepped_scheduler.h"
#include "firn/database.h"
#include "simulation/database_context.h"
#include "simulation/mirror_history.h"
#include "simulation/simulated_connection.h"

namespace firn::remote {
class MirrorKeeper;
}  // namespace firn::remote

namespace firn::simulation {

class MirrorUser;

class MirrorClient {
 public:
  MirrorClient(DatabaseContext& context, MirrorHistory& history, std::uint64_t seed);
  ~MirrorClient();
  MirrorClient(const MirrorClient&) = delete;
  MirrorClient& operator=(const MirrorClient&) = delete;

  // With `is_ending`, starts no new work, and then pauses, so that the cluster can become quiet.
  void Step(bool is_ending);
  // Call before a node stops.
  void Disconnect(const TestReplica& node) { connection_->Disconnect(node); }
  bool is_idle() const;
  SimulatedConnection& connection() { return *connection_; }

  // From now on, it never pauses, and its reads fail only if the cluster does.
  void Heal() {
    stays_awake_ = true;
    connection_->Heal();
  }
  // Returns what keeps the mirror from serving the node's applied state, or an empty text.
  std::string Unrest(TestReplica& node) const;
  // Requires that there is no unrest.
  void CompareCopy(TestReplica& node) const;

 private:
  DatabaseContext& context() const { return *connection_->link().context; }
  void PassTime(bool is_paused);

  Random random_;
  const std::chrono::milliseconds lag_;
  const std::shared_ptr<SteppedScheduler> scheduler_;
  const std::shared_ptr<SteppedScheduler> store_scheduler_;
  const std::shared_ptr<SimulatedConnection> connection_;
  Database database_;
  remote::MirrorKeeper* keeper_ = nullptr;
  std::vector<std::unique_ptr<MirrorUser>> users_;
  std::uint64_t paused_until_ = 0;
  std::uint64_t copies_ = 1;  // Those that are counted, or the first.
  bool stays_awake_ = false;
};

}  // namespace firn::simulation
