// SPDX-License-Identifier: Apache-2.0
//
// Keeps the archive of one open engine current. It decides when the log is uploaded, and when a
// base, a proof or a collection is due. The log has a lane of its own, so that a large table never
// delays it. Each duty fails and is retried by itself. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "archive/cold/archived_tables.h"
#include "archive/setup/archive_health.h"
#include "archive/setup/archive_notice.h"
#include "archive/writer/archive_proof.h"
#include "archive/writer/base_planner.h"
#include "archive/writer/base_uploader.h"
#include "archive/writer/claim.h"
#include "archive/writer/duty_failures.h"
#include "archive/writer/garbage.h"
#include "archive/writer/log_backlog.h"
#include "archive/writer/log_uploader.h"
#include "db/log_copy.h"
#include "db/tree/engine_observer.h"
#include "env/periodic_task.h"
#include "env/repeating_task.h"

namespace firn {

class Archiver final : public EngineObserver, public LogCopy {
 public:
  struct Setup {
    ArchiveSetup archive;  // With a scheduler.
    std::shared_ptr<ArchiveStore> store;
    std::shared_ptr<ArchivedTables> files;
    std::uint64_t database_id = 0;
    std::uint64_t writer = 0;
    // The directory's, which may be of another archive. With `is_record_new` it is not stored yet.
    LocalRecord record;
    bool is_record_new = false;
    std::chrono::seconds change_retention{0};
    bool is_restored = false;  // By this open.
    std::string restore_gap;   // What that restore had to leave out.
    std::string log_gap;       // What a catch-up after the loss of a WAL file may have left out.
    bool has_wal = true;
    bool has_filter = false;  // Compactions change the data, so no base may skip them.
    bool takes_over = false;  // Even if the directory is behind.
  };
  explicit Archiver(Setup setup);

  // Call once the engine is open. See BeginArchiving.
  // A replica passes its log, or the lineage of the store that this one replaces.
  void Begin(std::optional<ReplicaLog> log = {}, const Lineage* replaced = nullptr)
      FIRN_EXCLUDES(mutex_);
  // After Close: what the next store of a replica inherits.
  const Lineage& lineage() const { return record_.current.lineage; }
  // Before Begin. If this store has never begun, it inherits from the first of these that has.
  void InheritFrom(std::span<const std::string> replaced_directories);
  // Like Begin, but waits a bounded time to learn whether the directory is behind. If it is,
  // archiving has stopped.
  std::optional<Shortfall> BeginUnlessBehind() FIRN_EXCLUDES(mutex_);
  // After that. See Claim::CatchUp.
  Result<void> CatchUp(Engine& engine) { return claim_->CatchUp(engine, scheduler()); }
  Result<void> PromiseLostWrites(const LogLoss& loss) override;
  // Set if the open has succeeded only on that promise.
  const std::optional<Error>& log_loss() const { return log_loss_; }
  Result<void> Sync(std::chrono::milliseconds timeout) FIRN_EXCLUDES(mutex_);
  ArchiveHealth health() const FIRN_EXCLUDES(mutex_);
  Stamp last_stamp() const { return backlog_.summary().last_stamp; }  // Of the last commit.
  const ArchivedTables& tables() const { return *setup_.files; }

  Result<void> OnStart(Start start) override;
  void OnCommit(const CommittedRecord& record) override;
  void OnInstall(FlushedTree tree) override;
  Result<void> OnIngestBegin() override;
  void OnIngestEnd() override;
  void OnClosing() override;
  void RunIfArchived(const std::function<void()>& work) override;
  Result<void> OnClosed(bool are_writes_durable) override;

 private:
  using Time = std::chrono::nanoseconds;
  // How far the engine had come.
  struct Progress {
    std::uint64_t installs = 0;
    std::uint64_t log_bytes = 0;
    Time time{0};
    std::uint64_t requests = 0;
  };
  enum class BaseStep : std::uint8_t { kNone, kFlush, kCapture };

  void Tick() FIRN_EXCLUDES(mutex_);
  // Has everything that is committed uploaded now.
  BacklogMark UploadLog() FIRN_EXCLUDES(mutex_);
  Result<void> OpenRecord(const Start& start);
  void Schedule(RepeatingTask& task) FIRN_EXCLUDES(mutex_);
  bool MayRun(ArchiveDuty duty) const FIRN_EXCLUDES(mutex_);
  Result<void> RunLog() FIRN_EXCLUDES(mutex_);
  Result<void> RunSeal() FIRN_EXCLUDES(mutex_);
  Result<void> RunClaim() FIRN_EXCLUDES(mutex_);
  void RunBaseLane() FIRN_EXCLUDES(mutex_);
  Result<bool> RunBase() FIRN_EXCLUDES(mutex_);  // Returns whether it has committed one.
  Result<void> StartBase() FIRN_EXCLUDES(mutex_);
  Result<void> CheckBaseForLostBlocks() FIRN_EXCLUDES(mutex_);
  void RunProof() FIRN_EXCLUDES(mutex_);
  void Repair(const ProofFindings& findings) FIRN_EXCLUDES(mutex_);
  void RunCollection() FIRN_EXCLUDES(mutex_);
  void EndStep(ArchiveDuty duty, const Result<void>& result) FIRN_EXCLUDES(mutex_);
  void NoteOutcome(ArchiveDuty duty, const Result<void>& result) FIRN_REQUIRES(mutex_);
  void NoteGap(const std::string& cause) FIRN_EXCLUDES(mutex_);
  // Lets the next open continue the run. There is no lag if archiving has stopped.
  void SaveEnd(std::optional<Time> lag);
  std::optional<CommonState> SaveBacklog();
  void Report(const ArchiveNotice& notice) const FIRN_EXCLUDES(mutex_);
  void AwaitRoom() FIRN_EXCLUDES(mutex_);
  Result<void> Proceed() const FIRN_EXCLUDES(mutex_);
  // Waits for `done`, until the deadline of Close or a new failure. Of an archive that is beyond
  // repair, it only awaits the upload of `mark`.
  void AwaitAtClose(const BacklogMark& mark, const std::function<bool()>& done)
      FIRN_REQUIRES(mutex_);

  BaseStep NextBaseStep() const FIRN_REQUIRES(mutex_);
  bool MayCapture(const LogBacklog::Summary& backlog) const FIRN_REQUIRES(mutex_);
  bool IsUploaded(const BacklogMark& mark) const FIRN_REQUIRES(mutex_);
  bool IsRestorable(const BacklogMark& mark) const FIRN_REQUIRES(mutex_);
  bool HasChanges(const BacklogMark& mark) const FIRN_REQUIRES(mutex_);
  bool AreUploadsFailing() const FIRN_REQUIRES(mutex_);
  Time Lag() const FIRN_REQUIRES(mutex_);
  Error NotArchived() const FIRN_REQUIRES(mutex_);
  bool is_replica() const { return setup_.archive.database_id.has_value(); }
  Scheduler& scheduler() const { return *setup_.archive.scheduler; }
  Time Now() const { return scheduler().clock().Now(); }

  RecordFile record_;  // The claim's, then that of the lane of the bases.
  const Setup setup_;
  SavedPieces saved_;
  LogBacklog backlog_;
  LogUploader log_;
  Start engine_;                       // Constant after OnStart, and without its tree.
  std::optional<Claim> claim_;         // The log's lane only.
  std::optional<BaseUploader> bases_;  // Once claimed, the lane of the bases only.
  Progress captured_;                  // Likewise.
  std::optional<ArchiveProof> proof_;  // Likewise.
  GarbageCollector collector_;         // Likewise.
  std::optional<Error> log_loss_;
  bool expects_shortfall_ = false;
  bool is_started_ = false;
  PeriodicTask tick_task_;
  RepeatingTask pack_task_;
  RepeatingTask log_task_;
  RepeatingTask base_task_;
  Mutex flushing_;  // Held while the engine is asked to flush. Taken before mutex_.
  bool may_flush_ FIRN_GUARDED_BY(flushing_) = true;

  mutable Mutex mutex_;  // Taken before those of the backlog, the uploader and the files.
  ConditionVariable changed_;
  FlushedTree tree_ FIRN_GUARDED_BY(mutex_);
  BasePlanner planner_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t base_requests_ FIRN_GUARDED_BY(mutex_) = 0;  // By proofs and collections.
  std::uint64_t installs_ FIRN_GUARDED_BY(mutex_) = 1;
  int ingests_ FIRN_GUARDED_BY(mutex_) = 0;  // Begun and not ended.
  bool has_begun_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_open_waiting_ FIRN_GUARDED_BY(mutex_) = false;
  std::optional<Shortfall> shortfall_ FIRN_GUARDED_BY(mutex_);  // For the waiting open.
  bool is_claimed_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t wanted_ticket_ FIRN_GUARDED_BY(mutex_) = 0;
  Time cut_at_ FIRN_GUARDED_BY(mutex_){0};
  // Of the newest base.
  Progress based_ FIRN_GUARDED_BY(mutex_);
  LocalRun based_run_ FIRN_GUARDED_BY(mutex_){.number = 0};
  std::uint64_t first_piece_ FIRN_GUARDED_BY(mutex_) = 0;
  // Since when the current run, or one before it, has had no base.
  std::optional<Time> unbased_since_ FIRN_GUARDED_BY(mutex_);
  // Since when a restore may have been impossible, until a proof succeeds.
  std::optional<Time> unproved_since_ FIRN_GUARDED_BY(mutex_);
  std::optional<Time> proved_at_ FIRN_GUARDED_BY(mutex_);
  std::optional<std::uint64_t> repair_ FIRN_GUARDED_BY(mutex_);  // Its request, until it is proved.
  bool is_beyond_repair_ FIRN_GUARDED_BY(mutex_) = false;        // The newest base has lost blocks.
  std::uint64_t losses_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t gaps_ FIRN_GUARDED_BY(mutex_) = 0;  // Beside those of the backlog.
  std::string last_gap_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t backlog_gaps_before_last_ FIRN_GUARDED_BY(mutex_) = 0;
  bool has_tried_collection_ FIRN_GUARDED_BY(mutex_) = false;
  DutyFailures duties_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t failures_ FIRN_GUARDED_BY(mutex_) = 0;  // Those that Close does not outwait.
  std::uint64_t reported_overflows_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<Error> stop_ FIRN_GUARDED_BY(mutex_);
  bool wants_last_base_ FIRN_GUARDED_BY(mutex_) = false;
  std::optional<Time> close_deadline_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t failures_before_close_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
