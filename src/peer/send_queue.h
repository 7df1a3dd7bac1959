// SPDX-License-Identifier: Apache-2.0
//
// Encoded frames for one peer, in classes of falling priority. Each class has its own byte limit,
// above which frames are rejected and senders must retry. One frame of any size may wait outside
// the limit, so that a large frame and small ones never crowd each other out. Not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "replica/types/peer_message.h"

namespace firn {

// The classes from `first` to `last`.
struct SendClasses {
  SendClass first = SendClass::kControl;
  SendClass last = SendClass::kRelayed;
};

struct SendQueueLimits {
  std::size_t urgent_bytes_max = 0;  // For kControl and for kEntries.
  std::size_t bulk_bytes_max = 0;    // For each of the others.
};

class SendQueue {
 public:
  explicit SendQueue(const SendQueueLimits& limits) : limits_(limits) {}

  // Returns false if the class is full.
  bool Push(SendClass send_class, std::string frame);

  // Appends frames of these classes to `frames`, by priority, until they total `bytes` or none is
  // left. Returns the bytes moved.
  std::size_t Take(SendClasses classes, std::size_t bytes, std::deque<std::string>& frames);

  // Returns the number of frames dropped.
  std::size_t Clear();

 private:
  struct Part {
    std::deque<std::string> frames;
    std::size_t bytes = 0;  // Without the frame that waits outside the limit.
    // That frame's position in `frames`, from 1. 0 if there is none.
    std::size_t exempt_position = 0;
  };

  SendQueueLimits limits_;
  std::array<Part, 4> parts_;  // By SendClass.
};

}  // namespace firn
