// SPDX-License-Identifier: Apache-2.0
//
// The configuration that the engine's components share. EngineSetup is constant while the database
// is open; LiveOptions may change.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "db/tree/engine_observer.h"
#include "db/tree/environment.h"
#include "db/tree/replicated_time.h"
#include "db/version/levels.h"
#include "env/alarm.h"
#include "env/file_system.h"
#include "env/scheduler.h"
#include "firn/options.h"
#include "format/keyspace.h"
#include "format/merge_registry.h"

namespace firn {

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
  // Null unless this is a replica's store.
  std::shared_ptr<ReplicatedTime> replicated_time =
      environment.retention ? std::make_shared<ReplicatedTime>() : nullptr;
  // Wake it after each change that the Housekeeper must notice (I-E31).
  std::shared_ptr<Alarm> housekeeping = std::make_shared<Alarm>();

  bool Uses(Compression compression) const {
    return options.compression == compression || codecs->HasAny(compression);
  }
  bool UsesDenseBlocks() const { return Uses(Compression::kDense) || Uses(Compression::kZstd); }
  FileSystem& files() const { return *environment.files; }
  Scheduler& scheduler() const { return *environment.scheduler; }
  std::chrono::nanoseconds Now() const { return scheduler().clock().Now(); }
  std::chrono::milliseconds UnixNow() const { return scheduler().clock().UnixNow(); }
  // Reads do not see what has expired by this time.
  UnixTime ReadTime() const { return replicated_time ? replicated_time->now() : UnixNow(); }
  // For Backoff. Returns 0 if the file system cannot report it.
  std::uint64_t FreeBytes() const { return files().FreeBytes(directory).value_or(0); }
};

}  // namespace firn
