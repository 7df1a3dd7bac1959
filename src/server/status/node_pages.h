// SPDX-License-Identifier: Apache-2.0
//
// Serves status pages over plain HTTP: /metrics for Prometheus, /livez and /readyz for
// orchestrators, /api/v1/status as JSON, and / for browsers. They are read-only but
// unauthenticated, so listen only on a trusted network. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "firn/result.h"
#include "net/client_listener.h"
#include "net/worker_pool.h"
#include "rpc/http/http_server.h"
#include "server/status/node_report.h"

namespace firn::server {

// Page requests need no body.
inline constexpr HttpLimits kPageLimits{
    .header_bytes_max = std::size_t{8} << 10,
    .body_bytes_max = std::size_t{4} << 10,
    .idle_time = std::chrono::milliseconds(60'000),
    .connections_max = 256,
    .connections_per_address_max = 128,
};

class NodePages {
 public:
  // `listener` is bound but not started. `report` is called for each page, on a dedicated thread.
  // Returns once serving, or kIo if out of file descriptors.
  static Result<std::unique_ptr<NodePages>> Start(std::unique_ptr<ClientListener> listener,
                                                  const Clock& clock,
                                                  const std::function<NodeReport()>& report);

  // The bound "host:port".
  const std::string& address() const { return listener_->address(); }

  ~NodePages() { listener_->Stop(); }

 private:
  explicit NodePages(std::unique_ptr<ClientListener> listener) : listener_(std::move(listener)) {}

  const std::unique_ptr<ClientListener> listener_;
  std::unique_ptr<EventLoop> loop_;
  WorkerPool renderer_{"firn-render", 1};  // A report takes engine locks, so it stays off the loop.
  std::unique_ptr<HttpServer> server_;     // Destroyed first, because it posts to the renderer.
};

}  // namespace firn::server
