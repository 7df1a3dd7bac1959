// SPDX-License-Identifier: Apache-2.0
//
// Archives a tree: uploads the tables that the store lacks, and then commits a manifest. Each step
// may be repeated after an error. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "archive/claim.h"
#include "archive/log_uploader.h"
#include "archive/tiered_files.h"
#include "db/tree/engine_observer.h"

namespace firn {

// A tree, and the end of the log while it was current.
struct CapturedTree {
  FlushedTree tree;
  BacklogMark mark;
  UnixTime time{0};
};

class BaseUploader {
 public:
  struct Dependencies {
    const ArchiveSetup& setup;
    ArchiveStore& store;
    TieredFiles& files;
    LogUploader& log;
    std::chrono::seconds change_retention;
    std::function<UnixTime()> confirmed_now;
    std::function<Result<void>()> proceed;  // An error ends a long step.
  };
  BaseUploader(Dependencies uses, Claimed claimed, LocalRecord record);

  // Afterwards the base is pending, and no longer needs the tree.
  Result<void> UploadTables(const CapturedTree& captured);
  bool is_pending() const { return pending_.has_value(); }
  // Whether the store may have a manifest that the local record lacks.
  bool is_record_behind() const { return pending_ && pending_->manifest; }
  // Returns the run that can now be restored. Returns nullopt if the log is still behind the base,
  // or if it will never reach it; the base is then no longer pending.
  Result<std::optional<LocalRun>> Commit();
  // Call after Commit has returned a run.
  Result<void> CollectGarbageIfDue();
  // Lets the next open continue the run.
  Result<void> NoteClosedAt(const RunPlace& end);

  const ArchiveManifest& manifest() const { return manifest_; }

 private:
  struct DamagedTable {
    TableNumber number;
    Error error;
    std::chrono::nanoseconds found_at;
  };
  struct Pending {
    BacklogMark mark;
    ArchiveBase base;
    std::optional<ArchiveManifest> manifest{};  // Fixed once its put may have been applied.
  };

  Result<ArchivedFile> UploadFile(const TableFile& table);
  std::uint64_t OwnManifest() const;
  ArchiveManifest NextManifest(const RunPlace& place) const;
  Result<void> PutManifest(const ArchiveManifest& manifest);

  const Dependencies uses_;
  ArchiveManifest manifest_;  // The newest.
  LocalRecord record_;
  std::map<std::string, ArchivedFile> uploaded_;  // By name.
  std::optional<Pending> pending_;
  std::optional<std::chrono::nanoseconds> collected_at_;
  std::optional<DamagedTable> damaged_;  // The last one found.
  bool is_collection_due_ = false;
};

}  // namespace firn
