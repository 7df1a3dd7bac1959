// SPDX-License-Identifier: Apache-2.0
//
// Copies a database as it stands, with links to its tables where possible.
#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/directory.h"
#include "db/engine.h"

namespace firn {

// Flushes all acknowledged writes, so that no log has to be copied. A live segment keeps changing
// and must never be linked. The returned version pins its files.
Result<std::shared_ptr<const Version>> Engine::FlushForCopy() {
  FIRN_TRY(CheckOpen());
  // Entries applied without a write, such as membership changes, must also reach the manifest.
  FIRN_TRY_ASSIGN(const std::uint64_t applied, writes_.LastAppliedIndex());
  if (const auto view = CurrentViewReference(); !view->active->empty() ||
                                                !view->frozen_newest_first.empty() ||
                                                view->version->applied().index < applied) {
    FIRN_TRY(Flush());
  }
  return CurrentViewReference()->version;
}

Result<AppliedPoint> Engine::Checkpoint(const std::string& directory) {
  FIRN_TRY(CheckOpen());
  FileSystem& files = *setup_.environment.copies;
  const std::string canonical_path = files.CanonicalPath(directory);
  if (files.List(canonical_path)) {
    return Error{ErrorCode::kAlreadyExists,
                 canonical_path + ": a checkpoint needs a new directory"};
  }
  const auto copy = [&](const std::string& from, const std::string& to) -> Result<void> {
    if (!setup_.options.in_memory) {
      return files.Link(from, to);
    }
    FIRN_TRY(CopyFile(setup_.files(), from, files, to));
    return {};
  };
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Version> version, FlushForCopy());
  FIRN_TRY(files.CreateDirectory(canonical_path));
  if (Result<void> copied = CopyTo(canonical_path, *version, copy); !copied) {
    DeleteCopy(files, canonical_path);
    return std::move(copied).error();
  }
  return version->applied();
}

// Writes SUPER last, so that a partial copy is not a database.
Result<void> Engine::CopyTo(const std::string& directory, const Version& version,
                            const TableCopier& copy) const {
  const std::shared_ptr<FileSystem>& files = setup_.environment.copies;
  VersionEdit edit = version.Snapshot();
  edit.last_sequence = version.newest_range_tombstone();
  if (setup_.options.change_retention().count() > 0) {
    edit.change_retention = setup_.options.change_retention();
  }
  for (const auto& table : version.AllFiles()) {
    FIRN_TRY(CheckOpen());  // Close aborts the copy.
    const TableMeta& meta = table->meta();
    FIRN_TRY(copy(tree_.PathOf(meta.name), JoinPath(directory, Describe(meta.name))));
    // A new range tombstone below `range_deletes_applied_to` would count as already applied.
    edit.last_sequence = std::max(
        {*edit.last_sequence, meta.properties.largest_sequence, meta.range_deletes_applied_to});
  }
  FIRN_TRY(files->SyncDirectory(directory));
  const auto versions = VersionSet::Fresh(
      files, directory, std::make_shared<TableDirectory>(files, directory, memory_->cache()));
  return versions->StartManifestFrom(edit);
}

}  // namespace firn
