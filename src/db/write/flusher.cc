// SPDX-License-Identifier: Apache-2.0
#include "db/write/flusher.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/epoch.h"
#include "base/text/byte_size.h"
#include "db/compaction/merge_helper.h"
#include "db/compaction/version_filter.h"
#include "db/tree/lanes.h"
#include "db/write/flush_cut.h"
#include "format/entry.h"
#include "memtable/memtable_cursor.h"

namespace firn {

void Flusher::Schedule() {
  if (backoff_.IsDue(setup_.Now())) {
    task_.Schedule();
  }
}

void Flusher::RecheckFreeSpace() {
  if (backoff_.waiting()) {
    backoff_.NoteFree(setup_.Now(), setup_.FreeBytes());
  }
}

std::optional<FrozenMemtable> Flusher::TakeNext() {
  constexpr int kFlushesInFlightMax = 2;
  MutexLock lock(mutex_);
  if (std::exchange(is_next_waiting_, false)) {
    changed_.NotifyAll();
  }
  if (stopped_ || uses_.background_error.stopped() || !backoff_.IsDue(setup_.Now())) {
    return std::nullopt;
  }
  const std::shared_ptr<const View> view = tree_.view().Get();
  const auto& newest_first = view->frozen_newest_first;
  const auto next = std::find_if(
      newest_first.rbegin(), newest_first.rend(),
      [begun = begun_ticket_](const FrozenMemtable& frozen) { return frozen.ticket > begun; });
  if (next == newest_first.rend()) {
    return std::nullopt;
  }
  if (begun_ == kFlushesInFlightMax) {
    is_next_waiting_ = true;
    return std::nullopt;
  }
  begun_ticket_ = next->ticket;
  ++begun_;
  return *next;
}

void Flusher::EndFlush() {
  --begun_;
  if (is_next_waiting_) {
    task_.Schedule();
  }
  changed_.NotifyAll();
}

void Flusher::WritePending() {
  while (std::optional<FrozenMemtable> next = TakeNext()) {
    const std::uint64_t ticket = next->ticket;
    Result<Written> written = Write(*std::move(next));
    if (!written) {
      GiveUp(ticket, written.error());
      continue;
    }
    // Tasks must be copyable, but Written is move-only.
    auto shared = std::make_shared<Written>(*std::move(written));
    setup_.scheduler().Submit(
        kSyncLane, [this, shared = std::move(shared)] { SyncAndInstall(std::move(*shared)); });
  }
}

bool Flusher::IsOldest(std::uint64_t ticket) const {
  const EpochGuard guard;
  return tree_.view().Peek()->frozen_newest_first.back().ticket == ticket;
}

void Flusher::SyncAndInstall(Written written) {
  const std::uint64_t ticket = written.frozen.ticket;
  if (!IsOldest(ticket)) {  // An earlier flush failed.
    written.tables.clear();
    MutexLock lock(mutex_);
    EndFlush();
    return;
  }
  const WalNumber next_wal = written.frozen.next_wal;
  const std::uint64_t writes_before = uses_.counters.writes.load(std::memory_order_relaxed);
  Result<FlushResult> flushed = Install(std::move(written));
  if (NoWritesSince(writes_before)) {
    uses_.memory.ReleaseSpareChunks();  // Piggybacks on this background work.
  }
  if (!flushed) {
    GiveUp(ticket, flushed.error());
    return;
  }
  uses_.background_error.NoteSpace();
  if (backoff_.waiting()) {
    backoff_.NoteSuccess();
    Schedule();  // Retry failed flushes; Tick does so only while no_space() is set.
  }
  WakeWriters();
  uses_.clean_up(next_wal);
  MutexLock lock(mutex_);
  if (auto found = expected_.find(ticket); found != expected_.end()) {
    found->second = *std::move(flushed);
  }
  EndFlush();
}

void Flusher::WakeWriters() {
  MutexLock lock(mutex_);
  changed_.NotifyAll();
}

// Marks this memtable and all later ones for retry.
void Flusher::GiveUp(std::uint64_t ticket, const Error& error) {
  backoff_.NoteFailure(setup_.Now(), setup_.FreeBytes());
  if (error.code == ErrorCode::kNoSpace) {
    uses_.reserve.Release();
  }
  MutexLock lock(mutex_);
  begun_ticket_ = std::min(begun_ticket_, ticket - 1);
  NoteFailure(error);  // Last, so that a later successful flush sees the state above and retries.
  EndFlush();
}

bool Flusher::HoldsWritersBack() const {
  MutexLock lock(mutex_);
  return uses_.controller.under_pressure() || writers_waiting_ > 0 || !expected_.empty();
}

// A busy writer either writes during the sync, is throttled, or is stalled on this flush.
bool Flusher::NoWritesSince(std::uint64_t writes) const {
  MutexLock lock(mutex_);
  return uses_.counters.writes.load(std::memory_order_relaxed) == writes &&
         !uses_.controller.under_pressure() && writers_waiting_ == 0;
}

// A flush reads only memory, so any error is a write failure, such as a missing directory. Stop on
// all but kNoSpace, or waiters would hang.
void Flusher::NoteFailure(const Error& error) {
  if (error.code == ErrorCode::kNoSpace) {
    uses_.background_error.NoteFailure(error);
  } else {
    uses_.background_error.Stop(error);
  }
}

Result<Flusher::Written> Flusher::Write(FrozenMemtable frozen) {
  const auto start = setup_.Now();
  LiveSnapshots readers = uses_.snapshots.CurrentSnapshots();
  RangeSet range_tombstones =
      RangeSet::Of(frozen.memtable->ranges().All(), readers.SequencesOfRanges());
  std::vector<UnsyncedTable> tables;
  const std::uint64_t entries = frozen.memtable->entry_count();
  uses_.reserve.MakeRoom(SpaceReserve::FlushBytes(frozen.memtable->data_bytes(), entries));
  const bool is_one_table = IsExpected(frozen.ticket);
  FlushCut cut(entries);
  TableOutput::Setup setup = tree_.output_setup();
  setup.range_deletes_applied_to = readers.SeenByAll(range_tombstones.newest());
  setup.help.work = [this] { return HoldsWritersBack() ? Lane::Work::kUrgent : kFlushLane.work; };
  TableOutput output(setup);
  FIRN_TRY(output.Begin(0, entries));
  VersionFilter filter(readers, range_tombstones);
  LargeValueMemory::Loan loan(&large_values_);
  MergeHelper merge_helper(may_call_program_ ? setup_.merges.get() : nullptr, tree_.DroppableUpTo(),
                           loan, [&output](const Entry& entry, std::string value) {
                             return output.AddOwned(entry, std::move(value));
                           });
  const auto complete = [&]() -> Result<void> {
    FIRN_TRY_ASSIGN(std::vector<UnsyncedTable> files, output.Complete());
    std::ranges::move(files, std::back_inserter(tables));
    return {};
  };
  for (Memtable::Scan scan(*frozen.memtable); scan.valid(); scan.Next()) {
    const Entry entry = scan.entry();
    if (merge_helper.has_pending() && entry.key != merge_helper.key()) {
      FIRN_TRY(merge_helper.FinishKey(false));
    }
    if (cut.Before(entry.key, entry.sequence) && !is_one_table) [[unlikely]] {
      FIRN_TRY(complete());
      FIRN_TRY(output.Begin(0, entries));
    }
    if (!filter.Keep(entry, [](std::string_view) { return false; })) {
      continue;
    }
    if (entry.kind == Kind::kMerge) {
      FIRN_TRY(merge_helper.AddOperand(entry, filter.stripe()));
      continue;
    }
    if (merge_helper.has_pending()) {
      FIRN_TRY_ASSIGN(const bool is_folded, merge_helper.FoldInto(entry, filter.stripe()));
      if (is_folded) {
        continue;
      }
    }
    // The memtable outlives the output.
    FIRN_TRY(entry.value.size() < kLargeValueBytes
                 ? output.Add(entry)
                 : output.AddLarge(entry, std::make_unique<ViewedValue>(entry.value)));
  }
  if (merge_helper.has_pending()) {
    FIRN_TRY(merge_helper.FinishKey(false));
  }
  FIRN_TRY(complete());
  if (!is_one_table) {  // Only an explicit flush reports a table without entries.
    std::erase_if(tables, [](const UnsyncedTable& table) { return table.meta.empty(); });
  }
  frozen.memtable.reset();
  return Written{.frozen = std::move(frozen),
                 .tables = std::move(tables),
                 .range_tombstones = std::move(range_tombstones),
                 .readers = std::move(readers),
                 .start = start};
}

Result<FlushResult> Flusher::Install(Written written) {
  FIRN_TRY(KeepFiles(written.tables));
  const TableMeta first = written.tables.empty() ? TableMeta{} : written.tables.front().meta;
  FlushResult result{.table = InfoOf(first), .filter_bits = first.properties.filter_bits};
  std::uint64_t bytes = 0;
  TreeChange change{
      .edit = {}, .drops_oldest_frozen = true, .oldest_readable = written.readers.latest()};
  for (UnsyncedTable& table : written.tables) {
    bytes += table.meta.bytes();
    change.edit.added.push_back({.level = 0, .table = std::move(table.meta)});
  }
  change.edit.range_tombstones = std::move(written.range_tombstones);
  change.edit.readers = written.readers.SequencesOfRanges();
  change.edit.last_sequence = written.frozen.last_sequence;
  DropOldEmptyTables(change.edit);
  if (setup_.options.wal) {
    change.edit.min_wal = written.frozen.next_wal;
  } else {
    change.edit.applied_index = written.frozen.applied.index;
    change.edit.replica_state = std::move(written.frozen.applied.state);
  }
  FIRN_TRY(tree_.Install(change));
  Add(uses_.counters.flushes, 1);
  Add(uses_.counters.flush_bytes_written, bytes);
  const auto now = setup_.Now();
  uses_.controller.NoteFlushed(now - std::max(written.start, last_install_));
  last_install_ = now;
  uses_.events.Report(
      {.kind = Event::Kind::kFlushed,
       .text = text::SizeInMebibytes(bytes) + (bytes > 0 ? " to " + result.table.name : ""),
       .bytes = bytes,
       .took = now - written.start});
  return result;
}

// Keeps either all files or none.
Result<void> Flusher::KeepFiles(std::vector<UnsyncedTable>& tables) const {
  FIRN_TRY(KeepAll(tables, setup_.files(), tree_.tables()));
  Result<void> synced = setup_.files().SyncDirectory(setup_.directory);
  if (!synced) {
    for (const UnsyncedTable& table : tables) {
      static_cast<void>(setup_.files().Delete(tree_.PathOf(table.meta.name)));
    }
  }
  return synced;
}

// Empty tables exist only for inspection, so keep just the last few.
void Flusher::DropOldEmptyTables(VersionEdit& edit) const {
  constexpr std::size_t kEmptyTablesMax = 8;
  const std::shared_ptr<const View> view = tree_.view().Get();
  const TableList& empty = view->version->empty_tables();
  for (std::size_t i = 0; i + kEmptyTablesMax <= empty.size(); ++i) {
    edit.removed.push_back({.level = 0, .table = empty[i]->meta().name, .may_be_gone = true});
  }
}

void Flusher::Expect(std::uint64_t ticket) {
  MutexLock lock(mutex_);
  expected_[ticket] = std::nullopt;
}

void Flusher::Forget(std::uint64_t ticket) {
  MutexLock lock(mutex_);
  expected_.erase(ticket);
}

Result<FlushResult> Flusher::Await(std::uint64_t ticket) {
  MutexLock lock(mutex_);
  setup_.scheduler().Wait(mutex_, changed_, [this, ticket]() FIRN_REQUIRES(mutex_) {
    return expected_.at(ticket).has_value() || stopped_ || !CheckCanFlush();
  });
  const auto found = expected_.find(ticket);
  std::optional<FlushResult> result = std::move(found->second);
  expected_.erase(found);
  if (result) {
    return *std::move(result);
  }
  FIRN_TRY(CheckCanFlush());
  return Error{ErrorCode::kClosed, "the database was closed during a flush"};
}

Result<void> Flusher::AwaitFewerThan(std::size_t count) {
  MutexLock lock(mutex_);
  auto is_few = [this, count] { return tree_.view().Get()->frozen_newest_first.size() < count; };
  ++writers_waiting_;
  setup_.scheduler().Wait(mutex_, changed_, [this, &is_few]() FIRN_REQUIRES(mutex_) {
    return is_few() || stopped_ || !CheckCanFlush();
  });
  --writers_waiting_;
  return is_few() ? Result<void>() : CheckCanFlush();
}

void Flusher::AwaitRunning() {
  task_.Await();
  MutexLock lock(mutex_);
  setup_.scheduler().Wait(mutex_, changed_, [this]() FIRN_REQUIRES(mutex_) {
    return begun_ == 0 && (!is_next_waiting_ || stopped_);
  });
}

// A manual flush reports exactly one table.
bool Flusher::IsExpected(std::uint64_t ticket) const {
  MutexLock lock(mutex_);
  return expected_.contains(ticket);
}

Result<void> Flusher::CheckCanFlush() const {
  FIRN_TRY(uses_.background_error.CheckWritable());
  if (auto no_space = uses_.background_error.no_space()) {
    return *std::move(no_space);
  }
  return {};
}

void Flusher::Stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    changed_.NotifyAll();
  }
  task_.Stop();
  AwaitRunning();
}

}  // namespace firn
