// SPDX-License-Identifier: Apache-2.0
//
// Decides when to send a batch. Whatever its size, a batch of commands costs every voter a write
// and a round trip. It therefore waits until it is as large as everything in flight, and three
// quarters of the recent batch size. With nothing in flight it never waits.
#pragma once

#include <algorithm>
#include <cstddef>

namespace firn {

class AdaptiveBatcher {
 public:
  // Whether to send the waiting requests now.
  bool IsDue(std::size_t waiting, std::size_t in_flight) const {
    return waiting > 0 && (in_flight == 0 || waiting >= std::max(in_flight, Expected()));
  }
  void RecordBatch(std::size_t size) { recent_ = std::max(size, recent_ - (recent_ + 7) / 8); }
  // Stops waiting for more requests.
  void End() { recent_ = 0; }

 private:
  std::size_t Expected() const { return recent_ * 3 / 4; }

  std::size_t recent_ = 0;  // Decaying maximum of the batch size.
};

}  // namespace firn
