// SPDX-License-Identifier: Apache-2.0
//
// Keeps the archive of one open engine current. It decides when the log is uploaded and when a new
// base is due, on one lane each, so that a large table never delays the log. A failed step is
// retried at the next tick. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "archive/archive_notice.h"
#include "archive/base_uploader.h"
#include "archive/claim.h"
#include "archive/log_backlog.h"
#include "archive/log_uploader.h"
#include "archive/tiered_files.h"
#include "db/tree/engine_observer.h"
#include "env/periodic_task.h"
#include "env/repeating_task.h"

namespace firn {

class Archiver final : public EngineObserver {
 public:
  struct Setup {
    ArchiveSetup archive;  // With a scheduler.
    std::shared_ptr<ArchiveStore> store;
    std::shared_ptr<TieredFiles> files;
    std::uint64_t database_id = 0;
    std::uint64_t writer = 0;
    // The directory's, which may be of another archive. With `is_record_new` it is not stored yet.
    LocalRecord record;
    bool is_record_new = false;
    std::chrono::seconds change_retention{0};
  };
  explicit Archiver(Setup setup);

  // Call once the engine is open.
  void Begin() FIRN_EXCLUDES(mutex_);
  Result<void> Sync(std::chrono::milliseconds timeout) FIRN_EXCLUDES(mutex_);
  ArchiveStatus status() const FIRN_EXCLUDES(mutex_);

  Result<void> OnStart(Start start) override;
  void OnCommit(const CommittedRecord& record) override;
  void OnInstall(FlushedTree tree) override;
  void OnIngestBegin() override;
  void OnIngestEnd() override;
  void OnClosing() override;
  Result<void> OnClosed(bool are_writes_durable) override;

 private:
  using Time = std::chrono::nanoseconds;
  // How far the engine had come.
  struct Progress {
    std::uint64_t installs = 0;
    std::uint64_t log_bytes = 0;
    Time time{0};
  };
  struct TaskState {
    std::optional<Error> error;
    bool awaits_tick = false;  // After a failure.
  };
  enum class BaseStep : std::uint8_t { kNone, kFlush, kCapture };

  void Tick() FIRN_EXCLUDES(mutex_);
  // Has everything that is committed uploaded now.
  BacklogMark UploadLog() FIRN_EXCLUDES(mutex_);
  void ScheduleUnlessFailed(RepeatingTask& task, const TaskState& state) FIRN_EXCLUDES(mutex_);
  Result<void> RunLog() FIRN_EXCLUDES(mutex_);
  Result<void> RunClaim() FIRN_EXCLUDES(mutex_);
  Result<void> RunBase() FIRN_EXCLUDES(mutex_);
  Result<void> StartBase() FIRN_EXCLUDES(mutex_);
  void EndStep(TaskState& state, const Result<void>& result) FIRN_EXCLUDES(mutex_);
  void Report(const ArchiveNotice& notice) const FIRN_EXCLUDES(mutex_);
  void AwaitRoom() FIRN_EXCLUDES(mutex_);
  Result<void> Proceed() const FIRN_EXCLUDES(mutex_);
  // Waits for `done`, until the deadline of Close or a new failure.
  void AwaitAtClose(const std::function<bool()>& done) FIRN_REQUIRES(mutex_);

  BaseStep NextBaseStep() const FIRN_REQUIRES(mutex_);
  bool MayCapture(const LogBacklog::Summary& backlog) const FIRN_REQUIRES(mutex_);
  bool IsRestorable(const BacklogMark& mark) const FIRN_REQUIRES(mutex_);
  std::optional<Error> CurrentError() const FIRN_REQUIRES(mutex_);
  Error NotArchived() const FIRN_REQUIRES(mutex_);
  Scheduler& scheduler() const { return *setup_.archive.scheduler; }
  Time Now() const { return scheduler().clock().Now(); }

  const Setup setup_;
  LogBacklog backlog_;
  LogUploader log_;
  Start engine_;                       // Constant after OnStart, and without its tree.
  std::optional<Claim> claim_;         // The log's lane only.
  std::optional<BaseUploader> bases_;  // Once claimed, the lane of the bases only.
  Progress captured_;                  // Likewise.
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
  std::uint64_t installs_ FIRN_GUARDED_BY(mutex_) = 1;
  bool is_ingesting_ FIRN_GUARDED_BY(mutex_) = false;
  bool has_begun_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_claimed_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t wanted_ticket_ FIRN_GUARDED_BY(mutex_) = 0;
  Time cut_at_ FIRN_GUARDED_BY(mutex_){0};
  // Of the newest base.
  Progress based_ FIRN_GUARDED_BY(mutex_);
  LocalRun based_run_ FIRN_GUARDED_BY(mutex_){.number = 0};
  std::uint64_t first_piece_ FIRN_GUARDED_BY(mutex_) = 0;
  // Since when the current run, or one before it, has had no base.
  std::optional<Time> unbased_since_ FIRN_GUARDED_BY(mutex_);
  TaskState log_state_;  // Guarded by mutex_.
  TaskState base_state_;
  std::uint64_t failures_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t reported_overflows_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<Error> stop_ FIRN_GUARDED_BY(mutex_);
  bool is_record_behind_ FIRN_GUARDED_BY(mutex_) = false;  // As of the last commit of a base.
  bool wants_last_base_ FIRN_GUARDED_BY(mutex_) = false;
  std::optional<Time> close_deadline_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t failures_before_close_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
