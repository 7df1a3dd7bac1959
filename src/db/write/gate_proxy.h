// SPDX-License-Identifier: Apache-2.0
//
// Tells the WriteGate that a worker thread acts for an asynchronous caller, whose holds belong to
// no thread.
#pragma once

#include <atomic>
#include <functional>

namespace firn {

struct GateProxy {
  // Null unless this thread is in Run.
  static GateProxy* OfThisThread();
  void Run(const std::function<void()>& work);

  // Stands for the thread: it owns the holds that `work` takes, and its writes pass them.
  const void* holder = nullptr;
  // If false, a write that would wait for a hold fails instead, and leaves the thread to others.
  bool may_wait = true;
  // Ends a wait for a hold within kExpiryCheckInterval. Any thread may set it.
  std::atomic<bool> is_cancelled{false};
  // A thread that sets is_cancelled, and then finds this set, knows that nothing will be written.
  std::atomic<bool> is_waiting{false};
  // Set if the gate has stopped a write for one of those two reasons. Nothing was written.
  bool was_stopped = false;
};

}  // namespace firn
