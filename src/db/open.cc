// SPDX-License-Identifier: Apache-2.0
#include "db/open.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/directory/directory_lock.h"
#include "db/directory/leveldb_guard.h"
#include "db/directory/read_only_file_system.h"
#include "db/directory/recovery_note.h"
#include "db/directory/reserve_files.h"
#include "db/directory/unlocked_files.h"
#include "db/log_copy.h"
#include "db/option_table.h"
#include "db/primary_engine.h"
#include "db/tree/lanes.h"
#include "db/version/disk_shares.h"
#include "db/version/level_sizing.h"
#include "db/version/manifest.h"
#include "db/version/sync_mark.h"
#include "db/write/change_log.h"
#include "db/write/insert_operation.h"
#include "memtable/memtable.h"
#include "wal/log_salvage.h"
#include "wal/operations.h"
#include "wal/wal_file_name.h"

namespace firn {
namespace {

// Only an archive's writer evicts tables. For readers and restores, the limit sizes just a cache.
std::uint64_t LocalLimitOf(const Environment& environment) {
  return environment.tier != nullptr && environment.observer != nullptr
             ? environment.tier->local_bytes_max()
             : 0;
}

EngineSetup EngineSetupOf(Environment environment, const std::string& directory,
                          const Options& options) {
  const std::uint64_t limit = LocalLimitOf(environment);
  return {.environment = std::move(environment),
          .directory = directory,
          .options = WithinLocalLimit(options, limit),
          .limits = LimitsOf(options, limit),
          .live = MakeLiveOptions(options)};
}

// Runs the steps of one open.
class Opener {
 public:
  Opener(Environment environment, const std::string& directory, const Options& options)
      : setup_(EngineSetupOf(std::move(environment), directory, options)),
        memory_(std::make_unique<MemoryBudget>(
            setup_.options, setup_.scheduler(),
            DiskShares(LocalLimitOf(setup_.environment)).unflushed_bytes())),
        tables_(std::make_shared<TableDirectory>(setup_.environment.files, directory,
                                                 memory_->cache(), setup_.environment.tier,
                                                 setup_.housekeeping)) {
    if (tables_->tier() != nullptr) {  // A restore's compactions save transfers too.
      setup_.limits.local_bytes_max = tables_->tier()->local_bytes_max();
    }
  }

  Result<std::shared_ptr<Engine>> Run() {
    Result<std::shared_ptr<Engine>> opened = Open();
    if (opened || opened.error().code != ErrorCode::kCorruption || !setup_.options.wal) {
      return opened;
    }
    return Error{ErrorCode::kCorruption,
                 opened.error().context +
                     (lacks_table_ ? "; open it read-only to read the rest, or " : "; ") +
                     "run 'firn repair " + setup_.directory +
                     " --to NEW' to salvage the readable data"};
  }

  // After Run has failed. Returns whether that freed any space. The files for opening go last, one
  // at a time, so that the rest serves the next open.
  bool ReleaseReserveFor(const Error& error) {
    if (error.code != ErrorCode::kNoSpace || lock_ == nullptr) {
      return false;
    }
    const std::shared_ptr<FileSystem>& disk = setup_.environment.files;
    if (ReserveFiles(disk, setup_.directory, ReserveFiles::StoreLayout()).Release()) {
      return true;
    }
    ReserveFiles opening(disk, setup_.directory, ReserveFiles::OpeningLayout());
    opening.Adopt();
    return opening.ReleaseOneFor(error);
  }

  EngineState::Start MakeEmpty() {
    versions_ = VersionSet::Fresh(setup_.environment.files, setup_.directory, tables_);
    KeepTime();
    active_ = std::make_shared<Memtable>();
    return TakeState();
  }

 private:
  Result<std::shared_ptr<Engine>> Open() {
    FIRN_TRY_ASSIGN(lock_, LockDirectory(files(), setup_.directory, setup_.options));
    FIRN_TRY_ASSIGN(listing_, ListDirectory(files(), setup_.directory));
    if (listing_.has_leveldb_guard) {
      FIRN_TRY(RenewLevelDBGuard());
    }
    AddColdTables();
    FIRN_TRY(RecoverVersionSet());
    // A read-only open tolerates lost tables, but cold ones must not look lost.
    if (!setup_.options.read_only || listing_.has_archive) {
      FIRN_TRY(CompareTables());
    }
    FIRN_TRY(ReplayIntoMemtables());
    const std::chrono::seconds stored_retention = versions_->change_retention();
    const bool skips = !setup_.options.read_only && ChangeRetention().count() > 0 && !is_new_ &&
                       !versions_->clean_end();
    const SequenceNumber last_before_skip = last_sequence_;
    const bool was_log_closed = versions_->clean_end().has_value();
    if (skips) {
      last_sequence_ = SkipLostSequences(*active_, last_sequence_, setup_.WallNow());
    }
    if (!setup_.options.read_only) {
      FIRN_TRY(NoteRecoveryForArchive(last_before_skip));
      FIRN_TRY(PrepareSyncMark(last_before_skip));
      FIRN_TRY(StartManifest());
      FIRN_TRY(DeleteOldManifests());
    }
    Recovered recovered{.last_sequence = last_sequence_,
                        .active_ticket = next_ticket_,
                        .log = SetupOfLog(),
                        .orphan_tables = orphans_,
                        .orphans = Orphans(),
                        .stored_change_retention = stored_retention,
                        .has_skipped_sequences = skips,
                        .last_before_skip = last_before_skip,
                        .was_log_closed = was_log_closed,
                        .unmarked_write = last_replayed_.sequence > mark_.sequence
                                              ? std::optional(last_replayed_)
                                              : std::nullopt,
                        .lost_writes = lost_writes_};
    auto engine = ShareEngine(std::make_unique<PrimaryEngine>(TakeState()));
    FIRN_TRY(engine->Start(std::move(recovered)));
    return std::shared_ptr<Engine>(std::move(engine));
  }

  // Replayed changes keep their writer's retention, even if this open requests less.
  std::chrono::seconds ChangeRetention() const {
    return std::max(setup_.options.change_retention(), versions_->change_retention());
  }

  void KeepTime() {
    using enum VersionSet::TimeUse;
    versions_->KeepTime(setup_.time, setup_.replicated_time ? kReplicated : kOwn);
  }

  FileSystem& files() { return setup_.files(); }
  LogCopy* log_copy() const { return dynamic_cast<LogCopy*>(setup_.environment.observer.get()); }

  RecoveryNote Found(SequenceNumber recovered) const {
    return {.manifest = versions_->durable_position().manifest,
            .recovered = recovered,
            .last = last_sequence_,
            .was_log_closed = versions_->clean_end().has_value()};
  }

  // The new manifest syncs the directory. A replica compares Raft indexes, and needs no note.
  Result<void> NoteRecoveryForArchive(SequenceNumber recovered) {
    RecoveryNote first = Found(recovered);
    if (!setup_.environment.retention) {
      FIRN_TRY_ASSIGN(first, NoteFirstRecovery(files(), setup_.directory, listing_, first));
    }
    if (log_copy() != nullptr) {
      log_copy()->OnRecovered(
          first, [versions = versions_.get()] { return versions->durable_position().manifest; });
    }
    return {};
  }

  // From here on, the listing has every table that can be read.
  void AddColdTables() {
    std::vector<TableName>& tables = listing_.tables;
    if (tables_->tier() != nullptr) {
      std::ranges::copy(tables_->tier()->ColdTables(), std::back_inserter(tables));
      std::ranges::sort(tables);
      tables.erase(std::unique(tables.begin(), tables.end()), tables.end());
    }
  }

  // A full disk must not prevent opening; the next open retries.
  Result<void> RenewLevelDBGuard() {
    manifest_files_ = WithSpareManifests(manifest_files_, setup_.directory);
    if (setup_.options.read_only) {
      return {};
    }
    if (Result<void> renewed = LockOutLevelDB(files(), setup_.directory);
        !renewed && renewed.error().code != ErrorCode::kNoSpace) {
      return renewed;
    }
    FIRN_TRY_ASSIGN(listing_, ListDirectory(files(), setup_.directory));
    return {};
  }

  // A SUPER with no valid slot and no tables or logs means that creation crashed: the first slot is
  // durable before any such file is created.
  bool IsUninitialized() {
    if (!listing_.has_super) {
      return true;
    }
    if (!listing_.tables.empty() || !listing_.segments.empty()) {
      return false;
    }
    const Result<SuperSlot> super = Superblock::Read(files(), setup_.directory);
    return !super && super.error().code == ErrorCode::kCorruption;
  }

  Result<void> RecoverVersionSet() {
    is_new_ = IsUninitialized();
    FIRN_TRY(is_new_ ? CreateVersionSet() : ReadVersionSet());
    for (ManifestNumber manifest : listing_.manifests) {
      versions_->NoteExisting(manifest);
    }
    KeepTime();
    if (std::string& recorded = setup_.environment.recorded_options;
        recorded.empty() || setup_.options.read_only) {
      recorded = versions_->recorded_options();
    } else {
      versions_->set_recorded_options(recorded);
    }
    versions_->set_roll_over_bytes(
        setup_.environment.manifest_bytes_max.value_or(VersionSet::kRollOverBytes));
    return {};
  }

  Result<void> ReadVersionSet() {
    if (setup_.options.error_if_exists) {
      return Error{ErrorCode::kAlreadyExists, setup_.directory + ": a database already exists"};
    }
    FIRN_TRY_ASSIGN(versions_, VersionSet::Recover(manifest_files_, setup_.directory, tables_));
    for (const TableName& table : listing_.tables) {
      versions_->NoteExisting(table.number);
    }
    return {};
  }

  // SUPER is durable before the first log or table is created, so without it there was never any
  // data. A lone manifest is left over from a crashed attempt.
  Result<void> CreateVersionSet() {
    if (listing_.has_repair_mark) {
      return Error{ErrorCode::kCorruption, setup_.directory +
                                               ": 'firn repair' was interrupted: delete this "
                                               "directory and repair the original again"};
    }
    if (!listing_.tables.empty() || !listing_.segments.empty()) {
      return Error{ErrorCode::kCorruption,
                   setup_.directory + "/SUPER: missing, but there are tables or logs"};
    }
    if (!setup_.options.create_if_missing || setup_.options.read_only) {
      return Error{ErrorCode::kNotFound, setup_.directory + ": no database found"};
    }
    versions_ = VersionSet::Fresh(manifest_files_, setup_.directory, tables_);
    return {};
  }

  // Compares the files on disk with the live tables. A missing table is corruption; an extra one is
  // an orphan from a crash.
  Result<void> CompareTables() {
    std::vector<TableName> live;
    live.reserve(listing_.tables.size());
    versions_->version()->ForEachFile(
        [&live](int, const TableMeta& table) { live.push_back(table.name); });
    std::ranges::sort(live);
    std::ranges::sort(listing_.tables);
    std::vector<TableName> missing;
    std::ranges::set_difference(live, listing_.tables, std::back_inserter(missing));
    if (!missing.empty() && listing_.has_archive && tables_->tier() == nullptr) {
      return Error{ErrorCode::kInvalidArgument,
                   tables_->PathOf(missing.front()) +
                       ": not on this disk: open the database with its archive, or restore that"};
    }
    if (!missing.empty()) {
      lacks_table_ = !setup_.options.read_only;
      return Error{ErrorCode::kCorruption, tables_->PathOf(missing.front()) + ": missing"};
    }
    std::ranges::set_difference(listing_.tables, live, std::back_inserter(orphans_));
    return {};
  }

  // Replay never flushes: full memtables are frozen and left to the background.
  Result<void> ReplayIntoMemtables() {
    BeginReplay();
    Result<ReplayReport> replay =
        ReplayLog(files(), setup_.directory,
                  {.min_live = versions_->min_wal(), .segments = listing_.segments},
                  [this](const LogRecord& record) {
                    Result<void> replayed = Replay(record.first, record.payload);
                    last_replayed_ = {record.place.segment, last_sequence_};
                    return replayed;
                  });
    if (replay) {
      replay_ = *std::move(replay);
    } else if (setup_.options.read_only && (replay.error().code == ErrorCode::kCorruption ||
                                            replay.error().code == ErrorCode::kIo)) {
      FIRN_TRY(ReplayAroundDamage());
    } else {
      return std::move(replay).error();
    }
    DrainReplayed();
    FIRN_TRY(versions_->RequireDurable(replay_.durable_manifest));
    FIRN_TRY(CheckEndOfLog());
    first_new_segment_ = std::max(replay_.largest_segment, versions_->min_wal()).Next();
    const bool has_unflushed = !active_->empty() || !frozen_.empty();
    if (has_unflushed && !setup_.options.wal && !setup_.options.read_only) {
      return Error{ErrorCode::kInvalidArgument,
                   "option wal is off, but the log of " + setup_.directory +
                       " has unflushed writes: open it with wal on and flush"};
    }
    return {};
  }

  void BeginReplay() {
    replayed_.clear();
    insertions_.reset();
    frozen_.clear();
    active_ = memory_->NewMemtable();
    insertions_.emplace(*active_);
    last_sequence_ = versions_->last_sequence();
  }

  // Succeeds only if the damage has cost no write. Any key might have been in a lost record, so no
  // read could be trusted.
  Result<void> ReplayAroundDamage() {
    BeginReplay();
    OriginalFiles originals(setup_.environment.files);
    const LogReceiver receiver = [this](const LogRecord& record) {
      return Replay(record.first, record.payload);
    };
    FIRN_TRY_ASSIGN(
        const SalvagedLog log,
        SalvageLog(originals, setup_.directory,
                   {.min_live = versions_->min_wal(), .in_tables = last_sequence_}, receiver));
    replay_.durable_manifest = log.durable_manifest;
    const std::optional<CleanEnd>& end = versions_->clean_end();
    const bool has_all = end && end->last_sequence == last_sequence_;
    for (const LogGap& gap : log.gaps) {
      if (gap.writes || !has_all) {  // A gap that a later record follows has a count.
        return Error{ErrorCode::kCorruption, Describe(gap)};
      }
    }
    return {};
  }

  // The log itself cannot show that its newest segments are missing, but SUPER can.
  Result<void> CheckEndOfLog() {
    mark_ = is_new_ ? SyncMark{} : ReadSyncMark(files(), setup_.directory);
    const std::optional<CleanEnd>& end = versions_->clean_end();
    Result<void> complete = end ? CheckCleanEnd(*end) : Result<void>();
    // An open that fails to catch up with its archive still closes the log.
    const bool checks_mark = complete && (!end || listing_.has_archive);
    if (checks_mark) {
      complete = CheckSyncMark(files(), setup_.directory, mark_, last_sequence_);
    }
    if (complete) {
      return {};
    }
    Error error = complete.error();
    if (checks_mark && log_copy() != nullptr) {
      FIRN_TRY_ASSIGN(const RecoveryNote first, ReadFirstRecovery(files(), setup_.directory,
                                                                  listing_, Found(last_sequence_)));
      const Result<void> promised =
          log_copy()->PromiseLostWrites({error, last_sequence_, mark_.sequence, first});
      if (promised) {
        lost_writes_ = std::move(error);
        return {};
      }
      error.context +=
          ", and the archive cannot bring them back (" + promised.error().context +
          "). Put the file back, or open an empty directory to continue from what is archived";
    } else if (checks_mark && listing_.has_archive) {
      error.context += "; opening the database with its archive brings back what that has";
    }
    return error;
  }

  Result<void> CheckCleanEnd(const CleanEnd& end) const {
    if (end.last_sequence <= last_sequence_) {
      return {};
    }
    const bool exists = std::ranges::binary_search(replay_.segments, end.segment);
    return Error{ErrorCode::kCorruption,
                 "log " + WalFileName(end.segment) + (exists ? ": truncated" : ": missing") +
                     " after a clean shutdown: the last " +
                     std::to_string(end.last_sequence.value - last_sequence_.value) +
                     " writes are lost"};
  }

  // A mark beyond `recovered` belongs to a loss that an earlier release has accepted, unless the
  // archive is about to make it good. Without a WAL no mark needs room, but a damaged or outdated
  // one must go.
  Result<void> PrepareSyncMark(SequenceNumber recovered) {
    const bool is_ready = mark_.sequence != SequenceNumber{}
                              ? mark_.sequence <= recovered
                              : !setup_.options.wal && !HasSyncMark(files(), setup_.directory);
    if (is_ready || lost_writes_) {
      return {};
    }
    mark_ = {};
    return ResetSyncMark(files(), setup_.directory);
  }

  static constexpr std::size_t kReplayedBytes = std::size_t{64} << 10;

  Result<void> Replay(SequenceNumber first, std::string_view operations) {
    if (memory_->IsFull(*active_)) {
      DrainReplayed();
      Freeze();
      insertions_.emplace(*active_);
    }
    const bool is_kept = operations.size() <= kReplayedBytes;
    if (is_kept) {
      operations = KeepReplayed(operations);
    }
    SequenceNumber next = first;
    const SequenceNumber before = last_sequence_;
    FIRN_TRY(
        VisitOperations(operations, [this, &next](const BatchOperation& operation) -> Result<void> {
          // Skip flushed writes. They remain in the log after a crash between a flush and the
          // release of its segment.
          if (next > last_sequence_) {
            InsertOperation(operation, next, *insertions_, {.setup = setup_});
            last_sequence_ = next;
          }
          next = next.Next();
          return {};
        }));
    if (ChangeRetention().count() > 0 && last_sequence_ > before) {
      insertions_->Drain();
      InsertChange(*active_, {first, last_sequence_, operations}, setup_.UnixNow(),
                   ChangeRetention());
    }
    if (!is_kept) {
      DrainReplayed();
    }
    return {};
  }

  // Copies a transient record, so that it stays valid until its operations are inserted.
  std::string_view KeepReplayed(std::string_view operations) {
    if (replayed_.size() + operations.size() > kReplayedBytes) {
      DrainReplayed();
    }
    replayed_.reserve(kReplayedBytes);
    const std::size_t begin = replayed_.size();
    replayed_.append(operations);
    return std::string_view(replayed_).substr(begin);
  }

  void DrainReplayed() {
    insertions_->Drain();
    replayed_.clear();
  }

  // Every open starts a segment, and segments that never fill would accumulate. So release empty
  // ones immediately, and flush once several small ones have piled up.
  Result<void> StartManifest() {
    const std::size_t segments = NeededSegments().size();
    if (active_->empty() && frozen_.empty() && (SkipAppliedRangeDeletes() || segments > 0)) {
      VersionEdit edit;
      edit.min_wal = first_new_segment_;
      edit.last_sequence = last_sequence_;  // Includes writes that had no effect.
      return versions_->StartManifestFrom(edit);
    }
    if (segments >= kUnflushedSegmentsMax && !active_->empty()) {
      Freeze();
      frozen_.front().next_wal = first_new_segment_;
    }
    return versions_->StartManifest();
  }

  // Checkpoints and backups of release 0.2.0-pre may record a last sequence below the range
  // tombstones that their tables have applied. Returns whether this is one.
  bool SkipAppliedRangeDeletes() {
    const SequenceNumber recorded = last_sequence_;
    versions_->version()->ForEachTable([this](int, const TableMeta& table) {
      last_sequence_ = std::max(last_sequence_, table.range_deletes_applied_to);
    });
    return last_sequence_ > recorded;
  }

  std::vector<WalNumber> NeededSegments() const {
    std::vector<WalNumber> needed = replay_.segments;
    std::erase_if(needed, [this](WalNumber segment) { return segment < versions_->min_wal(); });
    return needed;
  }

  void Freeze() {
    // All segments stay until the memtable that is active after the replay has been flushed too:
    // that one is frozen with the number of a segment newer than any of these.
    memory_->NoteFrozen(active_);
    frozen_.insert(frozen_.begin(), {.memtable = std::exchange(active_, memory_->NewMemtable()),
                                     .ticket = next_ticket_++,
                                     .next_wal = versions_->min_wal(),
                                     .last_sequence = last_sequence_,
                                     .applied = versions_->version()->applied()});
  }

  EngineState::Start TakeState() {
    auto view = std::make_shared<View>();
    view->housekeeping.set_alarm(setup_.housekeeping);
    view->scan_counters = std::make_shared<ScanCounters>();
    view->active = active_;
    view->frozen_newest_first = std::move(frozen_);
    view->version = versions_->version();
    view->oldest_readable = last_sequence_;
    memory_->NoteActive(*active_);
    memory_->SizeCache();
    return {.setup = setup_,
            .memory = std::move(memory_),
            .tree = {.tables = std::move(tables_),
                     .versions = std::move(versions_),
                     .view = std::move(view),
                     .lock = lock_}};
  }

  LogSetup SetupOfLog() {
    constexpr std::uint64_t kFirstSegment = std::uint64_t{64} << 10;  // Many databases are small.
    constexpr std::uint64_t kSegmentMin = std::uint64_t{1} << 20;
    constexpr std::uint64_t kSegmentMax = std::uint64_t{64} << 20;
    return {.files = files(),
            .directory = setup_.directory,
            .segment_bytes = std::min(
                std::clamp<std::uint64_t>(setup_.options.memtable_bytes, kSegmentMin, kSegmentMax),
                DiskShares(setup_.limits.local_bytes_max).wal_segment_bytes()),
            .first_segment_bytes = kFirstSegment,
            .way = setup_.options.wal_append,
            .first_segment = first_new_segment_,
            .predecessor = replay_.end,
            .synced_position = replay_.synced_position,
            .earlier_segments = NeededSegments(),
            .durable_manifest = {}};
  }

  // On a full disk, the new log segment needs their space.
  Result<void> DeleteOldManifests() {
    const ManifestNumber current = versions_->durable_position().manifest;
    for (ManifestNumber manifest : listing_.manifests) {
      if (manifest != current) {
        FIRN_TRY(files().Delete(JoinPath(setup_.directory, ManifestFileName(manifest))));
      }
    }
    return {};
  }

  // Returns the log segments that are no longer referenced.
  std::vector<std::string> Orphans() const {
    std::vector<std::string> paths;
    for (WalNumber segment : listing_.segments) {
      if (segment < versions_->min_wal()) {
        paths.push_back(JoinPath(setup_.directory, WalFileName(segment)));
      }
    }
    return paths;
  }

  EngineSetup setup_;
  std::shared_ptr<FileSystem> manifest_files_ = setup_.environment.files;
  std::unique_ptr<MemoryBudget> memory_;
  std::shared_ptr<TableDirectory> tables_;
  std::unique_ptr<VersionSet> versions_;
  std::shared_ptr<const FileLock> lock_;
  DirectoryListing listing_;
  bool is_new_ = false;
  bool lacks_table_ = false;        // The open has failed for that, and a read-only one would not.
  std::vector<TableName> orphans_;  // Tables on disk that are not live.
  ReplayReport replay_;
  SyncMark mark_;
  SyncMark last_replayed_;
  std::optional<Error> lost_writes_;
  WalNumber first_new_segment_;
  std::shared_ptr<Memtable> active_;
  std::optional<InsertionQueue> insertions_;  // Pending insertions into active_.
  std::string replayed_;                      // The records that insertions_ points into.
  std::vector<FrozenMemtable> frozen_;
  SequenceNumber last_sequence_;
  std::uint64_t next_ticket_ = 1;
};

// Returns the lanes that the database cannot do without.
std::vector<Lane> LanesFor(const Options& options) {
  if (options.read_only) {
    return {kPrepareLane};
  }
  std::vector lanes = {kFlushLane,   kSyncLane,    kCompactionLane,
                       kOverdueLane, kPrepareLane, kHousekeepingLane};
  if (options.wal && options.sync_interval.count() > 0) {
    lanes.push_back(kWalSyncLane);
  }
  return lanes;
}

}  // namespace

EngineState::Start EmptyEngineState(Environment environment, const std::string& directory,
                                    const Options& options) {
  return Opener(std::move(environment), directory, options).MakeEmpty();
}

std::shared_ptr<Engine> MakeClosedEngine(Environment environment) {
  return ShareEngine(
      std::make_unique<PrimaryEngine>(EmptyEngineState(std::move(environment), "", {})));
}

Result<std::shared_ptr<Engine>> Engine::Open(Environment environment, const std::string& directory,
                                             const Options& options) {
  FIRN_TRY(CheckOptions(options, environment.extended));
  const std::string path = environment.files->CanonicalPath(directory);
  FIRN_TRY(environment.scheduler->Start(LanesFor(options)));
  if (environment.copies == nullptr) {
    environment.copies = environment.files;
  }
  if (!options.read_only) {
    constexpr int kRetriesMax = 8;
    for (int retries = 0;; ++retries) {
      Opener opener(environment, path, options);
      Result<std::shared_ptr<Engine>> engine = opener.Run();
      if (engine || retries == kRetriesMax || !opener.ReleaseReserveFor(engine.error())) {
        return engine;
      }
    }
  }
  const auto state = std::make_shared<UnlockedFiles>(environment.files, path);
  FIRN_TRY(state->Check());
  state->PinTables();
  environment.files = state;
  Result<std::shared_ptr<Engine>> engine = Opener(std::move(environment), path, options).Run();
  FIRN_TRY(state->Check());  // Check first, because a writer may have caused any error.
  return engine;
}

}  // namespace firn
