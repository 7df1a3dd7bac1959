// SPDX-License-Identifier: Apache-2.0
//
// Watchers of all keys of etcd's API in the simulated cluster. Each goes from node to node and goes
// on where it was, takes events fast or slowly, and checks what it is told: every revision once, in
// order and whole, none before it is durable; progress that says no more than it was told; an end
// only where a compaction was asked for.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "env/testing/stepped_scheduler.h"
#include "etcd/watch_hub.h"
#include "replica/replica_testing.h"
#include "simulation/told_events.h"

namespace firn::simulation {

struct EtcdWatchersSetup {
  std::uint64_t seed = 0;
  PlantedDefect defect = PlantedDefect::kNone;
  std::function<void(const std::string&)> violation;
  // An event was told for the first time, by a node that has applied so much.
  std::function<void(const ToldEvents::Event&, LogIndex applied)> on_event;
};

class EtcdWatchers {
 public:
  EtcdWatchers(TestCluster& cluster, ToldEvents& told, EtcdWatchersSetup setup);
  ~EtcdWatchers();
  EtcdWatchers(const EtcdWatchers&) = delete;
  EtcdWatchers& operator=(const EtcdWatchers&) = delete;

  // With `is_ending` they stay where they are and take everything.
  void Step(bool is_ending);
  // Each was told all up to the revision.
  bool HaveHeard(std::uint64_t revision) const;
  // Nothing of the cluster is touched any more.
  void End();

 private:
  class Watcher;
  // As long as the node is up.
  struct NodeHub {
    std::shared_ptr<SteppedScheduler> scheduler;  // Of the watches alone.
    std::unique_ptr<etcd::WatchHub> hub;
    std::uint64_t revision = 0;
  };

  void BeginHub(TestReplica& node);
  void EndHub(NodeId node);

  TestCluster& cluster_;
  ToldEvents& told_;
  const EtcdWatchersSetup setup_;
  Random random_;
  std::map<NodeId, NodeHub> hubs_;
  std::vector<std::shared_ptr<Watcher>> watchers_;
};

}  // namespace firn::simulation
