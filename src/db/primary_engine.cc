// SPDX-License-Identifier: Apache-2.0
#include "db/primary_engine.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "db/backup.h"
#include "db/bulk_load.h"
#include "db/checkpoint.h"
#include "db/deferred_sync.h"
#include "db/log_copy.h"
#include "db/read/expiry_margin.h"
#include "db/read/snapshot_handle.h"
#include "db/repair/verify.h"
#include "db/statistics.h"

namespace firn {

namespace {

// Memtable bytes that Close may leave unflushed. The next open replays them in a millisecond.
constexpr std::size_t kLeftInLogMax = std::size_t{256} << 10;

void ReportPlaintextCopy(const EngineState& state, EventLog& events, const std::string& copy) {
  if (const std::optional<std::string> warning = WarningForCopy(state, copy)) {
    events.Report({.kind = Event::Kind::kArchive, .text = std::string(kWarningPrefix) + *warning});
  }
}

}  // namespace

PrimaryEngine::PrimaryEngine(EngineState::Start start)
    : Engine(std::make_unique<EngineCore>(
          *this, std::move(start), [this](const TreeChange& change) { AfterInstall(change); })),
      flusher_(state_.setup, state_.tree,
               {.snapshots = state_.snapshots,
                .memory = *state_.memory,
                .reserve = reserve_,
                .controller = controller_,
                .background_error = state_.background_error,
                .counters = write_counters_,
                .events = events_,
                .clean_up = std::bind_front(&PrimaryEngine::CleanUpAfterFlush, this)}),
      compactor_(state_.setup, state_.tree,
                 {.snapshots = state_.snapshots,
                  .memory = *state_.memory,
                  .reserve = reserve_,
                  .controller = controller_,
                  .background_error = state_.background_error,
                  .counters = write_counters_,
                  .events = events_,
                  .filter = state_.setup.options.callbacks.filter
                                ? std::bind_front(&Keyspaces::Filter, &keyspaces())
                                : StoredFilter(),
                  .after_job = [this] { housekeeper_.UpdateReserve(); },
                  .flush_soon = [this] { return writes_.FlushSoon(); }}),
      writes_(state_.setup, state_.tree,
              {.snapshots = state_.snapshots,
               .memory = *state_.memory,
               .reserve = reserve_,
               .controller = controller_,
               .background_error = state_.background_error,
               .counters = write_counters_,
               .flusher = flusher_,
               .is_compacting = [this] { return compactor_.pending() > 0; },
               .shortest_life_of =
                   [this](std::span<const std::string> keys) {
                     return ShortestLifeOf(keys, UnixNow(), [this](std::string_view key) {
                       return core().reads.Get(key, {}, ReadMode::kKeysOnly);
                     });
                   }}),
      health_(state_.setup, {.tree = state_.tree,
                             .background_error = state_.background_error,
                             .reserve = reserve_,
                             .counters = write_counters_,
                             .events = events_}) {
  core().for_replica = this;
  core().events = &events_;
  core().writes = &writes_;
}

// NOLINTNEXTLINE(bugprone-exception-escape): Close returns its failures; a throw is fatal.
PrimaryEngine::~PrimaryEngine() { static_cast<void>(Close()); }

Result<void> PrimaryEngine::Start(Recovered recovered) {
  const bool read_only = state_.setup.options.read_only;
  if (recovered.lost_writes) {
    events_.Report({.kind = Event::Kind::kDamaged,
                    .text = std::string(kWarningPrefix) + recovered.lost_writes->context +
                            " unless the archive has them"});
  }
  const UnflushedLog replayed{.segments = recovered.log.earlier_segments.size(),
                              .bytes = UnflushedBytes(*state_.view()),
                              .entries = ContentsOf(*state_.view()).unflushed_entries};
  std::unique_ptr<Log> log;
  if (state_.setup.options.wal && !read_only) {
    recovered.log.durable_manifest = [this] { return state_.tree.durable_position(); };
    recovered.log.on_progress = [this] { housekeeper_.NoteLogProgress(); };
    const SyncMarkWriter write_mark =
        OpenSyncMark(state_.setup.files(), state_.setup.directory,
                     !state_.setup.environment.recorded_options.empty());
    recovered.log.on_first_sync = [write_mark](WalNumber segment, SequenceNumber first) {
      write_mark({segment, first});
    };
    FIRN_TRY_ASSIGN(log, Log::Create(std::move(recovered.log)));
    if (recovered.unmarked_write) {  // Creating the log has synced it.
      write_mark(*recovered.unmarked_write);
    }
  }
  state_.memory->NoteRangeTombstones(state_.tree.version()->range_tombstones());
  writes_.Start(std::move(log), recovered.last_sequence, recovered.active_ticket);
  if (!read_only) {
    // Only after everything above has succeeded, and before background work can change what is
    // live.
    for (const TableName& table : recovered.orphan_tables) {
      FIRN_TRY(state_.tree.tables().Delete(table));
    }
    for (const std::string& path : recovered.orphans) {
      FIRN_TRY(state_.setup.files().Delete(path));
    }
  }
  if (state_.setup.environment.retention) {
    FIRN_TRY_ASSIGN(Retention retention, state_.setup.environment.retention(Applied()));
    SetTime(retention.time);
    state_.setup.replicated_time->SetFloor(retention.time_floor);
    state_.snapshots.SetRetention(std::move(retention));
  }
  if (observer() != nullptr) {
    FIRN_TRY(observer()->OnStart(
        {.tree = state_.tree.flushed(),
         .last_sequence = recovered.last_sequence,
         .flush_soon = [this] { return FlushSoon(); },
         .time = state_.setup.replicated_time ? nullptr : state_.setup.time,
         .report = [this](const Event& event) { events_.Report(event); },
         .sync_log = [this] { return state_.setup.options.wal ? writes_.Sync() : Result<void>(); },
         .recovered_sequence = recovered.last_before_skip,
         .was_log_closed = recovered.was_log_closed,
         .memory = state_.memory->observer_memory()}));
  }
  state_.is_open.store(true, std::memory_order_relaxed);
  if (read_only) {
    state_.background_error.Stop({ErrorCode::kReadOnly, "the database was opened read-only"});
    return {};
  }
  catch_up_.emplace(*state_.tree.version(), state_.setup.limits, recovered.last_sequence);
  started_at_ = state_.setup.Now();
  const bool catches_up = !recovered.was_log_closed && PrepareCatchUpAfterExits(replayed);
  StartBackgroundWork();
  if (catches_up) {
    CatchUpAfterExits(replayed);
  }
  // A full disk must not prevent opening: deletes free space.
  if (Result<void> stored =
          PersistChangeLog(recovered.stored_change_retention, recovered.has_skipped_sequences);
      !stored && stored.error().code != ErrorCode::kNoSpace) {
    return stored;
  }
  return state_.setup.environment.scrub ? SetScrub(*state_.setup.environment.scrub)
                                        : Result<void>();
}

// Flushes the rows of the change log that the next replay could not rebuild.
Result<void> PrimaryEngine::PersistChangeLog(std::chrono::seconds stored_retention,
                                             bool has_skipped) {
  const std::chrono::seconds wanted = state_.setup.options.change_retention();
  if (has_skipped || (wanted < stored_retention && UnflushedBytes(*state_.view()) > 0)) {
    FIRN_TRY(writes_.FlushActive());
  }
  if (wanted != stored_retention) {
    TreeChange change;
    change.edit.change_retention = wanted;
    FIRN_TRY(state_.tree.Install(change));
  }
  return {};
}

void PrimaryEngine::StartBackgroundWork() {
  events_.Report({.kind = Event::Kind::kOpened, .text = state_.setup.directory});
  reserve_.AdoptFiles();
  reserve_.Update(ContentsOf(*state_.view()), SpaceReserve::Files::kGrow);
  housekeeper_.Start();  // Jobs size their buffers by the share of the memory that this assigns.
  flusher_.Schedule();
  compactor_.Schedule();
  writes_.StartPeriodicSync();
}

// A replica is no brief program.
bool PrimaryEngine::MayCatchUp() const {
  return state_.setup.live->auto_compaction && !state_.setup.options.in_memory &&
         !state_.setup.environment.retention && !state_.background_error.stopped();
}

bool PrimaryEngine::IsCatchUpDue(CatchUp& catch_up, std::uint64_t written_bytes) {
  housekeeper_.RefreshReserve();
  return catch_up.Earn(written_bytes, LatestSequence()) ||
         catch_up.MayFreeSpace(*state_.view(), state_.tree.DroppableUpTo(),
                               reserve_.is_nearly_full());
}

void PrimaryEngine::RunCatchUp(CatchUp& catch_up) {
  compactor_.RunCatchUp(catch_up, [this] {
    housekeeper_.ReleaseSpareSegments();
    static_cast<void>(writes_.FlushActive());  // After a failure, the log still has the deletes.
    flusher_.AwaitRunning();
  });
}

// Returns whether to do the work of runs that have exited without Close. Recovery from a single
// crash should not wait for that. Segments grow as a run writes, so many small ones stem from
// several runs. Call before background work starts: Open must not wait for a job that is already
// inside a filter or merge operator (I-C15).
bool PrimaryEngine::PrepareCatchUpAfterExits(const UnflushedLog& log) {
  constexpr std::uint64_t kSmallSegmentBytes = 3 << 20;
  constexpr double kNeglectedFullness = 3;
  const auto is_level0_neglected = [this] {
    const std::shared_ptr<const Version> version = state_.tree.version();
    return Fullness(*version, 0, state_.setup.limits.For(*version)) >= kNeglectedFullness;
  };
  const bool has_many_runs =
      log.segments >= kUnflushedSegmentsMax && log.bytes < log.segments * kSmallSegmentBytes;
  if (!MayCatchUp() || !(has_many_runs || is_level0_neglected()) || !compactor_.Suspend()) {
    return false;
  }
  flusher_.set_may_call_program(false);
  return true;
}

void PrimaryEngine::CatchUpAfterExits(const UnflushedLog& log) {
  flusher_.AwaitRunning();
  const SequenceNumber last = LatestSequence();
  CatchUp catch_up(*state_.tree.version(), state_.setup.limits,
                   {last.value - std::min(last.value, log.entries)});
  // The runs have written, even if they flushed it all.
  if (IsCatchUpDue(catch_up, std::max<std::uint64_t>(log.bytes, 1))) {
    keyspaces().Load();  // Compactions need their codecs.
    RunCatchUp(catch_up);
  }
  flusher_.set_may_call_program(true);
  compactor_.Resume();
}

// A longer run has had the time for the work that it found.
bool PrimaryEngine::PrepareCatchUpBeforeClosing() {
  constexpr std::chrono::minutes kBriefRunMax{2};
  const std::uint64_t bytes = write_counters_.user_bytes + compactor_.ingested_bytes();
  return catch_up_ && MayCatchUp() && state_.setup.Now() - started_at_ < kBriefRunMax &&
         IsCatchUpDue(*catch_up_, bytes) && compactor_.Suspend();
}

// The program may be killed meanwhile, so its own writes must be safe first. Without a WAL, the
// caller has flushed them.
void PrimaryEngine::CatchUpBeforeClosing() {
  flusher_.AwaitRunning();
  if (!MayCatchUp() || (state_.setup.options.wal && !writes_.Sync())) {
    return;
  }
  flusher_.set_may_call_program(false);
  if (auto* const archive = dynamic_cast<LogCopy*>(observer())) {
    // The store has just taken this run's writes, so it is likely to answer.
    archive->RunIfArchived([this](std::chrono::nanoseconds patience) {
      catch_up_->AllowDownloadsUntil(state_.setup.Now() + patience);
      RunCatchUp(*catch_up_);
    });
  } else {
    RunCatchUp(*catch_up_);
  }
}

void PrimaryEngine::AfterInstall(const TreeChange& change) {
  state_.memory->NoteRangeTombstones(state_.tree.version()->range_tombstones());
  writes_.NoteRangeTombstones(state_.tree.version()->range_tombstones());
  state_.memory->SizeCache();
  UpdateBackpressure();
  if (change.edit.replica_state && state_.setup.environment.retention) {
    FollowReplica({.index = *change.edit.applied_index, .state = *change.edit.replica_state});
  }
  if (observer() != nullptr) {
    FlushedTree tree = state_.tree.flushed();
    tree.flush = change.drops_oldest_frozen ? std::make_shared<VersionEdit>(change.edit) : nullptr;
    tree.is_after_bulk_load = change.ingested_at.has_value();
    tree.uncommitted = change.uncommitted;
    observer()->OnInstall(std::move(tree));
  }
  if (!change.drops_oldest_frozen) {  // A flush first releases its log.
    ReviewSpace();
  }
}

void PrimaryEngine::CleanUpAfterFlush(WalNumber min_live) {
  if (writes_.log() != nullptr) {
    // The next flush deletes what a full disk has left.
    if (Result<void> released = writes_.log()->Release(min_live);
        !released && released.error().code != ErrorCode::kNoSpace) {
      state_.background_error.NoteFailure(released.error());
    }
  }
  ReviewSpace();
}

// A tick may be too late.
void PrimaryEngine::ReviewSpace() {
  compactor_.Schedule();
  reserve_.Update(ContentsOf(*state_.view()), SpaceReserve::Files::kKeep);
}

// Without compactions, no delay would let them catch up.
void PrimaryEngine::UpdateBackpressure() {
  const std::shared_ptr<const Version> version = state_.tree.version();
  controller_.SetLimits(state_.setup.limits.For(*version));
  controller_.SetSizes(state_.setup.live->auto_compaction ? SizesOf(*version) : LevelSizes{});
}

// After a crash, a replica resumes from its tables and may read history that it had since
// discarded. So history is dropped only once the state that discards it is flushed. The same
// holds for expired rows.
void PrimaryEngine::FollowReplica(const AppliedPoint& applied) {
  Result<Retention> retention = state_.setup.environment.retention(applied);
  if (!retention) {
    state_.background_error.NoteFailure(retention.error());
    return;
  }
  state_.setup.replicated_time->SetFloor(retention->time_floor);
  if (!retention->prefix.empty()) {  // Retention may have been enabled after this state.
    state_.snapshots.SetRetention(*std::move(retention));
  }
}

// A call that overlaps the first waits for its result, unless the program has callbacks: the first
// call may wait for one that has made this call, or that needs a mutex of this caller.
Result<void> PrimaryEngine::Stop() {
  const auto& callbacks = state_.setup.options.callbacks;
  const bool may_wait = !callbacks.event && !callbacks.filter && state_.setup.merges == nullptr;
  {
    MutexLock lock(close_mutex_);
    if (may_wait && closing_thread_ && closing_thread_ != std::this_thread::get_id()) {
      while (closing_thread_) {
        closed_.Wait(close_mutex_);
      }
      return close_result_;
    }
    if (!state_.is_open.exchange(false)) {
      return {};
    }
    closing_thread_ = std::this_thread::get_id();
  }
  state_.snapshots.watchers().WakeAll();
  Result<void> result = ShutDown();
  MutexLock lock(close_mutex_);
  close_result_ = result;
  closing_thread_.reset();
  closed_.NotifyAll();
  return result;
}

Result<void> PrimaryEngine::ShutDown() {
  compactor_.NoteClosing();
  const bool catches_up = PrepareCatchUpBeforeClosing();
  if (!catches_up) {
    compactor_.RequestCancel();
  }
  housekeeper_.Stop();
  scrubber_.Stop();
  if (observer() != nullptr) {
    observer()->OnClosing();
  }
  writes_.RefuseWrites();  // Without a WAL, the last flush must have every acknowledged write.
  Result<void> result = FlushBeforeClosing();
  if (catches_up && result) {
    CatchUpBeforeClosing();
  }
  compactor_.RequestCancel();
  compactor_.Stop();
  flusher_.Stop();
  state_.tree.StoreTime();
  state_.tree.RefuseInstalls();  // A bulk load may still run on another thread.
  housekeeper_.LeaveSharedResources();
  state_.memory->Stop();
  Result<void> closed = writes_.Close();
  if (observer() != nullptr) {
    const Result<void> observed = observer()->OnClosed(result && closed);
    result = result && closed ? observed : result;
  }
  if (!state_.setup.options.read_only) {
    housekeeper_.ReleaseSpareSegments();
    if (closed) {
      reserve_.Update(ContentsOf(*state_.view()), SpaceReserve::Files::kFinal);
    }
    health_.ReportDamage();
    events_.Report({.kind = Event::Kind::kClosed,
                    .text = closed ? state_.setup.directory : closed.error().Describe()});
  }
  state_.tree.Unlock();  // Remaining handles keep the directory locked.
  return result ? std::move(closed) : std::move(result);
}

// Without a WAL, flushes everything. With one, flushes only to avoid a slow replay, and a failure
// loses nothing. Waits for running and scheduled flushes, which release their log segments.
Result<void> PrimaryEngine::FlushBeforeClosing() {
  const bool wal = state_.setup.options.wal;
  const bool is_worth_it = !wal || state_.setup.environment.empties_log ||
                           UnflushedBytes(*state_.view()) > kLeftInLogMax;
  if (state_.background_error.stopped() || state_.setup.options.in_memory) {
    return {};
  }
  if (!is_worth_it || state_.view()->active->empty()) {
    flusher_.AwaitRunning();
    housekeeper_.ShrinkLog();
    flusher_.AwaitRunning();
    return wal ? Result<void>() : flusher_.AwaitFewerThan(1);
  }
  housekeeper_.ReleaseSpareSegments();  // The segment that the flush starts stays on disk.
  const Result<FlushResult> flushed = writes_.FlushActive();
  return wal || flushed ? Result<void>() : flushed.error();
}

Result<void> PrimaryEngine::Write(CommitRequest& request, const WriteOptions& options) {
  return state_.IsOpen() ? writes_.Write(request, options) : state_.ClosedError();
}

void PrimaryEngine::WriteTogether(std::span<JoinedWrite* const> writes) {
  if (state_.IsOpen()) {
    writes_.WriteTogether(writes);
  }
}

Result<void> PrimaryEngine::Sync() {
  return state_.IsOpen() ? writes_.Sync() : state_.ClosedError();
}

void HideWritesUntilSync(Engine& engine, bool hides) {
  if (auto* const primary = dynamic_cast<PrimaryEngine*>(&engine)) {
    primary->HideWritesUntilSync(hides);
  }
}

Result<BulkLoad> PrimaryEngine::BeginBulkLoad(Keyspaces::Reference keyspace) {
  return StartBulkLoad({.engine = shared_from_this(),
                        .state = state_,
                        .writes = writes_,
                        .compactor = compactor_,
                        .reserve = reserve_},
                       std::move(keyspace));
}

Result<FlushResult> PrimaryEngine::Flush() {
  FIRN_TRY(state_.CheckOpen());
  housekeeper_.RefreshReserve();
  return writes_.FlushActive();
}

// A user who asks for a compaction wants the space of all keys that look expired. A replica also
// compacts by itself.
void PrimaryEngine::PrepareManualCompaction() {
  if (!state_.setup.replicated_time && !state_.setup.options.read_only) {
    state_.setup.time->ConfirmGap();
  }
  housekeeper_.RefreshReserve();
}

Result<CompactionResult> PrimaryEngine::CompactRange(const ScanOptions& options) {
  FIRN_TRY(state_.CheckOpen());
  FIRN_TRY_ASSIGN(const ScanBounds bounds, BoundsOf(options));
  std::optional<KeyRange> range;
  if (!bounds.lower.empty() || bounds.upper) {  // Without an upper bound, use the largest key.
    range = KeyRange{.smallest = bounds.lower,
                     .largest = bounds.upper.value_or(std::string(kKeyBytesMax, '\xFF'))};
  }
  PrepareManualCompaction();
  return compactor_.Run([this, &range]() -> Result<std::optional<CompactionPlan>> {
    if (!state_.view()->active->empty() || !state_.view()->frozen_newest_first.empty()) {
      FIRN_TRY(Flush());
    }
    return PlanRange(*state_.view()->version, range);
  });
}

Result<CompactionResult> PrimaryEngine::CompactLevel(int level) {
  FIRN_TRY(state_.CheckOpen());
  if (level < 0 || level + 1 >= kLevelCount) {
    return Error{ErrorCode::kInvalidArgument,
                 "level " + std::to_string(level) +
                     " cannot be compacted: choose a level from 0 to " +
                     std::to_string(kLevelCount - 2)};
  }
  PrepareManualCompaction();
  return compactor_.Run([this, level]() -> Result<std::optional<CompactionPlan>> {
    return PlanLevel(*state_.view()->version, level);
  });
}

// Flushes all acknowledged writes, so that no log has to be copied. A live segment keeps changing
// and must never be linked. The returned version pins its files.
Result<std::shared_ptr<const Version>> PrimaryEngine::FlushForCopy() {
  FIRN_TRY(state_.CheckOpen());
  // Entries applied without a write, such as membership changes, must also reach the manifest.
  FIRN_TRY_ASSIGN(const std::uint64_t applied, writes_.LastAppliedIndex());
  if (const auto view = state_.view(); !view->active->empty() ||
                                       !view->frozen_newest_first.empty() ||
                                       view->version->applied().index < applied) {
    FIRN_TRY(Flush());
  }
  return state_.view()->version;
}

Result<AppliedPoint> PrimaryEngine::CheckpointTo(const std::string& directory, ColdTables* cold) {
  Result<AppliedPoint> applied =
      MakeCheckpoint(state_, [this] { return FlushForCopy(); }, directory, cold);
  if (applied && cold == nullptr) {  // Only a node passes `cold`, and its checkpoints are internal.
    ReportPlaintextCopy(state_, events_, directory);
  }
  return applied;
}

Result<BackupInfo> PrimaryEngine::Backup(const std::string& folder) {
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Version> version, FlushForCopy());
  FIRN_TRY_ASSIGN(BackupInfo backup, MakeBackup(state_, *version, folder));
  ReportPlaintextCopy(state_, events_, backup.directory);
  return backup;
}

Result<void> PrimaryEngine::SetOptions(const MutableOptions& changed) {
  FIRN_TRY(Engine::SetOptions(changed));
  housekeeper_.RefreshReserve();
  UpdateBackpressure();
  compactor_.Schedule();
  return {};
}

Result<void> PrimaryEngine::SetScrub(const ScrubOptions& options) {
  FIRN_TRY(state_.CheckOpen());
  return state_.setup.options.read_only ? ScrubNeedsWriter() : scrubber_.Configure(options);
}

ScrubStatus PrimaryEngine::GetScrubStatus() const {
  return {.passes = scrubber_.passes(), .bytes_read = scrubber_.bytes_read(), .damage = damage()};
}

Statistics PrimaryEngine::GetStatistics() const {
  Statistics statistics = Engine::GetStatistics();
  const Log* const log = writes_.log();
  AddWriteStatistics(write_counters_, log != nullptr ? log->counters() : LogCounters{}, statistics);
  statistics.compactions_pending = compactor_.pending();
  return statistics;
}

Result<void> PrimaryEngine::CheckInvariants() const {
  FIRN_TRY(Engine::CheckInvariants());
  return CheckDirectory(state_);
}

Snapshot PrimaryEngine::TakeSnapshot() const {
  return SnapshotOf(state_.setup.replicated_time ? SnapshotPoint{state_.snapshots.Take()}
                                                 : state_.snapshots.TakeAt(*state_.setup.time),
                    nullptr);
}

Snapshot PrimaryEngine::TakeTimedSnapshot() const {
  FIRN_CHECK(state_.setup.replicated_time != nullptr);
  auto time = std::make_unique<SnapshotTime>(state_.setup.replicated_time, state_.snapshots);
  const SnapshotPoint taken{time->sequence()};
  return Snapshot(std::make_shared<internal::SnapshotHandle>(
      shared_from_this(), state_.snapshots, taken,
      ViewHold{.lock = state_.tree.view().Hold().lock, .view = nullptr}, std::move(time)));
}

// A reader in another process sees a durable write before its sync has made it visible here.
Result<bool> PrimaryEngine::IsUnassigned(SequenceNumber sequence) {
  if (sequence <= LatestSequence()) {
    return false;
  }
  FIRN_TRY_ASSIGN(const SequenceNumber last, writes_.LastSequence());
  return sequence > last;
}

Result<void> PrimaryEngine::NoteApplied(AppliedPoint applied) {
  return state_.IsOpen() ? writes_.NoteApplied(std::move(applied)) : state_.ClosedError();
}

void PrimaryEngine::NoteDamagedTable(TableNumber table, const Error& error) {
  state_.tree.version()->ForEachFile([&](int, const TableMeta& live) {
    if (live.name.number == table) {
      state_.tree.tables().NoteDamage(live.name, error);
    }
  });
}

void PrimaryEngine::NoteStall(std::chrono::nanoseconds waited, bool has_ended) {
  Add(write_counters_.delays, has_ended ? 1 : 0);
  Add(write_counters_.delay_memtables_ns, static_cast<std::uint64_t>(waited.count()));
}

bool PrimaryEngine::has_range_debt() const {
  return state_.memory->IsRangeDebt(state_.tree.version()->range_tombstones());
}

void PrimaryEngine::SetRetention(Retention retention) {
  state_.snapshots.SetRetention(std::move(retention));
  compactor_.Schedule();  // Forgotten keys can now be dropped.
}

void PrimaryEngine::NoteHistoryTrimmed(Retention retention) {
  housekeeper_.SetHistoryTrimmed(retention.since > state_.snapshots.retained_since());
  compactor_.NoteHistoryTrimmed(std::move(retention));
}

}  // namespace firn
