// SPDX-License-Identifier: Apache-2.0

#include "etcd/event_reader.h"

#include <limits>
#include <utility>

#include "base/check.h"

namespace firn::etcd {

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
