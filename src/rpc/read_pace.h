// SPDX-License-Identifier: Apache-2.0
//
// Tells whether a client reads fast enough to keep its responses while memory is short. It counts
// checks instead of time, so a pause of the node does not count against the client. Not
// thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>

#include "limits/limit.h"

namespace firn::rpc {

struct RequestBudget;

class ReadPace {
 public:
  static constexpr std::chrono::milliseconds kCheckInterval{500};

  void NoteRead(std::size_t bytes) {
    read_ += bytes;
    NoteDrained(bytes);
  }
  // A full socket has taken bytes that NoteRead counted when they were queued for it.
  void NoteDrained(std::size_t bytes) {
    since_progress_ += bytes;
    if (since_progress_ >= kProgressBytes) {
      NoteProgress();
    }
  }
  // Call when the client has read everything.
  void NoteProgress() {
    since_progress_ = 0;
    checks_ = 0;
  }
  // Call at each interval while output waits. Returns whether the client lags.
  bool Check() {
    checks_ = std::min(checks_ + 1, kChecksMax);
    return checks_ == kChecksMax;
  }
  // Whether the client has taken more than the buffers on the way hold.
  bool is_reader() const { return read_ >= kReaderBytes; }
  void ForgetReads() { read_ = since_progress_ = 0; }

 private:
  static constexpr std::size_t kProgressBytes = std::size_t{128} << 10;
  static constexpr int kChecksMax = 3;
  static constexpr std::size_t kReaderBytes = std::size_t{1} << 20;

  std::size_t read_ = 0;
  std::size_t since_progress_ = 0;
  int checks_ = 0;
};

// How long a message of this size may stay in transit while other calls need its memory.
constexpr std::chrono::seconds TransferTimeOf(std::size_t bytes) {
  constexpr std::size_t kBytesPerSecond = std::size_t{8} << 20;
  return std::chrono::seconds(5 + bytes / kBytesPerSecond);
}

// Counts the eviction of a response or connection, and logs one every ten seconds. Thread-safe.
void NoteEviction(Limit limit, RequestBudget& budget, const std::string& client,
                  std::chrono::nanoseconds now);

// Otherwise the kernel keeps megabytes for each client that does not read, outside the budget but
// within a container's memory limit. Does not limit the bytes in flight.
void LimitUnsentBytesInKernel(int socket);

}  // namespace firn::rpc
