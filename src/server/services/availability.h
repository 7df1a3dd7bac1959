// SPDX-License-Identifier: Apache-2.0
//
// Whether the node takes requests of clients, and what it says to them when it does not.
// Thread-safe.
#pragma once

#include <atomic>
#include <string>

#include "base/mutex.h"
#include "server/services/refusal.h"

namespace firn::server {

class Availability {
 public:
  bool is_open() const { return is_open_.load(std::memory_order_relaxed); }

  // Nothing new is begun from now on, since the node is being stopped.
  void Drain() { is_open_.store(false); }

  // Members of another cluster take this node for theirs, so that its own data are most likely a
  // second beginning after a lost disk. `by` names them; the first stays. False: it was known.
  bool Claim(const std::string& by) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (!claimed_by_.empty()) {
      return false;
    }
    claimed_by_ = by;
    is_open_.store(false);
    return true;
  }
  // Empty: nobody.
  std::string claimed_by() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return claimed_by_;
  }

  // Whether the others were found to go on without this node. They may have closed their
  // connections before it could hear so.
  bool was_removed() const { return was_removed_.load(std::memory_order_relaxed); }
  void NoteRemoved() {
    was_removed_.store(true);
    is_open_.store(false);
  }

  // Of a node that is not open.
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
