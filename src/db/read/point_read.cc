// SPDX-License-Identifier: Apache-2.0
#include "db/read/point_read.h"

#include <algorithm>
#include <forward_list>
#include <optional>

#include "base/check.h"
#include "format/blob_reference.h"

namespace firn {

namespace {

bool Settles(const Result<Found>& found) { return !found.has_value() || found->has_value(); }

bool MayHold(const TableMeta& table, std::string_view key) {
  return table.smallest_key() <= key && key <= table.largest_key();
}

// Whether this thread's last read missed all tables. The next probably will too, so it touches the
// index, a quarter of such a read's cost, only if the filter matches.
constinit thread_local bool last_was_absent = false;

}  // namespace

PointRead::PointRead(const View& view, const Lookup& lookup)
    : view_(view), version_(*view.version), lookup_(lookup), expects_absence_(last_was_absent) {
  view_.active->Prefetch(lookup_);
  for (int level = 1; level <= version_.deepest_level(); ++level) {
    levels_[static_cast<std::size_t>(level) - 1] =
        PrefetchIndex(version_.sorted_level(level).TableFor(lookup_.key));
  }
}

PointRead::Place PointRead::PrefetchIndex(const TableFile* file) const {
  const Table* table = file == nullptr ? nullptr : file->opened();
  if (table == nullptr) {
    return {file, nullptr, std::nullopt};
  }
  if (expects_absence_) {
    table->PrefetchFilter(lookup_);
    return {file, table, std::nullopt};
  }
  return {file, table, table->PrefetchIndex(lookup_)};
}

void PointRead::PrefetchBlocks() {
  for (Place& place : std::span(levels_).first(sorted_levels().size())) {
    if (place.table != nullptr && place.table->PrefetchBlock(lookup_, place.near)) {
      return;
    }
  }
}

Result<Found> PointRead::FindIn(const Place& place, ReadContext& read_context) const {
  if (place.table != nullptr) [[likely]] {
    TableReadTrace unused;
    return place.table->Search(lookup_, place.near, read_context, unused);
  }
  return place.file->Find(lookup_, read_context);  // The read context keeps the file.
}

Result<Found> PointRead::Find(ReadContext& read_context, ReadTrace& trace) const {
  trace.source = ReadTrace::kMemtable;
  if (view_.follow_error != nullptr) [[unlikely]] {
    return *view_.follow_error;
  }
  if (Found found = view_.active->Find(lookup_)) {
    return found;
  }
  for (const FrozenMemtable& frozen : view_.frozen_newest_first) {
    ++trace.memtable;
    if (Found found = frozen.memtable->Find(lookup_)) {
      return found;
    }
  }
  Result<Found> found = FindInTables(read_context, trace);
  if (!version_.range_tombstones().empty() && found && *found) [[unlikely]] {
    HideUnderRanges(**found);
  }
  return found;
}

Result<Found> PointRead::Resume(ReadContext& read_context, ReadTrace& trace) const {
  const bool is_in_level0 = trace.source == 0;
  Result<Found> found =
      FindIn(is_in_level0 ? PrefetchIndex(version_.level0_newest_first()[trace.level0_table].get())
                          : levels_[static_cast<std::size_t>(trace.source) - 1],
             read_context);
  if (read_context.is_suspended()) {
    return found;
  }
  *read_context.suspension() = {};
  if (!Settles(found)) {
    found = is_in_level0 ? FindInLevel0(trace.level0_table + 1, read_context, trace)
                         : FindInDeeperLevels(read_context, trace);
  }
  if (!version_.range_tombstones().empty() && found && *found) {
    HideUnderRanges(**found);
  }
  return found;
}

// Turns a table entry into a tombstone if a newer range tombstone covers it.
[[gnu::cold, gnu::noinline]] void PointRead::HideUnderRanges(KeyState& found) const {
  const SequenceNumber deleted = version_.range_tombstones().Newest(lookup_.key, lookup_.reader);
  if (found.sequence < deleted) {
    found = {.sequence = deleted, .kind = Kind::kDelete, .value = {}};
  }
}

// An error ends the search, because an older source must not mask it.
Result<Found> PointRead::FindInTables(ReadContext& read_context, ReadTrace& trace) const {
  last_was_absent = false;
  trace.source = 0;
  trace.levels_checked = version_.deepest_level() < 0 ? 0 : 1;
  for (const auto& file : version_.level0_newest_first()) {
    if (const Table* table = file->opened()) {
      table->PrefetchFilter(lookup_);
    }
  }
  return FindInLevel0(0, read_context, trace);
}

// Goes on to the deeper levels.
[[gnu::always_inline]] inline Result<Found> PointRead::FindInLevel0(std::size_t first,
                                                                    ReadContext& read_context,
                                                                    ReadTrace& trace) const {
  const TableList& files = version_.level0_newest_first();
  for (const auto& file : std::span(files).subspan(first)) {
    if (!MayHold(file->meta(), lookup_.key)) {
      continue;
    }
    const Place place = PrefetchIndex(file.get());
    if (place.MayHold(lookup_)) {
      trace.level0_table = static_cast<std::size_t>(&file - files.data());
      if (Result<Found> found = FindIn(place, read_context); Settles(found)) {
        return found;
      }
    }
  }
  return FindInDeeperLevels(read_context, trace);
}

// Searches the levels below that of the trace.
[[gnu::always_inline]] inline Result<Found> PointRead::FindInDeeperLevels(ReadContext& read_context,
                                                                          ReadTrace& trace) const {
  for (const Place& place : sorted_levels().subspan(static_cast<std::size_t>(trace.source))) {
    ++trace.source;
    ++trace.levels_checked;
    if (place.MayHold(lookup_)) {
      if (Result<Found> found = FindIn(place, read_context); Settles(found)) {
        return found;
      }
    }
  }
  last_was_absent = true;
  trace.source = ReadTrace::kNowhere;
  return Found{};
}

Result<Found> FindNewest(const View& view, const Lookup& lookup, ReadContext& read_context,
                         ReadTrace& trace) {
  return PointRead(view, lookup).Find(read_context, trace);
}

Result<Found> FindWithOwnWrites(const View& view, const Lookup& lookup, ReadContext& read_context,
                                ReadTrace& trace) {
  if (view.own_writes != nullptr && lookup.sequence >= kFirstOwnSequence) {
    Lookup own = lookup;
    own.sequence = std::min(lookup.sequence, view.last_own);
    own.reader = view.last_own;
    if (Found found = view.own_writes->Find(own)) {
      trace.source = ReadTrace::kMemtable;
      return found;
    }
  }
  return FindNewest(view, lookup.Within(lookup.reader), read_context, trace);
}

Result<Found> WithLoadedValue(const View& view, Result<Found> found, ReadMode mode,
                              ReadContext& read_context) {
  if (!found || !*found || !IsBlobReference((**found).kind)) {
    return found;
  }
  if (mode == ReadMode::kKeysOnly) {
    KeyState& version = **found;
    version.value = version.value.substr(0, HasExpiry(version.kind) ? kExpiryBytes : 0);
    version.kind = LoadedKind(version.kind);
    return found;
  }
  FIRN_TRY_ASSIGN(const KeyState loaded, view.version->blobs().Load(**found, read_context));
  return Found(loaded);
}

}  // namespace firn
