// SPDX-License-Identifier: Apache-2.0
//
// Decides when to send a batch. Whatever its size, a batch of commands costs every voter a write
// and a round trip, and a batch of reads costs a heartbeat round. A batch therefore waits until it
// is as large as everything in flight, and three quarters of the recent batch size. With nothing in
// flight it goes immediately, unless `delays_when_idle` is set; the owner must then bound the
// delay. Requests that come one at a time never wait.
#pragma once

#include <algorithm>
#include <cstddef>

namespace firn {

class AdaptiveBatcher {
 public:
  explicit AdaptiveBatcher(bool delays_when_idle) : delays_when_idle_(delays_when_idle) {}

  // Whether to send the waiting requests now.
  bool IsDue(std::size_t waiting, std::size_t in_flight) const {
    return waiting > 0 &&
           ((in_flight == 0 && !delays_when_idle_) || waiting >= std::max(in_flight, Expected()));
  }
  // How many more requests the batch needs; 0 if it is empty, due or behind others in flight.
  std::size_t Missing(std::size_t waiting, std::size_t in_flight) const {
    return waiting == 0 || in_flight > 0 || IsDue(waiting, 0) ? 0 : Expected() - waiting;
  }
  void RecordBatch(std::size_t size) { recent_ = std::max(size, recent_ - (recent_ + 7) / 8); }
  // Stops waiting for more requests.
  void End() { recent_ = 0; }

 private:
  std::size_t Expected() const { return recent_ * 3 / 4; }

  const bool delays_when_idle_;
  std::size_t recent_ = 0;  // Decaying maximum of the batch size.
};

}  // namespace firn
