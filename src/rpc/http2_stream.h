// SPDX-License-Identifier: Apache-2.0
//
// The state of the HTTP/2 stream that carries a call. Http2Session maintains it. The call stores
// it, which saves an allocation, and notes there what the session has to act on.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "net/event_loop.h"
#include "rpc/read_pace.h"

namespace firn::rpc {

struct Http2Stream {
  std::int32_t id = 0;
  std::size_t index = 0;  // In the session's list of calls.
  std::chrono::nanoseconds deadline = net::EventLoop::kNever;
  std::chrono::nanoseconds progress_at{0};
  std::chrono::nanoseconds input_began_at{0};  // For the current message, or after a pause.
  std::size_t bytes_since_progress = 0;
  ReadPace pace{};

  std::optional<std::uint64_t> content_length{};
  std::uint64_t received_bytes = 0;
  std::size_t unacknowledged_bytes = 0;  // Not yet returned to the flow-control window.
  bool is_half_closed = false;

  bool is_grpc = true;
  int http_status = 0;  // Both are for a request that is not a gRPC call.
  std::string content_type{};
  bool is_scheduled = false;
  bool has_sent_headers = false;
  bool is_reset = false;
  bool is_evicted = false;
};

}  // namespace firn::rpc
