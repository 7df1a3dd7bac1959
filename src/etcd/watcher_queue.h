// SPDX-License-Identifier: Apache-2.0
//
// Watchers that wait for the disk, and the tasks that serve them. A task takes the watcher that has
// waited longest, together with those that are shortly ahead of it, so that their reads overlap and
// their events are shared. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "base/mutex.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"
#include "etcd/watcher.h"

namespace firn::etcd {

class WatcherQueue {
 public:
  // The watchers of a batch are less than this many revisions ahead of its first.
  static constexpr std::uint64_t kBatchRevisionsMax = 1'000;

  using Serve = std::function<void(std::vector<WatcherPointer> batch)>;

  // `lane` must allow tasks side by side. `scheduler` outlives the queue, or its Stop.
  WatcherQueue(Scheduler& scheduler, Lane lane, Serve serve);

  // Takes ownership of the watchers.
  void Add(std::vector<WatcherPointer> watchers) FIRN_EXCLUDES(mutex_);
  // Waits for the batches that are being served, and starts no more.
  void Stop();

 private:
  void WakeTask();
  void ServeBatch() FIRN_EXCLUDES(mutex_);

  const Serve serve_;
  Mutex mutex_;
  std::deque<WatcherPointer> waiting_ FIRN_GUARDED_BY(mutex_);
  std::deque<RepeatingTask> tasks_;
};

}  // namespace firn::etcd
