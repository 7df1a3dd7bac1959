// SPDX-License-Identifier: Apache-2.0
// All clients of the simulated cluster, and the final check of what they have seen.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "simulation/client.h"
#include "simulation/database_clients.h"
#include "simulation/etcd_clients.h"
#include "simulation/users.h"
#include "simulation/wide_committer.h"

namespace firn::simulation {

struct WorkloadSetup {
  std::uint64_t seed = 0;
  std::size_t value_bytes = 0;
  bool has_users = false;
  bool has_transactions = false;
  bool has_mirror = false;  // Only with transactions.
  std::function<void(const std::string&)> violation;
  // A client has seen the effect of an entry. `how` is a participle: "acknowledged".
  std::function<void(LogIndex, const std::string& how)> on_revealed;
};

class Workload {
 public:
  // All nodes must stop before it is destroyed.
  Workload(TestCluster& cluster, const ClockMonitor& clocks, const WorkloadSetup& setup);

  // With `is_ending`, starts no new work.
  void Step(bool is_ending);
  // Call before a node stops.
  void Disconnect(const TestReplica& node);
  // Describes what is still pending; empty if nothing is.
  std::string Unrest(TestReplica& leader) const;
  // Call once nothing is pending, and all members have applied the same entries.
  void CheckHistories(const std::vector<TestReplica*>& members);

  const Observations& seen() const { return seen_; }
  DatabaseClients* database() { return database_.get(); }  // Null without transactions.

 private:
  Observations seen_;
  std::vector<std::unique_ptr<SimulatedClient>> clients_;
  EtcdClients etcd_clients_;
  std::unique_ptr<Users> users_;  // May be null.
  std::unique_ptr<DatabaseClients> database_;
  std::unique_ptr<WideCommitter> wide_committer_;  // May be null.
};

}  // namespace firn::simulation
