// SPDX-License-Identifier: Apache-2.0
//
// Decides which compaction runs when, and leaves the work to PlanRunner. Picks jobs after every
// flush and compaction. One task keeps the accounts that the picker decides by, and compacts
// level 0. Jobs in deeper levels run side by side if their bounds do not conflict. Optional
// jobs draw on the WorkBudget. scheduling.h has the rules of each mode.
//
// One job of each depth can always run. Further jobs, and threads that merge slices of one, need
// memory that the budget can lend and ample disk space.
//
// A salvage precedes other jobs, and a manual compaction runs alone. A failed job is retried with
// backoff. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "db/compaction/accounting.h"
#include "db/compaction/blob_accounts.h"
#include "db/compaction/catch_up.h"
#include "db/compaction/cold_timing.h"
#include "db/compaction/compaction_pacer.h"
#include "db/compaction/history_accountant.h"
#include "db/compaction/job.h"
#include "db/compaction/picker.h"
#include "db/compaction/plan_runner.h"
#include "db/compaction/salvager.h"
#include "db/compaction/scheduling.h"
#include "db/compaction/work_budget.h"
#include "db/compaction/write_controller.h"
#include "db/compaction/write_rate.h"
#include "db/tree/counters.h"
#include "db/tree/engine_setup.h"
#include "db/tree/event_log.h"
#include "db/tree/lanes.h"
#include "db/tree/memory_budget.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/space_reserve.h"
#include "db/tree/tree.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class Compactor {
 public:
  struct Dependencies {
    const SnapshotList& snapshots;
    MemoryBudget& memory;
    SpaceReserve& reserve;
    WriteController& controller;
    BackgroundError& background_error;
    WriteCounters& counters;
    EventLog& events;
    StoredFilter filter;  // Null if the program has no filter.
    // Runs after each background job, once its inputs are deleted.
    std::function<void()> after_job;
    std::function<Result<void>()> flush_soon;  // See WritePath::FlushSoon.
  };
  Compactor(const EngineSetup& setup, Tree& tree, Dependencies uses);

  using Planner = std::function<Result<std::optional<CompactionPlan>>()>;

  // Starts the background jobs that are due. Call after the tree changes.
  void Schedule();

  // Starts the jobs that have become due without a change to the tree: by time, by a released
  // snapshot, by the free space, or because the load has ended. Takes constant time if none has.
  // Returns when it next needs a tick if nothing else happens, or Alarm::kNever.
  std::chrono::nanoseconds Tick(const WriteRate& rate);

  // Waits for background jobs, calls `plan` (which may flush), and runs the result exclusively on
  // this thread. Fails with the error of `plan`, kCorruption for an input, kNoSpace, kIo, kReadOnly
  // or kClosed.
  Result<CompactionResult> Run(const Planner& plan);
  // Like Run, for an `action` that adds tables within `range`, or anywhere. Settling goes on
  // meanwhile, unless they might land between its inputs.
  Result<void> RunIngestion(const std::optional<KeyRange>& range, std::uint64_t bytes,
                            const std::function<Result<void>()>& action);
  std::uint64_t ingested_bytes() const { return ingested_bytes_; }
  // Makes background jobs end at their next pause, and starts none until Resume. During a manual
  // compaction, returns false instead.
  bool Suspend();
  void Resume();
  // Runs the jobs that `catch_up` allows on this thread, until one fails. First calls `flush` if
  // that frees much. Call after Suspend.
  void RunCatchUp(CatchUp& catch_up, const std::function<void()>& flush);

  // See EngineForReplica::NoteHistoryTrimmed.
  void NoteHistoryTrimmed(Retention retention);
  // See EngineForReplica::next_expiry.
  UnixTime next_expiry() const {
    const MutexLock lock(mutex_);
    return horizon_.confirmed;
  }
  // Reads no file.
  StoreSize store_size() const;

  // Whether to flush the active memtable because its tombstones slow reads, or because the disk is
  // nearly full and the caller `has_waited` for more deletes. False while level-0 compactions wait
  // for space.
  bool IsFlushOfDeletesDue(const View& view, bool has_waited) const;
  // Reports that such a flush ran out of space.
  void NoteNoSpaceForFlush();

  // Rechecks free space after a compaction ran out of it.
  void RecheckFreeSpace();

  // Jobs that run, wait for a thread, or are due.
  std::uint64_t pending() const;
  bool is_running() const;

  // Under a local limit, starts no more jobs that download, because Close would cancel them.
  void NoteClosing() { is_closing_ = true; }
  // Makes running jobs end at their next pause.
  void RequestCancel() { pacer_.Cancel(); }
  // Waits for running jobs and starts no more. Call after RequestCancel.
  void Stop();

 private:
  // A background job.
  struct RunningJob {
    Depth depth;
    std::optional<PlanBounds> bounds;  // Unset if it rewrites a blob file.
    BlobFileId blob_file;
    std::uint64_t space_bytes;
    std::size_t borrowed_bytes;
    bool is_settling;
    bool is_for_scans;
    bool must_yield = false;  // For settling.
  };
  using RunningJobs = std::list<RunningJob>;
  struct CatchUpJob {
    Decision decision;
    StepLimits steps;
    bool may_download;
  };
  struct JobEnd {
    std::uint64_t bytes_written;
    bool has_only_sampled;  // It has found that settling would gain nothing.
    bool has_found_damage;  // The next job goes around it.
  };

  Lane lane() const { return needs_priority_ ? kOverdueLane : kCompactionLane; }
  void ChooseLane() FIRN_REQUIRES(mutex_);
  void RunLevel0Task();
  void RunDeepTask();
  void RunBackgroundJob(Depth depth);
  // Returns whether a job has run, and has succeeded or found damage.
  bool RunCatchUpJob(Depth depth, CatchUp& catch_up);
  bool MayStartJob(Depth depth) FIRN_REQUIRES(mutex_);
  RunningJobs::iterator BeginJob(const Decision& decision, Depth depth) FIRN_REQUIRES(mutex_);
  // Calls `charge` under the mutex, before another job can be picked. Returns the same as
  // RunCatchUpJob.
  bool RunJob(CompactionPlan plan, RunningJobs::iterator job, const JobControl& control,
              const std::function<void(const JobEnd&)>& charge);
  Result<void> BeginManual(const std::optional<KeyRange>& ingested);
  void EndManual();
  void StartTasks() FIRN_REQUIRES(mutex_);
  void AwaitTasks();
  AccountingFacts CurrentFacts() const;
  std::chrono::nanoseconds NextTick(std::chrono::nanoseconds now,
                                    const AccountingFacts& facts) const FIRN_REQUIRES(mutex_);
  void UpdateAccounts();
  void UpdateAccountsForCatchUp();
  bool WouldFlushFreeMuch(double idleness) const;
  void FlushIfThatFreesMuch();
  void FlushIfThatReleasesHistory();
  void FlushAheadOfLevel0();
  RunningJob JobFor(const Decision& decision, Depth depth) const FIRN_REQUIRES(mutex_);
  void AssertIsDisjoint(const RunningJob& job) const FIRN_REQUIRES(mutex_);
  std::size_t JobsIn(Depth depth) const FIRN_REQUIRES(mutex_);
  bool HasAmpleSpace(std::uint64_t more_bytes) const FIRN_REQUIRES(mutex_);
  bool CanSplit(const CompactionPlan& plan, std::uint64_t more_bytes) const;
  bool TryBorrow(std::size_t bytes);
  JobControl ControlFor(RunningJob& job);
  JobControl ControlForCatchUp(const StepLimits& steps);
  bool MustPostpone(const Decision& decision, Depth depth, const PickRules& rules) const
      FIRN_REQUIRES(mutex_);
  bool BeginSettling(TableNumber below) FIRN_REQUIRES(mutex_);
  bool MayDownload() const;
  bool LacksTime() const;
  bool MustSettlingYield(const RunningJob& job, std::uint64_t room_at_start) const;
  void NoteStep(RunningJob& job, const std::string& next_key);
  std::vector<PlanBounds> RunningPlans() const FIRN_REQUIRES(mutex_);
  bool MustRunFast() const;
  bool IsLevel0Full() const;
  bool HasRangeDebt() const;
  SchedulingFacts CurrentSchedulingFacts() const FIRN_REQUIRES(mutex_);
  // Returns the best job of that depth that may start now.
  std::optional<Decision> Pick(Depth depth, const PickRules& rules) const FIRN_REQUIRES(mutex_);
  std::optional<Decision> PickInBackground(Depth depth) const FIRN_REQUIRES(mutex_);
  std::optional<CatchUpJob> PickForCatchUp(Depth depth, CatchUp& catch_up) const
      FIRN_REQUIRES(mutex_);
  bool IsDue(Depth depth) const FIRN_REQUIRES(mutex_) {
    return PickInBackground(depth).has_value();
  }
  struct DepthState {
    Backoff backoff{};                 // For failed jobs.
    std::atomic<std::size_t> jobs{0};  // Until their inputs are deleted.
  };
  DepthState& StateOf(Depth depth) { return depth == Depth::kLevel0 ? level0_ : deep_; }

  const EngineSetup& setup_;
  const Tree& tree_;
  const Dependencies uses_;
  CompactionPacer pacer_;
  Salvager salvager_;
  PlanRunner runner_;
  std::atomic<bool> is_overdue_{false};
  std::atomic<bool> needs_priority_{false};
  std::atomic<bool> is_load_heavy_{false};
  std::atomic<bool> is_suspended_{false};
  std::atomic<bool> is_closing_{false};
  std::atomic<std::uint64_t> ingested_bytes_{0};
  DepthState level0_;
  DepthState deep_;
  RepeatingTask level0_task_{setup_.scheduler(), kCompactionLane, [this] { RunLevel0Task(); },
                             RepeatingTask::Again::kBehindOthers};
  mutable Mutex mutex_;
  ConditionVariable changed_;
  RunningJobs running_ FIRN_GUARDED_BY(mutex_);
  // A deep task picks its job when it starts, and then submits the next task.
  std::size_t deep_tasks_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_deep_task_queued_ FIRN_GUARDED_BY(mutex_) = false;
  Accountant accountant_{setup_.limits.small_table_bytes,
                         uses_.filter != nullptr};  // Level-0 task.
  HistoryAccountant history_{setup_, tree_, uses_.snapshots, uses_.counters};
  Accounts accounts_ FIRN_GUARDED_BY(mutex_);
  BlobAccounts blob_accounts_ FIRN_GUARDED_BY(mutex_);
  Accountant::Horizon horizon_ FIRN_GUARDED_BY(mutex_);
  bool are_accounts_stale_ FIRN_GUARDED_BY(mutex_) = true;
  bool is_memtable_unchecked_ FIRN_GUARDED_BY(mutex_) = false;
  // The oldest and the latest reader when the memtable was last checked.
  std::pair<SequenceNumber, SequenceNumber> checked_readers_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t table_bytes_ FIRN_GUARDED_BY(mutex_) = 0;  // Uncompressed, as of the accounts.
  // What the last job that scans paid for wrote, and the program's total when it ended.
  std::uint64_t scan_job_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t user_bytes_at_scan_job_ FIRN_GUARDED_BY(mutex_) = 0;
  bool had_scans_paid_ FIRN_GUARDED_BY(mutex_) = false;  // At the last tick.
  // Since the last tick, an outage may have held back a job. Nothing reports its end.
  bool awaits_uploads_ FIRN_GUARDED_BY(mutex_) = false;
  // Ticks leave the accounts and the memtable alone until then; longer for a larger store.
  std::chrono::nanoseconds next_review_ FIRN_GUARDED_BY(mutex_){0};
  WorkBudget budget_ FIRN_GUARDED_BY(mutex_){setup_.options.table_bytes};
  ColdTiming cold_timing_ FIRN_GUARDED_BY(mutex_){*tree_.version(), setup_.limits, setup_.Now()};
  // The rounded room at the last tick, and whether the disk was nearly full.
  std::pair<std::uint64_t, bool> space_ FIRN_GUARDED_BY(mutex_);
  int manual_ FIRN_GUARDED_BY(mutex_) = 0;  // Manual compactions, waiting or running.
  bool manual_runs_ FIRN_GUARDED_BY(mutex_) = false;
  bool stopped_ FIRN_GUARDED_BY(mutex_) = false;
  bool may_settle_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
