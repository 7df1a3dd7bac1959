// SPDX-License-Identifier: Apache-2.0

#include "etcd/event_reader.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/check.h"

namespace firn::etcd {

namespace {

// A batch ends once its encoded events reach this size.
constexpr std::size_t kBatchBytesMax = std::size_t{1} << 20;
// A reader finds no further revision once it has this many changes.
constexpr std::size_t kFoundChangesMax = 1'000;
// Or this many pairs of a change and a watcher. Each takes time, which a refusal wastes.
constexpr std::size_t kFoundPairsMax = 1'000'000;
// A watcher's last possible run also spans the events of others, and is filtered when it is listed.
constexpr std::size_t kRunsMax = 32;
// A revision is large from this many changes, or bytes of events.
constexpr std::size_t kLargeChangesMin = 10'000;
constexpr std::size_t kLargeBytesMin = std::size_t{8} << 20;
// Fills a device's queue. With pods it stays below kReadAheadBytesMax, beyond which reads are lost.
constexpr std::size_t kReadAheadChangesMax = 128;
constexpr std::size_t kRowsPerVersion = 2;
constexpr std::uint64_t kLatestSequence = std::numeric_limits<std::uint64_t>::max();

// A replay must not return a compacted value, even if the engine still has it.
bool GetsPrevious(const Watcher& watcher, std::uint64_t revision) {
  return watcher.request.wants_previous && revision > watcher.compacted;
}

bool WantsChange(const Watcher& watcher, bool is_delete, std::uint64_t revision) {
  return (is_delete ? watcher.request.wants_deletes : watcher.request.wants_puts) &&
         revision >= watcher.next && revision <= watcher.until;
}

bool WatchesKey(const WatchRequest& request, std::string_view key) {
  return request.keys().is_one_key()
             ? key == request.key
             : key >= request.key && (request.end == kOpenEnd || key < request.end);
}

void AddToRuns(std::vector<EventRun>& runs, std::uint32_t event) {
  if (runs.empty() || (runs.back().end != event && runs.size() < kRunsMax)) {
    runs.push_back({.begin = event});
  }
  runs.back().end = event + 1;
}

std::shared_ptr<const std::string> ShareRow(std::optional<std::string> row) {
  return row ? std::make_shared<const std::string>(*std::move(row)) : nullptr;
}

}  // namespace

Result<std::optional<KeyValue>> EventReader::DecodeKeyValue(std::string_view key,
                                                            const KeyVersion& version) {
  if (!version.key_row) {
    return std::optional<KeyValue>();
  }
  FIRN_TRY_ASSIGN(const KeyRow row, DecodeKeyRow(*version.key_row));
  if (row.has_value_row && version.value_row == nullptr) {
    return Error{ErrorCode::kCorruption, "etcd row: the value of a key is missing"};
  }
  return std::optional(
      KeyValue{.key = key,
               .row = row,
               .value = row.has_value_row ? std::string_view(*version.value_row) : row.value});
}

Result<void> EventReader::FindChanges(std::uint64_t first, std::uint64_t last) {
  found_ = first - 1;
  FIRN_TRY(FindInMemory(last));
  const bool continues = found_ < last && MayFindMore();
  return continues && source_ == Source::kDisk ? FindOnDisk(last) : Result<void>();
}

// Uses no cursor, because that would read a block of every level to position itself.
Result<void> EventReader::FindInMemory(std::uint64_t last) {
  const std::unique_ptr<RowReader> rows = history_.InMemoryAt(kLatestSequence);
  if (rows == nullptr) {
    return {};
  }
  if (const auto before = rows->Get(HistoryRowName(found_)); !before) {
    if (source_ == Source::kDisk) {
      return {};
    }
    sequence_.reset();
  } else if (*before) {
    sequence_ = (*before)->sequence;
  }
  for (bool continues = true; continues && found_ < last;) {
    const auto row = rows->Get(HistoryRowName(found_ + 1));
    if (!row || !*row) {
      break;
    }
    FIRN_TRY_ASSIGN(continues, AddRevision((*row)->value, (*row)->sequence));
  }
  return {};
}

Result<void> EventReader::FindOnDisk(std::uint64_t last) {
  const std::unique_ptr<RowReader> rows = history_.At(kLatestSequence);
  if (rows == nullptr) {
    return {};
  }
  const std::unique_ptr<RowCursor> row =
      rows->Open({.from = HistoryRowName(found_), .to = HistoryRowName(last + 1)});
  if (row->valid() && row->name() == HistoryRowName(found_)) {
    sequence_ = row->sequence();
    row->Next();
  }
  for (; row->valid() && row->name() == HistoryRowName(found_ + 1); row->Next()) {
    FIRN_TRY_ASSIGN(const bool continues, AddRevision(row->value(), row->sequence()));
    if (!continues) {
      break;
    }
  }
  return row->status();
}

Result<bool> EventReader::AddRevision(std::string_view row, std::uint64_t sequence) {
  if (pin_ == nullptr && sequence_.value_or(0) != 0) {
    pin_ = history_.At(*sequence_);
    sequence_ = pin_ != nullptr ? *sequence_ : 0;
  }
  if (pin_ == nullptr) {
    pin_ = history_.At(sequence);
  }
  if (pin_ == nullptr) {
    return false;
  }
  FIRN_TRY_ASSIGN(const std::vector<Change> changes, DecodeChanges(row));
  ++found_;
  for (const Change& change : changes) {
    AddChange(change, sequence);
    if (changes_.size() >= kLargeChangesMin) {
      AwaitTurn();
    }
  }
  sequence_ = sequence;
  return MayFindMore();
}

bool EventReader::MayFindMore() const {
  return changes_.size() < kFoundChangesMax && found_pairs_ < kFoundPairsMax;
}

void EventReader::AddChange(const Change& change, std::uint64_t sequence) {
  const std::vector<Watcher*> watchers = watchers_.Find(change.key);
  const auto wants = [&](const Watcher* each) {
    return WantsChange(*each, change.is_delete, found_) && !each->is_removed;
  };
  if (std::ranges::none_of(watchers, wants)) {
    return;
  }
  const bool needs_previous =
      sequence_ != std::uint64_t{0} && std::ranges::any_of(watchers, [&](const Watcher* each) {
        return GetsPrevious(*each, found_) && wants(each);
      });
  found_pairs_ += watchers.size();
  changes_.push_back({.is_delete = change.is_delete,
                      .key = std::string(change.key),
                      .revision = found_,
                      .current = {.sequence = change.sequence != 0 ? change.sequence : sequence,
                                  .missing = change.is_delete ? 0 : kRowsPerVersion},
                      .previous = {.sequence = sequence_.value_or(0),
                                   .missing = needs_previous ? kRowsPerVersion : 0}});
}

Result<std::uint64_t> EventReader::ReadBatch() {
  touched_.clear();
  batch_.clear();
  const std::size_t bytes_before = bytes_;
  for (std::uint64_t revision = 0; !changes_.empty(); changes_.pop_front()) {
    WatchedChange& change = changes_.front();
    const bool would_wait = source_ == Source::kDisk && !IsLoaded(change) && !touched_.empty();
    if (std::exchange(revision, change.revision) != change.revision &&
        (would_wait || bytes_ - bytes_before >= kBatchBytesMax)) {
      return change.revision - 1;
    }
    if (bytes_ - bytes_before >= kLargeBytesMin) {
      AwaitTurn();
    }
    while (source_ == Source::kDisk && !IsLoaded(change)) {
      FIRN_TRY(ReadAhead());
    }
    FIRN_TRY(QueueEvent(change));
  }
  return found_;
}

std::vector<SharedEvent> EventReader::PendingEventsOf(const Watcher& watcher) const {
  std::vector<SharedEvent> events;
  const bool has_gaps = watcher.pending.size() == kRunsMax;
  for (const EventRun& run : watcher.pending) {
    for (std::size_t i = run.begin; i < run.end; ++i) {
      const BatchEvent& event = batch_[i];
      if (!has_gaps || (WantsChange(watcher, event.is_delete, event.revision) &&
                        WatchesKey(watcher.request, event.key))) {
        events.push_back(GetsPrevious(watcher, event.revision) ? event.with_previous : event.plain);
      }
    }
  }
  return events;
}

void EventReader::AwaitTurn() {
  if (turn_ != nullptr && !turn_lock_) {
    turn_lock_.emplace(*turn_);
  }
}

// Asks for the value row without knowing that there is one, which saves a round trip to the disk.
Result<void> EventReader::ReadAhead() {
  std::vector<History::RowAt> rows;
  std::vector<KeyVersion*> owners;
  for (std::size_t i = 0; i < std::min(changes_.size(), kReadAheadChangesMax); ++i) {
    WatchedChange& change = changes_[i];
    for (KeyVersion* version : {&change.current, &change.previous}) {
      for (std::size_t left = version->missing; left > 0; --left) {
        rows.push_back(
            {.name = left == kRowsPerVersion ? KeyRowName(change.key) : ValueRowName(change.key),
             .sequence = version->sequence});
        owners.push_back(version);
      }
    }
  }
  FIRN_TRY_ASSIGN(History::Values values, history_.ReadTogether(rows, kReadAheadBytesMax));
  for (std::size_t i = 0; i < values.size(); ++i) {
    KeyVersion& version = *owners[i];
    if (version.missing-- == kRowsPerVersion) {
      version.key_row = std::move(values[i]);
    } else {
      version.value_row = ShareRow(std::move(values[i]));
    }
  }
  return {};
}

// Treats any error as a miss. The reader from disk meets it again, and reports it.
bool EventReader::LoadFromMemory(std::string_view key, KeyVersion& version) {
  if (version.missing == 0 || version.sequence == 0) {
    return version.missing == 0;
  }
  std::unique_ptr<RowReader>& rows = in_memory_[version.sequence];
  if (rows == nullptr) {
    rows = history_.InMemoryAt(version.sequence);
  }
  const auto load = [&rows](const std::string& name, std::optional<std::string>& value) {
    Result<std::optional<RowReader::Row>> row = rows->Get(name);
    if (row && *row) {
      value = std::move((*row)->value);
    }
    return row.has_value();
  };
  std::optional<std::string>& key_row = version.key_row;
  std::optional<std::string> value_row;
  if (rows == nullptr || !load(KeyRowName(key), key_row)) {
    return false;
  }
  const Result<KeyRow> decoded = key_row ? DecodeKeyRow(*key_row) : KeyRow{};
  if (!decoded || (decoded->has_value_row && !load(ValueRowName(key), value_row))) {
    return false;
  }
  version.value_row = ShareRow(std::move(value_row));
  version.missing = 0;
  return true;
}

// Encodes the event at most twice, however many watchers share it.
Result<void> EventReader::QueueEvent(WatchedChange& change) {
  std::optional<SharedEvent> plain;
  std::optional<SharedEvent> with_previous;
  for (Watcher* watcher : watchers_.Find(change.key)) {
    if (watcher->needs_disk || !WantsChange(*watcher, change.is_delete, change.revision) ||
        watcher->is_removed) {
      continue;
    }
    const bool gets_previous = GetsPrevious(*watcher, change.revision);
    std::optional<SharedEvent>& event = gets_previous ? with_previous : plain;
    if (!event) {
      FIRN_TRY_ASSIGN(event, Encode(change, gets_previous));
    }
    if (watcher->pending_from == 0) {
      watcher->pending_from = change.revision;
      touched_.push_back(watcher);
    }
    if (*event == nullptr) {
      watcher->needs_disk = true;
    } else {
      AddToRuns(watcher->pending, static_cast<std::uint32_t>(batch_.size()));
    }
  }
  batch_.push_back({.is_delete = change.is_delete,
                    .key = std::move(change.key),
                    .revision = change.revision,
                    .plain = std::move(plain).value_or(nullptr),
                    .with_previous = std::move(with_previous).value_or(nullptr)});
  return {};
}

Result<SharedEvent> EventReader::Encode(WatchedChange& change, bool with_previous) {
  Event event{.is_delete = change.is_delete,
              .key = {.key = change.key, .row = {.mod_revision = change.revision}}};
  if (!LoadFromMemory(change.key, change.current)) {
    return SharedEvent();
  }
  if (!change.is_delete) {
    FIRN_TRY_ASSIGN(const std::optional<KeyValue> current,
                    DecodeKeyValue(change.key, change.current));
    event.key = current.value_or(KeyValue{.key = change.key});
    event.value_row = change.current.value_row;
  }
  const bool is_created = !change.is_delete && event.key.row.create_revision == change.revision;
  if (with_previous && !is_created) {
    if (!LoadFromMemory(change.key, change.previous)) {
      return SharedEvent();
    }
    FIRN_TRY_ASSIGN(event.previous, DecodeKeyValue(change.key, change.previous));
    event.previous_value_row = change.previous.value_row;
  }
  SharedEvent encoded = std::make_shared<const EncodedEvent>(encode_(event));
  bytes_ += encoded->size();
  return encoded;
}

}  // namespace firn::etcd
