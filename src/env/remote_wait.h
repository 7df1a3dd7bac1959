// SPDX-License-Identifier: Apache-2.0
//
// Marks the calling thread as waiting for another machine. Shared threads (thread_scheduler.h)
// replace one that stalls there, so that an object store that hangs does not stop other databases.
// It has no effect on any other thread.
#pragma once

namespace firn {

class ThreadGroup;

class RemoteWait {
 public:
  RemoteWait();
  ~RemoteWait();
  RemoteWait(const RemoteWait&) = delete;
  RemoteWait& operator=(const RemoteWait&) = delete;

 private:
  ThreadGroup* const group_;
};

}  // namespace firn
