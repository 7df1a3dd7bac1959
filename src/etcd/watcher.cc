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

}  // namespace firn::etcd
