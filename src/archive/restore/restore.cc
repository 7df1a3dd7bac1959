// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/restore.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "archive/cold/archived_tables.h"
#include "archive/format/encryption_mark.h"
#include "archive/format/local_record.h"
#include "archive/restore/expiry_race.h"
#include "archive/restore/replay.h"
#include "archive/restore/restore_directory.h"
#include "archive/restore/restore_planner.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"

namespace firn {
namespace {

struct RestoreJob {
  const Environment& environment;
  const ArchiveSetup& setup;
  const std::shared_ptr<ArchiveStore>& store;
  const RestorePlan& plan;
  RestoredTables tables;
};

// The newest base knows the jumps of the wall clock since the moment. But it may also have
// confirmed a false downtime, and then the moment's own time is what brings the keys back.
Result<TimeRecord> ChooseTime(const RestoreJob& job, const VersionEdit& tree) {
  const Clock& clock = job.environment.scheduler->clock();
  const ArchiveManifest& manifest = job.plan.manifest;
  const TimeRecord own = TimeOfBase(*manifest.base, tree, clock);
  if (job.plan.is_newest) {
    return own;
  }
  FIRN_TRY_ASSIGN(const std::uint64_t last, FindNewestManifest(*job.store));
  if (last <= manifest.number) {
    return own;
  }
  const Result<ArchiveManifest> newest = NewestIntactManifest(*job.store, manifest.number, last);
  if (HasDamage(newest)) {
    return own;
  }
  FIRN_TRY(newest);
  const Result<VersionEdit> newest_tree = DecodeTree(*job.store, *newest);
  const TimeRecord latest = newest_tree ? TimeOfBase(*newest->base, *newest_tree, clock) : own;
  return IsEarlierThan(latest, ElapsedTime(clock, own).Now(), clock) ? latest : own;
}

Result<StatePoint> Build(const RestoreJob& job, const std::string& directory) {
  const ArchiveManifest& manifest = job.plan.manifest;
  const ArchiveBase& base = *manifest.base;
  const auto files = std::make_shared<ArchivedTables>(ArchivedTables::Setup{
      .files = job.environment.files,
      .directory = directory,
      .scheduler = job.setup.scheduler,
      .store = job.store,
  });
  FIRN_TRY_ASSIGN(const VersionEdit tree, DecodeTree(*job.store, manifest));
  std::optional<TimeRecord> time;
  if (!job.environment.retention) {
    FIRN_TRY_ASSIGN(time, ChooseTime(job, tree));
  }
  files->AddRecorded(base.files, job.store);
  if (job.tables == RestoredTables::kDownloaded) {
    FIRN_TRY(files->DownloadAll());
  }
  Replay replay({.files = job.environment.files,
                 .scheduler = job.environment.scheduler,
                 .seed = job.environment.seed,
                 .retention = job.environment.retention,
                 .extended = job.environment.extended,
                 .tier = files},
                directory, base.point);
  FIRN_TRY(replay.WriteTree(tree, time));
  const auto apply = [&](const ArchivedRecord& record) -> Result<bool> {
    FIRN_TRY(replay.Apply(record));
    return true;
  };
  FIRN_TRY_ASSIGN(const std::uint64_t pieces_end,
                  ReadPlannedLog(*job.store, *job.setup.scheduler, job.plan, apply));
  FIRN_TRY_ASSIGN(StatePoint point, replay.Finish());
  // Asking for a past moment is asking to go back, so that directory follows no writer.
  const Lineage lineage{.writers = {manifest.writer},
                        .followed = job.plan.is_newest ? manifest.writer : 0,
                        .log_end = job.plan.pieces_end,
                        .newest_manifest = manifest.number,
                        .shared = SharedPrefix::UpToSequence(point.sequence),
                        .unchanged_at = point.sequence};
  FIRN_TRY(WriteLocalRecord(
      files->disk(), directory,
      {.database_id = manifest.database_id,
       .url = job.store->url(),
       .manifest = manifest.number,
       .files = base.files,
       .common = CommonState{base.run, pieces_end, point.sequence, job.plan.end.stamp()},
       .lineage = lineage}));
  return point;
}

// How long a running writer may still take to log a time after `wanted`. Not positive if its mark
// is overdue, or will not reach that far.
std::chrono::nanoseconds TimeUntilMark(const ArchiveSetup& setup, StampTime log_end,
                                       StampTime wanted) {
  constexpr std::chrono::seconds kUploadAndClockSkew{10};
  const StampTime longest = setup.pace.mark_interval + kUploadAndClockSkew;
  const StampTime now = setup.scheduler->clock().ExactUnixNow();
  return wanted > now + kUploadAndClockSkew ? StampTime(0)
                                            : std::min(longest, log_end + longest - now);
}

// Only a later piece tells an idle writer from one that cannot reach the store.
Result<RestorePlan> PlanAfterTimeMark(const ArchiveSetup& setup, const RestoreTarget& target) {
  constexpr std::chrono::seconds kPollInterval{1};
  ArchiveStore store(setup.options.store);
  const Clock& clock = setup.scheduler->clock();
  for (std::optional<std::chrono::nanoseconds> deadline;; setup.scheduler->Pause(kPollInterval)) {
    TimeEvidence evidence;
    Result<RestorePlan> plan = PlanRestore(store, target, &evidence);
    if (plan || plan.error().code != ErrorCode::kNotFound || !target.awaits_time_mark ||
        !evidence.is_after_end) {
      return plan;
    }
    if (!deadline) {
      deadline =
          clock.Now() + TimeUntilMark(setup, evidence.last_before->time, target.moment.time->first);
    }
    if (clock.Now() >= *deadline) {
      return plan;
    }
  }
}

}  // namespace

Result<StatePoint> RestoreFromArchive(const Environment& environment, const ArchiveSetup& setup,
                                      const std::string& directory, const RestoreTarget& target,
                                      RestoredTables tables) {
  ArchiveSetup complete = setup;
  FIRN_TRY(CompleteSetup(complete));
  FIRN_TRY_ASSIGN(const RestorePlan plan, PlanAfterTimeMark(complete, target));
  return RestorePlanned(environment, complete, directory, plan, tables);
}

Result<StatePoint> RestorePlanned(const Environment& environment, const ArchiveSetup& setup,
                                  const std::string& directory, const RestorePlan& plan,
                                  RestoredTables tables) {
  ArchiveSetup complete = setup;
  FIRN_TRY(CompleteSetup(complete));
  const auto store = std::make_shared<ArchiveStore>(setup.options.store);
  RestoreDirectory restored(*environment.files, environment.files->CanonicalPath(directory));
  FIRN_TRY(restored.Prepare());
  Result<StatePoint> point =
      Build({environment, complete, store, plan, tables}, restored.staging());
  if (!point) {
    return ExplainIfExpired(*store, plan, point.error());
  }
  if (Encrypts(*setup.options.store)) {
    FIRN_TRY(WriteEncryptionMark(*environment.files, restored.staging()));
  }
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
  const auto files = std::make_shared<ArchivedTables>(
      ArchivedTables::Setup{.files = environment.files,
                            .directory = path,
                            .scheduler = setup.scheduler,
                            .store = store,
                            .local_bytes_max = setup.options.local_bytes_max,
                            .memory_budget_bytes = options.memory_budget_bytes});
  files->AddRecorded(record->files, store);
  environment.tier = files;
  options.read_only = true;
  return Engine::Open(std::move(environment), path, options);
}

}  // namespace firn
