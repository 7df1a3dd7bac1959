// SPDX-License-Identifier: Apache-2.0
//
// Copies a database as it stands, with links to its tables where possible.
#include <algorithm>
#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory.h"
#include "db/engine.h"

namespace firn {

// Flushes all acknowledged writes, so that no log has to be copied. A live segment keeps changing
// and must never be linked. The returned version pins its files.
Result<std::shared_ptr<const Version>> Engine::FlushForCopy() {
  FIRN_TRY(CheckOpen());
  if (follower_ != nullptr) {
    return Error{ErrorCode::kReadOnly,
                 "a reader cannot make checkpoints or backups: make them in the writer's process"};
  }
  // Entries applied without a write, such as membership changes, must also reach the manifest.
  FIRN_TRY_ASSIGN(const std::uint64_t applied, writes_.LastAppliedIndex());
  if (const auto view = CurrentViewReference(); !view->active->empty() ||
                                                !view->frozen_newest_first.empty() ||
                                                view->version->applied().index < applied) {
    FIRN_TRY(Flush());
  }
  return CurrentViewReference()->version;
}

Result<AppliedPoint> Engine::Checkpoint(const std::string& directory, ColdTables* cold) {
  FIRN_TRY(CheckOpen());
  FileSystem& files = *setup_.environment.copies;
  const std::string canonical_path = files.CanonicalPath(directory);
  if (files.List(canonical_path)) {
    return Error{ErrorCode::kAlreadyExists,
                 canonical_path + ": a checkpoint needs a new directory"};
  }
  const auto link = [&](const std::string& from, const std::string& to) -> Result<bool> {
    if (setup_.options.in_memory) {
      return false;
    }
    const Result<void> linked = files.Link(from, to);
    if (!linked && linked.error().code != ErrorCode::kNotFound) {
      return linked.error();
    }
    if (!linked && cold != nullptr) {
      FIRN_TRY_ASSIGN((*cold)[from.substr(from.rfind('/') + 1)], setup_.files().OpenReadable(from));
      return true;
    }
    return linked.has_value();  // A table that is only in the archive is downloaded.
  };
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Version> version, FlushForCopy());
  FIRN_TRY(files.CreateDirectory(canonical_path));
  if (Result<std::uint64_t> copied = CopyTo(canonical_path, *version, link); !copied) {
    DeleteCopy(files, canonical_path);
    return std::move(copied).error();
  }
  return version->applied();
}

// Writes SUPER last, so that a partial copy is not a database.
Result<std::uint64_t> Engine::CopyTo(const std::string& directory, const Version& version,
                                     const TableLinker& link) const {
  const std::shared_ptr<FileSystem>& files = setup_.environment.copies;
  VersionEdit edit = version.Snapshot();
  edit.last_sequence = version.newest_range_tombstone();
  if (setup_.options.change_retention().count() > 0) {
    edit.change_retention = setup_.options.change_retention();
  }
  std::vector<TableName> unlinked;
  std::uint64_t unlinked_bytes = 0;
  for (const auto& table : version.AllFiles()) {
    FIRN_TRY(CheckOpen());  // Close aborts the copy.
    const TableMeta& meta = table->meta();
    FIRN_TRY_ASSIGN(const bool is_linked,
                    link(tree_.PathOf(meta.name), JoinPath(directory, Describe(meta.name))));
    if (!is_linked) {
      unlinked.push_back(meta.name);
      unlinked_bytes += meta.bytes();
    }
    // A new range tombstone below `range_deletes_applied_to` would count as already applied.
    edit.last_sequence = std::max(
        {*edit.last_sequence, meta.properties.largest_sequence, meta.range_deletes_applied_to});
  }
  std::atomic<std::uint64_t> copied_bytes = 0;
  const auto copy = [&](std::size_t index) -> Result<void> {
    FIRN_TRY(CheckOpen());
    const TableName& name = unlinked[index];
    FIRN_TRY_ASSIGN(const std::uint64_t bytes, CopyFile(setup_.files(), tree_.PathOf(name), *files,
                                                        JoinPath(directory, Describe(name))));
    copied_bytes += bytes;
    return {};
  };
  const FileJobs jobs{
      .count = unlinked.size(), .total_bytes = unlinked_bytes, .memory_bytes = kCopyBufferBytes};
  FIRN_TRY(RunFileJobs(file_job_limits(), jobs, copy));
  FIRN_TRY(files->SyncDirectory(directory));
  const auto versions = VersionSet::Fresh(
      files, directory, std::make_shared<TableDirectory>(files, directory, memory_->cache()));
  FIRN_TRY(versions->StartManifestFrom(edit));
  return copied_bytes.load();
}

}  // namespace firn
