// SPDX-License-Identifier: Apache-2.0
//
// The upkeep of a writable database between its jobs. It notices when the load ends, releases spare
// memory, log segments and dead tables, resizes the reserve, and retries after a full disk. It has
// a lane and a period of its own, so neither another database nor an option delays it.
//
// It sleeps while nothing is due. Whatever a tick looks at must therefore either wake
// EngineSetup::housekeeping when it changes, or contribute a due time (I-E31). Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>

#include "db/compaction/compactor.h"
#include "db/compaction/write_controller.h"
#include "db/compaction/write_rate.h"
#include "db/health_reporter.h"
#include "db/idle_flusher.h"
#include "db/tree/counters.h"
#include "db/tree/engine_state.h"
#include "db/tree/lanes.h"
#include "db/tree/space_reserve.h"
#include "db/write/flusher.h"
#include "db/write/write_path.h"
#include "env/alarm_task.h"
#include "env/repeating_task.h"

namespace firn {

class Housekeeper {
 public:
  struct Dependencies {
    WritePath& writes;
    Flusher& flusher;
    Compactor& compactor;
    SpaceReserve& reserve;
    HealthReporter& health;
    const WriteController& controller;
    const WriteCounters& write_counters;
    const ReadCounters& read_counters;
  };
  Housekeeper(EngineState& state, const Dependencies& uses) : state_(state), uses_(uses) {}

  void Start();
  // Waits for the background tasks. The other methods still work afterwards.
  void Stop();
  // Call after Stop, once the last flush and compaction have ended.
  void LeaveSharedResources();

  // Call as the log fills, to have memory prepared ahead of the writers.
  void NoteLogProgress() { preparer_.Schedule(); }
  // Whether to flush once writes stop, because history is released only by a flushed state.
  void SetHistoryTrimmed(bool is_trimmed) { history_trimmed_.store(is_trimmed); }

  void UpdateReserve();
  // Call before work that needs disk space, which may have shrunk during a sleep.
  void RefreshReserve();
  void ReleaseSpareSegments();
  // Replaces a large segment that is nearly empty. Call only after Stop.
  void ShrinkLog() { idle_flusher_.FlushIfDue({}); }

 private:
  static constexpr std::chrono::milliseconds kInterval{100};

  // Each returns when it is next due.
  std::chrono::nanoseconds Tick();
  std::chrono::nanoseconds ShareMemory();
  std::chrono::nanoseconds CollectRetired();
  std::chrono::nanoseconds FollowLoad();
  std::chrono::nanoseconds FlushDeletes();
  bool MustKeepTicking() const;
  // Prefaults memtable and log pages on a separate lane. Otherwise a writer waits for the kernel to
  // zero each page and allocate it in the file, which takes as long as ten writes.
  void PrepareMemory();

  EngineState& state_;
  const Dependencies uses_;
  AlarmTask ticker_{state_.setup.scheduler(), kHousekeepingLane, *state_.setup.housekeeping,
                    [this] { return Tick(); }};
  RepeatingTask preparer_{state_.setup.scheduler(), kPrepareLane, [this] { PrepareMemory(); }};
  std::atomic<bool> history_trimmed_{false};
  std::atomic<bool> is_idle_{false};

  // Used only by Tick.
  WriteRate rate_;
  std::weak_ptr<void> retired_marker_;
  std::chrono::nanoseconds deletes_flushed_at_{0};
  IdleFlusher idle_flusher_{state_, uses_.writes};
};

}  // namespace firn
