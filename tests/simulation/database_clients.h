// SPDX-License-Identifier: Apache-2.0
// The users of DatabaseService's features: clients of transactions, and followers of changes. They
// raise the cluster level first.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "simulation/balancer.h"
#include "simulation/change_follower.h"
#include "simulation/database_context.h"
#include "simulation/transaction_client.h"

namespace firn::simulation {

class DatabaseClients {
 public:
  DatabaseClients(DatabaseContext context, std::uint64_t seed);

  // With `is_ending`, starts no new work.
  void Step(bool is_ending);
  // Call before a node stops.
  void Disconnect(const TestReplica& node);
  bool is_idle() const;

  // Call these once the clients are idle, and all members have applied the same entries.
  void CompareCopies(const std::vector<TestReplica*>& members);
  void CheckHistory(TestReplica& node);

  DatabaseContext& context() { return context_; }

 private:
  DatabaseContext context_;
  Balancer balancer_;
  std::deque<TransactionClient> clients_;
  std::deque<ChangeFollower> followers_;
};

}  // namespace firn::simulation
