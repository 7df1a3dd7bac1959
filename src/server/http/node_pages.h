// SPDX-License-Identifier: Apache-2.0
//
// Pages for monitors and for people, over plain HTTP: /metrics for Prometheus, /livez and /readyz
// for whoever starts and stops nodes, /api/v1/status in JSON. They only tell and change nothing,
// but there is no authentication: listen where only those who may know can ask. Thread-safe.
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

// A page needs no body.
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
    // Called for each page, in a thread of their own.
    std::function<NodeReport()> report;
    const Clock& clock;
    HttpLimits limits = kPageLimits;
  };
  // Serves when it returns. kIo when the system has no descriptors left.
  static Result<std::unique_ptr<NodePages>> Start(Setup setup);
  ~NodePages();
  NodePages(const NodePages&) = delete;
  NodePages& operator=(const NodePages&) = delete;

  // What it is bound to, "host:port".
  const std::string& address() const;

 private:
  class Implementation;
  explicit NodePages(std::unique_ptr<Implementation> implementation);
  const std::unique_ptr<Implementation> implementation_;
};

}  // namespace firn::server
