// SPDX-License-Identifier: Apache-2.0
// etcd clients for the simulated cluster. Some put, delete and compact; others renew a lease for a
// while and then abandon it. Their writes are checked against watch events. Every lease must
// expire, and none early.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "etcd/command.h"
#include "replica/replica_testing.h"
#include "simulation/delivered_events.h"
#include "simulation/etcd_watchers.h"

namespace firn::simulation {

struct EtcdClientsSetup {
  std::uint64_t seed = 0;
  std::function<void(const std::string&)> violation;
  std::function<void(LogIndex)> on_delivered;  // A watcher has seen this entry's effects.
};

class EtcdClients {
 public:
  EtcdClients(TestCluster& cluster, EtcdClientsSetup setup);

  // With `is_ending`, starts no new work and renews no leases.
  void Step(bool is_ending);
  // Describes what is still pending (replies, watch events or leases); empty if nothing is.
  std::string Unrest(TestReplica& leader) const;
  // Call once nothing is pending.
  void CheckHistory() const { delivered_.Check(); }
  // Call before a node stops.
  void Disconnect(const TestReplica& node) { watchers_.EndHub(node.host()); }

 private:
  class Writer;
  class LeaseHolder;
  using Take = std::function<void(const CommandReply&)>;

  // Sends to a random node. Returns whether a reply is pending.
  bool Send(const etcd::Command& command, Take take);
  void NoteEvent(const DeliveredEvents::Event& event, LogIndex applied);

  TestCluster& cluster_;
  const EtcdClientsSetup setup_;
  Random random_;
  DeliveredEvents delivered_;
  std::uint64_t acknowledged_ = 1;  // The highest revision acknowledged to a client.
  std::uint64_t values_ = 0;        // Counter for unique values and lease ids.
  std::vector<std::shared_ptr<Writer>> writers_;
  std::vector<std::shared_ptr<LeaseHolder>> holders_;
  EtcdWatchers watchers_;
};

}  // namespace firn::simulation
