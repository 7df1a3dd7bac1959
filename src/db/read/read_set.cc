// SPDX-License-Identifier: Apache-2.0
#include "db/read/read_set.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "base/check.h"
#include "db/read/merging_cursor.h"
#include "db/read/point_read.h"
#include "format/keyspace.h"

namespace firn {

namespace {

// The first keys of a scan are also recorded one by one. If that covers all it has seen, validation
// can skip the tombstones in its range, which pile up at the head of a queue.
constexpr std::size_t kRecordedKeysMax = 64;

Error Conflict() {
  return {ErrorCode::kConflict, "another writer changed data that the transaction read: retry it"};
}

const Memtable* OldestMemtableOf(const View& view) {
  return view.frozen_newest_first.empty() ? view.active.get()
                                          : view.frozen_newest_first.back().memtable.get();
}

// Looks for writes that are newer than a snapshot.
class ConflictChecker {
 public:
  ConflictChecker(const View& view, SequenceNumber snapshot, ReadSet::Sources sources)
      : view_(view), snapshot_(snapshot), reads_tables_(sources != ReadSet::Sources::kMemory) {
    if (sources == ReadSet::Sources::kTables) {
      return;
    }
    memtables_.push_back(view.active.get());
    for (const FrozenMemtable& frozen : view.frozen_newest_first) {
      memtables_.push_back(frozen.memtable.get());
    }
  }

  Result<void> CheckKey(std::string_view key) const {
    FIRN_TRY_ASSIGN(const SequenceNumber written,
                    LastWriteTo(LookupFor(key, kSequenceMax, ReadMode::kKeysOnly)));
    return written > snapshot_ ? Conflict() : Result<void>();
  }

  Result<void> CheckRange(const ScanBounds& bounds, bool ignores_deletes) const {
    if (bounds.upper && *bounds.upper <= bounds.lower) {
      return {};
    }
    if (!ignores_deletes && HasNewerRangeTombstone(bounds)) {
      return Conflict();
    }
    View recent;
    if (!memtables_.empty()) {
      recent.active = view_.active;
      recent.frozen_newest_first = view_.frozen_newest_first;
    }
    recent.version = reads_tables_ ? view_.version : std::make_shared<const Version>();
    MergingCursor cursor(recent, bounds, {.as_of = kSequenceMax, .skips_values = true});
    for (cursor.SeekToFirst(); cursor.valid();) {
      if (ignores_deletes && cursor.kind() == Kind::kDelete) {
        cursor.NextOverTombstones();
      } else if (cursor.sequence() > snapshot_) {
        return Conflict();
      } else {
        cursor.Next();
      }
    }
    return cursor.status();
  }

 private:
  // Exact only where the result is above the snapshot.
  Result<SequenceNumber> LastWriteTo(const Lookup& lookup) const {
    for (const Memtable* memtable : memtables_) {
      if (const Found found = memtable->Find(lookup)) {
        return found->sequence;
      }
    }
    const SequenceNumber deleted =
        view_.version->range_tombstones().Newest(lookup.key, kSequenceMax);
    if (!reads_tables_) {
      return deleted;
    }
    ReadContext read_context;
    read_context.SetOwner(&view_);
    ReadTrace trace;
    FIRN_TRY_ASSIGN(const Found found, FindNewest(view_, lookup, read_context, trace));
    return found ? found->sequence : deleted;
  }

  bool HasNewerRangeTombstone(const ScanBounds& bounds) const {
    bool found = false;
    const auto visit = [&](const RangeTombstone& range) {
      found |= range.sequence > snapshot_ && (!bounds.upper || range.lower < *bounds.upper) &&
               (!range.upper || bounds.lower < *range.upper);
    };
    for (const Memtable* memtable : memtables_) {
      memtable->ranges().ForEachNewerThan(snapshot_, visit);
    }
    if (view_.version->range_tombstones().newest() > snapshot_) {
      view_.version->range_tombstones().ForEachIn(
          {.lower = bounds.lower, .upper = bounds.upper, .sequence = {}}, visit);
    }
    return found;
  }

  const View& view_;
  const SequenceNumber snapshot_;
  const bool reads_tables_;
  std::vector<const Memtable*> memtables_;  // Newest first.
};

}  // namespace

void ReadSet::AddKey(std::string_view key) {
  MutexLock lock(mutex_);
  keys_.emplace_back(key);
}

void ReadSet::AddExpiry(const KeyState& version, UnixTime expires) {
  const bool is_own_put = version.sequence >= kFirstOwnSequence && version.kind != Kind::kMerge;
  if (!is_own_put) {
    MutexLock lock(mutex_);
    earliest_expiry_ = std::min(earliest_expiry_, expires);
  }
}

std::size_t ReadSet::StartRange(std::optional<std::string> position, ScanScope scope) {
  MutexLock lock(mutex_);
  ranges_.push_back({.lower = position, .upper = std::move(position), .scope = scope});
  return ranges_.size() - 1;
}

void ReadSet::ExtendToKey(std::size_t index, std::string_view key) {
  MutexLock lock(mutex_);
  Range& range = ranges_[index];
  if (!range.lower || key < *range.lower) {
    range.lower = key;
  }
  if (range.upper && key >= *range.upper) {
    range.upper->assign(key).push_back('\0');
  }
  if (++range.keys_seen <= kRecordedKeysMax) {
    keys_.emplace_back(key);
  }
}

void ReadSet::ExtendToBound(std::size_t index, const ScanBounds& bounds, bool forward) {
  MutexLock lock(mutex_);
  if (forward) {
    ranges_[index].upper = bounds.upper;
  } else {
    ranges_[index].lower = bounds.lower;
  }
}

bool ReadSet::NeedsTables(const View& view, SequenceNumber snapshot, const View* validated) const {
  // Tables get new writes from a flush, which drops the oldest memtable, or from a bulk load, which
  // replaces the skip cache.
  if (validated != nullptr && OldestMemtableOf(*validated) == OldestMemtableOf(view) &&
      validated->skip_cache == view.skip_cache) {
    return false;
  }
  bool has_newer_table = false;
  view.version->ForEachTable([&](int, const TableMeta& table) {
    has_newer_table |= !table.empty() && table.properties.largest_sequence > snapshot;
  });
  MutexLock lock(mutex_);
  return has_newer_table && !(keys_.empty() && ranges_.empty());
}

Result<void> ReadSet::Validate(const View& view, SequenceNumber snapshot, UnixTime now,
                               Sources sources) const {
  MutexLock lock(mutex_);
  if (earliest_expiry_ <= now) {
    return Error{ErrorCode::kConflict, "a value that the transaction read has expired: retry it"};
  }
  const ConflictChecker checker(view, snapshot, sources);
  for (const std::string& key : keys_) {
    FIRN_TRY(checker.CheckKey(key));
  }
  for (const Range& range : ranges_) {
    if (!range.lower) {
      continue;
    }
    const bool ignores_deletes = range.keys_seen <= kRecordedKeysMax;
    ScanBounds bounds{*range.lower, range.upper};
    // A scan of the database itself skips the keys of keyspaces.
    if (range.scope != ScanScope::kOneKeyspace && (!range.upper || *range.upper > kKeyspaceMark)) {
      FIRN_TRY(checker.CheckRange({bounds.lower, std::string(kKeyspaceMark)}, ignores_deletes));
      bounds.lower = std::max<std::string_view>(*range.lower, kKeyspacesEnd);
    }
    FIRN_TRY(checker.CheckRange(bounds, ignores_deletes));
  }
  return {};
}

std::vector<ScanBounds> ReadSet::ToRanges() const {
  MutexLock lock(mutex_);
  std::vector<ScanBounds> ranges;
  ranges.reserve(keys_.size() + ranges_.size());
  for (const std::string& key : keys_) {
    ranges.push_back({key, key + '\0'});
  }
  for (const Range& range : ranges_) {
    if (range.lower) {
      std::ranges::move(RangesInScope({*range.lower, range.upper}, range.scope),
                        std::back_inserter(ranges));
    }
  }
  return ranges;
}

}  // namespace firn
