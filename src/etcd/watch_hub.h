// SPDX-License-Identifier: Apache-2.0
//
// Delivers events to watchers: exactly once, in revision order, and a whole revision at a time.
//
// The feed task follows the latest revision, and serves its watchers from memory. It never waits
// for the disk or for a client. A watcher leaves the feed if its receiver is full, or if one of its
// events is not in memory, which is common for previous values. Other tasks read for such watchers
// from disk, a few batches at a time. After each turn the feed task decides where a watcher goes
// next, so it rejoins the feed at an exact revision.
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
#include "etcd/watcher_queue.h"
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

  static constexpr Lane kFeedLane{"firn-watch"};
  // Reads from disk for synced watchers.
  static constexpr Lane kFetchLane{.name = "firn-watch-read", .order = Lane::Order::kSideBySide};
  // Reads from disk for watchers that start far back, or whose clients were slow.
  static constexpr Lane kCatchUpLane{.name = "firn-catch-up", .order = Lane::Order::kSideBySide};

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
  // `question`. Sends nothing if any is not synced. Does not cover watchers added later. While one
  // of them waits for the disk, the others get no later events, which the answer would contradict.
  void AskProgress(std::shared_ptr<WatchReceiver> receiver, std::vector<WatcherPointer> watchers,
                   std::uint64_t question) FIRN_EXCLUDES(mutex_);

  // Call when the store has a new revision. Cheap.
  void NoteRevision();
  // Call when a full receiver has room again.
  void NoteRoom() FIRN_EXCLUDES(mutex_);

  std::int64_t watcher_count() const { return watcher_count_.load(); }

  // Stops all deliveries and waits for those in flight.
  void Stop();

 private:
  using Watchers = std::vector<WatcherPointer>;
  struct ProgressRequest {
    std::shared_ptr<WatchReceiver> receiver;
    Watchers watchers;
    std::uint64_t number = 0;
    std::uint64_t revision = 0;  // Chosen once no earlier request pauses its watchers.
  };
  // Where the feed sends watchers that are behind it.
  struct Routes {
    Watchers from_memory;
    Watchers fetch;
    Watchers catch_up;
  };

  void Feed() FIRN_EXCLUDES(mutex_);
  // Appends the watchers that leave the feed to `behind`.
  void NotifyFeed(const WatchedStore& store, Watchers& behind);
  // Resumes the watcher at `next`, unless it starts later.
  WatcherPointer LeaveFeed(Watcher& watcher, std::uint64_t next);
  void AdmitWatchers(const WatchedStore& store, Watchers arrived);
  void Route(const WatchedStore& store, WatcherPointer watcher, Routes& routes);
  // Returns false if the request has to wait.
  bool AnswerProgress(const WatchedStore& store, ProgressRequest& question);
  void SendPeriodicProgress();

  void ReadFromDisk(Watchers watchers) FIRN_EXCLUDES(mutex_);
  // Delivers some of the events that the watchers have missed, and advances their `next`.
  void SyncWatchers(const WatchedStore& store, const Watchers& watchers,
                    EventReader::Source source);
  // Returns the last revision delivered.
  Result<std::uint64_t> Deliver(EventReader& reader, const Watchers& watchers);
  // Ends an unsynced watcher whose next revision is compacted, and then returns false.
  bool CheckCompaction(const WatchedStore& store, Watcher& watcher);
  void EndWatch(Watcher& watcher, WatchNotification why, const WatchedStore& store);

  std::chrono::nanoseconds Now() const { return setup_.scheduler->clock().Now(); }
  void HandToFeed(Watchers watchers) FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  std::atomic<std::int64_t> watcher_count_{0};

  // Owned by the feed task.
  WatcherIndex in_feed_;
  std::uint64_t position_ = 0;            // All watchers in the feed have reached this revision.
  std::shared_ptr<const RowReader> pin_;  // Pins the history from `position_` on.
  Watchers blocked_;                      // Their receivers are full.
  std::vector<ProgressRequest> waiting_requests_;
  std::chrono::nanoseconds progress_checked_at_{0};

  Mutex large_revision_turn_;  // For readers from disk. The feed never waits for it.

  Mutex mutex_;
  Watchers to_feed_ FIRN_GUARDED_BY(mutex_);
  std::vector<ProgressRequest> progress_requests_ FIRN_GUARDED_BY(mutex_);
  bool has_removed_ FIRN_GUARDED_BY(mutex_) = false;
  bool has_new_room_ FIRN_GUARDED_BY(mutex_) = false;

  RepeatingTask feed_{*setup_.scheduler, kFeedLane, [this] { Feed(); }};
  WatcherQueue fetch_{*setup_.scheduler, kFetchLane,
                      [this](Watchers batch) { ReadFromDisk(std::move(batch)); }};
  WatcherQueue catch_up_{*setup_.scheduler, kCatchUpLane,
                         [this](Watchers batch) { ReadFromDisk(std::move(batch)); }};
  TimerId timer_ = 0;
};

}  // namespace firn::etcd
