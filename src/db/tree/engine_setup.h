// SPDX-License-Identifier: Apache-2.0
//
// The configuration that the engine's components share. EngineSetup is constant while the database
// is open; LiveOptions may change.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/elapsed_time.h"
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
  // The time by which keys expire, unless there is a replicated one.
  std::shared_ptr<ElapsedTime> time = std::make_shared<ElapsedTime>(environment.scheduler->clock());
  // Wake it after each change that the Housekeeper must notice (I-E31).
  std::shared_ptr<Alarm> housekeeping = std::make_shared<Alarm>();

  bool Uses(Compression compression) const {
    return options.compression == compression || codecs->HasAny(compression);
  }
  bool UsesDenseBlocks() const { return Uses(Compression::kDense) || Uses(Compression::kZstd); }
  FileSystem& files() const { return *environment.files; }
  Scheduler& scheduler() const { return *environment.scheduler; }
  std::chrono::nanoseconds Now() const { return scheduler().clock().Now(); }
  // For what people read. No lifetime may depend on it (I-C11).
  UnixTime WallNow() const { return scheduler().clock().UnixNow(); }
  // Lifetimes start at this time. A replica starts them itself.
  UnixTime UnixNow() const { return replicated_time ? WallNow() : time->Now(); }
  // Reads do not see what has expired by this time.
  ElapsedTime::Moment ReadMoment() const {
    return replicated_time ? ElapsedTime::Moment{replicated_time->now(), {}} : time->Read();
  }
  UnixTime ReadTime() const { return ReadMoment().now; }
  // What a copy of the database continues.
  std::optional<TimeRecord> TimeOfCopy() const {
    return replicated_time ? std::nullopt : std::optional(time->Record());
  }
  // For Backoff. Returns 0 if the file system cannot report it.
  std::uint64_t FreeBytes() const { return files().FreeBytes(directory).value_or(0); }
};

}  // namespace firn
