// SPDX-License-Identifier: Apache-2.0
//
// The configuration that the engine's components share. EngineSetup is constant while the database
// is open; LiveOptions may change.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "db/compaction/levels.h"
#include "db/compaction/live_snapshots.h"
#include "db/engine_observer.h"
#include "db/extended_options.h"
#include "db/version/version_set.h"
#include "env/file_system.h"
#include "env/scheduler.h"
#include "firn/options.h"
#include "format/keyspace.h"
#include "format/merge_registry.h"

namespace firn {

// The dependencies injected into a database.
struct Environment {
  std::shared_ptr<FileSystem> files;
  std::shared_ptr<Scheduler> scheduler;
  std::uint64_t seed = 0;  // Seeds all randomness: table IDs.
  std::uint64_t manifest_bytes_max = VersionSet::kRollOverBytes;  // Tests lower this.
  // Derives the history retention from the replica state. Called at open, before any compaction,
  // and for each flushed state. `since` and the forgotten range never move back, and the prefix
  // never changes. If null, no history is retained.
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
  bool holds_reserve = false;  // Preallocates the files of the SpaceReserve.
  // If false, large values stay in tables, which release 0.2.0 can read, until
  // Engine::AllowBlobFiles.
  bool allows_blob_files = true;
  std::shared_ptr<EngineObserver> observer{};  // Not for a read-only database.
};

// Options that may change while the database is open. option_table.cc sets them.
struct LiveOptions {
  std::atomic<Durability> durability;
  std::atomic<bool> auto_compaction;
  std::atomic<bool> compact_when_idle;
  std::atomic<std::uint64_t> background_bytes_per_second;
};

struct EngineSetup {
  Environment environment;
  std::string directory;
  Options options;
  LevelLimits limits;  // Derived from the options.
  std::shared_ptr<KeyspaceCodecs> codecs = std::make_shared<KeyspaceCodecs>();
  std::shared_ptr<LiveOptions> live{};
  // Null if the program has no merge function.
  std::shared_ptr<MergeRegistry> merges =
      MergeRegistry::Create(options.callbacks.merge, environment.merge_operators);

  FileSystem& files() const { return *environment.files; }
  Scheduler& scheduler() const { return *environment.scheduler; }
  std::chrono::nanoseconds Now() const { return scheduler().clock().Now(); }
  std::chrono::milliseconds UnixNow() const { return scheduler().clock().UnixNow(); }
  // For Backoff. Returns 0 if the file system cannot report it.
  std::uint64_t FreeBytes() const { return files().FreeBytes(directory).value_or(0); }
};

}  // namespace firn
