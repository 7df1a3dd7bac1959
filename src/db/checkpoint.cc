// SPDX-License-Identifier: Apache-2.0
#include "db/checkpoint.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"

namespace firn {

Result<AppliedPoint> MakeCheckpoint(const EngineState& state, const VersionToCopy& flush,
                                    const std::string& directory, Engine::ColdTables* cold) {
  FIRN_TRY(state.CheckOpen());
  FileSystem& files = *state.setup.environment.copies;
  const std::string canonical_path = files.CanonicalPath(directory);
  if (files.List(canonical_path)) {
    return Error{ErrorCode::kAlreadyExists,
                 canonical_path + ": a checkpoint needs a new directory"};
  }
  const auto link = [&](const std::string& from, const std::string& to) -> Result<bool> {
    if (state.setup.options.in_memory) {
      return false;
    }
    const Result<void> linked = files.Link(from, to);
    if (!linked && linked.error().code != ErrorCode::kNotFound) {
      return linked.error();
    }
    if (!linked && cold != nullptr) {
      FIRN_TRY_ASSIGN((*cold)[from.substr(from.rfind('/') + 1)],
                      state.setup.files().OpenReadable(from));
      return true;
    }
    return linked.has_value();  // A table that is only in the archive is downloaded.
  };
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Version> version, flush());
  FIRN_TRY(files.CreateDirectory(canonical_path));
  if (Result<std::uint64_t> copied = CopyVersion(state, canonical_path, *version, link); !copied) {
    DeleteCopy(files, canonical_path);
    return std::move(copied).error();
  }
  return version->applied();
}

// Writes SUPER last, so that a partial copy is not a database.
Result<std::uint64_t> CopyVersion(const EngineState& state, const std::string& directory,
                                  const Version& version, const TableLinker& link) {
  const std::shared_ptr<FileSystem>& files = state.setup.environment.copies;
  VersionEdit edit = version.Snapshot();
  edit.last_sequence = version.newest_range_tombstone();
  if (state.setup.options.change_retention().count() > 0) {
    edit.change_retention = state.setup.options.change_retention();
  }
  std::vector<TableName> unlinked;
  std::uint64_t unlinked_bytes = 0;
  for (const auto& table : version.AllFiles()) {
    FIRN_TRY(state.CheckOpen());  // Close aborts the copy.
    const TableMeta& meta = table->meta();
    FIRN_TRY_ASSIGN(const bool is_linked,
                    link(state.tree.PathOf(meta.name), JoinPath(directory, Describe(meta.name))));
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
    FIRN_TRY(state.CheckOpen());
    const TableName& name = unlinked[index];
    FIRN_TRY_ASSIGN(const std::uint64_t bytes,
                    CopyFile(state.setup.files(), state.tree.PathOf(name), *files,
                             JoinPath(directory, Describe(name))));
    copied_bytes += bytes;
    return {};
  };
  const FileJobs jobs{
      .count = unlinked.size(), .total_bytes = unlinked_bytes, .memory_bytes = kCopyBufferBytes};
  FIRN_TRY(RunFileJobs(state.file_job_limits(), jobs, copy));
  FIRN_TRY(files->SyncDirectory(directory));
  const auto versions = VersionSet::Fresh(
      files, directory, std::make_shared<TableDirectory>(files, directory, state.memory->cache()));
  FIRN_TRY(versions->StartManifestFrom(edit));
  return copied_bytes.load();
}

}  // namespace firn
