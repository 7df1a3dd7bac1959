// SPDX-License-Identifier: Apache-2.0
//
// Decides whether an application's event loop watches the sockets, instead of the background
// thread. That saves two changes of thread for each response, and keeps the memory of its
// operations on one core. Only speed depends on the event loop. Not thread-safe.
#pragma once

#include <chrono>
#include <memory>
#include <utility>

#include "base/socket_watcher.h"
#include "client/http2/instant.h"

namespace firn::client::http2 {

class LoopVisits {
 public:
  // An event loop may be busy or gone, and it does not watch the deadlines. So the background
  // thread takes over this long after its last visit. Slower responses gain little anyway.
  static constexpr std::chrono::milliseconds kAbsenceMax{5};
  // One event loop's callbacks must not delay the responses of another. So none watches for this
  // long after the calls of two have overlapped.
  static constexpr std::chrono::milliseconds kSharingTime{100};

  // `watcher` is null if the event loop cannot watch sockets.
  void Note(const std::shared_ptr<SocketWatcher>& watcher, bool has_calls_in_flight, Instant now) {
    if (std::exchange(last_visitor_, watcher.get()) != watcher.get() && has_calls_in_flight &&
        visited_at_ != Instant::min()) {
      shared_until_ = now + kSharingTime;
    }
    watcher_ = watcher;
    visited_at_ = now;
  }

  // If this is false, WatcherAt returns null at any time.
  bool has_watcher() const { return !watcher_.expired(); }
  std::shared_ptr<SocketWatcher> WatcherAt(Instant now) const {
    return now >= shared_until_ && now < takeover_at() ? watcher_.lock() : nullptr;
  }
  Instant takeover_at() const { return visited_at_ + kAbsenceMax; }

 private:
  std::weak_ptr<SocketWatcher> watcher_;
  const SocketWatcher* last_visitor_ = nullptr;  // Only compared.
  Instant visited_at_ = Instant::min();
  Instant shared_until_ = Instant::min();
};

}  // namespace firn::client::http2
