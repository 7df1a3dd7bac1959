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
#include "rpc/listener.h"
#include "server/http/http_message.h"
#include "server/http/node_report.h"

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
  struct Setup {
    std::unique_ptr<ClientListener> listener;  // Bound, not started.
    // Called for each page, on a dedicated thread.
    std::function<NodeReport()> report;
    const Clock& clock;
    HttpLimits limits = kPageLimits;
  };
  // Returns once serving, or kIo if out of file descriptors.
  static Result<std::unique_ptr<NodePages>> Start(Setup setup);
  ~NodePages();
  NodePages(const NodePages&) = delete;
  NodePages& operator=(const NodePages&) = delete;

  // The bound "host:port".
  const std::string& address() const;

 private:
  class Implementation;
  explicit NodePages(std::unique_ptr<Implementation> implementation);
  const std::unique_ptr<Implementation> implementation_;
};

}  // namespace firn::server
