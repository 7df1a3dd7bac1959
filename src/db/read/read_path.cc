// SPDX-License-Identifier: Apache-2.0
#include "db/read/read_path.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fork.h"
#include "db/directory/file_jobs.h"
#include "db/read/multi_get.h"
#include "db/read/point_read.h"
#include "db/read/snapshot_handle.h"

namespace firn {

namespace {

// Keeps a value alive beyond its ReadContext. Pins a computed value, a block or a memtable, none of
// which keeps a file (docs/internals/invariants.md I-E9). A forked child never releases the
// memtable.
internal::Pin PinOf(ReadContext& read_context, const ReadTrace& trace) {
  using Block = ReadContext::BlockReference;
  using Owner = ForkSafe<std::shared_ptr<const Memtable>>;
  if (std::unique_ptr<const std::string> value = read_context.TakeValue()) {
    return {
        value.release(), [](const void* holder) {
          const std::unique_ptr<const std::string> last(static_cast<const std::string*>(holder));
        }};
  }
  if (Block block = read_context.block()) {
    return {block.Release(), [](const void* holder) {
              const Block last = Block::Adopt(static_cast<const RefCounted*>(holder));
            }};
  }
  FIRN_CHECK(trace.source == ReadTrace::kMemtable, trace.source);
  const View& view = static_cast<const View&>(*read_context.owner());
  auto memtable =
      trace.memtable == 0
          ? std::make_unique<Owner>(view.active)
          : std::make_unique<Owner>(view.frozen_newest_first[trace.memtable - 1].memtable);
  return {memtable.release(), [](const void* holder) {
            const std::unique_ptr<const Owner> last(static_cast<const Owner*>(holder));
          }};
}

SnapshotTime* TimeOf(const Snapshot* snapshot) {
  return snapshot != nullptr ? snapshot->handle().time() : nullptr;
}

}  // namespace

Result<void> ReadPath::CheckReadable(const Snapshot* snapshot) const {
  if (snapshot != nullptr && !snapshot->handle().IsIn(state_.snapshots)) [[unlikely]] {
    return Error{ErrorCode::kInvalidArgument, "the snapshot belongs to a different database"};
  }
  return state_.CheckOpen();
}

// Takes the sequence before the View, so that the View has every write up to it. The View may
// already lack versions for that sequence, but is complete at its own (docs/internals/invariants.md
// I-E2).
ViewHold ReadPath::HoldForRead(const Snapshot* snapshot, SequenceNumber& sequence) const {
  sequence = snapshot != nullptr ? snapshot->handle().sequence() : state_.snapshots.latest();
  if (snapshot != nullptr && snapshot->handle().view() != nullptr) {
    return {.lock = nullptr, .view = snapshot->handle().view()};
  }
  ViewHold hold = state_.tree.view().Hold();
  if (snapshot == nullptr) {
    sequence = std::max(sequence, hold.view->oldest_readable);
  }
  return hold;
}

Result<Found> ReadPath::Find(std::string_view key, const ReadOptions& options, ReadMode mode,
                             ReadContext& read_context, ReadTrace& trace) const {
  read_context.SetFillCache(options.fill_cache);
  // Like HoldForRead, under the caller's epoch.
  SequenceNumber sequence = state_.snapshots.latest();
  const View* view = state_.tree.view().Peek();
  sequence = std::max(sequence, view->oldest_readable);
  if (options.snapshot != nullptr) {
    const internal::SnapshotHandle& snapshot = options.snapshot->handle();
    sequence = snapshot.sequence();
    view = snapshot.view() != nullptr ? snapshot.view().get() : view;
  }
  read_context.SetOwner(view);
  const Lookup lookup = LookupFor(key, sequence, mode);
  Result<Found> found = FindNewest(*view, lookup, read_context, trace);
  bool exists = found.has_value() && found->has_value();
  if (exists && (**found).kind != Kind::kPut) [[unlikely]] {
    found = ValueOf(*view, lookup, *found, {mode, options.snapshot, trace}, read_context);
    exists = found.has_value() && found->has_value();
  }
  if (!read_context.has_given_up()) [[likely]] {
    CountRead(trace, exists);
  }
  return found;
}

[[gnu::cold, gnu::noinline]] Result<Found> ReadPath::ValueOf(const View& view, const Lookup& lookup,
                                                             const Found& newest,
                                                             const ValueRead& read,
                                                             ReadContext& read_context) const {
  if (!newest || newest->kind == Kind::kPut) {
    return newest;
  }
  KeyState value{.sequence = newest->sequence, .kind = Kind::kPut, .value = {}};
  if (HasExpiry(newest->kind) &&
      (newest->value.size() < kExpiryBytes || HasExpired(ExpiryOf(newest->value), read))) {
    return Found{};
  }
  if (HasExpiry(newest->kind) || IsBlobReference(newest->kind)) {
    FIRN_TRY_ASSIGN(const Found loaded, WithLoadedValue(view, newest, read.mode, read_context));
    value.value = HasExpiry(loaded->kind) ? WithoutExpiry(loaded->value) : loaded->value;
    return Found(value);
  }
  if (newest->kind == Kind::kMerge) {
    const ValueContext context = ValueContextFor(read.mode);
    FIRN_TRY_ASSIGN(MergeResult merged,
                    MergedValue(view, {lookup, *newest}, context, read_context));
    if (!merged.bytes || HasExpired(merged.expires, read)) {
      return Found{};
    }
    value.value = read_context.KeepValue(*std::move(merged.bytes));
    return Found(value);
  }
  return Found{};
}

UnixTime ReadPath::TimeToRead(const Snapshot* snapshot) const {
  const std::optional<UnixTime> time =
      snapshot != nullptr ? snapshot->handle().now() : std::nullopt;
  return time ? *time : state_.setup.ReadTime();
}

bool ReadPath::HasExpired(std::optional<UnixTime> expires, const ValueRead& read) const {
  if (!expires || *expires < UnixTime{0}) {  // The stored time is unsigned.
    return false;
  }
  read.trace.expires = *expires;
  if (*expires <= TimeToRead(read.snapshot)) {
    return true;
  }
  if (SnapshotTime* const time = TimeOf(read.snapshot)) {
    time->NoteExpiry(*expires);
  }
  return false;
}

ValueContext ReadPath::ValueContextFor(ReadMode mode) const {
  return {.merges = state_.setup.merges, .now = state_.setup.ReadTime(), .mode = mode};
}

void ReadPath::CountRead(const ReadTrace& trace, bool found) const {
  counters_.Add(ReadEvent::kGets);
  if (state_.setup.options.resources != nullptr) {  // Reads earn a larger share of the memory.
    state_.setup.housekeeping->Wake();
  }
  if (found) {
    counters_.Add(ReadEvent::kGetsFound);
  }
  if (trace.source == ReadTrace::kMemtable) {
    counters_.Add(ReadEvent::kMemtableHits);
  }
}

Result<TracedRead> ReadPath::Get(std::string_view key, const ReadOptions& options,
                                 ReadMode mode) const {
  FIRN_TRY(CheckReadable(options.snapshot));
  ReadContext read_context;
  TracedRead read;
  FIRN_TRY_ASSIGN(const Found found, Find(key, options, mode, read_context, read.trace));
  if (found) {
    read.value = ValueIn(*found, mode, read_context);
    read.sequence = found->sequence;
  }
  return read;
}

Result<std::optional<TracedRead>> ReadPath::GetInMemory(std::string_view key,
                                                        const Snapshot* snapshot,
                                                        ReadMode mode) const {
  FIRN_TRY(CheckReadable(snapshot));
  ReadContext read_context;
  read_context.StayInMemory();
  TracedRead read;
  const Result<Found> found = Find(key, {.snapshot = snapshot}, mode, read_context, read.trace);
  if (read_context.has_given_up()) {
    return std::optional<TracedRead>();
  }
  FIRN_TRY(found);
  if (*found) {
    read.value = ValueIn(**found, mode, read_context);
    read.sequence = (**found).sequence;
  }
  return std::optional(std::move(read));
}

Result<std::optional<PinnedValue>> ReadPath::GetPinned(std::string_view key,
                                                       const ReadOptions& options) const {
  if (!state_.IsOpen() || options.snapshot != nullptr) [[unlikely]] {
    FIRN_TRY(CheckReadable(options.snapshot));
  }
  ReadContext read_context;
  ReadTrace trace;
  Result<Found> found = Find(key, options, ReadMode::kValues, read_context, trace);
  if (!found) [[unlikely]] {
    return std::move(found).error();
  }
  if (!*found) {
    return std::optional<PinnedValue>();
  }
  return std::optional<PinnedValue>(std::in_place, (**found).value, PinOf(read_context, trace));
}

Result<std::vector<std::optional<std::string>>> ReadPath::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options, ReadMode mode) const {
  FIRN_TRY(CheckReadable(options.snapshot));
  // One reference serves all keys, since a disk read would leave the epoch anyway.
  SequenceNumber sequence;
  const ViewHold hold = HoldForRead(options.snapshot, sequence);
  using enum ReadCaching;
  return MultiGetCall(*this, *hold.view, mode, options.fill_cache ? kAll : kNothing)
      .Run(keys, {&sequence, 1}, options.snapshot);
}

Result<std::vector<std::optional<std::string>>> ReadPath::MultiGetAt(
    std::span<const std::string_view> keys, std::span<const SequenceNumber> sequences,
    std::size_t bytes_max, ReadCaching caching) const {
  FIRN_CHECK(keys.size() == sequences.size(), keys.size(), sequences.size());
  FIRN_TRY(state_.CheckOpen());
  const ViewHold hold = state_.tree.view().Hold();
  return MultiGetCall(*this, *hold.view, ReadMode::kValues, caching, bytes_max)
      .Run(keys, sequences);
}

Result<std::vector<TracedRead>> ReadPath::MultiGetTraced(std::span<const std::string_view> keys,
                                                         const Snapshot& snapshot,
                                                         std::size_t bytes_max,
                                                         ReadMode mode) const {
  FIRN_TRY(CheckReadable(&snapshot));
  SequenceNumber sequence;
  const ViewHold hold = HoldForRead(&snapshot, sequence);
  std::vector<TracedRead> reads(keys.size());
  MultiGetCall call(*this, *hold.view, mode, ReadCaching::kAll, bytes_max);
  FIRN_TRY_ASSIGN(auto values, std::move(call).Run(keys, {&sequence, 1}, &snapshot, reads));
  reads.resize(values.size());
  for (std::size_t i = 0; i < reads.size(); ++i) {
    reads[i].value = std::move(values[i]);
  }
  return reads;
}

Result<std::optional<std::string>> ReadPath::GetIn(const View& view, std::string_view key,
                                                   const Snapshot& snapshot, ReadSet& reads,
                                                   ReadMode mode) const {
  FIRN_TRY(state_.CheckOpen());
  reads.AddKey(key);
  ReadContext read_context;
  read_context.SetOwner(&view);
  ReadTrace trace;
  Lookup lookup = LookupFor(key, kSequenceMax, mode);
  lookup.reader = snapshot.handle().sequence();
  FIRN_TRY_ASSIGN(const Found newest,
                  WithLoadedValue(view, FindWithOwnWrites(view, lookup, read_context, trace), mode,
                                  read_context));
  const ValueContext context{
      .merges = state_.setup.merges, .now = TimeToRead(&snapshot), .mode = mode};
  MergeResult value = newest ? MergeResult::Of(newest->kind, newest->value) : MergeResult{};
  if (newest && newest->kind == Kind::kMerge) {
    FIRN_TRY_ASSIGN(value, MergedValue(view, {lookup, *newest}, context, read_context));
  }
  CountRead(trace, value.IsLive(context.now));
  if (!value.IsLive(context.now)) {
    return std::optional<std::string>();
  }
  if (value.expires) {
    reads.AddExpiry(*newest, *value.expires);
  }
  return mode == ReadMode::kValues ? std::move(value.bytes) : std::string();
}

std::unique_ptr<internal::DatabaseIterator> ReadPath::NewIterator(
    const ScanOptions& options, ScanScope scope, Result<void> usable,
    std::shared_ptr<const View> view) const {
  if (usable) {
    usable = CheckReadable(options.snapshot);
  }
  const Snapshot* const snapshot = usable ? options.snapshot : nullptr;
  const SequenceNumber latest = state_.snapshots.latest();
  SequenceNumber sequence;
  ViewHold hold = HoldForRead(snapshot, sequence);
  // A reader's snapshot has a View that lacks later writes.
  const SequenceNumber complete =
      snapshot != nullptr && snapshot->handle().view() == nullptr ? latest : sequence;
  if (view != nullptr) {
    hold.view = std::move(view);
  }
  if (usable && hold.view->follow_error != nullptr) [[unlikely]] {
    usable = *hold.view->follow_error;
  }
  // Checked after choosing the sequence, so a keyspace created later is invisible anyway.
  if (scope == ScanScope::kAllButKeyspaces && !expects_keyspaces_.load(std::memory_order_acquire)) {
    scope = ScanScope::kAll;
  }
  Result<ScanBounds> bounds = BoundsOf(options);
  if (usable && !bounds) {
    usable = bounds.error();
  }
  const ElapsedTime::Moment moment = state_.setup.ReadMoment();
  return std::make_unique<internal::DatabaseIterator>(
      internal::DatabaseIterator::Setup{
          .hold = std::move(hold),
          .sequence = sequence,
          .complete = complete,
          .bounds = bounds ? *std::move(bounds) : ScanBounds{},
          .snapshot = options.snapshot != nullptr ? std::optional(*options.snapshot) : std::nullopt,
          .fill_cache = options.fill_cache,
          .scope = scope,
          .merges = state_.setup.merges,
          .now = snapshot != nullptr ? snapshot->handle().now().value_or(moment.now) : moment.now,
          .wall_offset = moment.offset,
          .snapshot_time = TimeOf(snapshot)},
      std::move(usable));
}

void ReadPath::OpenTablesAt(std::string_view prefix) const {
  const std::shared_ptr<const Version> version = state_.view()->version;
  TableList tables;
  FileJobs jobs;
  const auto add_first_of = [&](const SortedRun& run) {
    const std::size_t first = run.LowerBound(prefix);
    if (first < run.tables().size() && run.tables()[first]->place() != TablePlace::kCold &&
        run.tables()[first]->meta().smallest_key().substr(0, prefix.size()) <= prefix) {
      const std::size_t bytes =
          tables.emplace_back(run.tables()[first])->meta().EstimatedOpenBytes();
      ++jobs.count;
      jobs.total_bytes += bytes;
      jobs.memory_bytes = std::max(jobs.memory_bytes, bytes);
    }
  };
  std::ranges::for_each(version->level0_runs(), add_first_of);
  for (int level = 1; level < kLevelCount; ++level) {
    add_first_of(version->sorted_level(level));
  }
  // After a failure, the scan opens the table again and reports the error.
  static_cast<void>(RunFileJobs(state_.file_job_limits(), jobs, [&tables](std::size_t index) {
    return tables[index]->OpenForReads();
  }));
}

}  // namespace firn
