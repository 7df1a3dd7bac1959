// SPDX-License-Identifier: Apache-2.0
//
// Archives a tree: uploads the tables that the store lacks, and then commits a manifest. Each step
// may be repeated after an error. Not thread-safe.
//
// A base also uploads the tables of running bulk loads. Only the local record lists those, so a
// restore sees nothing of a load until a later base names all its tables (I-A32).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "archive/cold/archived_tables.h"
#include "archive/writer/base_planner.h"
#include "archive/writer/claim.h"
#include "archive/writer/log_uploader.h"
#include "archive/writer/retention_clock.h"
#include "db/tree/engine_observer.h"

namespace firn {

// A tree, and the end of the log while it was current.
struct CapturedTree {
  FlushedTree tree;
  BasePlan plan;
  BacklogMark mark;
  bool is_repair = false;  // The store has lost a part of the newest state.
};

// Tables that need not be in the engine's tree any more.
struct TableSet {
  std::vector<TableName> names;
  std::function<Result<std::shared_ptr<const ReadableFile>>(const TableName&)> open;
};

class BaseUploader {
 public:
  struct Dependencies {
    const ArchiveSetup& setup;
    ArchiveStore& store;
    ArchivedTables& files;
    LogUploader& log;
    RecordFile& record;
    std::chrono::seconds change_retention;
    RetentionClock& clock;
    std::function<Result<void>()> proceed;  // An error ends a long step.
  };
  BaseUploader(Dependencies uses, Claimed claimed);

  // Afterwards the base is pending, and no longer needs the tree. While many tables are borrowed,
  // it copies only some of them, and no base is pending: call it again with a new tree.
  Result<void> UploadTables(const CapturedTree& captured);
  bool is_pending() const { return pending_.has_value(); }
  // Returns the run that can now be restored. Returns nullopt if the log is still behind the base,
  // or if it will never reach it; the base is then no longer pending.
  Result<std::optional<LocalRun>> Commit(std::uint64_t horizon);
  // Returns the objects of these tables, and uploads those that the store lacks.
  Result<std::vector<ArchivedFile>> Provide(const TableSet& tables);
  // These tables stay on the disk, and the next base uploads them again.
  void NoteLost(const LostTables& lost);
  // The next manifest lists these runs again. No base may be pending.
  void PrependHistory(const ArchiveManifest& earlier);

  bool IsUploaded(const std::string& name) const { return uploaded_.contains(name); }
  // Whether this open has listed or uploaded that very object, and has not lost it since.
  bool HasObject(const ArchivedFile& file) const {
    return IsUploaded(file.name) && uploaded_.at(file.name).object == file.object;
  }
  // The objects that reads or the next base may need.
  std::vector<std::string> ObjectsInUse() const;
  // The manifest from which the directory descends, or 0. The next open reuses its objects.
  std::uint64_t own_manifest() const { return own_manifest_; }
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
    // The manifest must not change once the store may have applied its put.
    std::optional<ArchiveManifest> manifest{};
  };

  TableList ChooseRound(const TableList& missing) const;
  Result<void> EndRound(const Version& version);
  Result<void> RefuseLostBlocks(const CapturedTree& captured) const;
  Result<ArchivedFile> UploadFile(const TableFile& table);
  Result<ArchivedFile> ObjectFor(const TableFile& table) const;
  ArchivedFile NewObject(const TableName& table, std::uint64_t bytes,
                         std::uint64_t tail_bytes) const;
  Result<void> PutTable(const ArchivedFile& file, const ReadableFile& source);
  Result<void> UploadUncommitted();
  void AllowEviction();
  ArchiveManifest NextManifest(const RunPlace& place) const;
  Result<void> RecordAhead(const ArchiveManifest& next);
  Result<void> PutManifest(const ArchiveManifest& manifest);

  const Dependencies uses_;
  ArchiveManifest manifest_;  // The newest manifest that this writer has committed.
  std::uint64_t next_number_;
  const Authorship authorship_;
  const std::uint64_t first_run_;
  std::vector<PieceHeader> known_pieces_;  // The claim has read or written these.
  std::uint64_t own_manifest_ = 0;
  // The keys are the names of tables. A missing table is uploaded as its former object.
  std::map<std::string, ArchivedFile> uploaded_;
  std::map<std::string, ArchivedFile> missing_;
  std::vector<ArchivedFile> listed_;  // The directory's object list for this archive.
  std::optional<Pending> pending_;
  std::optional<DamagedTable> damaged_;  // The last local table that has failed its check.
};

}  // namespace firn
