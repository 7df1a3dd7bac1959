// SPDX-License-Identifier: Apache-2.0
//
// Bounds the resources that an unauthenticated client can use (docs/reference/limits.md). Each
// limit is checked before the memory or time is spent.
#pragma once

#include <chrono>
#include <cstddef>

namespace firn::rpc {

struct HttpLimits {
  std::size_t header_bytes_max = std::size_t{32} << 10;  // Request line and headers. Above: 431.
  std::size_t headers_max = 100;                         // 431.
  std::size_t body_bytes_max = std::size_t{1} << 20;     // 413.

  // Timeout from connecting (or a later request's first byte) to the end of the headers. Includes
  // the TLS handshake.
  std::chrono::milliseconds header_time{10'000};
  std::chrono::milliseconds body_time{60'000};   // For the whole body.
  std::chrono::milliseconds idle_time{300'000};  // Between two requests.

  // A client must read `send_bytes_min`, or all pending output, in each `send_time`.
  std::chrono::milliseconds send_time{30'000};
  std::size_t send_bytes_min = std::size_t{64} << 10;
  std::size_t stream_bytes_max = std::size_t{256} << 10;  // Buffered output per stream.

  // At these limits, the connection that has waited longest for its client is evicted.
  std::size_t connections_max = 8'000;
  std::size_t connections_per_address_max = 4'000;
  // Extra connections for monitoring when none can be evicted. Other requests on them get 503.
  std::size_t spare_connections = 64;

  std::chrono::milliseconds stop_time{2'000};  // Grace period for responses at shutdown.
};

}  // namespace firn::rpc
