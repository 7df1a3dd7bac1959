// SPDX-License-Identifier: Apache-2.0
#include "server/service/api_runtime.h"

#include "db/engine.h"

namespace firn::server {

ApiRuntime::ApiRuntime(const ServedNode& node, const Options& options)
    : ServedNode(node),
      snapshots(clock, replica.identity().node,
                [this] { return replica.engine()->LatestSequence().value; }),
      copying(scheduler, {.name = "firn-backup"}),
      maintenance(scheduler, {.name = "firn-maint"}),
      measuring(scheduler, {.name = "firn-usage", .starts_on_demand = true}),
      workers(scheduler, {.name = "firn-worker", .threads = options.worker_threads}),
      streams(clock, {.count_max = limits.scans_max, .idle_max = limits.scan_idle_max}),
      status_watch(replica, clock),
      keys(cluster::NodeKeys::ClusterOf(replica, scheduler), directory, clock),
      proofs(keys, replica.identity(), options.peer_tls, clock),
      key_mark({.replica = replica,
                .scheduler = scheduler,
                .timeout = std::chrono::seconds(3),
                .is_stopping = [this] { return availability.is_stopping(); }},
               workers, directory, options.has_archive, options.on_key_mark),
      idle_tokens({.replica = replica,
                   .scheduler = scheduler,
                   .timeout = std::chrono::seconds(3),
                   .is_stopping = [this] { return availability.is_stopping(); }},
                  workers, options.tokens.ttl),
      access(replica, keys, idle_tokens, options.tokens) {}

ApiRuntime::~ApiRuntime() { DrainLanes(); }

AccessGuard::Setup ApiRuntime::GuardSetup() {
  return {.replica = replica,
          .control = access,
          .proofs = proofs,
          .workers = workers,
          .status_watch = status_watch,
          .log = measured.access_log};
}

void ApiRuntime::DrainLanes() {
  for (OwnedLane* lane : {&workers, &measuring, &maintenance, &copying}) {
    lane->Drain();
  }
}

}  // namespace firn::server
