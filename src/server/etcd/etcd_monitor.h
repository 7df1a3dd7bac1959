// SPDX-License-Identifier: Apache-2.0
//
// etcd's monitoring endpoints: /metrics, /health, /livez, /readyz and /version. They need no login
// and expose no keys. docs/reference/etcd-api.md describes them for operators.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "rpc/http/http_message.h"
#include "rpc/http/response_writer.h"
#include "server/etcd/etcd_node.h"
#include "server/member/availability.h"

namespace firn::server {

class EtcdMonitor {
 public:
  // The referenced objects must outlive the monitor, which must outlive its HTTP servers.
  struct Setup {
    Scheduler& scheduler;
    const EtcdNode& node;
    Replica& replica;
    const Availability& availability;
    std::function<std::string()> render_metrics;
  };
  explicit EtcdMonitor(Setup setup) : setup_(std::move(setup)) {}

  // Thread-safe. Does not block.
  void Handle(rpc::HttpRequest request, const std::shared_ptr<rpc::ResponseWriter>& writer);

 private:
  void Respond(const rpc::HttpRequest& request,
               const std::shared_ptr<rpc::ResponseWriter>& writer) const;

  const Setup setup_;
  // Separate lanes, so that neither calls nor scrapes can starve the probes.
  OwnedLane probes_{setup_.scheduler, {.name = "firn-health"}};
  OwnedLane scrapes_{setup_.scheduler, {.name = "firn-metrics", .starts_on_demand = true}};
};

}  // namespace firn::server
