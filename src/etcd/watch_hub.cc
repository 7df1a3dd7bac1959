// SPDX-License-Identifier: Apache-2.0
#include "etcd/watch_hub.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"

namespace firn::etcd {

namespace {

// A watcher that lags by fewer revisions counts as synced.
constexpr std::uint64_t kMissedMax = 1'000;
// A reader that has encoded this much lets other watchers have their turn.
constexpr std::size_t kTurnBytesMax = std::size_t{8} << 20;
// Checks for idle watchers per progress interval.
constexpr int kChecksPerInterval = 10;

std::uint64_t CompactedRevisionOf(const WatchedStore& store) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(store.state.compacted, 0));
}

// Nothing was written at revision 1.
std::uint64_t FirstToRead(const Watcher& watcher) {
  return std::max<std::uint64_t>(watcher.next, 2);
}

bool IsHistoryInMemory(const WatchedStore& store, std::uint64_t revision) {
  const std::unique_ptr<RowReader> rows = store.history->InMemoryAt(store.state.sequence);
  if (rows == nullptr) {
    return false;
  }
  const Result<std::optional<RowReader::Row>> row = rows->Get(HistoryRowName(revision));
  return row && *row;
}

bool AllHaveRoom(const std::vector<WatcherPointer>& watchers) {
  return std::ranges::all_of(watchers, [](const WatcherPointer& watcher) {
    return !watcher->is_removed && watcher->HasRoom();
  });
}

// Returns false if the receiver refuses the events, which then stay pending.
bool OfferPending(const EventReader& reader, Watcher& watcher, std::uint64_t revision,
                  std::chrono::nanoseconds now) {
  watcher.notified_at = now;
  const bool is_taken = watcher.receiver->Offer({.watch = watcher.request.id,
                                                 .revision = revision,
                                                 .events = reader.PendingEventsOf(watcher),
                                                 .watcher = &watcher});
  if (is_taken) {
    watcher.DropPending();
  }
  return is_taken;
}

// Lists no more events for a receiver that has refused some.
void OfferBatch(const EventReader& reader, const std::vector<WatcherPointer>& watchers,
                std::chrono::nanoseconds now) {
  std::set<const WatchReceiver*> full;
  for (const WatcherPointer& watcher : watchers) {
    if (!watcher->needs_disk && !watcher->pending.empty() &&
        (full.contains(watcher->receiver.get()) ||
         !OfferPending(reader, *watcher, watcher->until, now))) {
      full.insert(watcher->receiver.get());
      watcher->needs_disk = true;
    }
  }
}

template <typename Item>
void MoveAll(std::vector<Item>& from, std::vector<Item>& to) {
  std::ranges::move(from, std::back_inserter(to));
  from.clear();
}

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
  fetch_.Stop();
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

void WatchHub::NoteRoom() {
  {
    MutexLock lock(mutex_);
    has_new_room_ = true;
  }
  feed_.Schedule();
}

void WatchHub::HandToFeed(Watchers watchers) {
  {
    MutexLock lock(mutex_);
    MoveAll(watchers, to_feed_);
  }
  feed_.Schedule();
}

void WatchHub::Feed() {
  Watchers arrived;
  bool has_removed = false;
  bool has_new_room = false;
  {
    MutexLock lock(mutex_);
    arrived = std::exchange(to_feed_, {});
    MoveAll(progress_requests_, waiting_requests_);
    has_removed = std::exchange(has_removed_, false);
    has_new_room = std::exchange(has_new_room_, false);
  }
  if (has_removed) {
    in_feed_.DropRemoved();
  }
  if (has_removed || has_new_room) {
    MoveAll(blocked_, arrived);
  }
  const WatchedStore store = setup_.store();
  NotifyFeed(store, arrived);
  pin_ = store.history->At(store.state.sequence);
  AdmitWatchers(store, std::move(arrived));
  for (ProgressRequest& question : std::exchange(waiting_requests_, {})) {
    if (!AnswerProgress(store, question)) {
      waiting_requests_.push_back(std::move(question));
    }
  }
  SendPeriodicProgress();
  if (in_feed_.empty()) {
    pin_ = nullptr;
  }
}

void WatchHub::NotifyFeed(const WatchedStore& store, Watchers& behind) {
  while (position_ < store.state.revision && !in_feed_.empty()) {
    EventReader reader(store, setup_.encode, in_feed_, EventReader::Source::kMemory);
    const Result<void> found = reader.FindChanges(position_ + 1, store.state.revision);
    const Result<std::uint64_t> reached = found ? reader.ReadBatch() : found.error();
    if (!reached || *reached == position_) {
      for (Watcher* watcher : in_feed_.All()) {
        watcher->needs_disk = true;
        behind.push_back(LeaveFeed(*watcher, position_ + 1));
      }
      break;
    }
    const std::chrono::nanoseconds now = Now();
    for (Watcher* watcher : reader.touched()) {
      if (watcher->needs_disk || !watcher->HasRoom() ||
          !OfferPending(reader, *watcher, store.state.revision, now)) {
        watcher->next = watcher->pending_from;
        behind.push_back(LeaveFeed(*watcher, watcher->next));
      }
    }
    position_ = *reached;
  }
  position_ = store.state.revision;
}

WatcherPointer WatchHub::LeaveFeed(Watcher& watcher, std::uint64_t next) {
  WatcherPointer owner = watcher.shared_from_this();
  in_feed_.Remove(watcher);
  watcher.DropPending();
  watcher.place = Watcher::Place::kBehind;
  watcher.next = std::max(watcher.next, next);
  watcher.pin = pin_;
  return owner;
}

// The store advances while other tasks read, so the last few revisions are delivered here, where
// `position_` cannot move.
void WatchHub::AdmitWatchers(const WatchedStore& store, Watchers arrived) {
  while (!arrived.empty()) {
    Routes routes;
    for (WatcherPointer& watcher : arrived) {
      Route(store, std::move(watcher), routes);
    }
    fetch_.Add(std::move(routes.fetch));
    catch_up_.Add(std::move(routes.catch_up));
    SyncWatchers(store, routes.from_memory, EventReader::Source::kMemory);
    arrived = std::move(routes.from_memory);
  }
}

void WatchHub::Route(const WatchedStore& store, WatcherPointer watcher, Routes& routes) {
  std::shared_ptr<const RowReader> pin = std::move(watcher->pin);
  const bool needs_disk = std::exchange(watcher->needs_disk, false);
  if (watcher->is_removed) {
    return;
  }
  watcher->place = Watcher::Place::kBehind;
  watcher->until = std::min(position_, watcher->pause_at);
  const bool is_behind = FirstToRead(*watcher) <= watcher->until;
  if (is_behind && !watcher->HasRoom()) {
    watcher->is_synced = false;
    return blocked_.push_back(std::move(watcher));
  }
  if (!CheckCompaction(store, *watcher)) {
    return;
  }
  if (!watcher->is_synced) {
    if (watcher->next + kMissedMax <= position_) {
      return routes.catch_up.push_back(std::move(watcher));
    }
    watcher->is_synced = true;
    watcher->notified_at = Now();
    pin = is_behind ? store.history->At(store.state.compacted_sequence) : nullptr;
  }
  if (is_behind) {
    watcher->pin = std::move(pin);
    const bool tries_memory = !needs_disk && position_ - watcher->next < kMissedMax &&
                              IsHistoryInMemory(store, FirstToRead(*watcher));
    (tries_memory ? routes.from_memory : routes.fetch).push_back(std::move(watcher));
  } else if (watcher->pause_at != kNoRevisionLimit) {
    watcher->pin = std::move(pin);
    watcher->place = Watcher::Place::kPaused;  // The progress request owns it.
  } else {
    watcher->until = kNoRevisionLimit;
    watcher->place = Watcher::Place::kFeed;
    in_feed_.Add(std::move(watcher));
  }
}

// A client resumes all watches of its stream after the revision in the answer. No watcher may
// therefore be behind that revision, and none may have received an event beyond it.
bool WatchHub::AnswerProgress(const WatchedStore& store, ProgressRequest& question) {
  const auto any = [&question](const auto& holds) {
    return std::ranges::any_of(question.watchers, [&](const WatcherPointer& watcher) {
      return !watcher->is_removed && holds(*watcher);
    });
  };
  if (question.revision == 0) {
    if (any([](const Watcher& watcher) { return watcher.pause_at != kNoRevisionLimit; })) {
      return false;
    }
    question.revision = position_;
  }
  const bool all_synced = !any([&](const Watcher& watcher) {
    return !watcher.is_synced || watcher.request.start > question.revision + 1;
  });
  if (all_synced &&
      any([](const Watcher& each) { return each.place == Watcher::Place::kBehind; })) {
    for (const WatcherPointer& watcher : question.watchers) {
      watcher->pause_at = question.revision;
      if (!watcher->is_removed && watcher->place == Watcher::Place::kFeed) {
        LeaveFeed(*watcher, position_ + 1)->place = Watcher::Place::kPaused;
      }
    }
    return false;
  }
  if (all_synced) {
    question.receiver->Take(
        {.watch = kAllWatches, .revision = question.revision, .question = question.number});
  }
  Watchers resumed;
  for (const WatcherPointer& watcher : question.watchers) {
    watcher->pause_at = kNoRevisionLimit;
    if (watcher->place == Watcher::Place::kPaused) {
      resumed.push_back(watcher);
    }
  }
  AdmitWatchers(store, std::move(resumed));
  return true;
}

void WatchHub::SendPeriodicProgress() {
  const std::chrono::nanoseconds now = Now();
  if (now - progress_checked_at_ < setup_.progress_interval / kChecksPerInterval) {
    return;
  }
  progress_checked_at_ = now;
  for (Watcher* watcher : in_feed_.All()) {
    if (watcher->request.wants_progress && watcher->next <= position_ + 1 &&
        now - watcher->notified_at >= setup_.progress_interval) {
      watcher->notified_at = now;
      watcher->receiver->Take({.watch = watcher->request.id, .revision = position_});
    }
  }
}

void WatchHub::ReadFromDisk(Watchers watchers) {
  const WatchedStore store = setup_.store();
  Watchers served;
  for (const WatcherPointer& watcher : watchers) {
    if (!watcher->is_removed && watcher->HasRoom() && CheckCompaction(store, *watcher)) {
      served.push_back(watcher);
    }
  }
  SyncWatchers(store, served, EventReader::Source::kDisk);
  HandToFeed(std::move(watchers));
}

bool WatchHub::CheckCompaction(const WatchedStore& store, Watcher& watcher) {
  if (watcher.is_synced) {
    return true;
  }
  watcher.compacted = CompactedRevisionOf(store);
  if (watcher.next >= watcher.compacted) {
    return true;
  }
  EndWatch(watcher, {.compacted = watcher.compacted}, store);
  return false;
}

// The client learns of the end first, because a progress answer ignores removed watchers.
void WatchHub::EndWatch(Watcher& watcher, WatchNotification why, const WatchedStore& store) {
  if (!watcher.is_removed) {
    why.watch = watcher.request.id;
    why.revision = store.state.revision;
    watcher.receiver->Take(std::move(why));
  }
  if (!watcher.is_removed.exchange(true)) {
    watcher_count_.fetch_sub(1);
  }
}

void WatchHub::SyncWatchers(const WatchedStore& store, const Watchers& watchers,
                            EventReader::Source source) {
  if (watchers.empty()) {
    return;
  }
  WatcherIndex index;
  std::uint64_t first = kNoRevisionLimit;
  std::uint64_t last = 0;
  for (const WatcherPointer& watcher : watchers) {
    first = std::min(first, FirstToRead(*watcher));
    last = std::max(last, watcher->until);
    index.Add(watcher);
  }
  EventReader reader(store, setup_.encode, index, source);
  if (source == EventReader::Source::kDisk) {
    reader.TakeTurnsAt(large_revision_turn_);
  }
  const Result<void> found =
      reader.FindChanges(first, std::min(last, first + WatcherQueue::kBatchRevisionsMax - 1));
  const Result<std::uint64_t> reached = found ? Deliver(reader, watchers) : found.error();
  if (reached && *reached >= first) {
    return;
  }
  // A replaced store closes under its readers. Their next turn reads the new one.
  const bool may_retry =
      source == EventReader::Source::kMemory || setup_.store().identity != store.identity;
  if (!reached && !may_retry && setup_.on_error) {
    setup_.on_error(reached.error());
  }
  for (const WatcherPointer& watcher : watchers) {
    watcher->DropPending();
    if (FirstToRead(*watcher) > first) {
      continue;
    }
    if (may_retry) {
      watcher->needs_disk = true;
    } else if (reached) {
      EndWatch(*watcher, {.compacted = std::max(CompactedRevisionOf(store), first + 1)}, store);
    } else {
      // A client skips what it believes to be compacted, but another member can still read it.
      EndWatch(*watcher, {.failure = reached.error().Describe()}, store);
    }
  }
}

// Reads the next batch while the receivers send the last one.
Result<std::uint64_t> WatchHub::Deliver(EventReader& reader, const Watchers& watchers) {
  for (;;) {
    FIRN_TRY_ASSIGN(const std::uint64_t reached, reader.ReadBatch());
    OfferBatch(reader, watchers, Now());
    for (const WatcherPointer& watcher : watchers) {
      if (watcher->needs_disk) {
        watcher->next = std::max(watcher->next, watcher->pending_from);
        watcher->DropPending();
        continue;
      }
      if (watcher->next <= reached) {
        watcher->next = std::min(reached, watcher->until) + 1;
        watcher->pin = reader.pin();
      }
    }
    const bool continues =
        reader.has_more() && reader.encoded_bytes() < kTurnBytesMax && AllHaveRoom(watchers);
    if (!continues && !reader.has_read_ahead()) {
      return reached;
    }
  }
}

}  // namespace firn::etcd
