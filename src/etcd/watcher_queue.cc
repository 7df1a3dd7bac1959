// SPDX-License-Identifier: Apache-2.0
#include "etcd/watcher_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace firn::etcd {

namespace {

// Each task overlaps its own reads, so more tasks would mostly add memory.
constexpr unsigned kQueueTasksMax = 4;
constexpr std::size_t kBatchWatchersMax = 512;

}  // namespace

WatcherQueue::WatcherQueue(Scheduler& scheduler, Lane lane, Serve serve)
    : serve_(std::move(serve)) {
  while (tasks_.size() < std::min(scheduler.threads(), kQueueTasksMax)) {
    tasks_.emplace_back(
        scheduler, lane, [this] { ServeBatch(); }, RepeatingTask::Again::kBehindOthers);
  }
}

void WatcherQueue::Stop() {
  for (RepeatingTask& task : tasks_) {
    task.Stop();
  }
}

void WatcherQueue::Add(std::vector<WatcherPointer> watchers) {
  if (watchers.empty()) {
    return;
  }
  {
    MutexLock lock(mutex_);
    std::ranges::move(watchers, std::back_inserter(waiting_));
  }
  WakeTask();
}

// If all tasks are busy, whichever ends first takes the work.
void WatcherQueue::WakeTask() {
  const auto idle = std::ranges::find(tasks_, false, &RepeatingTask::is_scheduled);
  if (idle != tasks_.end()) {
    return idle->Schedule();
  }
  for (RepeatingTask& task : tasks_) {
    task.Schedule();
  }
}

void WatcherQueue::ServeBatch() {
  std::vector<WatcherPointer> batch;
  bool has_more = false;
  {
    MutexLock lock(mutex_);
    if (waiting_.empty()) {
      return;
    }
    const std::uint64_t first = waiting_.front()->next;
    for (WatcherPointer& watcher : waiting_) {
      if (batch.size() < kBatchWatchersMax && watcher->next >= first &&
          watcher->next - first < kBatchRevisionsMax) {
        batch.push_back(std::exchange(watcher, nullptr));
      }
    }
    std::erase(waiting_, nullptr);
    has_more = !waiting_.empty();
  }
  if (has_more) {
    WakeTask();
  }
  // The batch may end before it reaches the others, so they return to the queue before the first.
  std::ranges::rotate(batch, batch.begin() + 1);
  serve_(std::move(batch));
}

}  // namespace firn::etcd
