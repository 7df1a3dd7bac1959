// SPDX-License-Identifier: Apache-2.0
//
// Decides when the next base is due, by comparing the engine's tree with the newest base.
//
// A base serves three purposes. A run cannot be restored before it has one. A restore replays the
// log from the base on, so bases bound its duration. And nothing after the newest base expires, so
// even an unchanged tree gets one for each collection.
//
// The first base of a run must hold every write from before the run, because the log does not lead
// from those writes into the run. If some are still in a memtable, the engine must flush first.
// Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "archive/cold/archived_tables.h"
#include "archive/writer/base_planner.h"
#include "archive/writer/base_uploader.h"
#include "archive/writer/log_backlog.h"
#include "archive/writer/log_uploader.h"

namespace firn {

class BaseSchedule {
 public:
  using Time = std::chrono::nanoseconds;
  enum class Step : std::uint8_t { kNone, kFlush, kCapture };

  BaseSchedule(const ArchiveSetup& setup, const ArchivedTables& tables, LogBacklog& backlog,
               const LogUploader& log)
      : setup_(setup), tables_(tables), backlog_(backlog), log_(log), planner_(setup) {}

  // `time` is the one by which keys expire, or null for a replica.
  void Start(FlushedTree tree, std::shared_ptr<ElapsedTime> time);
  // The claim continues the run of `base`, which therefore is this open's base too.
  void ContinueRun(SequenceNumber start, const ArchiveBase& base);
  // These two return the previous tree. Destroy it outside the lock, since that may delete files.
  // With a compaction filter, compactions change the data, so no base may skip them.
  FlushedTree NoteInstall(FlushedTree tree, bool has_filter);
  FlushedTree ReleaseTree();
  // Releases the tables that only the plan of the next base holds.
  void DropPlan() { planner_.Reset(); }
  void BeginBulkLoad();
  void EndBulkLoad();
  // Remembers when the first of several runs without a base began.
  void NoteBrokenRun();

  // Makes a base due. Returns a number for HasServed.
  std::uint64_t RequestBase() { return ++requests_; }
  bool HasServed(std::uint64_t request) const { return based_.requests >= request; }
  bool HasServedAll() const { return HasServed(requests_); }
  // For Close. Makes a base due if that spares the next machine a long replay.
  void ConsiderLastBase();
  bool IsLastBasePending() const {
    return ((wants_last_base_ && has_changed()) || HasClockStepped()) && MayCapture();
  }

  Step NextStep(bool is_retry) const;
  // Returns the time by which NextStep must be called again, if the engine does not change.
  Time DueAt() const;
  bool MayCapture() const { return MayCapture(backlog_.summary()); }
  CapturedTree Capture(const BaseUploader& uploader, bool is_repair);
  // The last captured tree is now the newest base.
  void NoteCommit(const LocalRun& run, const ArchiveBase& base);

  // Since when the current run, or one before it, has had no base. Empty if it has one.
  std::optional<Time> UnbasedSince() const;
  const FlushedTree& tree() const { return tree_; }
  // The run of the newest base. Its number is 0 until this open has a base.
  const LocalRun& based_run() const { return based_run_; }

 private:
  // How far the engine had come when a tree was captured.
  struct Progress {
    std::uint64_t installs = 0;
    std::uint64_t log_bytes = 0;
    Time time{0};
    std::uint64_t requests = 0;
    UnixTime wall_offset{0};
  };

  bool MayCapture(const LogBacklog::Summary& backlog) const;
  // A restore needs the offset between the stored expiry times and the wall clock.
  bool HasClockStepped() const { return time_ && time_->Read().offset != based_.wall_offset; }
  bool has_changed() const { return installs_ != based_.installs; }
  Time Now() const { return setup_.scheduler->clock().Now(); }

  const ArchiveSetup& setup_;
  const ArchivedTables& tables_;
  LogBacklog& backlog_;
  const LogUploader& log_;
  BasePlanner planner_;

  FlushedTree tree_;
  std::shared_ptr<ElapsedTime> time_;
  std::uint64_t installs_ = 1;
  std::uint64_t requests_ = 0;
  int running_bulk_loads_ = 0;
  bool wants_last_base_ = false;
  Progress captured_;

  // These describe the newest base.
  Progress based_;
  LocalRun based_run_{.number = 0};
  std::uint64_t first_piece_ = 0;
  std::optional<Time> unbased_since_;
};

}  // namespace firn
