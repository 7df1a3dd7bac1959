// SPDX-License-Identifier: Apache-2.0
//
// Rereads a database's files from the disk and verifies every byte, to find damage before a read
// does. A pass checks SUPER and the manifest, then the tables that were live at its start, in the
// order of their numbers. Findings go to the DamageRegistry once a second attempt has failed too.
//
// The work is done in short steps on its own lane. A step takes no lock that flushes or compactions
// need, and between steps the scrubber holds neither a table nor a descriptor. The position is kept
// in the file SCRUB (docs/internals/format/manifest.md), so short-lived processes cover the whole
// database. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/tree/engine_setup.h"
#include "db/tree/lanes.h"
#include "db/tree/tree.h"
#include "env/alarm_task.h"
#include "env/scheduler.h"
#include "firn/options.h"
#include "firn/result.h"
#include "sstable/block_checker.h"

namespace firn {

class Scrubber {
 public:
  // Starts no thread or timer. Opening a table needs a cache, but nothing is added to it.
  Scrubber(const EngineSetup& setup, const Tree& tree, std::shared_ptr<BlockCache> cache)
      : setup_(setup), tree_(tree), cache_(std::move(cache)) {}

  // Starts, changes or stops the scrub. Fails with kInvalidArgument, or kIo without a thread.
  Result<void> Configure(const ScrubOptions& options);
  // Waits for the running step, and starts no more.
  void Stop() { task_.Stop(); }

  std::uint64_t passes() const { return passes_.load(std::memory_order_relaxed); }
  std::uint64_t bytes_read() const { return bytes_read_.load(std::memory_order_relaxed); }

 private:
  struct Position {
    TableNumber table;         // Tables below are done in this pass.
    std::uint64_t offset = 0;  // In `table`.
    TableNumber end;           // The pass ends before this table. 0 between passes.
    UnixTime last_pass_end{0};
  };

  std::chrono::nanoseconds Run();
  void AddCredit(std::uint64_t bytes_per_second);
  bool IsPausing(std::chrono::milliseconds pause) const;
  // Each returns false if the work has to be repeated at the next tick.
  bool StartPass();
  bool ContinuePass(std::uint64_t step_bytes);
  bool IsSettled(const Result<void>& checked);
  Result<void> CheckPiece(const TableMeta& table, std::uint64_t step_bytes);
  void MoveTo(TableNumber table);
  void Charge(std::uint64_t bytes);
  void LoadPosition();
  void SavePosition() const;

  const EngineSetup& setup_;
  const Tree& tree_;
  const std::shared_ptr<BlockCache> cache_;
  std::atomic<std::uint64_t> passes_{0};
  std::atomic<std::uint64_t> bytes_read_{0};
  Alarm alarm_;
  AlarmTask task_{setup_.scheduler(), kScrubLane, alarm_, [this] { return Run(); }};

  Mutex mutex_;
  ScrubOptions options_ FIRN_GUARDED_BY(mutex_);

  // Used only by the task.
  Position position_;
  std::optional<std::chrono::nanoseconds> credited_at_;  // Unset before the first run.
  std::optional<std::chrono::nanoseconds> pausing_since_;
  double credit_bytes_ = 0;
  std::optional<BlockChecker> blocks_;  // For position_.table, once its index has been read.
  bool has_failed_ = false;             // Whether the last attempt pointed at damage.
};

}  // namespace firn
