// SPDX-License-Identifier: Apache-2.0
//
// The public API of the archive, with its part of OpenOptions, on real files and threads.
#include "firn/archive.h"

#include <utility>

#include "archive/archived_engine.h"
#include "archive/exact_archive.h"
#include "archive/restore/archive_source.h"
#include "archive/restore/history.h"
#include "archive/restore/restore.h"
#include "archive/restore/verification.h"
#include "base/check.h"
#include "db/database_handle.h"
#include "db/directory/location.h"
#include "db/option_table.h"
#include "db/option_values.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "env/url.h"
#include "firn/archive_reader.h"
#include "firn/open_options.h"

namespace firn {
namespace {

Result<ArchiveSetup> SetupFor(const std::shared_ptr<ObjectStore>& store) {
  ArchiveSetup setup{.options = {.store = store}};
  FIRN_TRY(CompleteSetup(setup));
  return setup;
}

Result<Database> OpenWithArchive(const std::string& directory, OptionValues used) {
  const RetentionChoice choice =
      used.is_archive_retention_named ? RetentionChoice::kChosen : RetentionChoice::kUnknown;
  Environment environment = SystemEnvironment(used);
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                  OpenArchivedEngine(std::move(environment), directory, used.options,
                                     {.options = used.archive, .retention_choice = choice}));
  return DatabaseOf(std::move(engine));
}

Result<Environment> EnvironmentForRestore(OptionValues& used) {
  FIRN_TRY(used.status);
  if (used.options.in_memory) {
    return Error{ErrorCode::kInvalidArgument, "an archive cannot be opened with option in_memory"};
  }
  Environment environment = SystemEnvironment(used);
  FIRN_TRY(CheckOptions(used.options, used.extended));
  return environment;
}

ExactPoint ExactPointOf(const StatePoint& point) { return {point.time, point.sequence.value}; }

ArchivePoint PublicPointOf(const ExactPoint& point) {
  return {MillisecondOf(point.time), point.sequence};
}

}  // namespace

OpenOptions& OpenOptions::SetArchive(const ArchiveOptions& archive) {
  values_->archive = archive;
  values_->is_archive_retention_named = false;
  values_->open_archived = &OpenWithArchive;
  return *this;
}

OpenOptions& OpenOptions::SetArchiveStore(const std::shared_ptr<ObjectStore>& store) {
  values_->archive.store = store;
  values_->open_archived = store != nullptr ? &OpenWithArchive : nullptr;
  return *this;
}

Result<Database> Database::Open(const std::string& directory, const Options& options,
                                const MergeOperators& merge_operators,
                                const ArchiveOptions& archive) {
  return OpenOptions(options)
      .SetMergeOperators(merge_operators)
      .SetArchive(archive)
      .Open(directory);
}

Result<void> Database::SyncArchive(std::chrono::milliseconds timeout) {
  FIRN_TRY(handle().RequireEngine("a client's archive", "give the members the setting archive"));
  return SyncArchiveOf(handle().engine(), timeout);
}

Result<ArchiveStatus> Database::GetArchiveStatus() const {
  FIRN_TRY(handle().RequireEngine("a client's archive", "give the members the setting archive"));
  return ArchiveStatusOf(handle().engine());
}

Result<std::vector<ExactSpan>> ListExactSpans(const std::shared_ptr<ObjectStore>& store) {
  FIRN_TRY(SetupFor(store));
  ArchiveStore archive(store);
  FIRN_TRY_ASSIGN(const std::vector<HistorySpan> history, ReadHistory(archive));
  std::vector<ExactSpan> spans;
  spans.reserve(history.size());
  for (const HistorySpan& span : history) {
    spans.push_back(
        {ExactPointOf(span.first), ExactPointOf(span.last), std::string(span.DescribeCause())});
  }
  return spans;
}

Result<std::vector<ArchiveSpan>> ListArchive(const std::shared_ptr<ObjectStore>& store) {
  FIRN_TRY_ASSIGN(const std::vector<ExactSpan> exact, ListExactSpans(store));
  std::vector<ArchiveSpan> spans;
  spans.reserve(exact.size());
  for (const ExactSpan& span : exact) {
    spans.push_back({PublicPointOf(span.first), PublicPointOf(span.last), span.cause});
  }
  return spans;
}

Result<ArchiveReport> VerifyArchive(const std::shared_ptr<ObjectStore>& store) {
  FIRN_TRY_ASSIGN(const ArchiveSetup setup, SetupFor(store));
  ArchiveStore archive(store);
  return VerifyObjects(archive, *setup.scheduler);
}

Result<ExactPoint> RestoreExactMoment(OpenOptions options,
                                      const std::shared_ptr<ObjectStore>& store,
                                      const std::string& directory, const ExactMoment& moment) {
  FIRN_TRY(CheckDatabaseLocation(directory, /*may_create=*/true));
  OptionValues& used = options.values();
  FIRN_TRY_ASSIGN(const Environment environment, EnvironmentForRestore(used));
  FIRN_TRY_ASSIGN(const StatePoint point,
                  RestoreFromArchive(environment, {.options = {.store = store}}, directory,
                                     {.moment = moment, .awaits_time_mark = true},
                                     RestoredTables::kDownloaded));
  return ExactPointOf(point);
}

Result<Database> OpenExactMoment(OpenOptions options, const std::shared_ptr<ObjectStore>& store,
                                 const ExactMoment& moment, const std::string& scratch_directory) {
  FIRN_TRY(RequireLocalPath(*PosixFileSystem(), scratch_directory));
  FIRN_TRY_ASSIGN(const ArchiveSetup setup, SetupFor(store));
  OptionValues& used = options.values();
  FIRN_TRY_ASSIGN(Environment environment, EnvironmentForRestore(used));
  FIRN_TRY(RestoreFromArchive(environment, setup, scratch_directory,
                              {.moment = moment, .awaits_time_mark = true}, RestoredTables::kCold));
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                  OpenColdEngine(std::move(environment), scratch_directory, used.options, setup));
  return DatabaseOf(std::move(engine));
}

Result<ArchivePoint> OpenOptions::RestoreArchive(const std::shared_ptr<ObjectStore>& store,
                                                 const std::string& directory,
                                                 const Moment& moment) const {
  FIRN_TRY_ASSIGN(const ExactPoint point,
                  RestoreExactMoment(*this, store, directory, ExactMoment::Of(moment)));
  return PublicPointOf(point);
}

Result<Database> OpenOptions::OpenArchiveAt(const std::shared_ptr<ObjectStore>& store,
                                            const Moment& moment,
                                            const std::string& scratch_directory) const {
  return OpenExactMoment(*this, store, ExactMoment::Of(moment), scratch_directory);
}

Result<Reader> OpenOptions::OpenArchiveReader(const std::shared_ptr<ObjectStore>& store) const {
  FIRN_TRY(values_->status);
  const ExtendedOptions& extended = values_->extended;
  FIRN_TRY(RequireLocalPath(*PosixFileSystem(), extended.cache_directory));
  const ArchiveReaderOptions following{.cache_directory = extended.cache_directory,
                                       .cache_bytes = extended.cache_bytes};
  FIRN_TRY_ASSIGN(Followed followed, FollowArchive({.options = {.store = store}}, PosixFileSystem(),
                                                   options(), following));
  followed.extended = extended;
  FIRN_TRY_ASSIGN(
      auto engine,
      firn::OpenReader(
          std::move(followed), MakeThreadScheduler(options().background_threads), options(),
          {extended.poll_interval.value_or(following.poll_interval), values_->merge_operators}));
  return Reader(std::move(engine));
}

Result<ArchivePoint> RestoreArchive(const std::shared_ptr<ObjectStore>& store,
                                    const std::string& directory, const Moment& moment) {
  return OpenOptions().RestoreArchive(store, directory, moment);
}

Result<Database> OpenArchiveAt(const std::shared_ptr<ObjectStore>& store, const Moment& moment,
                               const std::string& scratch_directory, const Options& options,
                               const MergeOperators& merge_operators) {
  return OpenOptions(options)
      .SetMergeOperators(merge_operators)
      .OpenArchiveAt(store, moment, scratch_directory);
}

Result<Reader> OpenArchiveReader(const std::shared_ptr<ObjectStore>& store, const Options& options,
                                 const ArchiveReaderOptions& reader_options) {
  return OpenOptions(options)
      .SetMergeOperators(reader_options.merge_operators)
      .SetPollInterval(reader_options.poll_interval)
      .SetArchiveReaderCache(reader_options.cache_directory, reader_options.cache_bytes)
      .OpenArchiveReader(store);
}

}  // namespace firn
