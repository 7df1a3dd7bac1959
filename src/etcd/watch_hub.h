// SPDX-License-Identifier: Apache-2.0
//
// Delivers events to watchers: exactly once, in revision order, and a whole revision at a time. The
// feed task serves synced watchers, which are all at the same revision. The catch-up task reads
// history for watchers that start in the past or whose clients are slow, so a slow client delays no
// others. A watcher that catches up returns to the feed at an exact revision.
//
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"
#include "etcd/event_reader.h"
#include "firn/result.h"

namespace firn::etcd {

class WatchHub {
 public:
  struct Setup {
    std::shared_ptr<Scheduler> scheduler;
    std::function<WatchedStore()> store;  // Returns the current store. Called on any thread.
    EncodeEvent encode;
    std::chrono::nanoseconds progress_interval = std::chrono::minutes(10);
    std::function<void(const Error&)> on_error{};  // Reports errors that end a watch. May be null.
  };

  explicit WatchHub(Setup setup);
  ~WatchHub();
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;

  // Anything sent to the receiver before this call precedes all of the watch's events.
  WatcherPointer Add(std::shared_ptr<WatchReceiver> receiver, WatchRequest request)
      FIRN_EXCLUDES(mutex_);
  // Stops further deliveries. One that is already in flight may still reach the receiver.
  void Remove(Watcher& watcher) FIRN_EXCLUDES(mutex_);
  // Sends the receiver the revision that all `watchers` have reached, tagged with kAllWatches and
  // `question`. Sends nothing if any is behind. Does not cover watchers added later.
  void AskProgress(std::shared_ptr<WatchReceiver> receiver, std::vector<WatcherPointer> watchers,
                   std::uint64_t question) FIRN_EXCLUDES(mutex_);

  // Call when the store has a new revision. Cheap.
  void NoteRevision();
  // Call when a full receiver has room again.
  void NoteRoom() { catch_up_.Schedule(); }

  std::int64_t watcher_count() const { return watcher_count_.load(); }

  // Stops all deliveries and waits for those in flight.
  void Stop();

 private:
  struct ProgressRequest {
    std::shared_ptr<WatchReceiver> receiver;
    std::vector<WatcherPointer> watchers;
    std::uint64_t number = 0;
  };

  void Feed() FIRN_EXCLUDES(mutex_);
  void NotifySynced(const WatchedStore& store);
  void MarkUnsynced(std::vector<WatcherPointer> watchers);
  void AdmitWatchers(const WatchedStore& store, std::vector<WatcherPointer> arrived);
  void SendProgress(const ProgressRequest& question) const;
  void SendPeriodicProgress();

  void CatchUp() FIRN_EXCLUDES(mutex_);
  // Delivers one batch of missed events to `watchers`, which must have room. Cancels and removes
  // those that cannot continue.
  void SyncWatchers(const WatchedStore& store, std::vector<WatcherPointer>& watchers);
  // Cancels a watcher whose next revision precedes `compacted`.
  void EndWatch(Watcher& watcher, WatchNotification why, const WatchedStore& store);

  std::chrono::nanoseconds Now() const { return setup_.scheduler->clock().Now(); }
  void HandToFeed(std::vector<WatcherPointer> watchers) FIRN_EXCLUDES(mutex_);
  void HandToCatchUp(std::vector<WatcherPointer> watchers) FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  std::atomic<std::int64_t> watcher_count_{0};

  // Owned by the feed task.
  WatcherIndex synced_;
  std::uint64_t position_ = 0;      // All synced watchers have reached this revision.
  std::unique_ptr<RowReader> pin_;  // Pins the history from `position_` on.
  std::chrono::nanoseconds progress_checked_at_{0};

  std::vector<WatcherPointer> unsynced_;  // Owned by the catch-up task.

  Mutex mutex_;
  std::vector<WatcherPointer> to_feed_ FIRN_GUARDED_BY(mutex_);
  std::vector<WatcherPointer> to_catch_up_ FIRN_GUARDED_BY(mutex_);
  std::vector<ProgressRequest> progress_requests_ FIRN_GUARDED_BY(mutex_);
  bool has_removed_ FIRN_GUARDED_BY(mutex_) = false;

  static constexpr Lane kWatchLane{"firn-watch"};       // Delivers new events.
  static constexpr Lane kCatchUpLane{"firn-catch-up"};  // Delivers missed events.
  RepeatingTask feed_{*setup_.scheduler, kWatchLane, [this] { Feed(); }};
  RepeatingTask catch_up_{*setup_.scheduler, kCatchUpLane, [this] { CatchUp(); },
                          RepeatingTask::Again::kBehindOthers};
  TimerId timer_ = 0;
};

}  // namespace firn::etcd
