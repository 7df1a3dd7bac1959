// SPDX-License-Identifier: Apache-2.0
#include "db/checkpoint.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/directory/free_space.h"
#include "db/directory/plaintext_warning.h"
#include "sstable/block_checker.h"

namespace firn {

namespace {

// Checks the bytes on their way, and takes the archive's if the local ones are damaged.
Result<void> CopyArchivedTable(const TableInput& input, FileSystem& files, const std::string& to) {
  Result<void> written;  // Kept apart, because it says nothing about the table.
  std::unique_ptr<AppendableFile> copy;
  const auto append = [&](std::string_view bytes) -> Result<void> {
    if (copy == nullptr) {
      FIRN_TRY_ASSIGN(copy, files.CreateAppendable(to));
    }
    return copy->Append(bytes);
  };
  FIRN_TRY(input.Read([&](const ReadableFile& file) {
    if (std::exchange(copy, nullptr) != nullptr) {
      static_cast<void>(files.Delete(to));  // Or creating it fails.
    }
    TableInput source = TableInput::Borrowing(input.name, file);
    source.creation = input.creation;
    const Result<void> checked = CheckTableChecksums(
        source, {}, [&](std::string_view bytes) { return written = append(bytes); });
    return written ? checked : Result<void>();
  }));
  FIRN_TRY(written);
  FIRN_TRY(copy->Sync());
  return copy->Close();
}

Result<void> CopyTable(const EngineState& state, const TableName& name, const std::string& to) {
  const TableDirectory& tables = state.tree.tables();
  FileSystem& files = *state.setup.environment.copies;
  if (tables.PlaceOf(name) == TablePlace::kLocal) {
    FIRN_TRY_ASSIGN(const auto source, tables.OpenFile(name));
    FIRN_TRY(CopyFile(*source, files, to));
    return {};
  }
  FIRN_TRY_ASSIGN(const TableInput input, tables.OpenInput(name));
  return CopyArchivedTable(input, files, to);
}

}  // namespace

Result<AppliedPoint> MakeCheckpoint(const EngineState& state, const VersionToCopy& flush,
                                    const std::string& directory, Engine::ColdTables* cold) {
  FIRN_TRY(state.CheckOpen());
  FileSystem& files = *state.setup.environment.copies;
  const std::string canonical_path = files.CanonicalPath(directory);
  if (files.List(canonical_path)) {
    return Error{ErrorCode::kAlreadyExists,
                 canonical_path + ": a checkpoint needs a new directory"};
  }
  const TableDirectory& tables = state.tree.tables();
  const auto link = [&](const TableName& table, const std::string& to) -> Result<bool> {
    if (state.setup.options.in_memory) {
      return false;
    }
    const TablePlace place = tables.PlaceOf(table);
    // A link would keep the table on the disk after its eviction.
    const bool must_stay_evictable =
        cold != nullptr && place == TablePlace::kArchived && tables.tier()->local_bytes_max() > 0;
    if (place != TablePlace::kCold && !must_stay_evictable) {
      const Result<void> linked = files.Link(tables.PathOf(table), to);
      if (linked) {
        return true;
      }
      // A file that has just been evicted, or is lost, may still be readable.
      if (linked.error().code != ErrorCode::kNotFound) {
        return linked.error();
      }
    }
    if (cold != nullptr) {
      FIRN_TRY_ASSIGN((*cold)[Describe(table)], tables.OpenFile(table));
    }
    return cold != nullptr;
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
                    link(meta.name, JoinPath(directory, Describe(meta.name))));
    if (!is_linked) {
      unlinked.push_back(meta.name);
      unlinked_bytes += meta.bytes();
    }
    // A new range tombstone below `range_deletes_applied_to` would count as already applied.
    edit.last_sequence = std::max(
        {*edit.last_sequence, meta.properties.largest_sequence, meta.range_deletes_applied_to});
  }
  // The size of the database's directory does not tell the user how large such a copy is.
  if (const TableTier* const tier = state.tree.tables().tier();
      tier != nullptr && tier->has_evicted_tables()) {
    FIRN_TRY(RequireFreeSpace(*files, directory,
                              {.subject = "a copy with the cold tables",
                               .bytes = unlinked_bytes,
                               .advice = "make room, or take a backup on a larger disk"}));
  }
  const auto copy = [&](std::size_t index) -> Result<void> {
    FIRN_TRY(state.CheckOpen());
    const TableName& name = unlinked[index];
    return CopyTable(state, name, JoinPath(directory, Describe(name)));
  };
  const FileJobs jobs{
      .count = unlinked.size(), .total_bytes = unlinked_bytes, .memory_bytes = kCopyBufferBytes};
  FIRN_TRY(RunFileJobs(state.file_job_limits(), jobs, copy));
  FIRN_TRY_ASSIGN(const bool has_had_key,
                  HasEncryptionMark(*state.setup.environment.files, state.setup.directory));
  if (has_had_key) {
    FIRN_TRY(WriteEncryptionMark(*files, directory));
  }
  FIRN_TRY(files->SyncDirectory(directory));
  const auto versions = VersionSet::Fresh(
      files, directory, std::make_shared<TableDirectory>(files, directory, state.memory->cache()));
  versions->set_recorded_options(state.setup.environment.recorded_options);
  versions->set_time(state.setup.TimeOfCopy());
  FIRN_TRY(versions->StartManifestFrom(edit));
  return unlinked_bytes;
}

}  // namespace firn
