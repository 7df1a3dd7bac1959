// SPDX-License-Identifier: Apache-2.0
//
// What only a replica needs of its engine. A replica keeps the log itself and writes from one
// thread, which must never block, so it applies the backpressure that the engine applies to other
// writers. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "base/strong_id.h"
#include "db/version/applied_point.h"
#include "db/version/live_snapshots.h"
#include "db/version/store_size.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

class ReserveFiles;
class Snapshot;

class EngineForReplica {
 public:
  // Advances the applied point for log entries that write nothing.
  virtual Result<void> NoteApplied(AppliedPoint applied) = 0;
  // Freezes the active memtable unless a flush is pending. Does not wait.
  virtual Result<void> FlushSoon() = 0;

  // Whether a non-blocking write would fit in memory.
  virtual bool HasRoom() const = 0;
  // Returns how long the caller should hold back its next write because compaction is behind.
  virtual std::optional<std::chrono::nanoseconds> ChargeNonBlockingWrite(std::uint64_t bytes) = 0;
  // Counts time that a non-blocking writer has waited for HasRoom.
  virtual void NoteStall(std::chrono::nanoseconds waited, bool has_ended) = 0;
  // Whether range deletes should be throttled, because their tombstones take too much memory.
  virtual bool has_range_debt() const = 0;

  // Call before the first write with history. Afterwards, retention follows the flushed replica
  // state (Environment::retention).
  virtual void SetRetention(Retention retention) = 0;
  // Reports that the replica state last written needs only this much history. The rest is reclaimed
  // in the background, even without further writes.
  virtual void NoteHistoryTrimmed(Retention retention) = 0;
  // Reads no file.
  virtual StoreSize store_size() const = 0;

  // Sets the time of reads (db/tree/replicated_time.h). Call before the writes of that time.
  virtual void SetTime(UnixTime now) = 0;
  // Takes a snapshot that has a SnapshotTime. It must not read keys with history: clients hold such
  // snapshots for hours, so they keep none of it (HistoryUse).
  virtual Snapshot TakeTimedSnapshot() const = 0;
  // Compactions have more to drop once the floor of the flushed state reaches this time.
  virtual UnixTime next_expiry() const = 0;
  // Call when a keyspace's row gets a codec. The next open reads it from there.
  virtual void BindCodec(std::uint32_t keyspace, Compression compression) = 0;

  // Whether background work hit a full disk and has not succeeded since.
  virtual bool lacks_space() const = 0;
  // Whether only the reserve is left. The replica should accept only deletes.
  virtual bool is_low_on_space() const = 0;
  // Has the reserve of the store also keep these files for the log (SpaceReserve::AttachLog).
  virtual void AttachLogReserve(std::shared_ptr<ReserveFiles> files) = 0;
  // kReadOnly once a write or sync has failed.
  virtual Result<void> CheckWritable() const = 0;
  // Records damage that the caller found in a checkpoint's link to a live table.
  virtual void NoteDamagedTable(TableNumber table, const Error& error) = 0;

 protected:
  ~EngineForReplica() = default;
};

}  // namespace firn
