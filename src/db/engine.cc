// SPDX-License-Identifier: Apache-2.0
#include "db/engine.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <utility>

#include "base/check.h"
#include "base/epoch.h"
#include "db/compaction/damage.h"
#include "db/directory.h"
#include "db/option_table.h"
#include "db/read_set.h"
#include "db/shared_resources.h"
#include "db/view.h"
#include "firn/resources.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

// --- Size estimates.

namespace {

void Add(RangeEstimate& sum, std::uint64_t bytes, std::uint64_t entries, double share) {
  sum.bytes += static_cast<std::uint64_t>(static_cast<double>(bytes) * share);
  sum.entries += static_cast<std::uint64_t>(static_cast<double>(entries) * share);
}

// `below(key)` returns the fraction of the source before the key.
template <typename Below>
double ShareOf(const ScanBounds& bounds, Below&& below) {
  const double end = bounds.upper ? below(*bounds.upper) : 1;
  return std::max(0.0, end - (bounds.lower.empty() ? 0 : below(bounds.lower)));
}

Result<void> AddTable(const TableFile& file, const ScanBounds& bounds, RangeEstimate& sum) {
  const TableMeta& table = file.meta();
  if (table.largest_key() < bounds.lower ||
      (bounds.upper && table.smallest_key() >= *bounds.upper)) {
    return {};
  }
  double share = 1;
  if (table.smallest_key() < bounds.lower ||
      (bounds.upper && table.largest_key() >= *bounds.upper)) {
    FIRN_TRY(file.OpenForReads());
    share = ShareOf(bounds, [&file](std::string_view key) {
      return file.opened() != nullptr ? file.opened()->ApproximateFractionBefore(key)
                                      : file.partitioned()->ApproximateFractionBefore(key);
    });
  }
  Add(sum, table.bytes(), table.properties.entry_count, share);
  return {};
}

void AddMemtable(const Memtable& memtable, const ScanBounds& bounds, RangeEstimate& sum) {
  Add(sum, memtable.data_bytes(), memtable.entry_count(),
      ShareOf(bounds, [&memtable](std::string_view key) {
        return memtable.ApproximateFractionBefore(key);
      }));
}

}  // namespace

// Estimates the data within the bounds from their share of table blocks or memtable nodes. May read
// the index of tables that straddle a bound.
Result<RangeEstimate> Engine::Estimate(const ScanOptions& range) const {
  FIRN_TRY(CheckOpen());
  FIRN_TRY_ASSIGN(const ScanBounds bounds, BoundsOf(range));
  const std::shared_ptr<const View> view = CurrentViewReference();
  RangeEstimate sum;
  AddMemtable(*view->active, bounds, sum);
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    AddMemtable(*frozen.memtable, bounds, sum);
  }
  for (int level = 0; level <= view->version->deepest_level(); ++level) {
    for (const auto& table : view->version->tables(level)) {
      FIRN_TRY(AddTable(*table, bounds, sum));
    }
  }
  return sum;
}

// --- Engine.

namespace {

constexpr std::chrono::milliseconds kTickWithoutSyncs{100};
// Longer than any pause of a busy writer, but shorter than a user's break.
constexpr std::chrono::milliseconds kIdleAfter{250};
// Memtable bytes that Close may leave unflushed. The next open replays them in a millisecond.
constexpr std::size_t kLeftInLogMax = std::size_t{256} << 10;

}  // namespace

Engine::Engine(EngineSetup setup, std::unique_ptr<MemoryBudget> memory, Tree::Start tree)
    : setup_(std::move(setup)), memory_(std::move(memory)), tree_(*this, std::move(tree)) {}

void Engine::EngineDeleter::operator()(Engine* engine) const {
  if (!engine->is_inherited()) {
    const std::unique_ptr<Engine> ended(engine);
  }
}

void Engine::Begin() {
  active_ = CurrentViewReference()->active;
  publisher_.Publish(last_sequence_);
  is_open_.store(true, std::memory_order_relaxed);
  if (setup_.options.read_only) {
    background_error_.Stop({ErrorCode::kReadOnly, "the database was opened read-only"});
    return;
  }
  ReportEvent({.kind = Event::Kind::kOpened, .text = setup_.directory});
  if (setup_.options.resources != nullptr) {
    setup_.options.resources->shared().Join(this);
  }
  reserve_.AdoptFiles();
  reserve_.Update(*CurrentViewReference(), SpaceReserve::Files::kGrow);
  flusher_.Schedule();
  compactor_.Schedule();
  last_write_seen_ = setup_.Now();
  const auto interval = setup_.options.sync_interval;
  timer_ = setup_.scheduler().Every(interval.count() > 0 ? interval : kTickWithoutSyncs,
                                    [this] { Tick(); });
}

void Engine::AfterInstall(const TreeChange& change) {
  memory_->SizeCache();
  controller_.SetPressure(
      PressureOf(*tree_.version(), setup_.limits, setup_.live->auto_compaction));
  if (change.edit.min_wal && log_ != nullptr) {
    // These segments are flushed. A cleanup failure surfaces at the next open.
    if (Result<void> released = log_->Release(*change.edit.min_wal); !released) {
      background_error_.NoteFailure(released.error());
    }
  }
  if (change.edit.replica_state && setup_.environment.retention) {
    FollowReplica({.index = *change.edit.applied_index, .state = *change.edit.replica_state});
    reclaimer_.Schedule();
  }
  compactor_.Schedule();
  reserve_.Update(*CurrentViewReference(), SpaceReserve::Files::kKeep);  // A tick may be too late.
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
  ReportChanges();
  ReportDamage();
  if (setup_.options.resources != nullptr) {
    setup_.options.resources->shared().Balance(setup_.Now());
  }
  flusher_.RecheckFreeSpace();
  compactor_.RecheckFreeSpace();
  PeriodicSync();
  if (background_error_.no_space()) {
    flusher_.Schedule();
  }
  if (EpochRetiredBytes() > 0) {
    CollectEpochs();
  }
  memory_->SizeCache();
  const bool idle = IsIdle();
  compactor_.SetIdle(idle);  // Also retries compactions that ran out of space.
  if (idle && !was_idle_) {
    memory_->ReleaseSpareMemory();
    if (log_ != nullptr) {
      log_->ReleaseSpareSegments();
    }
  }
  was_idle_ = idle;
  UpdateReserve(idle);
  FlushDeletes(idle);
  reclaimer_.Schedule();
  tree_.DeleteRemoved();
}

// Reports conditions that no single job reports.
void Engine::ReportChanges() {
  const auto no_space = background_error_.no_space();
  const bool lacks_space = no_space || (reserve_.is_low() && setup_.options.wal);
  if (lacks_space != std::exchange(had_no_space_, lacks_space)) {
    const std::string why = no_space
                                ? no_space->context
                                : "the remaining space is reserved for deletes and compactions";
    ReportEvent({.kind = lacks_space ? Event::Kind::kNoSpace : Event::Kind::kSpaceAgain,
                 .text = lacks_space ? why : "writes resumed"});
  }
  if (background_error_.stopped() && !std::exchange(had_stopped_, true)) {
    ReportEvent({.kind = Event::Kind::kReadOnly,
                 .text = background_error_.CheckWritable().error().context});
  }
  if (setup_.Now() - delays_seen_at_ < std::chrono::seconds(1)) {
    return;
  }
  delays_seen_at_ = setup_.Now();
  const auto report = [this](const Counter& counter, std::uint64_t& seen, const char* cause) {
    const std::uint64_t now = counter.load(std::memory_order_relaxed);
    const std::chrono::nanoseconds waited(now - std::exchange(seen, now));
    if (waited >= std::chrono::milliseconds(100)) {
      ReportEvent({.kind = Event::Kind::kHeldUp,
                   .text = "writes stalled " +
                           std::to_string(waited / std::chrono::milliseconds(1)) +
                           " ms waiting for " + cause,
                   .took = waited});
    }
  };
  report(write_counters_.delay_memtables_ns, delays_seen_[0], "flushes");
  report(write_counters_.delay_level0_ns, delays_seen_[1], "level 0 compactions");
  report(write_counters_.delay_debt_ns, delays_seen_[2], "compactions of deeper levels");
}

// Readers only note damage, because they must not run the user's callback.
void Engine::ReportDamage() {
  if (tree_.damage().empty()) {
    return;
  }
  for (const Error& error : tree_.damage().TakeUnreported(*tree_.version())) {
    ReportEvent({.kind = Event::Kind::kDamaged, .text = error.context});
  }
}

bool Engine::IsIdle() {
  const std::uint64_t writes = write_count();
  if (writes != writes_seen_) {
    writes_seen_ = writes;
    last_write_seen_ = setup_.Now();
  }
  return setup_.Now() - last_write_seen_ >= kIdleAfter;
}

void Engine::UpdateReserve(bool idle) {
  if (reserve_.is_nearly_full() && log_ != nullptr) {
    log_->ReleaseSpareSegments();  // Large segments would use up the reserve.
  }
  using Files = SpaceReserve::Files;
  const std::shared_ptr<const View> view = CurrentViewReference();
  // Running work may have counted on the space that is free.
  const bool is_working = !view->frozen_newest_first.empty() || compactor_.is_running();
  reserve_.Update(*view, is_working && reserve_.is_nearly_full() ? Files::kKeep
                         : idle                                  ? Files::kResize
                                                                 : Files::kGrow);
}

void Engine::FlushDeletes(bool idle) {
  const bool history_trimmed = idle && history_trimmed_.exchange(false);
  if (!history_trimmed && !compactor_.IsFlushOfDeletesDue(*CurrentViewReference(), idle)) {
    return;
  }
  if (const Result<void> frozen = FlushSoon();
      !frozen && frozen.error().code == ErrorCode::kNoSpace) {
    compactor_.NoteNoSpaceForFlush();
  }
}

void Engine::PrepareMemory() {
  if (log_ != nullptr) {
    log_->Prepare();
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
  scrubber_.Stop();
  reclaimer_.Stop();
  Result<void> result = FlushBeforeClosing();
  compactor_.Stop();
  flusher_.Stop();
  preparer_.Stop();
  memory_->Stop();
  Result<void> closed = CloseLog();
  if (!setup_.options.read_only) {
    if (log_ != nullptr) {
      log_->ReleaseSpareSegments();
    }
    if (closed) {
      reserve_.Update(*CurrentViewReference(), SpaceReserve::Files::kFinal);
    }
    ReportDamage();
    ReportEvent({.kind = Event::Kind::kClosed,
                 .text = closed ? setup_.directory : closed.error().Describe()});
  }
  tree_.Unlock();  // Remaining handles keep the directory locked.
  return result ? std::move(closed) : std::move(result);
}

std::size_t Engine::UnflushedBytes() const {
  const std::shared_ptr<const View> view = CurrentViewReference();
  std::size_t bytes = view->active->data_bytes();
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    bytes += frozen.memtable->data_bytes();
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
    return wal ? Result<void>() : flusher_.AwaitFewerThan(1);
  }
  const Result<FlushResult> flushed = FlushActive();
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
  reclaimer_.NoteTrimmed(std::move(retention));
}

Result<FlushResult> Engine::Flush() {
  FIRN_TRY(CheckOpen());
  return FlushActive();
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

// --- Statistics.

namespace {

std::uint64_t Value(const Counter& counter) { return counter.load(std::memory_order_relaxed); }

double Ratio(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}

}  // namespace

double Statistics::WriteAmplification() const {
  return Ratio(flush_bytes_written + compaction_bytes_written, user_bytes);
}

double Statistics::ReadAmplification() const { return Ratio(blocks_consulted, gets); }

std::string Describe(const Statistics& s) {
  std::string text;
  auto line = [&text](std::string_view name, const std::string& value) {
    text.append(name).append(": ").append(value).append("\n");
  };
  auto count = [&line](std::string_view name, std::uint64_t value) {
    line(name, std::to_string(value));
  };
  count("writes", s.writes);
  count("user_bytes", s.user_bytes);
  count("wal_bytes", s.wal_bytes);
  count("wal_syncs", s.wal_syncs);
  count("memtable_bytes", s.memtable_bytes);
  count("write_delays", s.write_delays);
  count("delay_memtables_ns", static_cast<std::uint64_t>(s.delay_memtables.count()));
  count("delay_level0_ns", static_cast<std::uint64_t>(s.delay_level0.count()));
  count("delay_debt_ns", static_cast<std::uint64_t>(s.delay_debt.count()));
  count("flushes", s.flushes);
  count("flush_bytes_written", s.flush_bytes_written);
  count("compactions", s.compactions);
  count("compactions_pending", s.compactions_pending);
  count("compaction_bytes_read", s.compaction_bytes_read);
  count("compaction_bytes_written", s.compaction_bytes_written);
  count("compaction_entries_dropped", s.compaction_entries_dropped);
  count("gets", s.gets);
  count("gets_found", s.gets_found);
  count("memtable_hits", s.memtable_hits);
  count("filter_checks", s.filter_checks);
  count("filter_useful", s.filter_useful);
  count("filter_false_positives", s.filter_false_positives);
  count("blocks_consulted", s.blocks_consulted);
  count("cache_hits", s.cache_hits);
  count("cache_misses", s.cache_misses);
  count("cache_bytes", s.cache_bytes);
  count("table_bytes_read", s.table_bytes_read);
  count("damaged_tables", s.damaged_tables);
  count("tables_to_delete", s.tables_to_delete);
  line("write_amplification", std::to_string(s.WriteAmplification()));
  line("read_amplification", std::to_string(s.ReadAmplification()));
  return text;
}

Statistics Engine::GetStatistics() const {
  Statistics s;
  const WriteCounters& writes = write_counters_;
  s.writes = Value(writes.writes);
  s.user_bytes = Value(writes.user_bytes);
  const LogCounters log = log_ == nullptr ? LogCounters{} : log_->counters();
  s.wal_bytes = log.appended_bytes;
  s.wal_syncs = log.syncs;
  const std::shared_ptr<const View> view = CurrentViewReference();
  s.memtable_bytes = view->active->memory_bytes() + memory_->spare_chunk_bytes();
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    s.memtable_bytes += frozen.memtable->memory_bytes();
  }
  s.write_delays = Value(writes.delays);
  s.delay_memtables = std::chrono::nanoseconds(Value(writes.delay_memtables_ns));
  s.delay_level0 = std::chrono::nanoseconds(Value(writes.delay_level0_ns));
  s.delay_debt = std::chrono::nanoseconds(Value(writes.delay_debt_ns));

  s.flushes = Value(writes.flushes);
  s.flush_bytes_written = Value(writes.flush_bytes_written);
  s.compactions = Value(writes.compactions);
  s.compactions_pending = compactor_.pending();
  s.compaction_bytes_read = Value(writes.compaction_bytes_read);
  s.compaction_bytes_written = Value(writes.compaction_bytes_written);
  s.compaction_entries_dropped = Value(writes.compaction_entries_dropped);

  s.gets = read_counters_.Sum(ReadEvent::kGets);
  s.gets_found = read_counters_.Sum(ReadEvent::kGetsFound);
  s.memtable_hits = read_counters_.Sum(ReadEvent::kMemtableHits);
  const TableCounters& tables = memory_->cache()->counters();
  s.filter_useful = tables.Sum(TableCounter::kFilterUseful);
  s.filter_checks = s.filter_useful + tables.Sum(TableCounter::kFilterPassed);
  s.filter_false_positives = tables.Sum(TableCounter::kFilterFalsePositives);
  s.blocks_consulted = tables.Sum(TableCounter::kBlocksSearched);
  s.cache_hits = tables.Sum(TableCounter::kCacheHits);
  s.cache_misses = tables.Sum(TableCounter::kCacheMisses);
  s.table_bytes_read = tables.Sum(TableCounter::kFileBytesRead);
  s.cache_bytes = memory_->cache()->used_bytes();
  s.damaged_tables = CountDamagedTables(*view->version, tree_.damage());
  s.tables_to_delete = tree_.tables_to_delete();
  return s;
}

std::vector<LevelInfo> Engine::Levels() const {
  const std::shared_ptr<const Version> version = CurrentViewReference()->version;
  std::vector<LevelInfo> levels;
  for (int level = 0; level < kLevelCount; ++level) {
    LevelInfo info{.level = level,
                   .tables = {},
                   .total_bytes = version->bytes(level),
                   .max_bytes = setup_.limits.MaxBytes(level),
                   .sorted = level > 0};
    for (const auto& table : version->tables(level)) {
      info.tables.push_back(InfoOf(table->meta()));
    }
    levels.push_back(std::move(info));
  }
  for (const auto& table : version->empty_tables()) {
    levels[0].tables.push_back(InfoOf(table->meta()));
    levels[0].total_bytes += table->meta().bytes();
  }
  return levels;
}

// --- Events.
//
// Reports events (firn/event.h) to the user's callback and to EVENTS.log.

namespace {

// "2026-12-22T02:13:25.120Z", in UTC.
std::string TimeOf(std::chrono::milliseconds since_1970) {
  const std::time_t seconds = since_1970.count() / 1000;
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 40> text{};
  const std::size_t length = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts);
  std::array<char, 8> rest{};
  std::snprintf(rest.data(), rest.size(), ".%03dZ", static_cast<int>(since_1970.count() % 1000));
  return std::string(text.data(), length) + rest.data();
}

// Keeps each event on one line, even if a name contains a newline.
std::string AsLine(const Event& event, std::chrono::milliseconds now) {
  std::string line = TimeOf(now) + " " + std::string(Name(event.kind)) + ": " + event.text;
  for (char& byte : line) {
    byte = byte == '\n' ? ' ' : byte;
  }
  return line + "\n";
}

// Events are rare, so the file is opened for each and an idle database holds no descriptor for it.
Result<void> AppendLine(const EngineSetup& setup, const std::string& line) {
  constexpr std::uint64_t kFileBytesMax = std::uint64_t{1} << 20;  // Then the file is rotated.
  FileSystem& files = setup.files();
  const std::string path = JoinPath(setup.directory, kEventsFileName);
  std::uint64_t end = 0;
  if (const auto existing = files.OpenReadable(path)) {
    FIRN_TRY_ASSIGN(end, (*existing)->Size());
  } else if (existing.error().code != ErrorCode::kNotFound) {
    return existing.error();
  }
  if (end + line.size() > kFileBytesMax) {
    const std::string older = JoinPath(setup.directory, kOlderEventsFileName);
    static_cast<void>(files.Delete(older));
    static_cast<void>(files.Link(path, older));
    FIRN_TRY(files.Delete(path));
    end = 0;
  }
  FIRN_TRY_ASSIGN(const auto file, files.OpenSlotted(path));
  return file->Write(end, line);
}

}  // namespace

std::string_view Name(Event::Kind kind) {
  switch (kind) {
    case Event::Kind::kOpened: return "opened";
    case Event::Kind::kClosed: return "closed";
    case Event::Kind::kFlushed: return "flushed";
    case Event::Kind::kMerged: return "merged";
    case Event::Kind::kHeldUp: return "held up";
    case Event::Kind::kDamaged: return "damaged";
    case Event::Kind::kNoSpace: return "no space";
    case Event::Kind::kSpaceAgain: return "space again";
    case Event::Kind::kReadOnly: return "read-only";
  }
  return "unknown";
}

std::string InMebibytes(std::uint64_t bytes) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.1f MiB", static_cast<double>(bytes) / (1 << 20));
  return text.data();
}

void Engine::ReportEvent(const Event& event) {
  if (setup_.options.callbacks.event) {
    setup_.options.callbacks.event(event);
  }
  if (!setup_.environment.logs_events || setup_.options.read_only) {
    return;
  }
  MutexLock lock(event_log_mutex_);
  static_cast<void>(AppendLine(setup_, AsLine(event, setup_.UnixNow())));
}

}  // namespace firn
