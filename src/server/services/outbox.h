// SPDX-License-Identifier: Apache-2.0
//
// What a stream has to say to its client, until it is sent. Whoever speaks never waits: he asks
// first whether there is room. What sends is woken when there is something again. Thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>

#include "base/mutex.h"
#include "rpc/wire_format.h"

namespace firn::server {

class Outbox {
 public:
  struct Callbacks {
    // Called under the mutex, at most once until Take has found nothing: what sends is to look.
    std::function<void()> wake;
    // Somebody was told that there was no room, and now there is.
    std::function<void()> has_room_again;
  };

  // Of whoever sends, before anything is said.
  void Open(Callbacks callbacks) FIRN_EXCLUDES(mutex_);
  // Nothing is sent, and no callback is started, after this.
  void Close() FIRN_EXCLUDES(mutex_);

  void Put(Rope message) FIRN_EXCLUDES(mutex_);
  // After all that was put. The first counts.
  void End(RpcStatus status) FIRN_EXCLUDES(mutex_);
  bool HasRoom() const FIRN_EXCLUDES(mutex_);

  // What comes next: a message, or how the stream ends; nothing: wait to be woken.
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
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;  // Take has not found nothing since.
  mutable bool was_full_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
