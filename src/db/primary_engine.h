// SPDX-License-Identifier: Apache-2.0
//
// The engine that owns its directory. It connects these components, none of which knows it:
//
//   WritePath    commits writes to the log and the active memtable
//   Flusher      writes frozen memtables to level 0
//   Compactor    schedules compactions into deeper levels
//   Scrubber     rereads the files to find damage
//   Housekeeper  does the upkeep between jobs
//
// AfterInstall reacts to changes of the tree. After a read-only open, writes are stopped and no
// background work starts. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "db/compaction/compactor.h"
#include "db/compaction/write_controller.h"
#include "db/engine.h"
#include "db/engine_core.h"
#include "db/engine_for_replica.h"
#include "db/health_reporter.h"
#include "db/housekeeper.h"
#include "db/repair/scrubber.h"
#include "db/tree/counters.h"
#include "db/tree/event_log.h"
#include "db/tree/space_reserve.h"
#include "db/version/sync_mark.h"
#include "db/write/flusher.h"
#include "db/write/write_path.h"
#include "wal/log.h"

namespace firn {

// An open that finds this many log segments flushes their writes.
inline constexpr std::size_t kUnflushedSegmentsMax = 6;

// What opening has found, besides the tree.
struct Recovered {
  SequenceNumber last_sequence;
  std::uint64_t active_ticket = 1;
  LogSetup log;  // Continues the replayed log.
  std::vector<TableName> orphan_tables;
  std::vector<std::string> orphans;  // Other files that nothing refers to.
  std::chrono::seconds stored_change_retention{0};
  bool has_skipped_sequences = false;  // See SkipLostSequences.
  SequenceNumber last_before_skip{};
  bool was_log_closed = false;
  std::optional<SyncMark> unmarked_write{};  // The last replayed one, if the mark is older.
  std::optional<Error> lost_writes{};        // Left for the archive to bring back.
};

class PrimaryEngine final : public Engine, private EngineForReplica {
 public:
  // Starts nothing. Every call fails with kClosed until Start, the last step of opening (open.h).
  explicit PrimaryEngine(EngineState::Start start);
  ~PrimaryEngine() override;
  Result<void> Start(Recovered recovered);

  Result<void> Write(CommitRequest& request, const WriteOptions& options) override;
  void WriteTogether(std::span<JoinedWrite* const> writes) override;
  Result<void> Sync() override;
  void HideWritesUntilSync(bool hides) { writes_.HideWritesUntilSync(hides); }
  Result<BulkLoad> BeginBulkLoad(Keyspaces::Reference keyspace) override;
  Result<FlushResult> Flush() override;
  Result<CompactionResult> CompactRange(const ScanOptions& options) override;
  Result<CompactionResult> CompactLevel(int level) override;
  Result<BackupInfo> Backup(const std::string& folder) override;
  Result<void> SetOptions(const MutableOptions& changed) override;
  Result<void> SetScrub(const ScrubOptions& options) override;
  ScrubStatus GetScrubStatus() const override;
  Statistics GetStatistics() const override;
  Result<void> CheckInvariants() const override;
  Snapshot TakeSnapshot() const override;
  SequenceNumber LatestSequence() const override { return state_.snapshots.latest(); }
  Result<bool> IsUnassigned(SequenceNumber sequence) override;

 private:
  Result<void> Stop() override;
  Result<AppliedPoint> CheckpointTo(const std::string& directory, ColdTables* cold) override;

  Result<void> NoteApplied(AppliedPoint applied) override;
  Result<void> FlushSoon() override { return writes_.FlushSoon(); }
  bool HasRoom() const override { return writes_.HasRoom(); }
  std::optional<std::chrono::nanoseconds> ChargeNonBlockingWrite(std::uint64_t bytes) override {
    return writes_.ChargeNonBlockingWrite(bytes);
  }
  void NoteStall(std::chrono::nanoseconds waited, bool has_ended) override;
  bool has_range_debt() const override;
  void SetRetention(Retention retention) override;
  void NoteHistoryTrimmed(Retention retention) override;
  StoreSize store_size() const override { return compactor_.store_size(); }
  void SetTime(UnixTime now) override { state_.setup.replicated_time->Set(now, LatestSequence()); }
  Snapshot TakeTimedSnapshot() const override;
  UnixTime next_expiry() const override { return compactor_.next_expiry(); }
  void BindCodec(std::uint32_t keyspace, Compression compression) override {
    state_.setup.codecs->Set(keyspace, compression);
  }
  bool lacks_space() const override { return state_.background_error.no_space().has_value(); }
  bool is_low_on_space() const override { return reserve_.is_low(); }
  void AttachLogReserve(std::shared_ptr<ReserveFiles> files) override {
    reserve_.AttachLog(std::move(files));
  }
  Result<void> CheckWritable() const override { return state_.background_error.CheckWritable(); }
  void NoteDamagedTable(TableNumber table, const Error& error) override;

  // What an open has replayed.
  struct UnflushedLog {
    std::size_t segments;
    std::uint64_t bytes;
    std::uint64_t entries;
  };

  void StartBackgroundWork();
  bool MayCatchUp() const;
  bool PrepareCatchUpAfterExits(const UnflushedLog& log);
  void CatchUpAfterExits(const UnflushedLog& log);
  bool IsCatchUpDue(CatchUp& catch_up, std::uint64_t written_bytes);
  void RunCatchUp(CatchUp& catch_up);
  bool PrepareCatchUpBeforeClosing();
  void CatchUpBeforeClosing();
  Result<void> ShutDown();
  Result<void> PersistChangeLog(std::chrono::seconds stored_retention, bool has_skipped);
  // Runs after every change to the tree, on the same thread and before the next change.
  void AfterInstall(const TreeChange& change);
  void CleanUpAfterFlush(WalNumber min_live);
  void PrepareManualCompaction();
  void ReviewSpace();
  void FollowReplica(const AppliedPoint& applied);
  void UpdateBackpressure();
  Result<void> FlushBeforeClosing();
  Result<std::shared_ptr<const Version>> FlushForCopy();

  EngineState& state_ = core().state;
  WriteController controller_{state_.setup.limits, state_.setup.scheduler().clock()};
  SpaceReserve reserve_{state_.setup, state_.background_error};
  WriteCounters write_counters_;
  EventLog events_{state_.setup};
  Flusher flusher_;
  Compactor compactor_;
  std::optional<CatchUp> catch_up_;  // For Close.
  std::chrono::nanoseconds started_at_{0};
  Mutex close_mutex_;
  ConditionVariable closed_;
  std::optional<std::thread::id> closing_thread_ FIRN_GUARDED_BY(close_mutex_);
  Result<void> close_result_ FIRN_GUARDED_BY(close_mutex_);
  WritePath writes_;
  HealthReporter health_;
  Scrubber scrubber_{state_.setup, state_.tree, state_.memory->cache()};
  Housekeeper housekeeper_{state_,
                           {.writes = writes_,
                            .flusher = flusher_,
                            .compactor = compactor_,
                            .reserve = reserve_,
                            .health = health_,
                            .controller = controller_,
                            .write_counters = write_counters_,
                            .read_counters = core().reads.counters()}};
};

}  // namespace firn
