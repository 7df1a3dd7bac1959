// SPDX-License-Identifier: Apache-2.0
#include "db/engine.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "base/epoch.h"
#include "db/follower.h"
#include "db/option_table.h"
#include "db/shared_resources.h"
#include "db/snapshot_handle.h"
#include "db/view.h"
#include "firn/resources.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

namespace {

constexpr std::chrono::milliseconds kTickWithoutSyncs{100};
// Memtable bytes that Close may leave unflushed. The next open replays them in a millisecond.
constexpr std::size_t kLeftInLogMax = std::size_t{256} << 10;

}  // namespace

Engine::Engine(EngineSetup setup, std::unique_ptr<MemoryBudget> memory, Tree::Start tree)
    : setup_(std::move(setup)),
      memory_(std::move(memory)),
      tree_(setup_,
            {.background_error = background_error_,
             .snapshots = snapshots_,
             .after_install = [this](const TreeChange& change) { AfterInstall(change); }},
            std::move(tree)),
      flusher_(setup_, tree_,
               {.snapshots = snapshots_,
                .memory = *memory_,
                .reserve = reserve_,
                .controller = controller_,
                .background_error = background_error_,
                .counters = write_counters_,
                .events = events_}),
      compactor_(setup_, tree_,
                 {.snapshots = snapshots_,
                  .memory = *memory_,
                  .reserve = reserve_,
                  .controller = controller_,
                  .background_error = background_error_,
                  .counters = write_counters_,
                  .events = events_,
                  .filter = setup_.options.callbacks.filter
                                ? std::bind_front(&Keyspaces::Filter, &keyspaces_)
                                : StoredFilter(),
                  .after_job = [this] { UpdateReserve(); },
                  .flush_soon = [this] { return writes_.FlushSoon(); }}),
      writes_(setup_, tree_,
              {.snapshots = snapshots_,
               .memory = *memory_,
               .reserve = reserve_,
               .controller = controller_,
               .background_error = background_error_,
               .counters = write_counters_,
               .flusher = flusher_,
               .is_compacting = [this] { return compactor_.pending() > 0; }}),
      health_(setup_, {.tree = tree_,
                       .background_error = background_error_,
                       .reserve = reserve_,
                       .counters = write_counters_,
                       .events = events_}) {}

std::shared_ptr<Engine> Engine::Create(EngineSetup setup, std::unique_ptr<MemoryBudget> memory,
                                       Tree::Start tree) {
  // A forked child does not delete the engine: its threads are missing, its mutexes may be locked
  // forever, and its files belong to the parent.
  return {new Engine(std::move(setup), std::move(memory), std::move(tree)), [](Engine* engine) {
            if (!engine->is_inherited()) {
              const std::unique_ptr<Engine> ended(engine);
            }
          }};
}

Result<void> Engine::Start(Recovered recovered) {
  const bool read_only = setup_.options.read_only;
  std::unique_ptr<Log> log;
  if (setup_.options.wal && !read_only) {
    recovered.log.durable_manifest = [this] { return tree_.durable_position(); };
    recovered.log.on_progress = [this] { preparer_.Schedule(); };
    FIRN_TRY_ASSIGN(log, Log::Create(std::move(recovered.log)));
  }
  memory_->NoteRangeTombstones(tree_.version()->range_tombstones());
  writes_.Start(std::move(log), recovered.last_sequence, recovered.active_ticket);
  if (!read_only) {
    // Only after everything above has succeeded, and before background work can change what is
    // live.
    for (const std::string& path : recovered.orphans) {
      FIRN_TRY(setup_.files().Delete(path));
    }
  }
  if (setup_.environment.retention) {
    FIRN_TRY_ASSIGN(Retention retention, setup_.environment.retention(Applied()));
    snapshots_.SetRetention(std::move(retention));
  }
  if (observer() != nullptr) {
    FIRN_TRY(
        observer()->OnStart({.tree = tree_.flushed(),
                             .last_sequence = recovered.last_sequence,
                             .flush_soon = [this] { return FlushSoon(); },
                             .confirmed_now = [this] { return tree_.ConfirmedNow(); },
                             .report = [this](const Event& event) { events_.Report(event); }}));
  }
  is_open_.store(true, std::memory_order_relaxed);
  if (read_only) {
    background_error_.Stop({ErrorCode::kReadOnly, "the database was opened read-only"});
    return {};
  }
  StartBackgroundWork();
  // A full disk must not prevent opening: deletes free space.
  if (Result<void> stored =
          PersistChangeLog(recovered.stored_change_retention, recovered.has_skipped_sequences);
      !stored && stored.error().code != ErrorCode::kNoSpace) {
    return stored;
  }
  return setup_.environment.scrub ? SetScrub(*setup_.environment.scrub) : Result<void>();
}

Result<void> Engine::StartFollowing(std::unique_ptr<FollowSource> source,
                                    std::chrono::milliseconds poll_interval) {
  follower_ = std::make_unique<Follower>(
      setup_, tree_, Follower::Dependencies{snapshots_, *memory_, keyspaces_}, std::move(source));
  writes_.Start(nullptr, {}, 1);
  background_error_.Stop({ErrorCode::kReadOnly, "this is a reader: write in the writer's process"});
  is_open_.store(true, std::memory_order_relaxed);
  keyspaces_.Load();
  return follower_->Start(poll_interval);
}

// Flushes the rows of the change log that the next replay could not rebuild.
Result<void> Engine::PersistChangeLog(std::chrono::seconds stored_retention, bool has_skipped) {
  const std::chrono::seconds wanted = setup_.options.change_retention();
  if (has_skipped || (wanted < stored_retention && UnflushedBytes() > 0)) {
    FIRN_TRY(writes_.FlushActive());
  }
  if (wanted != stored_retention) {
    TreeChange change;
    change.edit.change_retention = wanted;
    FIRN_TRY(tree_.Install(change));
  }
  return {};
}

void Engine::StartBackgroundWork() {
  events_.Report({.kind = Event::Kind::kOpened, .text = setup_.directory});
  if (setup_.options.resources != nullptr) {
    setup_.options.resources->shared().Join(this);
  }
  reserve_.AdoptFiles();
  reserve_.Update(ContentsOf(*CurrentViewReference()), SpaceReserve::Files::kGrow);
  flusher_.Schedule();
  compactor_.Schedule();
  load_.Start(setup_.Now());
  const auto interval = setup_.options.sync_interval;
  timer_ = setup_.scheduler().Every(interval.count() > 0 ? interval : kTickWithoutSyncs,
                                    [this] { Tick(); });
}

void Engine::AfterInstall(const TreeChange& change) {
  memory_->NoteRangeTombstones(tree_.version()->range_tombstones());
  writes_.NoteRangeTombstones(tree_.version()->range_tombstones());
  memory_->SizeCache();
  UpdateBackpressure();
  if (change.edit.min_wal && writes_.log() != nullptr) {
    // These segments are flushed. A cleanup failure surfaces at the next open.
    if (Result<void> released = writes_.log()->Release(*change.edit.min_wal); !released) {
      background_error_.NoteFailure(released.error());
    }
  }
  if (change.edit.replica_state && setup_.environment.retention) {
    FollowReplica({.index = *change.edit.applied_index, .state = *change.edit.replica_state});
  }
  if (observer() != nullptr) {
    observer()->OnInstall(tree_.flushed());
  }
  compactor_.Schedule();
  // A tick may be too late.
  reserve_.Update(ContentsOf(*CurrentViewReference()), SpaceReserve::Files::kKeep);
}

// Without compactions, no delay would let them catch up.
void Engine::UpdateBackpressure() {
  controller_.SetSizes(setup_.live->auto_compaction ? SizesOf(*tree_.version()) : LevelSizes{});
}

// After a crash, a replica resumes from its tables and may read history that it had since
// discarded. So history is dropped only once the state that discards it is flushed.
void Engine::FollowReplica(const AppliedPoint& applied) {
  Result<Retention> retention = setup_.environment.retention(applied);
  if (!retention) {
    background_error_.NoteFailure(retention.error());
  } else if (!retention->prefix.empty()) {  // Retention may have been enabled after this state.
    snapshots_.SetRetention(*std::move(retention));
  }
}

void Engine::Tick() {
  static_cast<void>(tree_.ConfirmedNow());  // Notices steps of the wall clock.
  health_.ReportChanges();
  health_.ReportDamage();
  if (setup_.options.resources != nullptr) {
    setup_.options.resources->shared().Balance(setup_.Now());
  }
  flusher_.RecheckFreeSpace();
  compactor_.RecheckFreeSpace();
  writes_.PeriodicSync();
  if (background_error_.no_space()) {
    flusher_.Schedule();
  }
  if (EpochRetiredBytes() > 0) {
    CollectEpochs();
  }
  memory_->SizeCache();
  const bool was_at_rest = load_.is_at_rest();
  load_.Observe(setup_.Now(), write_count(),
                write_counters_.user_bytes.load(std::memory_order_relaxed),
                controller_.under_pressure());
  compactor_.Tick(load_.is_at_rest());  // Also retries compactions that ran out of space.
  const bool was_silent = is_silent_.exchange(load_.is_silent());
  if ((load_.is_at_rest() && !was_at_rest) || (load_.is_silent() && !was_silent)) {
    memory_->ReleaseSpareMemory();
    ReleaseSpareSegments();
  }
  may_shrink_log_ = may_shrink_log_ || !load_.is_at_rest();
  if (load_.is_at_rest() && may_shrink_log_) {
    may_shrink_log_ = ShrinkLog().has_value();  // On a full disk, try once.
  }
  UpdateReserve();
  FlushDeletes();
  tree_.DeleteRemoved();
}

void Engine::ReleaseSpareSegments() {
  if (Log* log = writes_.log()) {
    log->ReleaseSpareSegments();
  }
}

// The last flush of a load leaves a large segment that is nearly empty. Another flush replaces it
// with a small one.
Result<void> Engine::ShrinkLog() {
  constexpr std::uint64_t kLargeSegmentBytes = std::uint64_t{16} << 20;
  constexpr std::uint64_t kSegmentBytesPerUsed = 16;
  const std::uint64_t bytes = writes_.log() != nullptr ? writes_.log()->segment_bytes() : 0;
  if (bytes >= kLargeSegmentBytes && setup_.live->compact_when_idle &&
      !background_error_.no_space() && UnflushedBytes() < bytes / kSegmentBytesPerUsed) {
    ReleaseSpareSegments();
    return writes_.FlushSoon();
  }
  return {};
}

void Engine::UpdateReserve() {
  if (reserve_.is_nearly_full()) {
    ReleaseSpareSegments();  // Large segments would use up the reserve.
  }
  using Files = SpaceReserve::Files;
  const std::shared_ptr<const View> view = CurrentViewReference();
  // Running work may have counted on the space that is free.
  const bool is_working = !view->frozen_newest_first.empty() || compactor_.is_running();
  reserve_.Update(ContentsOf(*view), is_working && reserve_.is_nearly_full() ? Files::kKeep
                                     : is_silent_                            ? Files::kResize
                                                                             : Files::kGrow);
}

void Engine::FlushDeletes() {
  const bool history_trimmed = is_silent_ && history_trimmed_.exchange(false);
  if (!history_trimmed && !compactor_.IsFlushOfDeletesDue(*CurrentViewReference(), is_silent_)) {
    return;
  }
  if (const Result<void> frozen = FlushSoon();
      !frozen && frozen.error().code == ErrorCode::kNoSpace) {
    compactor_.NoteNoSpaceForFlush();
  }
}

void Engine::PrepareMemory() {
  if (writes_.log() != nullptr) {
    writes_.log()->Prepare();
  }
  const std::shared_ptr<const View> view = CurrentViewReference();
  // Large records fault their memory in page by page. Prefaulting it all on another thread would
  // take the writer's CPU for longer than any one write waits.
  if (!view->active->has_large_records()) {
    memory_->PrepareChunk();
  }
  memory_->SizeCacheAhead(*view->active);
}

// NOLINTNEXTLINE(bugprone-exception-escape): Close returns its failures; a throw is fatal.
Engine::~Engine() { static_cast<void>(Close()); }

Result<void> Engine::Close() {
  if (is_inherited() || !is_open_.exchange(false)) {
    return {};
  }
  compactor_.RequestCancel();
  if (setup_.options.resources != nullptr) {
    setup_.options.resources->shared().Leave(this);
  }
  if (timer_) {
    setup_.scheduler().Cancel(*timer_);
  }
  if (follower_ != nullptr) {
    follower_->Stop();
  }
  scrubber_.Stop();
  if (observer() != nullptr) {
    observer()->OnClosing();
  }
  Result<void> result = FlushBeforeClosing();
  compactor_.Stop();
  flusher_.Stop();
  preparer_.Stop();
  memory_->Stop();
  Result<void> closed = writes_.Close();
  if (observer() != nullptr) {
    const Result<void> observed = observer()->OnClosed(result && closed);
    result = result && closed ? observed : result;
  }
  if (!setup_.options.read_only) {
    ReleaseSpareSegments();
    if (closed) {
      reserve_.Update(ContentsOf(*CurrentViewReference()), SpaceReserve::Files::kFinal);
    }
    health_.ReportDamage();
    events_.Report({.kind = Event::Kind::kClosed,
                    .text = closed ? setup_.directory : closed.error().Describe()});
  }
  tree_.Unlock();  // Remaining handles keep the directory locked.
  return result ? std::move(closed) : std::move(result);
}

std::size_t Engine::UnflushedBytes() const {
  const std::shared_ptr<const View> view = CurrentViewReference();
  std::size_t bytes = view->active->data_bytes() + view->active->ranges().memory_bytes();
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    bytes += frozen.memtable->data_bytes() + frozen.memtable->ranges().memory_bytes();
  }
  return bytes;
}

// Without a WAL, flushes everything. With one, flushes only to avoid a slow replay, and a failure
// loses nothing. Waits for running and scheduled flushes, which release their log segments.
Result<void> Engine::FlushBeforeClosing() {
  const bool wal = setup_.options.wal;
  const bool is_worth_it = !wal || UnflushedBytes() > kLeftInLogMax;
  if (background_error_.stopped() || setup_.options.in_memory) {
    return {};
  }
  if (!is_worth_it || CurrentViewReference()->active->empty()) {
    flusher_.AwaitRunning();
    static_cast<void>(ShrinkLog());  // Only space is at stake.
    flusher_.AwaitRunning();
    return wal ? Result<void>() : flusher_.AwaitFewerThan(1);
  }
  ReleaseSpareSegments();  // The segment that the flush starts stays on disk.
  const Result<FlushResult> flushed = writes_.FlushActive();
  return wal || flushed ? Result<void>() : flushed.error();
}

Error Engine::ClosedError() const {
  return is_inherited() ? BelongsToParent() : Error{ErrorCode::kClosed, "the database is closed"};
}

Result<void> Engine::SetOptions(const MutableOptions& changed) {
  FIRN_TRY(CheckOpen());
  Options options = setup_.options;
  options.memory_budget_bytes = memory_->budget();
  options.memtable_bytes = memory_->memtable_bytes();
  ApplyChanges(changed, options);
  FIRN_TRY(CheckOptions(options));
  if (changed.memory_budget_bytes || changed.memtable_bytes) {
    memory_->Resize(options.memory_budget_bytes, options.memtable_bytes);
  }
  ApplyChanges(changed, *setup_.live);
  UpdateBackpressure();
  compactor_.Schedule();
  return {};
}

Result<void> Engine::SetScrub(const ScrubOptions& options) {
  FIRN_TRY(CheckOpen());
  if (setup_.options.read_only) {
    return Error{ErrorCode::kReadOnly,
                 "a read-only database does no background work: call Verify instead of the scrub"};
  }
  return scrubber_.Configure(options);
}

ScrubStatus Engine::GetScrubStatus() const {
  return {.passes = scrubber_.passes(), .bytes_read = scrubber_.bytes_read(), .damage = damage()};
}

Snapshot Engine::TakeSnapshot() const {
  return Snapshot(std::make_shared<internal::SnapshotHandle>(shared_from_this(), snapshots_,
                                                             snapshots_.Take()));
}

std::optional<Snapshot> Engine::SnapshotAt(SequenceNumber sequence) const {
  const std::optional<SequenceNumber> taken = snapshots_.TakePast(sequence);
  if (!taken) {
    return std::nullopt;
  }
  return Snapshot(
      std::make_shared<internal::SnapshotHandle>(shared_from_this(), snapshots_, *taken));
}

void Engine::SetRetention(Retention retention) {
  snapshots_.SetRetention(std::move(retention));
  compactor_.Schedule();  // Forgotten keys can now be dropped.
}

void Engine::NoteHistoryTrimmed(Retention retention) {
  history_trimmed_.store(retention.since > snapshots_.retained_since());
  compactor_.NoteHistoryTrimmed(std::move(retention));
}

Result<FlushResult> Engine::Flush() {
  FIRN_TRY(CheckOpen());
  return writes_.FlushActive();
}

Result<CompactionResult> Engine::CompactRange(const ScanOptions& options) {
  FIRN_TRY(CheckOpen());
  FIRN_TRY_ASSIGN(const ScanBounds bounds, BoundsOf(options));
  std::optional<KeyRange> range;
  if (!bounds.lower.empty() || bounds.upper) {  // Without an upper bound, use the largest key.
    range = KeyRange{.smallest = bounds.lower,
                     .largest = bounds.upper.value_or(std::string(kKeyBytesMax, '\xFF'))};
  }
  return compactor_.Run([this, &range]() -> Result<std::optional<CompactionPlan>> {
    if (!CurrentViewReference()->active->empty()) {
      FIRN_TRY(Flush());
    }
    return PlanRange(*CurrentViewReference()->version, range);
  });
}

Result<CompactionResult> Engine::CompactLevel(int level) {
  FIRN_TRY(CheckOpen());
  if (level < 0 || level + 1 >= kLevelCount) {
    return Error{ErrorCode::kInvalidArgument,
                 "level " + std::to_string(level) +
                     " cannot be compacted: choose a level from 0 to " +
                     std::to_string(kLevelCount - 2)};
  }
  return compactor_.Run([this, level]() -> Result<std::optional<CompactionPlan>> {
    return PlanLevel(*CurrentViewReference()->version, level);
  });
}

}  // namespace firn
