// SPDX-License-Identifier: Apache-2.0
//
// etcd's Watch service: the client creates and cancels watches, and the server streams events. All
// responses share one outbox, so a watch is confirmed before its first event and a progress
// notification never overtakes an event. Thread-safe.
#pragma once

#include <chrono>
#include <memory>
#include <span>

#include "env/scheduler.h"
#include "etcd/watch_hub.h"
#include "replica/replica.h"
#include "server/etcd/etcd_node.h"
#include "server/service/method.h"

namespace firn::server {

struct EtcdWatchService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  Replica& replica;
  etcd::WatchHub& hub;
};

// Returns a hub over the replica's store. It pins that store, so destroy it before the replica.
std::unique_ptr<etcd::WatchHub> NewWatchHub(const Replica& replica,
                                            std::shared_ptr<Scheduler> scheduler,
                                            std::chrono::milliseconds progress_interval);

}  // namespace firn::server
