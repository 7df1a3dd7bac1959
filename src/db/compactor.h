// SPDX-License-Identifier: Apache-2.0
//
// Runs compactions: picks jobs after every flush and every compaction, one at a time on each lane
// (level 0 with the flushes, deeper levels at low priority), and runs those that a caller asks for.
//
// A table that a merge cannot read is rewritten at once without what is damaged (salvage.h), and
// merges go on around what is left of it (damage.h). Where space is short, merges take less at a
// time; one for which there is none is tried again ever less often.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "db/background_error.h"
#include "db/compaction/job.h"
#include "db/compaction/picker.h"
#include "db/compaction/write_controller.h"
#include "db/engine_setup.h"
#include "db/flusher.h"
#include "db/memory_budget.h"
#include "db/space_reserve.h"
#include "db/tree.h"
#include "env/scheduler.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class Compactor {
 public:
  Compactor(const EngineSetup& setup, const MemoryBudget& memory, Tree& tree,
            BackgroundError& background_error, const SnapshotList& snapshots,
            WriteController& controller, SpaceReserve& space_reserve, Flusher& flusher,
            EventLog& events)
      : setup_(setup),
        memory_(memory),
        tree_(tree),
        background_error_(background_error),
        snapshots_(snapshots),
        controller_(controller),
        space_reserve_(space_reserve),
        flusher_(flusher),
        events_(events) {}

  using Planner = std::function<Result<std::optional<CompactionPlan>>()>;

  // Before anything runs.
  void SetFilter(StoredFilter filter) { filter_ = std::move(filter); }

  // The tree has changed: start what is due in the background.
  void Schedule();

  // Whether anybody writes at the moment. While nobody does, more is due.
  void SetIdle(bool idle);

  // Waits until no background job runs, then calls `plan`, which may flush, and runs what it makes,
  // all on this thread; no other job begins meanwhile. What `plan` fails with, kCorruption of an
  // input, kNoSpace, kIo, kReadOnly, kClosed.
  Result<CompactionResult> Run(const Planner& plan);

  // Whether the active memtable is worth a flush for what it deletes, which takes its space until
  // merges find the deletes. Where the merges of level 0 wait for space, it waits too.
  bool IsFlushOfDeletesDue(const View& view, bool idle) const;
  // There was no space for it.
  void NoteNoSpaceForFlush();

  // Sees how much space is free, and whether puts have to leave what there is to deletes and
  // merges.
  void WatchSpace();
  // After a merge for which there was no space: sees whether there is some now.
  void LookForSpace();

  // Jobs that run, wait for their lane, or are due.
  std::uint64_t pending() const;

  // Makes running jobs end at their next pause, so that flushes need not wait for them.
  void EndSoon() { ends_soon_.store(true, std::memory_order_relaxed); }
  // Waits for running jobs; starts no more. After EndSoon.
  void Stop();

  // Of the jobs that have ended well.
  struct Counters {
    Counter compactions{0};
    Counter bytes_read{0};
    Counter bytes_written{0};
    Counter entries_dropped{0};
  };
  const Counters& counters() const { return counters_; }

 private:
  void RunLane(Lane lane);
  std::optional<CompactionPlan> TakePlan(Lane lane);
  void PutBack(const std::vector<TableNumber>& inputs);
  Result<CompactionResult> RunPlan(CompactionPlan plan, Lane lane);
  Result<CompactionResult> RunAsked(CompactionPlan plan);
  Result<CompactionResult> RunInSteps(const KeyRange& range, int level, int target_level);
  Result<void> RunStep(CompactionPlan plan, CompactionResult& sum);
  Result<void> RewriteDamaged();
  bool NoteDamage(const std::vector<TableNumber>& inputs);
  std::optional<CompactionPlan> PickDamaged(Lane lane) const FIRN_REQUIRES(mutex_);
  Result<CompactionResult> Salvage(const CompactionPlan& plan, Lane lane);
  void DeleteInputs();
  Result<CompactionResult> Move(const CompactionPlan& plan);
  Result<CompactionResult> Forget(const CompactionPlan& plan);
  Result<CompactionResult> Merge(CompactionPlan plan, Lane lane);
  Result<void> InstallPart(VersionEdit part, const LiveSnapshots& readers);
  // How a merge of level 0 goes that began before level 0 was full.
  struct IdleThrottle {
    std::chrono::nanoseconds works_since;
    std::chrono::nanoseconds rested{0};
  };
  Result<void> Pause(Lane lane, IdleThrottle* throttle);
  void HoldToRate(Lane lane, std::uint64_t written, std::chrono::nanoseconds since);
  void Throttle(IdleThrottle& throttle);
  bool MustRunFast() const;
  bool IsLevel0Full() const;
  std::uint64_t RoomFor(const CompactionPlan& plan) const;
  Result<CompactionPlan> FitToRoom(CompactionPlan plan) const;
  std::optional<CompactionPlan> Pick(Lane lane) const FIRN_REQUIRES(mutex_);
  bool IsDue(Lane lane) const FIRN_REQUIRES(mutex_) { return Pick(lane).has_value(); }
  bool MayStart(Lane lane) const FIRN_REQUIRES(mutex_);  // It is due, and did not fail lately.
  // Of the two lanes that merge.
  struct LaneState {
    LaneState(Scheduler& scheduler, Lane lane, std::function<void()> run)
        : task(scheduler, lane, std::move(run), RepeatingTask::Again::kBehindOthers) {}
    RepeatingTask
        task;         // One job; what is due after it comes behind the flushes that have gathered.
    Backoff backoff;  // Of jobs that failed.
  };
  LaneState& StateOf(Lane lane) { return lane == Lane::kFlush ? level0_ : deep_; }
  const LaneState& StateOf(Lane lane) const { return lane == Lane::kFlush ? level0_ : deep_; }

  const EngineSetup& setup_;
  const MemoryBudget& memory_;
  Tree& tree_;
  BackgroundError& background_error_;
  const SnapshotList& snapshots_;
  WriteController& controller_;
  SpaceReserve& space_reserve_;
  Flusher& flusher_;
  EventLog& events_;
  StoredFilter filter_;  // Constant from Begin on.
  Counters counters_;
  std::atomic<bool> ends_soon_{false};
  LaneState level0_{setup_.scheduler(), Lane::kFlush, [this] { RunLane(Lane::kFlush); }};
  LaneState deep_{setup_.scheduler(), Lane::kCompaction, [this] { RunLane(Lane::kCompaction); }};
  mutable Mutex mutex_;
  ConditionVariable changed_;
  BusyTables busy_ FIRN_GUARDED_BY(mutex_);
  // Damaged tables that have not been rewritten, and when that may be tried.
  std::map<TableNumber, std::chrono::nanoseconds> damaged_ FIRN_GUARDED_BY(mutex_);
  int manual_ FIRN_GUARDED_BY(mutex_) = 0;  // Callers that want or have the tree to themselves.
  bool manual_runs_ FIRN_GUARDED_BY(mutex_) = false;
  bool stopped_ FIRN_GUARDED_BY(mutex_) = false;
  bool idle_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
