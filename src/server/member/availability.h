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

  // What startup is waiting for; empty once the node is serving.
  std::string startup_status() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return startup_status_;
  }
  void SetStartupStatus(const std::string& why) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    startup_status_ = why;
  }

  // A stopping node fails its health checks, but serves requests until Drain.
  bool is_stopping() const { return is_stopping_.load(); }
  void NoteStopping() { is_stopping_.store(true); }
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
  std::atomic<bool> is_stopping_{false};
  mutable Mutex mutex_;
  std::string startup_status_ FIRN_GUARDED_BY(mutex_) = "the node is starting";
  std::string claimed_by_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
