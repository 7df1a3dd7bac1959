// SPDX-License-Identifier: Apache-2.0
//
// Waits for sockets with poll(2). Wake is thread-safe; only the polling thread calls the rest.
#pragma once

#include <poll.h>

#include <atomic>
#include <cstdint>
#include <vector>

#include "client/http2/instant.h"
#include "env/posix_descriptor.h"

namespace firn::client::http2 {

class Poller {
 public:
  // Forgets all sockets, times and wake-ups. Call it before looking for work.
  void Reset();
  void Watch(int socket, short events) { watched_.push_back({socket, events, 0}); }
  void WakeAt(Instant time) { deadline_ = std::min(deadline_, time); }
  // Returns true if a signal ended the wait.
  bool Wait(Instant now);
  // Returns what Wait found, or 0 before it.
  short EventsOf(int socket) const;

  // Ends the current or next Wait. It makes a system call only if a thread is asleep there.
  void Wake();

 private:
  enum class State : std::uint8_t { kAwake, kAsleep, kWoken };

  void OpenPipe();

  std::vector<pollfd> watched_;
  Instant deadline_ = kNever;
  std::atomic<State> state_{State::kAwake};
  posix::Descriptor read_end_;
  posix::Descriptor write_end_;
};

}  // namespace firn::client::http2
