// SPDX-License-Identifier: Apache-2.0
//
// Encoded frames for one peer. Raft frames, which are few and small, go before forwarded commands
// and checkpoint chunks. Each class has its own byte limit, above which frames are rejected and
// senders must retry. An empty class accepts a frame of any size. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "replica/peer_message.h"

namespace firn {

enum class SendClass : std::uint8_t { kUrgent = 0, kBulk = 1 };

SendClass ClassOf(PeerMessageKind kind);

struct SendQueueLimits {
  std::size_t urgent_bytes_max = 0;
  std::size_t bulk_bytes_max = 0;
};

class SendQueue {
 public:
  explicit SendQueue(const SendQueueLimits& limits) : limits_(limits) {}

  // Returns false if the class is full.
  bool Push(SendClass send_class, std::string frame);

  // Appends frames to `frames`, urgent ones first, until they total `bytes` or the queue is empty.
  // Returns the bytes moved.
  std::size_t Take(std::size_t bytes, std::deque<std::string>& frames);

  // Returns the number of frames dropped.
  std::size_t Clear();

  bool empty() const { return urgent_.frames.empty() && bulk_.frames.empty(); }
  std::size_t bytes() const { return urgent_.bytes + bulk_.bytes; }

 private:
  struct Part {
    std::deque<std::string> frames;
    std::size_t bytes = 0;
  };

  SendQueueLimits limits_;
  Part urgent_;
  Part bulk_;
};

}  // namespace firn
