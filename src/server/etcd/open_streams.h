// SPDX-License-Identifier: Apache-2.0
//
// Tracks streams so that the server can end them: all on shutdown, and those that require a leader
// (metadata `hasleader: true`) after a period without one. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "server/service/outbox.h"

namespace firn::server {

class OpenStreams {
 public:
  explicit OpenStreams(const Clock& clock) : clock_(clock) {}

  void Add(const std::shared_ptr<Outbox>& stream, bool needs_leader, bool awaits_writes)
      FIRN_EXCLUDES(mutex_);
  // Ends the streams that wait for this member to apply writes, such as watches.
  void EndWaiting(const rpc::RpcStatus& status) FIRN_EXCLUDES(mutex_) {
    EndWhere(&Stream::awaits_writes, status);
  }
  void EndAll(const rpc::RpcStatus& status) FIRN_EXCLUDES(mutex_);
  // False until the first leader is known. Until then, new streams may wait for one.
  bool has_had_leader() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return has_had_leader_;
  }
  // Call periodically. Streams that time out waiting for a leader end with kErrNoLeader.
  void NoteLeader(bool has_leader) FIRN_EXCLUDES(mutex_);

 private:
  struct Stream {
    std::weak_ptr<Outbox> outbox;
    bool needs_leader = false;
    bool awaits_writes = false;
  };

  void EndWhere(bool Stream::* flag, const rpc::RpcStatus& status) FIRN_EXCLUDES(mutex_);

  const Clock& clock_;
  mutable Mutex mutex_;
  bool has_had_leader_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<Stream> streams_ FIRN_GUARDED_BY(mutex_);
  std::size_t swept_ FIRN_GUARDED_BY(mutex_) = 0;  // Streams left after the last sweep.
  std::optional<std::chrono::nanoseconds> leaderless_since_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
