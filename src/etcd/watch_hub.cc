// SPDX-License-Identifier: Apache-2.0
#include "etcd/watch_hub.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <optional>
#include <utility>

#include "base/check.h"

namespace firn::etcd {

// --- Watchers.

// --- Watcher index.

namespace {

// Returns the prefix if the request watches exactly the keys with one prefix.
std::optional<std::string_view> PrefixOf(const WatchRequest& request) {
  const std::string_view key = request.key;
  const std::string_view end = request.end;
  if (end == kOpenEnd && key == kOpenEnd) {
    return "";  // All keys: keys are never empty, so none sorts before "\0".
  }
  const bool is_prefix =
      !key.empty() && key.size() == end.size() &&
      key.substr(0, key.size() - 1) == end.substr(0, end.size() - 1) &&
      static_cast<unsigned char>(key.back()) + 1 == static_cast<unsigned char>(end.back());
  return is_prefix ? std::optional(key) : std::nullopt;
}

void AppendTo(std::vector<Watcher*>& out, const std::vector<WatcherPointer>& watchers) {
  out.resize(out.size() + watchers.size());
  std::ranges::transform(watchers, out.end() - std::ssize(watchers), &WatcherPointer::get);
}

}  // namespace

WatcherIndex::Watchers& WatcherIndex::GroupOf(const WatchRequest& request) {
  if (request.keys().is_one_key()) {
    return by_key_[request.key];
  }
  if (const auto prefix = PrefixOf(request)) {
    return by_prefix_[prefix->size()][std::string(*prefix)];
  }
  return by_range_[{request.key, request.end}];
}

void WatcherIndex::Add(WatcherPointer watcher) {
  Watchers& group = GroupOf(watcher->request);
  group.push_back(std::move(watcher));
  ++size_;
}

void WatcherIndex::Remove(const Watcher& watcher) {
  const auto keep_alive = watcher.shared_from_this();
  const WatchRequest& request = watcher.request;
  Watchers& group = GroupOf(request);
  const auto found = std::ranges::find(group, &watcher, &WatcherPointer::get);
  if (found != group.end()) {
    *found = std::move(group.back());
    group.pop_back();
    --size_;
  }
  if (!group.empty()) {
    return;
  }
  if (request.keys().is_one_key()) {
    by_key_.erase(request.key);
  } else if (const auto prefix = PrefixOf(request)) {
    const auto same_length = by_prefix_.find(prefix->size());
    same_length->second.erase(std::string(*prefix));
    if (same_length->second.empty()) {
      by_prefix_.erase(same_length);
    }
  } else {
    by_range_.erase({request.key, request.end});
  }
}

void WatcherIndex::DropRemoved() {
  for (const Watcher* watcher : All()) {
    if (watcher->is_removed) {
      Remove(*watcher);
    }
  }
}

std::vector<Watcher*> WatcherIndex::Find(std::string_view key) const {
  std::vector<Watcher*> found;
  if (const auto exact = by_key_.find(key); exact != by_key_.end()) {
    AppendTo(found, exact->second);
  }
  for (const auto& [length, prefixes] : by_prefix_) {
    if (length > key.size()) {
      break;
    }
    if (const auto prefix = prefixes.find(key.substr(0, length)); prefix != prefixes.end()) {
      AppendTo(found, prefix->second);
    }
  }
  for (const auto& [range, watchers] : by_range_) {
    if (range.first > key) {
      break;
    }
    if (range.second == kOpenEnd || key < range.second) {
      AppendTo(found, watchers);
    }
  }
  return found;
}

std::vector<Watcher*> WatcherIndex::All() const {
  std::vector<Watcher*> all;
  const auto append = [&all](const auto& groups) {
    for (const auto& [keys, watchers] : groups) {
      AppendTo(all, watchers);
    }
  };
  append(by_key_);
  for (const auto& [length, prefixes] : by_prefix_) {
    append(prefixes);
  }
  append(by_range_);
  return all;
}

// --- Event reader.

namespace {

// A batch ends once its encoded events reach this size.
constexpr std::size_t kBatchBytesMax = std::size_t{1} << 20;

// A KeyValue that owns its bytes.
struct OwnedKey {
  std::string key;
  std::string value;
  KeyRow row;
  bool exists = false;

  KeyValue view() const { return {.key = key, .row = row, .value = value}; }
};

Result<OwnedKey> Read(const RowReader& rows, std::string_view key) {
  OwnedKey owned{.key = std::string(key), .value = {}, .row = {}};
  FIRN_TRY(ReadRange(rows, {.key = key}, {}, [&owned](const KeyValue& kv) {
    owned.exists = true;
    owned.row = kv.row;
    owned.row.value = {};
    owned.value = kv.value;
  }));
  return owned;
}

}  // namespace

// Tries the current state first, because most keys have not changed again.
Result<SharedEvent> EventReader::Encode(const Change& change, std::uint64_t revision,
                                        bool with_previous) {
  OwnedKey now{.key = std::string(change.key), .value = {}, .row = {.mod_revision = revision}};
  if (!change.is_delete) {
    FIRN_TRY_ASSIGN(now, Read(*rows_, change.key));
    if (!now.exists || now.row.mod_revision != revision || change.sequence != 0) {
      const std::unique_ptr<RowReader> then =
          history_.At(change.sequence != 0 ? change.sequence : sequence_);
      if (then == nullptr) {
        return Error{ErrorCode::kCorruption, "etcd row: a pinned revision is missing"};
      }
      FIRN_TRY_ASSIGN(now, Read(*then, change.key));
    }
  }
  Event event{.is_delete = change.is_delete, .key = now.view()};
  OwnedKey previous;
  const bool is_created = !change.is_delete && now.row.create_revision == revision;
  if (with_previous && !is_created && previous_sequence_ != 0) {
    if (const std::unique_ptr<RowReader> before = history_.At(previous_sequence_)) {
      FIRN_TRY_ASSIGN(previous, Read(*before, change.key));
      if (previous.exists) {
        event.previous = previous.view();
      }
    }
  }
  return std::make_shared<const std::string>(encode_(event));
}

// Encodes the event at most twice, however many watchers share it.
Result<void> EventReader::QueueEvent(const Change& change, std::uint64_t revision) {
  SharedEvent plain;
  SharedEvent with_previous;
  for (Watcher* watcher : watchers_.Find(change.key)) {
    const WatchRequest& request = watcher->request;
    const bool is_wanted = change.is_delete ? request.wants_deletes : request.wants_puts;
    if (!is_wanted || watcher->next > revision || watcher->is_removed) {
      continue;
    }
    // A replay must not return a compacted value, even if the engine still has it.
    const bool gets_previous =
        request.wants_previous && (watcher->is_synced || std::cmp_greater(revision, compacted_));
    SharedEvent& event = gets_previous ? with_previous : plain;
    if (event == nullptr) {
      FIRN_TRY_ASSIGN(event, Encode(change, revision, gets_previous));
      bytes_ += event->size();
    }
    if (watcher->pending.empty()) {
      watcher->pending_from = revision;
      touched_.push_back(watcher);
    }
    watcher->pending.push_back(event);
  }
  return {};
}

Result<std::uint64_t> EventReader::ReadRevisions(std::uint64_t first, std::uint64_t last) {
  rows_ = history_.At(std::numeric_limits<std::uint64_t>::max());
  if (rows_ == nullptr) {
    return first - 1;
  }
  const std::unique_ptr<RowCursor> row =
      rows_->Open({.from = HistoryRowName(first - 1), .to = HistoryRowName(last + 1)});
  if (row->valid() && row->name() == HistoryRowName(first - 1)) {
    sequence_ = row->sequence();
    row->Next();
  }
  std::uint64_t revision = first;
  // Pins the history from the first revision on.
  const std::unique_ptr<RowReader> pin = row->valid() && row->name() == HistoryRowName(revision)
                                             ? history_.At(row->sequence())
                                             : nullptr;
  for (; pin != nullptr && revision <= last && bytes_ < kBatchBytesMax; ++revision, row->Next()) {
    if (!row->valid() || row->name() != HistoryRowName(revision)) {
      break;
    }
    previous_sequence_ = std::exchange(sequence_, row->sequence());
    FIRN_TRY_ASSIGN(const std::vector<Change> changes, DecodeChanges(row->value()));
    for (const Change& change : changes) {
      FIRN_TRY(QueueEvent(change, revision));
    }
  }
  FIRN_TRY(row->status());
  return revision - 1;
}

// --- The hub.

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

// --- Synced watchers.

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
        if (Has(PlantedDefect::kWatchSkipsRevision)) {
          watcher->next = *reached + 1;
        } else if (Has(PlantedDefect::kWatchRepeatsRevision)) {
          watcher->next -= 1;
        }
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
  if (all_synced || Has(PlantedDefect::kProgressOfStore)) {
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

// --- Unsynced watchers.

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
    if (Has(PlantedDefect::kCompactionNotTold)) {
      watcher->next = compacted;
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
