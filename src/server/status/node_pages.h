// SPDX-License-Identifier: Apache-2.0
//
// Serves status pages over HTTP: /metrics for Prometheus, /livez and /readyz for orchestrators,
// JSON below /api/v1, and / for browsers. They are read-only. Only the names of keys need
// credentials, so listen only on a trusted network. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "env/owned_lane.h"
#include "firn/result.h"
#include "net/client_listener.h"
#include "rpc/http/http_server.h"
#include "server/status/cluster_page.h"
#include "server/status/node_report.h"

namespace firn::server {

// Page requests need no body.
inline constexpr rpc::HttpLimits kPageLimits{
    .header_bytes_max = std::size_t{8} << 10,
    .body_bytes_max = std::size_t{4} << 10,
    .idle_time = std::chrono::milliseconds(60'000),
    .connections_max = 256,
    .connections_per_address_max = 128,
};

class NodePages {
 public:
  struct Setup {
    std::unique_ptr<net::ClientListener> listener;  // Bound but not started.
    Scheduler& scheduler;
    const Clock& clock;
    // These are called on a dedicated thread.
    std::function<NodeReport()> report;
    std::function<ClusterReport()> cluster;
    // More metrics, which depend on who asks. Optional.
    std::function<std::string(const rpc::HttpRequest&)> keyspace_metrics{};
    // Whether a node without users keeps its keys from this visitor. Optional.
    std::function<bool(const rpc::HttpRequest&)> is_stranger{};
    // This is called on another, so that its reads delay no probe.
    std::function<rpc::HttpResponse(const rpc::HttpRequest&)> keys;
    net::TlsCredentials tls{};
    net::ClientCertificates client_certificates = net::ClientCertificates::kIgnored;
  };
  // Returns once serving, or kIo if out of file descriptors.
  static Result<std::unique_ptr<NodePages>> Start(Setup setup);

  // The bound "host:port".
  const std::string& address() const { return setup_.listener->address(); }

  ~NodePages() { setup_.listener->Stop(); }

  // All open live pages share the figures of one such period.
  static constexpr std::chrono::milliseconds kLiveLifetime{500};

 private:
  explicit NodePages(Setup setup) : setup_(std::move(setup)) {}

  void Handle(const rpc::HttpRequest& request, const std::shared_ptr<rpc::ResponseWriter>& writer);
  rpc::HttpResponse Render(const rpc::HttpRequest& request);
  NodeReport NodeReportFor(bool is_stranger) const;
  ClusterReport ClusterReportFor(bool is_stranger) const;
  const std::string& LiveFigures(bool is_stranger);

  const Setup setup_;
  struct Figures {
    std::string json;
    std::chrono::nanoseconds expires_at{0};
  };
  Figures live_;  // Only the renderer uses these two.
  Figures live_for_strangers_;
  std::unique_ptr<net::EventLoop> loop_;
  // A report takes engine locks, so it stays off the loop.
  OwnedLane renderer_{setup_.scheduler, {.name = "firn-render"}};
  OwnedLane key_reader_{setup_.scheduler, {.name = "firn-keys", .starts_on_demand = true}};
  std::unique_ptr<rpc::HttpServer> server_;  // Destroyed first, because it submits to the lanes.
};

}  // namespace firn::server
