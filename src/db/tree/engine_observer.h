// SPDX-License-Identifier: Apache-2.0
//
// Receives everything that changes an engine's data, in order. The archive is built on it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/elapsed_time.h"
#include "base/stamp.h"
#include "base/strong_id.h"
#include "db/tree/observer_memory.h"
#include "db/version/table_tier.h"
#include "db/version/version.h"
#include "firn/event.h"
#include "firn/result.h"

namespace firn {

// One record of the commit leader. Each operation takes one sequence.
struct CommittedRecord {
  SequenceNumber first;
  SequenceNumber last;
  std::span<const std::string_view> parts;  // Concatenated, the operations (wal/operations.h).
  std::uint64_t applied_index = 0;          // The AppliedPoint after the record.
  std::string_view applied_state;
  std::optional<Stamp> stamp{};  // See ReplicaWrite::stamp. Empty for other writes.
};

// The tables of a database, and the newest write that has left the memtables.
struct FlushedTree {
  std::shared_ptr<const Version> version;
  SequenceNumber last_sequence;
  // In OnInstall, what has added data to the tree. A compaction sets neither.
  std::shared_ptr<const VersionEdit> flush{};
  bool is_after_bulk_load = false;
  // In OnInstall, the files that a running bulk load has completed. Only under a local limit.
  std::vector<UncommittedTable> uncommitted{};
};

class EngineObserver {
 public:
  // The functions may be called from OnStart until OnClosed returns, but not from another callback.
  struct Start {
    FlushedTree tree;
    SequenceNumber last_sequence;
    std::function<Result<void>()> flush_soon;
    std::shared_ptr<ElapsedTime> time;  // By which keys expire. Null for a replica.
    std::function<void(const Event& event)> report;
    std::function<Result<void>()> sync_log;  // Does nothing without a WAL.
    SequenceNumber recovered_sequence;       // Below last_sequence if the open has skipped some.
    bool was_log_closed = false;             // The previous open had a WAL, and closed it.
    std::shared_ptr<ObserverMemory> memory;
  };

  virtual ~EngineObserver() = default;

  // The first call, before any write or background work. The directory is locked. An error fails
  // the open, and no other call follows.
  virtual Result<void> OnStart(Start start) = 0;
  // Called by the commit leader before the record is visible, so it must be quick.
  virtual void OnCommit(const CommittedRecord& record) = 0;
  // After every change of the tree, and before the next.
  virtual void OnInstall(FlushedTree tree) = 0;
  // These enclose the installation of a bulk load, whose entries are in no record. An error
  // cancels the load.
  virtual Result<void> OnIngestBegin() = 0;
  virtual void OnIngestEnd() = 0;
  // Close has begun, and may still flush. Once this returns, do not call `flush_soon`.
  virtual void OnClosing() = 0;
  // The last call, after the last write and flush. Close returns its error.
  virtual Result<void> OnClosed(bool are_writes_durable) = 0;
};

}  // namespace firn
