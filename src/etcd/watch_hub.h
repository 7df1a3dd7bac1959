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
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/planted_defect.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"
#include "etcd/rows.h"
#include "etcd/store.h"
#include "etcd/txn.h"
#include "firn/result.h"

namespace firn::etcd {

// --- Watchers.
//
// The building blocks of WatchHub: watchers, an index of them by key, and a reader for events.

// --- Watcher.

// Encoded once and shared by all recipients.
using SharedEvent = std::shared_ptr<const std::string>;

// One notification for a watcher.
struct WatchNotification {
  std::int64_t watch = 0;             // Watch ID, or kAllWatches.
  std::uint64_t revision = 0;         // Store revision at delivery.
  std::vector<SharedEvent> events{};  // Empty in a progress notification.
  std::uint64_t compacted = 0;        // If nonzero, the watch ends: its events were compacted.
  std::uint64_t question = 0;         // The AskProgress call that this answers.
  std::string failure{};              // If not empty, the watch ends: its events are unreadable.
};
inline constexpr std::int64_t kAllWatches = -1;

// A client's stream. Thread-safe.
class WatchReceiver {
 public:
  virtual ~WatchReceiver() = default;
  // Must not block or drop the notification.
  virtual void Take(WatchNotification notification) = 0;
  // While false, the receiver's watchers fall behind. WatchHub::NoteRoom resumes them.
  virtual bool HasRoom() const = 0;
};

struct WatchRequest {
  std::int64_t id = 0;
  std::string key;
  std::string end{};
  std::uint64_t start = 0;  // The first revision of interest.
  bool wants_puts = true;
  bool wants_deletes = true;
  bool wants_previous = false;
  bool wants_progress = false;  // Requests periodic notifications while idle.

  KeyInterval keys() const { return {.key = key, .end = end}; }
};

struct Watcher : std::enable_shared_from_this<Watcher> {
  Watcher(std::shared_ptr<WatchReceiver> to, WatchRequest watch)
      : receiver(std::move(to)), request(std::move(watch)), next(request.start) {}

  // Moves the pending events into a notification.
  WatchNotification Drain(std::uint64_t revision, std::chrono::nanoseconds now) {
    notified_at = now;
    return {.watch = request.id, .revision = revision, .events = std::exchange(pending, {})};
  }

  const std::shared_ptr<WatchReceiver> receiver;
  const WatchRequest request;
  std::atomic<bool> is_removed{false};

  // Only the task that currently owns the watcher may access the fields below.
  std::uint64_t next;      // The first undelivered revision.
  bool is_synced = false;  // Served by the feed task.
  std::vector<SharedEvent> pending{};
  std::uint64_t pending_from = 0;  // The revision of the first pending event.
  std::chrono::nanoseconds notified_at{0};
};
using WatcherPointer = std::shared_ptr<Watcher>;

// --- Watcher index.
//
// Finds watchers by key. Single keys and prefixes, by far the most common, use hash tables, with
// one lookup per watched prefix length. Other ranges are scanned linearly.

class WatcherIndex {
 public:
  void Add(WatcherPointer watcher);
  void Remove(const Watcher& watcher);
  // Drops watchers marked `is_removed`.
  void DropRemoved();

  // The pointers are valid until the index changes.
  std::vector<Watcher*> Find(std::string_view key) const;
  std::vector<Watcher*> All() const;

  bool empty() const { return size_ == 0; }

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const {
      return std::hash<std::string_view>()(text);
    }
  };
  using Watchers = std::vector<WatcherPointer>;
  using ByText = std::unordered_map<std::string, Watchers, Hash, std::equal_to<>>;

  Watchers& GroupOf(const WatchRequest& request);

  std::size_t size_ = 0;
  ByText by_key_;
  std::map<std::size_t, ByText> by_prefix_;  // By prefix length.
  std::map<std::pair<std::string, std::string>, Watchers> by_range_;
};

// --- Event reader.
//
// Reconstructs events from rows: a history row lists the keys that a revision changed, and each key
// is read as of that revision. Live and historical events share this path, so watches add no cost
// to applying a write. Not thread-safe.

struct Event {
  bool is_delete = false;  // If set, only the key and its mod revision are valid.
  KeyValue key;
  std::optional<KeyValue> previous{};  // Before the revision.
};
using EncodeEvent = std::function<std::string(const Event&)>;

// A store's current state and its history.
struct WatchedStore {
  std::shared_ptr<const History> history;
  StoreState state;
};

class EventReader {
 public:
  // Reads one batch. The arguments must outlive the reader.
  EventReader(const WatchedStore& store, const EncodeEvent& encode, const WatcherIndex& watchers)
      : history_(*store.history),
        compacted_(store.state.compacted),
        encode_(encode),
        watchers_(watchers) {}

  // Appends the undelivered events of revisions [first, last], which the store must have reached,
  // to each watcher. Returns the last revision read, stopping early at a compacted revision or when
  // the batch is full.
  Result<std::uint64_t> ReadRevisions(std::uint64_t first, std::uint64_t last);
  // The watchers that got events.
  const std::vector<Watcher*>& touched() const { return touched_; }

 private:
  Result<void> QueueEvent(const Change& change, std::uint64_t revision);
  Result<SharedEvent> Encode(const Change& change, std::uint64_t revision, bool with_previous);

  const History& history_;
  const std::int64_t compacted_;
  const EncodeEvent& encode_;
  const WatcherIndex& watchers_;
  std::unique_ptr<RowReader> rows_;      // Reads the current state.
  std::uint64_t sequence_ = 0;           // The sequence of the revision being read.
  std::uint64_t previous_sequence_ = 0;  // 0 if unknown.
  std::vector<Watcher*> touched_;
  std::size_t bytes_ = 0;
};

// --- The hub.

class WatchHub {
 public:
  struct Setup {
    std::shared_ptr<Scheduler> scheduler;
    std::function<WatchedStore()> store;  // Returns the current store. Called on any thread.
    EncodeEvent encode;
    std::chrono::nanoseconds progress_interval = std::chrono::minutes(10);
    std::function<void(const Error&)> on_error{};  // Reports errors that end a watch. May be null.
    PlantedDefect defect = PlantedDefect::kNone;   // For tests only.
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
  bool Has(PlantedDefect defect) const { return IsPlanted(setup_.defect, defect); }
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
