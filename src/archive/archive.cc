// SPDX-License-Identifier: Apache-2.0
//
// The public API of firn/archive.h and firn/archive_reader.h, on real files and threads.
#include "firn/archive.h"

#include <utility>

#include "archive/archive_source.h"
#include "archive/archived_engine.h"
#include "archive/history.h"
#include "archive/restore.h"
#include "archive/verification.h"
#include "base/check.h"
#include "db/database_handle.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"

namespace firn {
namespace {

Result<ArchiveSetup> SetupFor(const std::shared_ptr<ObjectStore>& store) {
  ArchiveSetup setup{.options = {.store = store}};
  FIRN_TRY(CompleteSetup(setup));
  return setup;
}

}  // namespace

Result<Database> Database::Open(const std::string& directory, const Options& options,
                                const MergeOperators& merge_operators,
                                const ArchiveOptions& archive) {
  Options used = options;
  Environment environment = SystemEnvironment(used, merge_operators);
  FIRN_TRY_ASSIGN(
      std::shared_ptr<Engine> engine,
      OpenArchivedEngine(std::move(environment), directory, used, {.options = archive}));
  return DatabaseOf(std::move(engine));
}

Result<void> Database::SyncArchive(std::chrono::milliseconds timeout) {
  return SyncArchiveOf(handle().engine(), timeout);
}

Result<ArchiveStatus> Database::GetArchiveStatus() const {
  return ArchiveStatusOf(handle().engine());
}

Result<std::vector<ArchiveSpan>> ListArchive(const std::shared_ptr<ObjectStore>& store) {
  FIRN_TRY(SetupFor(store));
  ArchiveStore archive(store);
  FIRN_TRY_ASSIGN(const std::vector<HistorySpan> history, ReadHistory(archive));
  std::vector<ArchiveSpan> spans;
  spans.reserve(history.size());
  for (const HistorySpan& span : history) {
    spans.push_back(
        {span.first.ToPublic(), span.last.ToPublic(), std::string(Describe(span.cause))});
  }
  return spans;
}

Result<ArchiveReport> VerifyArchive(const std::shared_ptr<ObjectStore>& store) {
  FIRN_TRY_ASSIGN(const ArchiveSetup setup, SetupFor(store));
  ArchiveStore archive(store);
  return VerifyObjects(archive, *setup.scheduler);
}

Result<ArchivePoint> RestoreArchive(const std::shared_ptr<ObjectStore>& store,
                                    const std::string& directory, const Moment& moment) {
  Options options;
  FIRN_TRY_ASSIGN(const StatePoint point,
                  RestoreFromArchive(SystemEnvironment(options, {}), {.options = {.store = store}},
                                     directory, {.moment = moment}, RestoredTables::kDownloaded));
  return point.ToPublic();
}

Result<Database> OpenArchiveAt(const std::shared_ptr<ObjectStore>& store, const Moment& moment,
                               const std::string& scratch_directory, const Options& options,
                               const MergeOperators& merge_operators) {
  FIRN_TRY_ASSIGN(const ArchiveSetup setup, SetupFor(store));
  if (options.in_memory) {
    return Error{ErrorCode::kInvalidArgument, "an archive cannot be opened with option in_memory"};
  }
  Options used = options;
  Environment environment = SystemEnvironment(used, merge_operators);
  FIRN_TRY(RestoreFromArchive(environment, setup, scratch_directory, {.moment = moment},
                              RestoredTables::kCold));
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                  OpenColdEngine(std::move(environment), scratch_directory, used, setup));
  return DatabaseOf(std::move(engine));
}

Result<Reader> OpenArchiveReader(const std::shared_ptr<ObjectStore>& store, const Options& options,
                                 const ArchiveReaderOptions& reader_options) {
  FIRN_TRY_ASSIGN(Followed followed, FollowArchive({.options = {.store = store}}, PosixFileSystem(),
                                                   options, reader_options));
  FIRN_TRY_ASSIGN(
      std::shared_ptr<Engine> engine,
      OpenReader(std::move(followed), MakeThreadScheduler(options.background_threads), options,
                 {reader_options.poll_interval, reader_options.merge_operators}));
  return Reader(std::move(engine));
}

}  // namespace firn
