// SPDX-License-Identifier: Apache-2.0
//
// Tracks whether the node accepts client requests, and if not, why. Thread-safe.
#pragma once

#include <atomic>
#include <string>

#include "base/mutex.h"
#include "server/member/rpc_error.h"

namespace firn::server {

class Availability {
 public:
  bool is_open() const { return is_open_.load(std::memory_order_relaxed); }

  // Rejects new requests because the node is shutting down.
  void Drain() { is_open_.store(false); }

  // Records that `by`, in another cluster, claims this node, which most likely lost its disk and
  // founded a second cluster. The first claim wins; later ones return false.
  bool Claim(const std::string& by) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (!claimed_by_.empty()) {
      return false;
    }
    claimed_by_ = by;
    is_open_.store(false);
    return true;
  }
  // Empty if unclaimed.
  std::string claimed_by() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return claimed_by_;
  }

  // Whether the node has detected its removal. Peers may disconnect it before it receives that
  // entry.
  bool was_removed() const { return was_removed_.load(std::memory_order_relaxed); }
  void NoteRemoved() {
    was_removed_.store(true);
    is_open_.store(false);
  }

  // Requires !is_open().
  RpcError WhyClosed() const {
    const std::string by = claimed_by();
    return by.empty() ? Draining() : Claimed(by);
  }

 private:
  std::atomic<bool> is_open_{true};
  std::atomic<bool> was_removed_{false};
  mutable Mutex mutex_;
  std::string claimed_by_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
