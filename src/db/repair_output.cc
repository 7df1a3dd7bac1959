// SPDX-License-Identifier: Apache-2.0
#include "db/repair_output.h"

#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "db/version/version_set.h"
#include "sstable/block_cache.h"

namespace firn {
namespace {

// Nothing is read twice: the cache is there because an open table wants one.
constexpr std::size_t kOutputCacheBytes = std::size_t{1} << 20;

constexpr std::string_view kMark =
    "firn repair was writing a database here and did not come to its end.\n"
    "Delete this directory, then run it again.\n";

}  // namespace

RepairOutput::RepairOutput(std::shared_ptr<FileSystem> files, std::string directory,
                           std::uint64_t seed)
    : files_(std::move(files)),
      directory_(std::move(directory)),
      seed_(seed),
      tables_(std::make_shared<TableDirectory>(files_, directory_,
                                               std::make_shared<BlockCache>(kOutputCacheBytes))) {}

Result<std::unique_ptr<RepairOutput>> RepairOutput::Create(std::shared_ptr<FileSystem> files,
                                                           std::string directory,
                                                           std::uint64_t seed) {
  const Result<std::vector<std::string>> names = files->List(directory);
  if (names && !names->empty()) {
    return Error{ErrorCode::kAlreadyExists,
                 directory + ": a repair needs a new or an empty directory, this one holds " +
                     names->front()};
  }
  if (!names && names.error().code != ErrorCode::kNotFound) {
    return names.error();
  }
  std::unique_ptr<RepairOutput> output(
      new RepairOutput(std::move(files), std::move(directory), seed));
  if (!names) {
    FIRN_TRY(output->files_->CreateDirectory(output->directory_));
    output->made_directory_ = true;
  }
  FIRN_TRY_ASSIGN(const auto mark, output->files_->CreateAppendable(output->MarkPath()));
  FIRN_TRY(mark->Append(kMark));
  FIRN_TRY(mark->Sync());
  FIRN_TRY(mark->Close());
  FIRN_TRY(output->files_->SyncDirectory(output->directory_));
  return output;
}

// The directory was empty, so all that is in it came from here. The mark goes last.
RepairOutput::~RepairOutput() {
  if (finished_) {
    return;
  }
  if (const Result<std::vector<std::string>> names = files_->List(directory_)) {
    for (const std::string& name : *names) {
      if (name != kUnfinishedRepairFileName) {
        static_cast<void>(files_->Delete(JoinPath(directory_, name)));
      }
    }
  }
  static_cast<void>(files_->Delete(MarkPath()));
  if (made_directory_) {
    static_cast<void>(files_->DeleteDirectory(directory_));
  }
}

Result<std::unique_ptr<TableWriter>> RepairOutput::BeginTable(const TableName& name) {
  return TableWriter::Create({.files = *files_,
                              .path = PathOf(name),
                              .table_id = Mix64(seed_, name.number.value),
                              .creation = name.number.value});
}

Result<void> RepairOutput::Verify(const TableMeta& meta) const {
  const TableFile file(meta, tables_);
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Table> table, file.Open());
  FIRN_TRY(table->Verify());
  return {};
}

Result<void> RepairOutput::Finish(const VersionEdit& edit) {
  FIRN_TRY(files_->SyncDirectory(directory_));
  const auto versions = VersionSet::Fresh(files_, directory_, tables_);
  FIRN_TRY(versions->StartManifestFrom(edit));
  finished_ = true;
  static_cast<void>(files_->Delete(MarkPath()));  // With a SUPER beside it nobody reads it.
  return files_->SyncDirectory(directory_);
}

}  // namespace firn
