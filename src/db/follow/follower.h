// SPDX-License-Identifier: Apache-2.0
//
// Keeps a reader's View equal to a recent state of the writer (docs/internals/invariants.md I-E23,
// I-E24). It takes the place of the write path, the flusher and the compactor. Each round reads a
// chunk of the log, then the tree, and only then applies the chunk, so that no write is visible
// before a bulk load that preceded it. The memtables hold exactly the writes after the flushed
// sequence, because an operand that was also in a table would be applied twice. While the writer is
// idle, it sleeps instead of polling (I-E25). While it cannot follow, reads fail. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include "base/mutex.h"
#include "db/follow/follow_source.h"
#include "db/tree/engine_setup.h"
#include "db/tree/lanes.h"
#include "db/tree/memory_budget.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/tree.h"
#include "db/version/live_snapshots.h"
#include "db/write/keyspaces.h"
#include "env/periodic_task.h"
#include "env/repeating_task.h"
#include "firn/reader.h"

namespace firn {

class Follower {
 public:
  static constexpr Lane kLane{"firn-follow"};

  struct Dependencies {
    SnapshotList& snapshots;
    MemoryBudget& memory;
    Keyspaces& keyspaces;
  };
  Follower(const EngineSetup& setup, Tree& tree, const Dependencies& uses,
           std::unique_ptr<FollowSource> source);

  // Catches up, and then polls in the background.
  Result<void> Start(std::chrono::milliseconds poll_interval);
  void Stop();

  // See Reader.
  Result<void> CatchUp(std::chrono::milliseconds timeout);
  ReaderStatus GetStatus() const;

 private:
  using Pins = std::map<TableName, std::shared_ptr<const void>>;

  void StartPolling() FIRN_EXCLUDES(mutex_);
  void Poll();
  // Stops the polls until the writer changes something.
  void Sleep();
  // Catches up. Returns a watch that the next write will trigger, or null if there is none.
  std::shared_ptr<DirectoryWatch> ArmWatch();
  // Runs rounds until the reader has caught up, which it returns, or until `gives_up`.
  Result<bool> Advance(bool refreshes, const std::function<bool()>& gives_up) FIRN_REQUIRES(mutex_);
  // Returns whether the reader has caught up.
  Result<bool> RunRound() FIRN_REQUIRES(mutex_);
  Result<void> CheckMemory() const;
  // Makes reads fail if the failure is final or has lasted. `start` is when the attempt began.
  void NoteFailure(const Error& error, std::chrono::nanoseconds start) FIRN_REQUIRES(mutex_);

  // Applies the records to the active memtable and publishes them.
  Result<void> Apply(std::span<const TailRecord> records) FIRN_REQUIRES(mutex_);
  void Freeze() FIRN_REQUIRES(mutex_);

  // Publishes the tree. Returns whether that took another read of the log.
  Result<bool> Install(const std::shared_ptr<const VersionEdit>& tree) FIRN_REQUIRES(mutex_);
  Result<Pins> PinFiles(const VersionEdit& tree) FIRN_REQUIRES(mutex_);
  // Returns a memtable with the writes after `flushed` up to `last`.
  Result<std::shared_ptr<Memtable>> Reread(SequenceNumber flushed, SequenceNumber last)
      FIRN_REQUIRES(mutex_);
  Error LostWrites() const;

  // Prefaults the memtable's next chunk, which would stall a round for milliseconds.
  void PrepareMemory();
  // Frees what retired Views held, and resizes the cache, which may take too long for a round.
  void Tidy();

  const EngineSetup& setup_;
  Tree& tree_;
  const Dependencies uses_;
  std::chrono::milliseconds poll_interval_{0};
  PeriodicTask poller_{setup_.scheduler(), kLane, [this] { Poll(); }};
  RepeatingTask sleeper_{setup_.scheduler(), kLane, [this] { Sleep(); }};
  RepeatingTask preparer_{setup_.scheduler(), kPrepareLane, [this] { PrepareMemory(); }};
  RepeatingTask tidier_{setup_.scheduler(), kPrepareLane, [this] { Tidy(); }};
  std::atomic<bool> is_stopped_{false};
  std::atomic<bool> is_idle_{false};
  std::atomic<std::uint64_t> requests_{0};  // Calls of CatchUp so far.
  std::atomic<unsigned> waiting_{0};        // Calls of CatchUp that wait for the mutex.

  Mutex mutex_;
  std::chrono::nanoseconds may_sleep_at_ FIRN_GUARDED_BY(mutex_){0};
  std::unique_ptr<FollowSource> source_ FIRN_GUARDED_BY(mutex_);  // Null once stopped.
  std::shared_ptr<const VersionEdit> installed_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<const Pins> pins_ FIRN_GUARDED_BY(mutex_) = std::make_shared<Pins>();
  SequenceNumber flushed_ FIRN_GUARDED_BY(mutex_);
  SequenceNumber applied_ FIRN_GUARDED_BY(mutex_);
  std::size_t bytes_since_prepared_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t next_ticket_ FIRN_GUARDED_BY(mutex_) = 1;
  bool may_have_dropped_keyspaces_ FIRN_GUARDED_BY(mutex_) = false;
  // Set if a record was malformed. A part of it may be in the memtable, so nothing can follow.
  std::optional<TimeRecord> followed_time_ FIRN_GUARDED_BY(mutex_);
  std::optional<Error> failure_ FIRN_GUARDED_BY(mutex_);
  // The start of the first failed attempt since the reader last caught up.
  std::optional<std::chrono::nanoseconds> failing_since_ FIRN_GUARDED_BY(mutex_);
  bool refuses_reads_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t served_requests_ FIRN_GUARDED_BY(mutex_) = 0;
  std::chrono::nanoseconds refreshed_at_ FIRN_GUARDED_BY(mutex_){0};
  std::chrono::nanoseconds tidied_at_ FIRN_GUARDED_BY(mutex_){0};
  SequenceNumber applied_when_tidied_ FIRN_GUARDED_BY(mutex_);

  mutable Mutex status_mutex_;
  std::chrono::nanoseconds caught_up_at_ FIRN_GUARDED_BY(status_mutex_){0};
  std::shared_ptr<DirectoryWatch> armed_ FIRN_GUARDED_BY(status_mutex_);  // Set while asleep.
  std::optional<Error> error_ FIRN_GUARDED_BY(status_mutex_);
};

}  // namespace firn
