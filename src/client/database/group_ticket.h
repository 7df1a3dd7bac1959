// SPDX-License-Identifier: Apache-2.0
//
// Lets an interrupted caller leave a group of writes. Afterwards the group's mutations are never
// sent again, so the caller either knows that its write has not left, or has the ID by which to
// settle it. Thread-safe.
#pragma once

#include <optional>

#include "base/mutex.h"
#include "base/write_id.h"

namespace firn::client {

class GroupTicket {
 public:
  // Call before each attempt. If it returns false, send a fence in place of the mutations.
  bool Admit(const WriteId& id) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (!is_withdrawn_) {
      sent_as_ = id;
    }
    return !is_withdrawn_;
  }

  // Returns the ID of the last attempt that was admitted.
  std::optional<WriteId> Withdraw() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    is_withdrawn_ = true;
    return sent_as_;
  }

 private:
  Mutex mutex_;
  bool is_withdrawn_ FIRN_GUARDED_BY(mutex_) = false;
  std::optional<WriteId> sent_as_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
