// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/history_accountant.h"

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <span>
#include <string_view>
#include <utility>

#include "base/read_context.h"
#include "db/version/damage.h"
#include "memtable/memtable_cursor.h"

namespace firn {
namespace {

constexpr int kHistorySamplesPerUpdate = 32;
// However often history is trimmed, measuring it takes about a tenth of a CPU at most.
constexpr std::chrono::microseconds kPausePerVisitedEntry{4};
// Less garbage does not justify a flush, unless memtables are as small.
constexpr std::uint64_t kUnreleasedBytesMin = std::uint64_t{8} << 20;
constexpr std::uint64_t kBytesInUsePerUnreleased = 4;

using Memtables = std::vector<std::shared_ptr<const Memtable>>;

Memtables MemtablesNewestFirst(const View& view) {
  Memtables memtables{view.active};
  for (const FrozenMemtable& frozen : view.frozen_newest_first) {
    memtables.push_back(frozen.memtable);
  }
  return memtables;
}

// Returns the sequence of a version in these memtables that hides all older sources, or 0.
SequenceNumber HiddenAtIn(std::span<const std::shared_ptr<const Memtable>> newest_first,
                          const Lookup& lookup) {
  for (const auto& memtable : newest_first | std::views::reverse) {
    if (const Found found = memtable->Find(lookup); found && found->kind != Kind::kMerge) {
      return found->sequence;
    }
  }
  return {};
}

// The memtable may be receiving writes.
std::uint64_t TrimmedBytesIn(const Memtable& memtable,
                             std::span<const std::shared_ptr<const Memtable>> newer,
                             const Retention& retention) {
  std::uint64_t bytes = 0;
  Memtable::Cursor cursor(memtable, retention.since);
  for (cursor.Seek(retention.prefix); cursor.valid() && retention.Keeps(cursor.key());
       cursor.Next()) {
    const Lookup lookup(cursor.key(), retention.since);
    bool is_garbage = retention.Forgets(cursor.key()) || HiddenAtIn(newer, lookup).value != 0;
    memtable.VisitVersions(lookup, [&](const KeyState& version) {
      if (std::exchange(is_garbage, true) || version.kind == Kind::kDelete) {
        bytes += cursor.key().size() + version.value.size();
      }
      return version.sequence;
    });
  }
  return bytes;
}

// A table and its position in the tree.
struct PlacedTable {
  const Version& version;
  int level;
  std::size_t index;

  const TableFile& table() const { return *version.tables(level)[index]; }
  TableNumber number() const { return table().meta().name.number; }

  // Returns the oldest newer table that spans `key` and matches, or null.
  template <typename Matches>
  const TableFile* FindNewer(std::string_view key, const Matches& matches) const {
    for (int above = level - 1; above > 0; --above) {
      const TableFile* newer = version.sorted_level(above).TableFor(key);
      if (newer != nullptr && matches(*newer)) {
        return newer;
      }
    }
    for (std::size_t i = level == 0 ? index : version.tables(0).size(); i-- > 0;) {
      const TableFile* newer = version.level0_runs()[i].TableFor(key);
      if (newer != nullptr && matches(*newer)) {
        return newer;
      }
    }
    return nullptr;
  }
};

// The tables that may hold versions which `retention` no longer needs.
std::vector<PlacedTable> TablesWithOldHistory(const Version& version, const Retention& retention) {
  std::vector<PlacedTable> tables;
  for (int level = 0; level <= version.deepest_level(); ++level) {
    for (std::size_t index = 0; index < version.tables(level).size(); ++index) {
      const TableMeta& meta = version.tables(level)[index]->meta();
      if (retention.KeepsAnyOf(meta) && meta.properties.smallest_sequence <= retention.since) {
        tables.push_back({version, level, index});
      }
    }
  }
  return tables;
}

// Looks for newer versions up to `since`. A table that fails to read hides nothing.
void FindHiddenVersions(const PlacedTable& place, const Memtables& memtables, SequenceNumber since,
                        HistorySample& sample) {
  for (SampledVersion& old : sample.versions) {
    if (old.sequence > since || old.replaced_at.value != 0 || old.hidden_at.value != 0) {
      continue;
    }
    const Lookup lookup(old.key, since);
    const auto hides = [&](const TableFile& newer) {
      const TableProperties& about = newer.meta().properties;
      if (about.largest_sequence <= std::max(sample.checked_to, old.sequence) ||
          about.smallest_sequence > since || IsDamaged(newer)) {
        return false;
      }
      ReadContext context;  // The caller's View keeps the table alive.
      context.SetFillCache(false);
      const Found found = newer.Find(lookup, context).value_or(std::nullopt);
      if (found && found->kind != Kind::kMerge && found->sequence > old.sequence) {
        old.hidden_at = found->sequence;
      }
      return old.hidden_at.value != 0;
    };
    if (place.FindNewer(old.key, hides) == nullptr) {
      old.hidden_at = HiddenAtIn(memtables, lookup);
    }
  }
  sample.checked_to = since;
}

// Credits a hidden version to the oldest table that may hide it, which takes no read. If that is
// the wrong table, it moves down, and the next one gets the credit.
void CreditHistory(const PlacedTable& place, const HistorySample& sample, const Retention& released,
                   Accounts& accounts) {
  accounts[place.number()].is_aged |= sample.is_missing;  // A rewrite gives it a sample.
  for (const SampledVersion& old : sample.versions) {
    const double bytes = old.share * static_cast<double>(place.table().data_bytes());
    const auto may_hide = [&old](const TableFile& newer) {
      return newer.meta().properties.largest_sequence >= old.hidden_at;
    };
    if (old.IsDroppedInPlace(released)) {
      accounts[place.number()].history += bytes;
    } else if (const TableFile* newer =
                   old.IsHidden(released) ? place.FindNewer(old.key, may_hide) : nullptr) {
      TableAccount& account = accounts[newer->meta().name.number];
      account.history_below += bytes;
      account.depth = std::max(account.depth, place.level);
    }
  }
}

}  // namespace

std::uint64_t UncompressedBytesOf(const View& view) {
  std::uint64_t bytes = 0;
  for (const auto& memtable : MemtablesNewestFirst(view)) {
    bytes += memtable->data_bytes();
  }
  view.version->ForEachTable(
      [&bytes](int, const TableMeta& table) { bytes += table.uncompressed_bytes(); });
  return bytes;
}

void HistoryAccountant::NoteTrimmed(Retention retention) {
  MutexLock lock(mutex_);
  trimmed_ = std::move(retention);
}

bool HistoryAccountant::has_trimmed() const {
  MutexLock lock(mutex_);
  return trimmed_.since.value != 0;
}

bool HistoryAccountant::IsDue() const {
  MutexLock lock(mutex_);
  return !is_complete_ || (trimmed_.since > measured_.since && setup_.Now() >= next_target_time_);
}

bool HistoryAccountant::IsFlushDue(std::uint64_t memtable_bytes) const {
  MutexLock lock(mutex_);
  return measured_.unreleased >= std::max(std::min(kUnreleasedBytesMin, memtable_bytes),
                                          measured_.in_use / kBytesInUsePerUnreleased) &&
         snapshots_.retained_since() < measured_.since;
}

std::uint64_t HistoryAccountant::WrittenBytes() const {
  return counters_.user_bytes.load(std::memory_order_relaxed);
}

std::uint64_t HistoryAccountant::BytesInUse(std::uint64_t total) const {
  MutexLock lock(mutex_);
  const std::uint64_t in_use = measured_.in_use + (WrittenBytes() - measured_.written);
  return measured_.since.value == 0 ? total : std::min(total, in_use);
}

std::uint64_t HistoryAccountant::ReclaimableBytes() const {
  MutexLock lock(mutex_);
  return snapshots_.KeepsHistoryBefore(measured_.since) ? 0 : measured_.garbage;
}

// Finishes one trim before it takes the next, or frequent trims would starve the last tables.
bool HistoryAccountant::AdvanceTarget(const Retention& released) {
  MutexLock lock(mutex_);
  const Retention& newest = trimmed_.since >= released.since ? trimmed_ : released;
  if (!is_complete_ || newest.since <= target_.since || setup_.Now() < next_target_time_) {
    return false;
  }
  target_ = newest;
  memtables_.clear();
  return true;
}

void HistoryAccountant::Update(Accounts& accounts) {
  const Retention released = snapshots_.CurrentSnapshots().retention;
  const bool has_advanced = AdvanceTarget(released);
  if (target_.since.value == 0) {
    return;
  }
  Retention flushed = released;
  flushed.since = snapshots_.retained_since();
  const std::uint64_t written = WrittenBytes();
  const std::shared_ptr<const View> view = tree_.view().Get();
  const std::uint64_t total = UncompressedBytesOf(*view);
  const bool is_complete = UpdateSamples(*view);
  std::size_t visited = view->active->entry_count();
  for (const PlacedTable& place : TablesWithOldHistory(*view->version, released)) {
    if (const auto sample = samples_.find(place.number());
        sample != samples_.end() && !IsDamaged(place.table())) {
      CreditHistory(place, sample->second, released, accounts);
      visited += sample->second.versions.size();
    }
  }
  const std::uint64_t garbage =
      GarbageInMemtables(*view) + GarbageInTables(*view->version, target_);
  const std::uint64_t released_garbage = GarbageInTables(*view->version, flushed);
  MutexLock lock(mutex_);
  is_complete_ = is_complete;
  if (has_advanced) {
    next_target_time_ = setup_.Now() + kPausePerVisitedEntry * static_cast<std::int64_t>(visited);
  }
  if (is_complete) {
    measured_ = {.since = target_.since,
                 .in_use = total - std::min(total, garbage),
                 .garbage = garbage,
                 .unreleased = garbage - std::min(garbage, released_garbage),
                 .written = written};
  }
}

// Returns whether all samples are up to date.
bool HistoryAccountant::UpdateSamples(const View& view) {
  const Memtables memtables = MemtablesNewestFirst(view);
  auto before = std::exchange(samples_, {});
  int reads_left = kHistorySamplesPerUpdate;
  for (const PlacedTable& place : TablesWithOldHistory(*view.version, target_)) {
    auto known = before.extract(place.number());
    HistorySample* sample = known ? &samples_.insert(std::move(known)).position->second : nullptr;
    if ((sample != nullptr && sample->checked_to == target_.since) || --reads_left < 0) {
      continue;
    }
    if (sample == nullptr) {
      sample = &samples_[place.number()];
      *sample = LoadHistorySample(place.table(), target_, view.version->table_count());
    }
    FindHiddenVersions(place, memtables, target_.since, *sample);
  }
  return reads_left >= 0;
}

// Later writes do not change a memtable's garbage, so each is walked once for each trim.
std::uint64_t HistoryAccountant::GarbageInMemtables(const View& view) {
  const Memtables all = MemtablesNewestFirst(view);
  const std::vector<MemtableGarbage> before = std::exchange(memtables_, {});
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto known = std::ranges::find(
        before, all[i], [](const MemtableGarbage& each) { return each.memtable.lock(); });
    const std::uint64_t bytes = known != before.end()
                                    ? known->bytes
                                    : TrimmedBytesIn(*all[i], std::span(all).first(i), target_);
    memtables_.push_back({.memtable = all[i], .bytes = bytes});
    sum += bytes;
  }
  return sum;
}

std::uint64_t HistoryAccountant::GarbageInTables(const Version& version,
                                                 const Retention& retention) const {
  double bytes = 0;
  for (const PlacedTable& place : TablesWithOldHistory(version, retention)) {
    const auto sample = samples_.find(place.number());
    if (sample == samples_.end()) {
      continue;
    }
    double share = 0;
    for (const SampledVersion& old : sample->second.versions) {
      if (old.IsDroppedInPlace(retention) || old.IsHidden(retention) ||
          (old.is_tombstone && old.sequence <= retention.since)) {
        share += old.share;
      }
    }
    bytes += share * static_cast<double>(place.table().meta().uncompressed_bytes());
  }
  return static_cast<std::uint64_t>(bytes);
}

}  // namespace firn
