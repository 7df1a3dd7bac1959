// SPDX-License-Identifier: Apache-2.0
// etcd watchers on all keys of the simulated cluster. Each moves between nodes, resumes where it
// left off, and consumes at varying speed. It checks that every revision arrives once, in order,
// complete and durable; that progress never runs ahead of events; and that only a requested
// compaction cancels a watch.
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
#include "replica/cluster_testing.h"
#include "replica/replica_testing.h"
#include "simulation/delivered_events.h"

namespace firn::simulation {

struct EtcdWatchersSetup {
  std::uint64_t seed = 0;
  std::function<void(const std::string&)> violation;
  // Called on an event's first delivery, with the delivering node's applied index.
  std::function<void(const DeliveredEvents::Event&, LogIndex applied)> on_event;
};

class EtcdWatchers {
 public:
  EtcdWatchers(TestCluster& cluster, DeliveredEvents& delivered, EtcdWatchersSetup setup);
  ~EtcdWatchers();
  EtcdWatchers(const EtcdWatchers&) = delete;
  EtcdWatchers& operator=(const EtcdWatchers&) = delete;

  // With `is_ending`, watchers stay on their nodes and drain all events.
  void Step(bool is_ending);
  // Whether every watcher has reached `revision`.
  bool HaveHeard(std::uint64_t revision) const;
  // Call before a node stops.
  void EndHub(NodeId host);

 private:
  class Watcher;
  // Exists while the node is up.
  struct NodeHub {
    std::shared_ptr<SteppedScheduler> scheduler;  // Dedicated to the watches.
    std::unique_ptr<etcd::WatchHub> hub;
  };

  void BeginHub(TestReplica& node);

  TestCluster& cluster_;
  DeliveredEvents& delivered_;
  const EtcdWatchersSetup setup_;
  Random random_;
  std::map<NodeId, NodeHub> hubs_;  // By host.
  std::vector<std::shared_ptr<Watcher>> watchers_;
};

}  // namespace firn::simulation
