// SPDX-License-Identifier: Apache-2.0
//
// A cluster under test: processes on loopback, with their data under one directory. No node
// outlives the object. Not thread-safe. Blocking methods fail if the user interrupts them.
#pragma once

#include <signal.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cli/child_process.h"
#include "firn/result.h"
#include "options.h"
#include "wire.h"

namespace firn::bench {

struct ClusterPlan {
  std::string program;
  std::string directory;  // Exists and is empty.
  int nodes = 5;
  int tick_ms = 100;                          // Heartbeat interval; an election timeout is ten.
  std::string memory{};                       // Firn only.
  std::vector<std::string> more_arguments{};  // Firn only.
  Api api = Api::kFirn;                       // The API used to access Firn.
};

class MeasuredCluster {
 public:
  explicit MeasuredCluster(ClusterPlan plan) : plan_(std::move(plan)) {}
  virtual ~MeasuredCluster() = default;
  MeasuredCluster(const MeasuredCluster&) = delete;
  MeasuredCluster& operator=(const MeasuredCluster&) = delete;

  virtual const Wire& wire() const = 0;
  // Starts all nodes and waits until all are voters. Call once. Returns kIo on failure.
  virtual Result<void> Start() = 0;
  // A node's own view of its status. Ask fails if the node does not respond.
  struct Standing {
    bool leads = false;
    bool knows_leader = false;
    std::string version{};
  };
  virtual Result<Standing> Ask(int node) = 0;

  int size() const { return static_cast<int>(nodes_.size()); }
  // Nodes are numbered from 0.
  const std::string& address(int node) const { return At(node).address; }
  pid_t process(int node) const { return At(node).process.id(); }
  std::string LogPath(int node) const { return At(node).directory + "/log"; }

  // Waits for a leader and returns its index. Returns kIo on failure.
  Result<int> AwaitLeader();
  // Waits until all nodes respond and know the leader. Returns kIo on failure.
  Result<void> AwaitAll();
  // Both send SIGKILL; Kill also waits for the process to exit.
  void BeginKill(int node) { At(node).process.Signal(SIGKILL); }
  void Kill(int node) { At(node).process.Kill(); }
  // Restarts a killed node without waiting for it to be ready.
  Result<void> Restart(int node) { return Launch(node, false); }

 protected:
  struct Node {
    std::string directory{};
    std::string address{};
    std::string peer_address{};
    cli::ChildProcess process{};
  };
  // The command line of a node; the first start may differ from the others.
  virtual std::vector<std::string> Words(int node, bool is_first_start) const = 0;

  const ClusterPlan& plan() const { return plan_; }
  Node& At(int node) { return nodes_[static_cast<std::size_t>(node)]; }
  const Node& At(int node) const { return nodes_[static_cast<std::size_t>(node)]; }
  // Adds a node and creates its directory, but does not start it.
  Result<void> AddNode(std::string address, std::string peer_address);
  Result<void> Launch(int node, bool is_first_start);
  // Returns kIo if the node has exited unexpectedly.
  Result<void> CheckRuns(int node);

 private:
  const ClusterPlan plan_;
  std::vector<Node> nodes_;
};

std::unique_ptr<MeasuredCluster> MakeFirnCluster(ClusterPlan plan);
std::unique_ptr<MeasuredCluster> MakeEtcdCluster(ClusterPlan plan);

// Timeout and polling interval for cluster operations.
inline constexpr std::chrono::milliseconds kClusterPatience{60'000};
inline constexpr std::chrono::milliseconds kClusterTurn{20};

// Returns distinct free loopback addresses, or kIo. Another process may still take one first.
Result<std::vector<std::string>> FreeAddresses(std::size_t count);

// Polls `condition` until it is true or fails. Returns kIo on timeout or interrupt.
Result<void> Await(const std::string& what, const std::function<Result<bool>()>& condition);
// Sleeps. Returns false if the user interrupts it.
bool Pause(std::chrono::nanoseconds duration);

}  // namespace firn::bench
