// SPDX-License-Identifier: Apache-2.0
//
// The streams of etcd's API that are open, so that they can be ended from the server's side: all of
// them when the node stops, and those whose clients want a leader (metadata `hasleader: true`) when
// there has been none for long. Thread-safe.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "server/services/outbox.h"

namespace firn::server {

class OpenStreams {
 public:
  explicit OpenStreams(const Clock& clock) : clock_(clock) {}

  void Add(const std::shared_ptr<Outbox>& stream, bool needs_leader) FIRN_EXCLUDES(mutex_);
  void EndAll(const RpcStatus& status) FIRN_EXCLUDES(mutex_);
  // Whether there was a leader since the start: before, a stream may wait for the first.
  bool has_had_leader() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return has_had_leader_;
  }
  // To be called now and then, with whether there is a leader.
  void NoteLeader(bool has_leader, const RpcStatus& without) FIRN_EXCLUDES(mutex_);

 private:
  struct Stream {
    std::weak_ptr<Outbox> outbox;
    bool needs_leader = false;
  };

  const Clock& clock_;
  mutable Mutex mutex_;
  bool has_had_leader_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<Stream> streams_ FIRN_GUARDED_BY(mutex_);
  std::size_t swept_ FIRN_GUARDED_BY(mutex_) = 0;  // How many were left when they were swept last.
  std::optional<std::chrono::nanoseconds> leaderless_since_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
