// SPDX-License-Identifier: Apache-2.0
#include "archive/restore.h"

#include <utility>

#include "archive/local_record.h"
#include "archive/log_reader.h"
#include "archive/replay.h"
#include "archive/restore_directory.h"
#include "archive/tiered_files.h"
#include "base/check.h"

namespace firn {
namespace {

struct RestoreJob {
  const Environment& environment;
  const ArchiveSetup& setup;
  const std::shared_ptr<ArchiveStore>& store;
  const RestoreTarget& target;
  RestorePlan plan;
  RestoredTables tables;
};

Result<StatePoint> Build(const RestoreJob& job, const std::string& directory) {
  const ArchiveManifest& manifest = job.plan.manifest;
  const ArchiveBase& base = *manifest.base;
  const auto files = std::make_shared<TieredFiles>(TieredFiles::Setup{
      .files = job.environment.files,
      .directory = directory,
      .scheduler = job.setup.scheduler,
      .store = job.store,
  });
  FIRN_TRY_ASSIGN(const VersionEdit tree, DecodeTree(*job.store, manifest));
  files->AddCold(base.files, job.store);
  if (job.tables == RestoredTables::kDownloaded) {
    FIRN_TRY(files->DownloadAll());
  }
  Replay replay({.files = files,
                 .scheduler = job.environment.scheduler,
                 .seed = job.environment.seed,
                 .retention = job.environment.retention,
                 .extended = job.environment.extended,
                 .format_level = job.environment.format_level},
                directory, base.point);
  FIRN_TRY(replay.WriteTree(tree));
  const auto apply = [&](const ArchivedRecord& record) -> Result<bool> {
    // The tables may have a record whose time is later, if the clock was set back.
    if (record.first > base.point.sequence &&
        job.target.IsBefore(record.time, record.last, record.applied_state)) {
      return false;
    }
    FIRN_TRY(replay.Apply(record));
    return job.target.revision_of || job.target.moment.sequence != record.last.value;
  };
  FIRN_TRY_ASSIGN(const std::uint64_t pieces_end,
                  ReadRun(*job.store, *job.setup.scheduler,
                          {base.run, base.first_piece, job.plan.pieces_end}, apply));
  FIRN_TRY_ASSIGN(StatePoint point, replay.Finish());
  FIRN_TRY(WriteLocalRecord(*files, directory,
                            {.database_id = manifest.database_id,
                             .url = job.store->url(),
                             .manifest = manifest.number,
                             .files = base.files,
                             .common = CommonState{base.run, pieces_end, point.sequence}}));
  return point;
}

}  // namespace

Result<StatePoint> RestoreFromArchive(const Environment& environment, const ArchiveSetup& setup,
                                      const std::string& directory, const RestoreTarget& target,
                                      RestoredTables tables) {
  ArchiveSetup complete = setup;
  FIRN_TRY(CompleteSetup(complete));
  const auto store = std::make_shared<ArchiveStore>(setup.options.store);
  FIRN_TRY_ASSIGN(RestorePlan plan, PlanRestore(*store, target));
  RestoreDirectory restored(*environment.files, environment.files->CanonicalPath(directory));
  FIRN_TRY(restored.Prepare());
  FIRN_TRY_ASSIGN(
      StatePoint point,
      Build({environment, complete, store, target, std::move(plan), tables}, restored.staging()));
  FIRN_TRY(restored.Publish());
  return point;
}

Result<std::shared_ptr<Engine>> OpenColdEngine(Environment environment,
                                               const std::string& directory, Options options,
                                               ArchiveSetup setup) {
  FIRN_TRY(CompleteSetup(setup));
  const std::string path = environment.files->CanonicalPath(directory);
  FIRN_TRY_ASSIGN(const std::optional<LocalRecord> record,
                  ReadLocalRecord(*environment.files, path));
  if (!record) {
    return Error{ErrorCode::kNotFound, path + ": not restored from an archive"};
  }
  const auto store = std::make_shared<ArchiveStore>(setup.options.store);
  const auto files = std::make_shared<TieredFiles>(
      TieredFiles::Setup{.files = environment.files,
                         .directory = path,
                         .scheduler = setup.scheduler,
                         .store = store,
                         .local_bytes_max = setup.options.local_bytes_max,
                         .memory_budget_bytes = options.memory_budget_bytes});
  files->AddCold(record->files, store);
  environment.copies = std::exchange(environment.files, files);
  options.read_only = true;
  return Engine::Open(std::move(environment), path, options);
}

}  // namespace firn
