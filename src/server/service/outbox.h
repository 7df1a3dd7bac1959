// SPDX-License-Identifier: Apache-2.0
//
// Queues a stream's outgoing messages. Producers never block, so they should check HasRoom first.
// The sender is woken when messages arrive. Thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>

#include "base/mutex.h"
#include "rpc/rope.h"
#include "rpc/rpc_status.h"

namespace firn::server {

class Outbox {
 public:
  struct Callbacks {
    // Wakes the sender. Called under the mutex, and not again until Take returns nothing.
    std::function<void()> wake;
    // Called when space frees up after HasRoom returned false.
    std::function<void()> has_room_again;
  };

  // The sender calls this before Take.
  void Open(Callbacks callbacks) FIRN_EXCLUDES(mutex_);
  // After this, nothing is sent and no callback starts.
  void Close() FIRN_EXCLUDES(mutex_);

  void Put(Rope message) FIRN_EXCLUDES(mutex_);
  // Ends the stream after the queued messages. The first status wins.
  void End(RpcStatus status) FIRN_EXCLUDES(mutex_);
  bool HasRoom() const FIRN_EXCLUDES(mutex_);
  // Wakes the sender without a message, so that it calls RequestListener::Advance.
  void WakeSender() FIRN_EXCLUDES(mutex_);

  // The next message or the final status. If neither is set, wait for `wake`.
  struct Next {
    std::optional<Rope> message{};
    std::optional<RpcStatus> end{};
  };
  Next Take() FIRN_EXCLUDES(mutex_);

 private:
  void Wake() FIRN_REQUIRES(mutex_);

  mutable Mutex mutex_;
  Callbacks callbacks_ FIRN_GUARDED_BY(mutex_);
  std::deque<Rope> messages_ FIRN_GUARDED_BY(mutex_);
  std::size_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<RpcStatus> end_ FIRN_GUARDED_BY(mutex_);
  bool is_open_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;  // Cleared when Take returns nothing.
  mutable bool was_full_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
