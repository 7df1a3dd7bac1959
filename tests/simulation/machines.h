// SPDX-License-Identifier: Apache-2.0
// The machines of the simulated cluster. Starts their nodes with a server's settings, crashes
// them, and knows which faults outlive a process.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/random.h"
#include "replica/cluster_testing.h"
#include "replica/replica_testing.h"
#include "replica/types/timings.h"
#include "simulation/archives.h"
#include "simulation/call_network.h"
#include "simulation/deployment.h"
#include "simulation/server_process.h"

namespace firn::simulation {

inline constexpr std::chrono::milliseconds kLeaderLeaseMax{250};

struct MachinesSetup {
  std::uint64_t seed = 0;
  bool has_archives = false;
  bool has_leader_leases = false;
  bool scrubs_often = false;
  std::function<void(const std::string&)> violation;
  std::function<void(TestReplica&)> on_stop;
};

class Machines {
 public:
  Machines(TestCluster& cluster, Archives& archives, MachinesSetup setup);

  // The next host of deployment(), with an empty disk. It is down.
  TestReplica& Add();
  // Delivers calls, and runs the membership machines.
  void Step();
  // Does nothing if the node runs or is retired.
  void Start(TestReplica& node, const std::optional<PlannedCrash>& crash = std::nullopt);
  void StartAll();
  // Stops a removed member for good.
  void Retire(TestReplica& node);
  // From now on the node may be refused, or find that it was removed.
  void AllowRejection(const TestReplica& node) { states_.at(node.host()).may_be_rejected = true; }
  void Crash(TestReplica& node, CrashKind kind) { node.Crash(kind, random_); }

  // Another program takes all but `free_bytes`, and again at each start.
  void FillDisk(TestReplica& node, std::uint64_t free_bytes);
  void SetClockError(TestReplica& node, std::chrono::milliseconds error);
  // The next sync fails, which may end the process.
  void FailSync(TestReplica& node);
  // Ends a full disk, planted errors and a planned crash.
  void RepairDisk(TestReplica& node);
  // Ends all of the machine's faults. Damaged files and a wrong clock stay.
  void Heal(TestReplica& node);

  Deployment& deployment() { return deployment_; }
  // The current or the last one. The node must have started before.
  ServerProcess& ProcessOf(const TestReplica& node) const {
    return *states_.at(node.host()).process;
  }
  bool IsRetired(const TestReplica& node) const { return states_.at(node.host()).is_retired; }
  // What happened how often: "crashes".
  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }
  std::uint64_t lease_reads() const {
    return timings_.counters.Sum(ReplicaTimings::Counter::kLeaseReads);
  }
  // A line for each node.
  std::string Describe() const;

 private:
  struct State {
    std::unique_ptr<ServerProcess> process;
    bool is_retired = false;
    bool may_be_rejected = false;
    bool has_sync_fault = false;  // Since the process started.
    std::optional<std::uint64_t> free_bytes;
    std::chrono::milliseconds clock_error{0};
    // Set while the node's files are known to be complete, unless the machine has rebooted since.
    std::string intact_boot_id;
  };

  void Configure(const TestReplica& node, ReplicaSetup& setup);
  void Run(TestReplica& node);
  bool IsExpectedExit(const TestReplica& node, const Error& error) const;
  void CheckIdentity(const TestReplica& node) const;
  void CheckRecovery(TestReplica& node);
  void OnCrash(const TestReplica& node);
  void OnError(TestReplica& node, const Error& error);

  TestCluster& cluster_;
  Archives& archives_;
  const MachinesSetup setup_;
  Random random_{setup_.seed};
  Deployment deployment_{random_.Next()};
  CallNetwork network_{cluster_, random_.Next()};
  std::map<NodeId, State> states_;  // By host.
  ReplicaTimings timings_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace firn::simulation
