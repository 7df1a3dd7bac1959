// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "db/tree/extended_options.h"
#include "db/version/applied_point.h"
#include "db/version/live_snapshots.h"
#include "env/file_system.h"
#include "env/scheduler.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

class EngineObserver;
class TableTier;
class Version;
struct VersionEdit;

// The dependencies injected into a database.
struct Environment {
  std::shared_ptr<FileSystem> files;
  std::shared_ptr<Scheduler> scheduler;
  std::uint64_t seed = 0;                             // Seeds all randomness: table IDs.
  std::optional<std::uint64_t> manifest_bytes_max{};  // Tests make manifests roll over early.
  // Derives the history retention from the replica state. Called at open, before any compaction,
  // and for each flushed state. `since` and the forgotten range never move back, and the prefix
  // never changes. If null, no history is retained, and expiry follows the elapsed time.
  std::function<Result<Retention>(const AppliedPoint& applied)> retention{};
  bool logs_events = false;  // Writes EVENTS.log.
  // Destination of checkpoints and backups. Defaults to `files`.
  std::shared_ptr<FileSystem> copies{};
  // Called after every change of the tree, before the next one. Tests check the tree in it.
  std::function<void(const Version& version, const VersionEdit& change)> after_change{};
  MergeOperators merge_operators{};
  ExtendedOptions extended{};
  // Starts the scrub at open, unless the database is read-only.
  std::optional<ScrubOptions> scrub{};
  bool holds_reserve = false;                  // Preallocates the files of the SpaceReserve.
  bool separates_values = true;                // Otherwise large values stay in tables.
  std::shared_ptr<EngineObserver> observer{};  // Not for a read-only database.
  std::shared_ptr<TableTier> tier{};           // Null without an archive.
  // What the directory and its copies record (db/recorded_options.h). If this is empty, or the
  // database is read-only, the open replaces it with the directory's record.
  std::string recorded_options{};
  bool empties_log = false;  // Close flushes everything, so that the next open needs no WAL.
  // For tests: compactions write dense tables however small they are, and whatever that saves.
  bool always_dense = false;
};

}  // namespace firn
