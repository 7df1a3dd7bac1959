// SPDX-License-Identifier: Apache-2.0
#include "rpc/read_pace.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cstdint>

#include "limits/limit.h"
#include "net/log.h"
#include "rpc/request_budget.h"

namespace firn::rpc {

void NoteEviction(Limit limit, RequestBudget& budget, const std::string& client,
                  std::chrono::nanoseconds now) {
  NoteLimitReached(limit);
  const std::uint64_t total = ++budget.evictions;
  const std::int64_t period = now / std::chrono::seconds(10);
  if (budget.eviction_log_period.exchange(period) < period) {
    net::Log(net::LogLevel::kWarning,
             "evicted an unread response: check the client, or raise --request-memory",
             {{"client", client}, {"total", std::to_string(total)}});
  }
}

// Fails for a Unix socket, whose buffer is small anyway.
void LimitUnsentBytesInKernel(int socket) {
  constexpr int kUnsentBytes = 128 << 10;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytes, sizeof kUnsentBytes);
}

}  // namespace firn::rpc
