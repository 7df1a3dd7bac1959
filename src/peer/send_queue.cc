// SPDX-License-Identifier: Apache-2.0
#include "peer/send_queue.h"

#include <utility>

namespace firn {

bool SendQueue::Push(SendClass send_class, std::string frame) {
  Part& part = parts_.at(static_cast<std::size_t>(send_class));
  const std::size_t limit =
      send_class >= SendClass::kBulk ? limits_.bulk_bytes_max : limits_.urgent_bytes_max;
  if (part.bytes + frame.size() <= limit) {
    part.bytes += frame.size();
  } else if (part.exempt_position == 0) {
    part.exempt_position = part.frames.size() + 1;
  } else {
    return false;
  }
  part.frames.push_back(std::move(frame));
  return true;
}

std::size_t SendQueue::Take(SendClasses classes, std::size_t bytes,
                            std::deque<std::string>& frames) {
  std::size_t taken = 0;
  for (auto index = static_cast<std::size_t>(classes.first);
       index <= static_cast<std::size_t>(classes.last); ++index) {
    for (Part& part = parts_.at(index); taken < bytes && !part.frames.empty();
         part.frames.pop_front()) {
      const std::size_t size = part.frames.front().size();
      taken += size;
      part.bytes -= part.exempt_position == 1 ? 0 : size;
      part.exempt_position -= part.exempt_position > 0 ? 1 : 0;
      frames.push_back(std::move(part.frames.front()));
    }
  }
  return taken;
}

std::size_t SendQueue::Clear() {
  std::size_t count = 0;
  for (Part& part : parts_) {
    count += std::exchange(part, {}).frames.size();
  }
  return count;
}

}  // namespace firn
