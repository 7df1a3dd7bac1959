// SPDX-License-Identifier: Apache-2.0
// The users of DatabaseService's features: clients of transactions, followers of changes, and
// perhaps a client with a mirror. They raise the cluster level first.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "simulation/balancer.h"
#include "simulation/change_follower.h"
#include "simulation/database_context.h"
#include "simulation/mirror_client.h"
#include "simulation/mirror_history.h"
#include "simulation/transaction_client.h"

namespace firn::simulation {

class DatabaseClients {
 public:
  DatabaseClients(DatabaseContext context, std::uint64_t seed, bool has_mirror);

  // With `is_ending`, starts no new work.
  void Step(bool is_ending);
  // Call before a node stops.
  void Disconnect(const TestReplica& node);
  bool is_idle() const;

  // Call these once the clients are idle, and all members have applied the same entries.
  void CompareCopies(const std::vector<TestReplica*>& members);
  void CheckHistory(TestReplica& node);

  DatabaseContext& context() { return context_; }
  MirrorClient* mirror() { return mirror_.get(); }  // May be null.

 private:
  DatabaseContext context_;
  Balancer balancer_;
  std::deque<TransactionClient> clients_;
  std::deque<ChangeFollower> followers_;
  MirrorHistory mirror_history_;
  std::unique_ptr<MirrorClient> mirror_;
};

}  // namespace firn::simulation
