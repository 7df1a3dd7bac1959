// SPDX-License-Identifier: Apache-2.0
//
// Notices that a slow upload makes progress. The kernel buffers megabytes, so the last write to a
// socket may be seconds ahead of the network. Small requests do not count, because the kernel of a
// hung node acknowledges them too. Not thread-safe.
#pragma once

#include <sys/ioctl.h>
#include <sys/socket.h>

#include <chrono>
#include <cstddef>

#include "client/http2/instant.h"

namespace firn::client::http2 {

class SendBacklog {
 public:
  void OnWrite(std::size_t bytes) { bytes_ += bytes; }
  Instant next_sample() const { return bytes_ < kBytesMin ? kNever : sampled_at_ + kInterval; }

  // Returns whether the peer has received part of the backlog that the last sample found.
  bool Sample(int socket, Instant now) {
    const std::size_t left = QueuedBytes(socket);
    const bool has_moved = had_backlog_ && left < bytes_;
    had_backlog_ = left >= kBytesMin;
    bytes_ = left;
    sampled_at_ = now;
    return has_moved;
  }

 private:
  static constexpr std::size_t kBytesMin = 16 << 10;
  static constexpr std::chrono::milliseconds kInterval{100};

  static std::size_t QueuedBytes(int socket) {
    int bytes = 0;
#ifdef __APPLE__
    socklen_t size = sizeof(bytes);
    ::getsockopt(socket, SOL_SOCKET, SO_NWRITE, &bytes, &size);
#else
    ::ioctl(socket, TIOCOUTQ, &bytes);
#endif
    return static_cast<std::size_t>(bytes);
  }

  std::size_t bytes_ = 0;  // The last sample, and all writes since.
  bool had_backlog_ = false;
  Instant sampled_at_ = -kInterval;
};

}  // namespace firn::client::http2
