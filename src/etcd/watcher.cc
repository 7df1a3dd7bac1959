// SPDX-License-Identifier: Apache-2.0
#include "etcd/watcher.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/check.h"

namespace firn::etcd {

// --- Watcher index.

namespace {

constexpr std::string_view kUnboundedEnd("\0", 1);

// Returns the prefix if the request watches exactly the keys with one prefix.
std::optional<std::string_view> PrefixOf(const WatchRequest& request) {
  const std::string_view key = request.key;
  const std::string_view end = request.end;
  if (end == kUnboundedEnd && key == kUnboundedEnd) {
    return "";  // All keys: keys are never empty, so none sorts before "\0".
  }
  const bool is_prefix =
      !key.empty() && key.size() == end.size() &&
      key.substr(0, key.size() - 1) == end.substr(0, end.size() - 1) &&
      static_cast<unsigned char>(key.back()) + 1 == static_cast<unsigned char>(end.back());
  return is_prefix ? std::optional(key) : std::nullopt;
}

bool Holds(const std::pair<std::string, std::string>& range, std::string_view key) {
  return range.first <= key && (range.second == kUnboundedEnd || key < range.second);
}

}  // namespace

WatcherIndex::Watchers& WatcherIndex::PlaceOf(const WatchRequest& request) {
  if (request.keys().is_one_key()) {
    return of_keys_[request.key];
  }
  if (const auto prefix = PrefixOf(request)) {
    return of_prefixes_[prefix->size()][std::string(*prefix)];
  }
  return of_ranges_[{request.key, request.end}];
}

void WatcherIndex::EraseIfEmpty(const WatchRequest& request) {
  if (!PlaceOf(request).empty()) {
    return;
  }
  if (request.keys().is_one_key()) {
    of_keys_.erase(request.key);
  } else if (const auto prefix = PrefixOf(request)) {
    const auto same_length = of_prefixes_.find(prefix->size());
    same_length->second.erase(std::string(*prefix));
    if (same_length->second.empty()) {
      of_prefixes_.erase(same_length);
    }
  } else {
    of_ranges_.erase({request.key, request.end});
  }
}

void WatcherIndex::Add(WatcherPointer watcher) {
  Watchers& place = PlaceOf(watcher->request);
  place.push_back(std::move(watcher));
  ++size_;
}

void WatcherIndex::Remove(const Watcher& watcher) {
  Watchers& place = PlaceOf(watcher.request);
  const auto found = std::ranges::find(place, &watcher, &WatcherPointer::get);
  if (found != place.end()) {
    *found = std::move(place.back());
    place.pop_back();
    --size_;
  }
  EraseIfEmpty(watcher.request);
}

void WatcherIndex::DropRemoved() {
  std::vector<WatcherPointer> removed;
  VisitAll([&removed](const WatcherPointer& watcher) {
    if (watcher->is_removed) {
      removed.push_back(watcher);
    }
  });
  for (const WatcherPointer& watcher : removed) {
    Remove(*watcher);
  }
}

void WatcherIndex::VisitWatchersOf(std::string_view key,
                                   const std::function<void(Watcher&)>& visit) const {
  const auto visit_at = [&visit](const ByText& watchers, std::string_view text) {
    if (const auto found = watchers.find(text); found != watchers.end()) {
      for (const WatcherPointer& watcher : found->second) {
        visit(*watcher);
      }
    }
  };
  visit_at(of_keys_, key);
  for (const auto& [length, watchers] : of_prefixes_) {
    if (length > key.size()) {
      break;
    }
    visit_at(watchers, key.substr(0, length));
  }
  for (const auto& [range, watchers] : of_ranges_) {
    if (range.first > key) {
      break;
    }
    if (Holds(range, key)) {
      for (const WatcherPointer& watcher : watchers) {
        visit(*watcher);
      }
    }
  }
}

void WatcherIndex::VisitAll(const std::function<void(const WatcherPointer&)>& visit) const {
  const auto visit_each = [&visit](const Watchers& watchers) {
    for (const WatcherPointer& watcher : watchers) {
      visit(watcher);
    }
  };
  for (const auto& [key, watchers] : of_keys_) {
    visit_each(watchers);
  }
  for (const auto& [length, prefixes] : of_prefixes_) {
    for (const auto& [prefix, watchers] : prefixes) {
      visit_each(watchers);
    }
  }
  for (const auto& [range, watchers] : of_ranges_) {
    visit_each(watchers);
  }
}

// --- Event reader.

namespace {

// A batch ends once its encoded events reach this size.
constexpr std::size_t kGatheredBytesMax = std::size_t{1} << 20;

// An EventKey that owns its bytes.
struct OwnedKey {
  std::string key;
  std::string value;
  KeyRow row;
  bool exists = false;

  EventKey view() const { return {.key = key, .row = row, .value = value}; }
};

Result<OwnedKey> Read(const RowReader& rows, std::string_view key) {
  OwnedKey owned{.key = std::string(key), .value = {}, .row = {}};
  FIRN_TRY_ASSIGN(
      owned.exists,
      ReadKey(rows, key, [&owned](std::string_view, const KeyRow& row, std::string_view value) {
        owned.row = row;
        owned.row.value = {};
        owned.value = value;
      }));
  return owned;
}

}  // namespace

// Tries the current state first, because most keys have not changed again.
Result<SharedEvent> EventReader::Encode(const Change& change, std::uint64_t revision,
                                        const Moments& sequences, bool with_previous) {
  OwnedKey now{.key = std::string(change.key), .value = {}, .row = {.mod_revision = revision}};
  if (!change.is_delete) {
    FIRN_TRY_ASSIGN(now, Read(*rows_, change.key));
    if (!now.exists || now.row.mod_revision != revision || change.sequence != 0) {
      const std::unique_ptr<RowReader> then =
          store_->history->At(change.sequence != 0 ? change.sequence : sequences.of);
      if (then == nullptr) {
        return Error{ErrorCode::kCorruption, "etcd row: a state that is held is missing"};
      }
      FIRN_TRY_ASSIGN(now, Read(*then, change.key));
    }
  }
  Event event{.is_delete = change.is_delete, .key = now.view()};
  OwnedKey previous;
  const bool is_created = !change.is_delete && now.row.create_revision == revision;
  if (with_previous && !is_created && sequences.before != 0) {
    if (const std::unique_ptr<RowReader> before = store_->history->At(sequences.before)) {
      FIRN_TRY_ASSIGN(previous, Read(*before, change.key));
      if (previous.exists) {
        event.previous = previous.view();
      }
    }
  }
  return std::make_shared<const std::string>(encode_(event));
}

Result<void> EventReader::GatherChange(const Change& change, std::uint64_t revision,
                                       const Moments& sequences) {
  Encoded encoded;
  Result<void> outcome;
  watchers_.VisitWatchersOf(change.key, [&](Watcher& watcher) {
    const WatchRequest& request = watcher.request;
    const bool is_wanted = change.is_delete ? request.wants_deletes : request.wants_puts;
    if (!is_wanted || watcher.next > revision || watcher.is_removed || !outcome) {
      return;
    }
    SharedEvent& event = request.wants_previous ? encoded.with_previous : encoded.plain;
    if (event == nullptr) {
      Result<SharedEvent> made = Encode(change, revision, sequences, request.wants_previous);
      if (!made) {
        outcome = made.error();
        return;
      }
      event = *std::move(made);
      bytes_ += event->size();
    }
    if (watcher.gathered.empty()) {
      watcher.gathered_from = revision;
      touched_->push_back(&watcher);
    }
    watcher.gathered.push_back(event);
  });
  return outcome;
}

Result<std::uint64_t> EventReader::Gather(const WatchedStore& store, const Revisions& revisions,
                                          std::vector<Watcher*>& touched) {
  store_ = &store;
  touched_ = &touched;
  bytes_ = 0;
  rows_ = store.history->At(std::numeric_limits<std::uint64_t>::max());
  if (rows_ == nullptr) {
    return revisions.first - 1;
  }
  const std::unique_ptr<RowCursor> row = rows_->Open(
      {.from = HistoryRowName(revisions.first - 1), .to = HistoryRowName(revisions.last + 1)});
  Moments sequences;
  if (row->valid() && row->name() == HistoryRowName(revisions.first - 1)) {
    sequences.of = row->sequence();
    row->Next();
  }
  std::uint64_t revision = revisions.first;
  // Pins the history from the first revision on.
  const std::unique_ptr<RowReader> held = row->valid() && row->name() == HistoryRowName(revision)
                                              ? store.history->At(row->sequence())
                                              : nullptr;
  for (; held != nullptr && revision <= revisions.last && bytes_ < kGatheredBytesMax;
       ++revision, row->Next()) {
    if (!row->valid() || row->name() != HistoryRowName(revision)) {
      break;
    }
    sequences = {.before = sequences.of, .of = row->sequence()};
    FIRN_TRY_ASSIGN(const std::vector<Change> changes, DecodeChanges(row->value()));
    for (const Change& change : changes) {
      FIRN_TRY(GatherChange(change, revision, sequences));
    }
  }
  FIRN_TRY(row->status());
  return revision - 1;
}

}  // namespace firn::etcd
