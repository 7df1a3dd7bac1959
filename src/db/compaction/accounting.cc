// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/accounting.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <ranges>
#include <string_view>
#include <utility>

#include "base/read_context.h"
#include "db/version/local_read_scope.h"
#include "format/value_source.h"
#include "sstable/table_scan.h"

namespace firn {
namespace {

constexpr std::chrono::days kFilterPeriod{30};
constexpr int kTablesPerUpdate = 32;
// A survey costs about as much as writing the table did, within these bounds.
constexpr std::uint64_t kLookupsMin = 48;
constexpr std::uint64_t kLookupsMax = 256;
// A store with many tables keeps less of each sample in memory.
constexpr std::size_t kSampledPerStore = 16'384;
constexpr std::size_t kSampledPerTableMin = 15;
constexpr std::size_t kRangeTombstonesCounted = 4'096;

// A table without a sample is tiny or from an earlier release. Its first and last key stand in.
TableSample LoadSample(const TableFile& table, std::size_t entries_max) {
  const TableProperties& about = table.meta().properties;
  TableSample sample = table.ReadDiskSample(entries_max);
  if (sample.entries.empty()) {
    const std::uint64_t bytes = (about.key_bytes + about.value_bytes) / about.entry_count;
    sample.entries = {
        {.key = about.smallest_key, .sequence = about.largest_sequence, .bytes = bytes},
        {.key = about.largest_key, .sequence = about.largest_sequence, .bytes = bytes}};
  }
  sample.entries.shrink_to_fit();
  return sample;
}

double BytesPerSampled(const TableFile& table, const TableSample& sample) {
  return static_cast<double>(table.data_bytes()) / static_cast<double>(sample.entries.size());
}

// Returns the kind of the key's newest version in the table, if it has one and can be read.
std::optional<Kind> KindIn(const TableFile* table, std::string_view key,
                           SequenceNumber as_of = kSequenceMax) {
  if (table == nullptr || IsDamaged(*table)) {
    return std::nullopt;
  }
  ReadContext context;  // The caller's Version keeps the table alive.
  context.SetFillCache(false);
  context.SetUncounted();
  const Found found = table->Find(Lookup(key, as_of), context).value_or(std::nullopt);
  return found ? std::optional(found->kind) : std::nullopt;
}

// A sample does not record kinds, so its entries are looked up. That would load a large operand.
// But large values are separated, so a large entry counts if the table itself has room for it.
double OperandBytesIn(const TableFile& table, const TableSample& sample) {
  if (!table.meta().holds_operands || table.place() == TablePlace::kCold) {
    return 0;
  }
  double bytes = 0;
  for (const SampledEntry& entry : sample.entries) {
    const bool is_operand = entry.bytes < kLargeValueBytes
                                ? KindIn(&table, entry.key, entry.sequence) == Kind::kMerge
                                : entry.bytes <= table.meta().bytes();
    bytes += is_operand ? BytesPerSampled(table, sample) : 0;
  }
  return std::min(bytes, static_cast<double>(table.meta().bytes()));
}

// Without `may_download`, a match of a cold table's filter counts.
bool MayHaveKey(const TableFile* table, std::string_view key, bool may_download) {
  if (may_download) {
    return KindIn(table, key).has_value();
  }
  const LocalReadScope local;
  return KindIn(table, key).has_value() || local.has_given_up();
}

// The tables of `targets` that are large enough to matter and in which `table` has no key.
std::vector<TableNumber> UntouchedBy(const TableFile& table, TableSpan targets,
                                     std::uint64_t bytes_min) {
  std::vector<TableNumber> untouched;
  const LocalReadScope local;
  std::optional<Table::Scan> scan;
  for (const auto& target : targets) {
    const TableMeta& meta = target->meta();
    if (meta.weight() < bytes_min || meta.smallest_key() <= table.meta().smallest_key() ||
        meta.largest_key() >= table.meta().largest_key()) {
      continue;
    }
    if (!scan) {
      auto opened = table.Open();
      if (!opened) {
        break;
      }
      scan.emplace(*std::move(opened), Table::Scan::Cached::kUse, 0,
                   Table::Scan::LargeValues::kDeferred);
    }
    if (scan->valid() && scan->entry().key < meta.smallest_key()) {
      scan->Seek(meta.smallest_key());
    }
    if (scan->valid() && scan->entry().key > meta.largest_key()) {
      untouched.push_back(meta.name.number);
    }
  }
  return untouched;
}

// A sorted run that is older than some table, and the part of it that this table overlaps.
struct OlderRun {
  int level;
  const SortedRun* run;
  TableSpan tables;
};

std::vector<OlderRun> RunsBelow(const Version& version, int level, const TableFile& table) {
  KeyRange range;
  range.Extend(table.meta());
  std::vector<OlderRun> runs;
  bool is_older = false;
  for (const SortedRun& run : version.level0_runs()) {
    if (is_older && range.Overlaps(run.tables().front()->meta())) {
      runs.push_back({0, &run, run.tables()});
    }
    is_older = is_older || run.tables().front().get() == &table;
  }
  for (++level; level <= version.deepest_level(); ++level) {
    if (const TableSpan tables = OverlapIn(version, level, range); !tables.empty()) {
      runs.push_back({level, &version.sorted_level(level), tables});
    }
  }
  return runs;
}

// Only deletes are worth a download. After a restart, a table that only adds a little to much data
// is not even opened.
bool IsWorthSurvey(const Version& version, int level, const TableFile& table,
                   std::uint64_t bytes_below) {
  if (table.meta().properties.tombstone_count > 0) {
    return true;
  }
  return table.place() != TablePlace::kCold &&
         (table.opened() != nullptr || table.partitioned() != nullptr || level == 0 ||
          8 * table.data_bytes() >= bytes_below || !version.blob_files().empty());
}

// Counts the range tombstones that the table keeps alive, and finds out if they hide all of it.
void WalkRangeTombstones(const TableMeta& table, const RangeSet& ranges, SequenceNumber seen_by_all,
                         TableAccount& account) {
  bool is_hidden = true;
  for (std::string_view key = table.smallest_key();
       is_hidden || account.range_tombstones < kRangeTombstonesCounted;) {
    const RangeCover cover = ranges.At(key, seen_by_all);
    is_hidden = is_hidden && cover.sequence > table.properties.largest_sequence;
    account.range_tombstones += table.MayBeHiddenBy(cover.sequence) ? 1 : 0;
    if (!cover.upper || *cover.upper > table.largest_key()) {
      break;
    }
    key = *cover.upper;
  }
  account.is_obsolete = is_hidden;
}

// Whether `now` has reached `event`. If not, moves `horizon` up to it.
template <typename Time>
bool HasPassed(Time event, Time now, Time& horizon) {
  horizon = event > now ? std::min(horizon, event) : horizon;
  return event <= now;
}

}  // namespace

bool Accountant::Horizon::IsReached(const Version& version, const AccountingFacts& facts) const {
  return facts.confirmed_now >= confirmed || facts.wall_now >= wall ||
         facts.readers.sequences.front() >= reader ||
         facts.readers.SeenByAll(version.newest_range_tombstone()) != ranges_seen ||
         facts.readers.retention.since != history_since;
}

Accounts Accountant::Update(const Version& version, const AccountingFacts& facts) {
  const std::size_t sampled_max =
      std::max<std::size_t>(kSampledPerTableMin, kSampledPerStore / (version.table_count() + 1));
  auto before = std::exchange(records_, {});
  const Folds folds_before = std::exchange(folds_, {});
  horizon_ = {.ranges_seen = facts.readers.SeenByAll(version.newest_range_tombstone()),
              .history_since = facts.readers.retention.since};
  retention_ = facts.readers.retention;
  sampled_entries_ = 0;
  Accounts accounts;
  int reads_left = kTablesPerUpdate;
  // Oldest first, because a survey needs the samples below.
  for (int level = version.deepest_level(); level >= 0; --level) {
    for (const auto& table : version.tables(level) | std::views::reverse) {
      const TableNumber number = table->meta().name.number;
      auto known = before.extract(number);
      const bool must_read = !known || known.mapped().surveyed_in != level;
      if (must_read && reads_left-- <= 0) {
        horizon_.confirmed = UnixTime{0};
        continue;
      }
      Record& record = known ? records_.insert(std::move(known)).position->second
                             : records_[number] = {.sample = LoadSample(*table, sampled_max)};
      if (must_read) {
        Survey(version, level, *table, record);
      }
      if (must_read || record.horizon.IsReached(version, facts)) {
        Assess(version, facts, *table, record);
      }
      horizon_.confirmed = std::min(horizon_.confirmed, record.horizon.confirmed);
      horizon_.wall = std::min(horizon_.wall, record.horizon.wall);
      horizon_.reader = std::min(horizon_.reader, record.horizon.reader);
      sampled_entries_ += record.sample.entries.size();
      TableAccount& account = accounts[number] = record.account;
      AwaitFullExpiry(version, facts, level, *table, account);
      if (account.operand_bytes > 0 && account.is_bottommost &&
          HasFailedToFold(table->meta(), folds_before)) {
        account.operand_bytes = 0;
      }
    }
  }
  return accounts;
}

// A table whose values have all expired is dropped unread, which spares a cold one its download.
// Three things could still need its entries. They hide older versions, so the tables below must be
// dropped first. An operand above needs the expiry time (I-C10). And a transaction that began
// before they were written checks them for conflicts.
//
// Until then, its expired entries do not count as garbage, or it would be rewritten shortly before
// it could be dropped. So that one long TTL does not hold up the others, the wait is no longer than
// half of the table has lived, or an hour.
void Accountant::AwaitFullExpiry(const Version& version, const AccountingFacts& facts, int level,
                                 const TableFile& table, TableAccount& account) {
  const TableMeta& meta = table.meta();
  Record& record = records_.at(meta.name.number);
  record.droppable_at = UnixTime::max();
  if (record.sample.all_expired_at.count() == 0 || !facts.has_operand_in_range ||
      IsDamaged(table) || retention_.KeepsAnyOf(meta) ||
      meta.properties.largest_sequence > facts.readers.sequences.front()) {
    return;
  }
  const std::vector<OlderRun> runs = RunsBelow(version, level, table);
  UnixTime droppable_at = record.sample.all_expired_at;
  for (const OlderRun& run : runs) {
    for (const auto& older : run.tables) {
      const auto found = records_.find(older->meta().name.number);
      droppable_at = found == records_.end() ? UnixTime::max()
                                             : std::max(droppable_at, found->second.droppable_at);
    }
  }
  if (HasPassed(droppable_at, facts.confirmed_now, horizon_.confirmed) && runs.empty()) {
    if (facts.has_operand_in_range(meta)) {
      return;
    }
    account.is_obsolete = true;
  }
  record.droppable_at = droppable_at;
  const UnixTime wait_max =
      std::max<UnixTime>(meta.half_expired_at - record.sample.written_at, std::chrono::hours(1));
  if (table.place() == TablePlace::kCold && droppable_at - meta.half_expired_at <= wait_max) {
    account.garbage -= std::min(account.garbage, std::exchange(account.expired, 0));
  }
}

// Operands stay if their operator is missing or fails. The rewritten table then has the same
// entries under a new number, and must not be rewritten again (I-C12).
bool Accountant::HasFailedToFold(const TableMeta& table, const Folds& before) {
  const std::tuple content(table.properties.largest_sequence, table.properties.entry_count,
                           table.properties.smallest_key);
  const auto earlier = before.find(content);
  const TableNumber first = earlier != before.end() ? earlier->second : table.name.number;
  folds_.emplace(content, first);
  return first != table.name.number;
}

// Looks up the sampled keys of older tables. The result stays right while those are compacted,
// because the version that an entry hides is the newest one in them.
void Accountant::Survey(const Version& version, int level, const TableFile& table,
                        Record& record) const {
  const std::vector<OlderRun> runs = RunsBelow(version, level, table);
  record.surveyed_in = level;
  record.below = {.operand_bytes = OperandBytesIn(table, record.sample),
                  .is_bottommost = runs.empty()};
  std::vector<std::pair<const OlderRun*, const TableFile*>> older;
  std::size_t sampled = 0;
  std::uint64_t data_bytes = 0;
  for (const OlderRun& run : runs) {
    for (const auto& other : run.tables) {
      if (const auto found = records_.find(other->meta().name.number); found != records_.end()) {
        older.emplace_back(&run, other.get());
        sampled += found->second.sample.entries.size();
        data_bytes += other->data_bytes();
      }
    }
  }
  if (!IsWorthSurvey(version, level, table, data_bytes)) {
    return;
  }
  const TableProperties& about = table.meta().properties;
  const std::size_t stride = sampled / std::clamp(about.entry_count / 4 + 8 * about.tombstone_count,
                                                  kLookupsMin, kLookupsMax) +
                             1;
  std::size_t turn = table.meta().name.number.value;
  for (const auto& [run, other] : older) {
    const TableSample& sample = records_.at(other->meta().name.number).sample;
    for (const SampledEntry& entry : sample.entries) {
      if (++turn % stride != 0 || entry.replaced_at.value != 0 ||
          entry.key < table.meta().smallest_key() || entry.key < other->meta().smallest_key() ||
          entry.key > about.largest_key || retention_.Keeps(entry.key)) {
        continue;
      }
      const Kind kind = KindIn(&table, entry.key).value_or(Kind::kMerge);
      if (kind != Kind::kMerge && std::none_of(runs.data(), run, [&](const OlderRun& above) {
            return MayHaveKey(above.run->TableFor(entry.key), entry.key, kind == Kind::kDelete);
          })) {
        (kind == Kind::kDelete ? record.below.deleted : record.below.overwritten) +=
            static_cast<double>(stride) * BytesPerSampled(*other, sample);
        record.below.depth = run->level;
      }
    }
  }
  if (level + 1 < kLevelCount && !IsDamaged(table)) {
    KeyRange range;
    range.Extend(table.meta());
    record.below.untouched =
        UntouchedBy(table, OverlapIn(version, level + 1, range), small_table_bytes_);
  }
}

// Counts only what a compaction that starts now is sure to drop, so none is repeated.
void Accountant::Assess(const Version& version, const AccountingFacts& facts,
                        const TableFile& table, Record& record) const {
  const TableMeta& meta = table.meta();
  const Retention& retention = facts.readers.retention;
  Horizon& horizon = record.horizon;
  horizon = {.ranges_seen = horizon_.ranges_seen, .history_since = retention.since};
  const auto is_seen_by_all = [&](SequenceNumber sequence) {
    return HasPassed(sequence, facts.readers.sequences.front(), horizon.reader);
  };
  const auto is_expired = [&](UnixTime time) {
    return time.count() > 0 && HasPassed(time, facts.confirmed_now, horizon.confirmed);
  };
  TableAccount& account = record.account;
  account = {.untouched = record.below.untouched};
  const SequenceNumber newest = meta.properties.largest_sequence;
  if ((retention.KeepsAllOf(meta) || is_seen_by_all(newest)) &&
      (!retention.KeepsAnyOf(meta) || newest <= retention.since)) {
    const TableProperties& about = meta.properties;
    account = record.below;
    account.tombstone_bytes =
        static_cast<double>(meta.bytes()) * static_cast<double>(about.tombstone_count) /
        static_cast<double>(about.entry_count) *
        static_cast<double>(about.key_bytes + about.entry_count) /
        static_cast<double>(about.key_bytes + about.entry_count + about.value_bytes);
  }
  const RangeSet& ranges = version.range_tombstones();
  const bool meets_ranges = !ranges.empty() && meta.MayBeHiddenBy(horizon.ranges_seen);
  if (meets_ranges) {
    WalkRangeTombstones(meta, ranges, horizon.ranges_seen, account);
  }
  account.is_obsolete =
      (account.is_obsolete && !retention.KeepsAnyOf(meta)) ||
      (retention.Forgets(meta.smallest_key()) && retention.Forgets(meta.largest_key()));
  const double each = BytesPerSampled(table, record.sample);
  for (const SampledEntry& entry : record.sample.entries) {
    if (is_expired(entry.expires)) {
      account.expired += each;
    } else if ((meets_ranges && ranges.Newest(entry.key, horizon.ranges_seen) > entry.sequence) ||
               (entry.replaced_at.value != 0 && !retention.Keeps(entry.key) &&
                is_seen_by_all(entry.replaced_at))) {
      account.garbage += each;
    }
  }
  const auto all = static_cast<double>(table.data_bytes());
  account.expired = std::max(account.expired, is_expired(meta.half_expired_at) ? all / 2 + 1 : 0);
  account.garbage = std::min(all, account.garbage + account.expired +
                                      (account.is_bottommost ? account.tombstone_bytes : 0));
  // A time far ahead comes from a clock that was wrong.
  account.is_aged = has_filter_ && (record.sample.written_at > facts.wall_now + kFilterPeriod ||
                                    HasPassed<UnixTime>(record.sample.written_at + kFilterPeriod,
                                                        facts.wall_now, horizon.wall));
}

Accountant::Freed Accountant::FreedBy(const Version& version,
                                      const std::function<Found(const Lookup&)>& find,
                                      SequenceNumber oldest_reader) const {
  Freed freed;
  for (int level = 0; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.tables(level)) {
      const auto record = records_.find(table->meta().name.number);
      if (record == records_.end()) {
        continue;
      }
      freed.of += static_cast<double>(table->data_bytes());
      double share = 0;
      for (const SampledEntry& entry : record->second.sample.entries) {
        const Found found = find(Lookup(entry.key, oldest_reader));
        if (found && found->kind != Kind::kMerge && !retention_.Keeps(entry.key) &&
            version.range_tombstones().Newest(entry.key, kSequenceMax) <= entry.sequence) {
          const std::size_t left =
              found->kind == Kind::kDelete ? 0 : entry.key.size() + found->value.size();
          share +=
              std::max(0.0, 1 - static_cast<double>(left) /
                                    static_cast<double>(std::max<std::uint64_t>(entry.bytes, 1)));
        }
      }
      share /= static_cast<double>(record->second.sample.entries.size());
      const TableMeta& meta = table->meta();
      freed.bytes += share * static_cast<double>(table->data_bytes());
      freed.bytes_max +=
          share * static_cast<double>(meta.bytes() + meta.properties.separated_bytes());
    }
  }
  return freed;
}

}  // namespace firn
