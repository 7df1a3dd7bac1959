// SPDX-License-Identifier: Apache-2.0
#include "etcd/watch_hub.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

namespace firn::etcd {

namespace {

// The feed task itself catches up watchers that lag by fewer revisions.
constexpr std::uint64_t kMissedMax = 1'000;
// Limits for one catch-up batch.
constexpr std::uint64_t kBatchRevisionsMax = 1'000;
constexpr std::size_t kBatchWatchersMax = 512;
// Checks for idle watchers per progress interval.
constexpr int kChecksPerInterval = 10;

}  // namespace

WatchHub::WatchHub(Setup setup) : setup_(std::move(setup)) {
  timer_ = setup_.scheduler->Every(setup_.progress_interval / kChecksPerInterval,
                                   [this] { NoteRevision(); });
}

WatchHub::~WatchHub() { Stop(); }

void WatchHub::Stop() {
  if (const TimerId timer = std::exchange(timer_, 0)) {
    setup_.scheduler->Cancel(timer);
  }
  feed_.Stop();
  catch_up_.Stop();
}

WatcherPointer WatchHub::Add(std::shared_ptr<WatchReceiver> receiver, WatchRequest request) {
  auto watcher = std::make_shared<Watcher>(std::move(receiver), std::move(request));
  watcher_count_.fetch_add(1);
  HandToFeed({watcher});
  return watcher;
}

void WatchHub::Remove(Watcher& watcher) {
  if (watcher.is_removed.exchange(true)) {
    return;
  }
  watcher_count_.fetch_sub(1);
  {
    MutexLock lock(mutex_);
    has_removed_ = true;
  }
  feed_.Schedule();
  catch_up_.Schedule();
}

void WatchHub::AskProgress(std::shared_ptr<WatchReceiver> receiver,
                           std::vector<WatcherPointer> watchers, std::uint64_t question) {
  {
    MutexLock lock(mutex_);
    progress_requests_.push_back(
        {.receiver = std::move(receiver), .watchers = std::move(watchers), .number = question});
  }
  feed_.Schedule();
}

void WatchHub::NoteRevision() {
  if (watcher_count_.load() > 0) {
    feed_.Schedule();
  }
}

void WatchHub::HandToFeed(std::vector<WatcherPointer> watchers) {
  {
    MutexLock lock(mutex_);
    std::ranges::move(watchers, std::back_inserter(to_feed_));
  }
  feed_.Schedule();
}

void WatchHub::HandToCatchUp(std::vector<WatcherPointer> watchers) {
  {
    MutexLock lock(mutex_);
    std::ranges::move(watchers, std::back_inserter(to_catch_up_));
  }
  catch_up_.Schedule();
}

void WatchHub::Feed() {
  std::vector<WatcherPointer> arrived;
  std::vector<ProgressRequest> progress_requests;
  bool has_removed = false;
  {
    MutexLock lock(mutex_);
    arrived = std::exchange(to_feed_, {});
    progress_requests = std::exchange(progress_requests_, {});
    has_removed = std::exchange(has_removed_, false);
  }
  if (has_removed) {
    synced_.DropRemoved();
  }
  const WatchedStore store = setup_.store();
  NotifySynced(store);
  AdmitWatchers(store, std::move(arrived));
  pin_ = synced_.empty() ? nullptr : store.history->At(store.state.sequence);
  for (const ProgressRequest& question : progress_requests) {
    SendProgress(question);
  }
  SendPeriodicProgress();
}

// Moves watchers to the catch-up task if their receiver is full or the history is unavailable.
void WatchHub::NotifySynced(const WatchedStore& store) {
  while (position_ < store.state.revision && !synced_.empty()) {
    EventReader reader(store, setup_.encode, synced_);
    const Result<std::uint64_t> reached = reader.ReadRevisions(position_ + 1, store.state.revision);
    std::vector<WatcherPointer> unsynced;
    if (!reached || *reached == position_) {
      for (Watcher* watcher : synced_.All()) {
        watcher->next = std::max(watcher->next, position_ + 1);
        unsynced.push_back(watcher->shared_from_this());
      }
      MarkUnsynced(std::move(unsynced));
      break;
    }
    const std::chrono::nanoseconds now = Now();
    for (Watcher* watcher : reader.touched()) {
      if (watcher->receiver->HasRoom()) {
        watcher->receiver->Take(watcher->Drain(store.state.revision, now));
      } else {
        watcher->next = watcher->pending_from;
        unsynced.push_back(watcher->shared_from_this());
      }
    }
    position_ = *reached;
    MarkUnsynced(std::move(unsynced));
  }
  position_ = store.state.revision;
}

void WatchHub::MarkUnsynced(std::vector<WatcherPointer> watchers) {
  for (const WatcherPointer& watcher : watchers) {
    watcher->pending.clear();
    watcher->is_synced = false;
    synced_.Remove(*watcher);
  }
  if (!watchers.empty()) {
    HandToCatchUp(std::move(watchers));
  }
}

// The store advances during catch-up, so the last few revisions are delivered here, where
// `position_` cannot move.
void WatchHub::AdmitWatchers(const WatchedStore& store, std::vector<WatcherPointer> arrived) {
  std::vector<WatcherPointer> unsynced;
  while (!arrived.empty()) {
    std::vector<WatcherPointer> missed;
    for (WatcherPointer& watcher : arrived) {
      if (watcher->is_removed) {
        continue;
      }
      if (watcher->next > position_) {
        watcher->is_synced = true;
        watcher->notified_at = Now();
        synced_.Add(std::move(watcher));
      } else if (position_ - watcher->next < kMissedMax && watcher->receiver->HasRoom()) {
        missed.push_back(std::move(watcher));
      } else {
        unsynced.push_back(std::move(watcher));
      }
    }
    SyncWatchers(store, missed);
    arrived = std::move(missed);
  }
  if (!unsynced.empty()) {
    HandToCatchUp(std::move(unsynced));
  }
}

void WatchHub::SendProgress(const ProgressRequest& question) const {
  const bool all_synced =
      std::ranges::all_of(question.watchers, [this](const WatcherPointer& watcher) {
        return watcher->is_removed || (watcher->is_synced && watcher->next <= position_ + 1);
      });
  if (all_synced) {
    question.receiver->Take(
        {.watch = kAllWatches, .revision = position_, .question = question.number});
  }
}

void WatchHub::SendPeriodicProgress() {
  const std::chrono::nanoseconds now = Now();
  if (now - progress_checked_at_ < setup_.progress_interval / kChecksPerInterval) {
    return;
  }
  progress_checked_at_ = now;
  for (Watcher* watcher : synced_.All()) {
    if (watcher->request.wants_progress && watcher->next <= position_ + 1 &&
        now - watcher->notified_at >= setup_.progress_interval) {
      watcher->receiver->Take(watcher->Drain(position_, now));
    }
  }
}

void WatchHub::CatchUp() {
  {
    MutexLock lock(mutex_);
    std::ranges::move(std::exchange(to_catch_up_, {}), std::back_inserter(unsynced_));
  }
  std::erase_if(unsynced_,
                [](const WatcherPointer& watcher) { return watcher->is_removed.load(); });
  std::vector<WatcherPointer> batch;
  std::vector<WatcherPointer> waiting;
  for (WatcherPointer& watcher : unsynced_) {
    const bool in_batch = batch.size() < kBatchWatchersMax && watcher->receiver->HasRoom();
    (in_batch ? batch : waiting).push_back(std::move(watcher));
  }
  unsynced_ = std::move(waiting);
  if (batch.empty()) {
    return;
  }
  const WatchedStore store = setup_.store();
  SyncWatchers(store, batch);
  std::vector<WatcherPointer> caught_up;
  for (WatcherPointer& watcher : batch) {
    (watcher->next > store.state.revision ? caught_up : unsynced_).push_back(std::move(watcher));
  }
  if (!caught_up.empty()) {
    HandToFeed(std::move(caught_up));
  }
  if (!unsynced_.empty()) {
    catch_up_.Schedule();
  }
}

void WatchHub::EndWatch(Watcher& watcher, WatchNotification why, const WatchedStore& store) {
  if (!watcher.is_removed.exchange(true)) {
    watcher_count_.fetch_sub(1);
    why.watch = watcher.request.id;
    why.revision = store.state.revision;
    watcher.receiver->Take(std::move(why));
  }
}

void WatchHub::SyncWatchers(const WatchedStore& store, std::vector<WatcherPointer>& watchers) {
  const auto compacted =
      static_cast<std::uint64_t>(std::max<std::int64_t>(store.state.compacted, 0));
  std::erase_if(watchers, [&](const WatcherPointer& watcher) {
    if (watcher->next >= compacted) {
      return false;
    }
    EndWatch(*watcher, {.compacted = compacted}, store);
    return true;
  });
  if (watchers.empty()) {
    return;
  }
  WatcherIndex index;
  std::uint64_t first = std::numeric_limits<std::uint64_t>::max();
  for (const WatcherPointer& watcher : watchers) {
    first = std::min(first, watcher->next);
    index.Add(watcher);
  }
  first = std::max<std::uint64_t>(first, 2);  // Nothing was written at 1.
  const std::uint64_t last = std::min(first + kBatchRevisionsMax - 1, store.state.revision);
  EventReader reader(store, setup_.encode, index);
  const Result<std::uint64_t> reached =
      first > last ? Result<std::uint64_t>(last) : reader.ReadRevisions(first, last);
  if (!reached && setup_.on_error) {
    setup_.on_error(reached.error());
  }
  const bool is_lost = !reached || (*reached < first && first <= last);
  const std::chrono::nanoseconds now = Now();
  for (Watcher* watcher : reader.touched()) {
    if (is_lost) {
      watcher->pending.clear();
    } else {
      watcher->receiver->Take(watcher->Drain(store.state.revision, now));
    }
  }
  std::erase_if(watchers, [&](const WatcherPointer& watcher) {
    if (is_lost && watcher->next <= first) {
      // A client skips what it believes to be compacted, but another member can still read it.
      EndWatch(*watcher,
               reached ? WatchNotification{.compacted = std::max(compacted, first + 1)}
                       : WatchNotification{.failure = reached.error().Describe()},
               store);
      return true;
    }
    watcher->next = std::max(watcher->next, is_lost ? first : *reached + 1);
    return false;
  });
}

}  // namespace firn::etcd
