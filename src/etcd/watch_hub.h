// SPDX-License-Identifier: Apache-2.0
//
// Tells watchers what happens to their keys: every event once, in the order of revisions, all of a
// revision together. Two tasks share the work. One tells those that are synced, who have heard
// everything up to the same revision; the other reads the past for those that are behind, since
// they start there or their clients take events too slowly. So a slow client holds up nobody. Who
// has caught up is handed back at an exact revision.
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
#include "base/planted_defect.h"
#include "env/scheduler.h"
#include "etcd/watcher.h"

namespace firn::etcd {

class WatchHub {
 public:
  struct Setup {
    std::shared_ptr<Scheduler> scheduler;
    std::function<WatchedStore()> store;  // Of now. Any thread.
    EncodeEvent encode;
    std::chrono::nanoseconds progress_interval = std::chrono::minutes(10);
    std::function<void(const Error&)> on_error{};  // A watch ends with it. May be null.
    PlantedDefect defect = PlantedDefect::kNone;   // Tests alone.
  };

  explicit WatchHub(Setup setup);
  ~WatchHub();
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;

  // Whoever has sent the receiver word of the new watch before this, has sent it before all events.
  WatcherPointer Add(std::shared_ptr<WatchReceiver> receiver, WatchRequest request)
      FIRN_EXCLUDES(mutex_);
  // It may be told a last time while this is called, not after.
  void Remove(Watcher& watcher) FIRN_EXCLUDES(mutex_);
  // Tells the receiver, by kAllWatches and with the number of the question, up to which revision
  // all these watchers have heard everything; nothing if one of them is behind. The answer says
  // nothing of watchers that the receiver has added since.
  void AskProgress(std::shared_ptr<WatchReceiver> receiver, std::vector<WatcherPointer> watchers,
                   std::uint64_t question) FIRN_EXCLUDES(mutex_);

  // The store has a new revision. Short.
  void NoteRevision();
  // A receiver that had none has room again.
  void NoteRoom() { catch_up_.Schedule(); }

  // Nobody is told anything any more. Waits for those who are being told.
  void Stop();

 private:
  struct Question {
    std::shared_ptr<WatchReceiver> receiver;
    std::vector<WatcherPointer> watchers;
    std::uint64_t number = 0;
  };

  void Feed() FIRN_EXCLUDES(mutex_);
  void TellSynced(const WatchedStore& store);
  void LoseSync(std::vector<WatcherPointer> watchers);
  void Join(const WatchedStore& store, std::vector<WatcherPointer> arrived);
  void AnswerProgress(const Question& question) const;
  void TellProgressWhenDue();

  void CatchUp() FIRN_EXCLUDES(mutex_);
  // Tells these, who have room, some of what they have missed. Watches that cannot be led on end
  // and are taken out.
  void Lead(const WatchedStore& store, std::vector<WatcherPointer>& watchers);
  // What the watcher needs next was compacted, up to that revision.
  void End(Watcher& watcher, std::uint64_t compacted, const WatchedStore& store);

  void Tell(Watcher& watcher, std::uint64_t revision) const;
  void Fail(const Error& error) const;
  bool Has(PlantedDefect defect) const { return IsPlanted(setup_.defect, defect); }
  void HandToFeed(std::vector<WatcherPointer> watchers) FIRN_EXCLUDES(mutex_);
  void HandToCatchUp(std::vector<WatcherPointer> watchers) FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  std::atomic<std::int64_t> watcher_count_{0};

  // The feed's.
  WatcherIndex synced_;
  std::uint64_t position_ = 0;       // All synced watchers have heard everything up to it.
  std::unique_ptr<RowReader> held_;  // Keeps what comes after it from being forgotten.
  std::chrono::nanoseconds progress_told_{0};

  std::vector<WatcherPointer> behind_;  // The catching up's.

  Mutex mutex_;
  std::vector<WatcherPointer> to_feed_ FIRN_GUARDED_BY(mutex_);
  std::vector<WatcherPointer> to_catch_up_ FIRN_GUARDED_BY(mutex_);
  std::vector<Question> questions_ FIRN_GUARDED_BY(mutex_);
  bool has_removed_ FIRN_GUARDED_BY(mutex_) = false;

  RepeatingTask feed_;
  RepeatingTask catch_up_;
  TimerId timer_ = 0;
};

}  // namespace firn::etcd
