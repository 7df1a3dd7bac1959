// SPDX-License-Identifier: Apache-2.0
//
// Looking over the whole of a database: copying it by hard links, and verifying it.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "db/compaction/version_order.h"
#include "db/directory_listing.h"
#include "db/engine.h"

namespace firn {
namespace {

// Every live table, those without entries included.
TableList AllTables(const Version& version) {
  TableList all = version.empty_tables();
  for (int level = 0; level < kLevelCount; ++level) {
    all.insert(all.end(), version.tables(level).begin(), version.tables(level).end());
  }
  return all;
}

}  // namespace

// The flush puts everything acknowledged before the call into tables, so that no log has to be
// copied: a live segment must never be linked, for its bytes go on changing. The version that is
// held keeps the files from being deleted meanwhile.
Result<std::shared_ptr<const Version>> Engine::FlushForCopy() {
  FIRN_TRY(CheckOpen());
  // Also what was applied without a write, such as a change of membership, has to be in an edit.
  FIRN_TRY_ASSIGN(const std::uint64_t applied, write_path_.AppliedIndex());
  if (const auto view = CurrentViewReference(); !view->active->empty() ||
                                                !view->frozen_newest_first.empty() ||
                                                view->version->applied().index < applied) {
    FIRN_TRY(Flush());
  }
  return CurrentViewReference()->version;
}

Result<AppliedPoint> Engine::Checkpoint(const std::string& directory) {
  FIRN_TRY(CheckOpen());
  FileSystem& files = *setup_.copies();
  const std::string whole_name = files.WholeName(directory);
  if (files.List(whole_name)) {
    return Error{ErrorCode::kAlreadyExists, whole_name + ": a checkpoint needs a new directory"};
  }
  const auto copy = [&](const std::string& from, const std::string& to) -> Result<void> {
    if (&files == &setup_.files()) {
      return files.Link(from, to);
    }
    FIRN_TRY(CopyFile(setup_.files(), from, files, to));
    return {};
  };
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Version> version, FlushForCopy());
  FIRN_TRY(files.CreateDirectory(whole_name));
  if (Result<void> copied = CopyTo(whole_name, *version, copy); !copied) {
    DeleteCopy(files, whole_name);
    return std::move(copied).error();
  }
  return version->applied();
}

// SUPER comes last: without it the copy is no database.
Result<void> Engine::CopyTo(const std::string& directory, const Version& version,
                            const TableCopier& copy) const {
  const std::shared_ptr<FileSystem>& files = setup_.copies();
  VersionEdit edit = version.Snapshot();
  edit.last_sequence = version.newest_range_tombstone();
  if (setup_.options.keep_changes_for.count() > 0) {
    edit.change_retention = setup_.options.keep_changes_for;
  }
  for (const auto& table : AllTables(version)) {
    FIRN_TRY(CheckOpen());  // Closing ends what copies the database.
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

Result<std::uint64_t> Engine::Verify() const {
  FIRN_TRY(CheckOpen());
  FIRN_TRY(CheckInvariants());
  if (const auto unrecovered_writes = CurrentViewReference()->unrecovered_writes) {
    return unrecovered_writes->error;
  }
  std::uint64_t bytes = 0;
  const std::shared_ptr<const Version> version = CurrentViewReference()->version;
  for (const auto& file : AllTables(*version)) {
    FIRN_TRY(CheckOpen());
    FIRN_TRY_ASSIGN(const std::shared_ptr<const Table> table, file->Open());
    FIRN_TRY_ASSIGN(const std::uint64_t table_bytes, table->Verify());
    bytes += table_bytes;
    if (table->properties() != file->meta().properties) {
      return Error{ErrorCode::kCorruption, tree_.PathOf(file->meta().name) +
                                               ": is not the table that the manifest describes"};
    }
  }
  FIRN_TRY(CheckVersionOrder(
      {.version = *version, .open = [](const TableFile& table) { return table.Open(); }}));
  return bytes;
}

Result<void> Engine::CheckInvariants() const {
  const std::shared_ptr<const View> view = CurrentViewReference();
  FIRN_TRY(view->version->CheckInvariants());
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(setup_.files(), setup_.directory));
  for (const auto& table : AllTables(*view->version)) {
    if (std::ranges::find(listing.tables, table->meta().name) == listing.tables.end()) {
      return Error{ErrorCode::kCorruption, tree_.PathOf(table->meta().name) + ": missing"};
    }
  }
  for (std::size_t i = 1; i < view->frozen_newest_first.size(); ++i) {
    if (view->frozen_newest_first[i].ticket >= view->frozen_newest_first[i - 1].ticket) {
      return Error{ErrorCode::kCorruption, "frozen memtables are out of order"};
    }
  }
  return {};
}

}  // namespace firn
