// SPDX-License-Identifier: Apache-2.0
//
// What the lanes of an archive's writer share with the engine's threads, and the questions that
// they ask of it. See archiver.h. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "archive/setup/archive_health.h"
#include "archive/setup/archive_notice.h"
#include "archive/writer/base_schedule.h"
#include "archive/writer/duty_failures.h"
#include "archive/writer/life_cycle.h"
#include "archive/writer/proof_status.h"
#include "archive/writer/upload_mark.h"
#include "db/directory/recovery_note.h"
#include "db/tree/engine_observer.h"
#include "env/alarm.h"

namespace firn {

// What an open has found out before the engine starts.
struct WriterSetup {
  bool is_replica() const { return archive.database_id.has_value(); }

  ArchiveSetup archive;  // Its scheduler is set.
  std::shared_ptr<ArchiveStore> store;
  std::shared_ptr<ArchivedTables> files;
  std::uint64_t database_id = 0;
  std::uint64_t writer = 0;
  LocalRecord record;          // It may describe another archive than `store`.
  bool is_record_new = false;  // The directory does not have `record` yet.
  std::chrono::seconds change_retention{0};
  bool is_restored = false;  // This open has restored the directory.
  std::string restore_gap;   // What that restore had to leave out.
  std::string log_gap;       // What a catch-up after the loss of a WAL file may have left out.
  bool has_wal = true;
  bool has_filter = false;
  bool takes_over = false;  // It claims the archive even if the directory is behind.
};

class WriterState {
 public:
  using Time = std::chrono::nanoseconds;

  explicit WriterState(WriterSetup attached);

  // Whether the role allows `duty`, and it is not pausing after a failure.
  bool MayRun(ArchiveDuty duty) const FIRN_EXCLUDES(mutex);
  // Long steps call this, and end with its error once the writer has stopped or closed.
  Result<void> Proceed() const FIRN_EXCLUDES(mutex);
  // Records how a step of `duty` has ended. An error that EndsArchiving stops the writer.
  void EndStep(ArchiveDuty duty, const Result<void>& result) FIRN_EXCLUDES(mutex);
  void NoteGap(const std::string& cause) FIRN_EXCLUDES(mutex);
  void Report(const ArchiveNotice& notice) const FIRN_EXCLUDES(mutex);
  void ReportOverflows() FIRN_EXCLUDES(mutex);
  // Has no effect once the engine is past kClosing.
  Result<void> FlushSoon() FIRN_EXCLUDES(flushing, mutex);

  // Whether the store has acknowledged a base and the log up to `mark`.
  bool IsUploaded(const BacklogMark& mark) const FIRN_REQUIRES(mutex);
  // Like IsUploaded, and a proof backs those acknowledgements.
  bool IsRestorable(const BacklogMark& mark) const FIRN_REQUIRES(mutex);
  // Like IsRestorable, but the log need only reach the mark's last change, not its time.
  bool HasChanges(const BacklogMark& mark) const FIRN_REQUIRES(mutex);
  bool AreUploadsFailing() const FIRN_REQUIRES(mutex);
  // Explains why HasChanges is false.
  Error NotArchived() const FIRN_REQUIRES(mutex);
  Time Lag() const FIRN_REQUIRES(mutex);
  ArchiveHealth health() const FIRN_EXCLUDES(mutex);
  // Counts the failures after which Close stops waiting.
  std::uint64_t failed_steps() const FIRN_REQUIRES(mutex) { return failed_steps_; }
  bool has_tried_collection() const FIRN_REQUIRES(mutex) { return has_tried_collection_; }
  // An earlier open has collected garbage, so Sync and Close need not wait for this one to try.
  void NoteRecentCollection() FIRN_REQUIRES(mutex) { has_tried_collection_ = true; }

  void WaitFor(Time timeout, const std::function<bool()>& done) FIRN_REQUIRES(mutex) {
    scheduler().WaitFor(mutex, changed, timeout, done);
  }
  Scheduler& scheduler() const { return *setup.archive.scheduler; }
  Time Now() const { return scheduler().clock().Now(); }

  // The record has no lock, but one user at a time: the open, then the claim, then the base lane
  // from the role kWriting on, and Close after the lanes have ended.
  RecordFile record;
  const WriterSetup setup;
  EngineObserver::Start engine;  // It is constant after OnStart, and has no tree.
  RecoveryNote first_recovery;   // It is constant from OnStart on.
  UploadMarkFile upload_mark;    // It has one user at a time: the open, the claim, then the log.
  SavedPieces saved;
  LogBacklog backlog;
  LogUploader log;
  Alarm alarm;  // Wakes the tick.

  Mutex flushing;       // Keeps the engine from reaching kDraining. Taken before `mutex`.
  mutable Mutex mutex;  // Taken before the mutexes of the backlog, the uploader and the tables.
  ConditionVariable changed;
  LifeCycle life FIRN_GUARDED_BY(mutex);
  BaseSchedule bases FIRN_GUARDED_BY(mutex);
  ProofStatus proof FIRN_GUARDED_BY(mutex);
  DutyFailures duties FIRN_GUARDED_BY(mutex);

 private:
  // The gaps that claims and proofs have found. The backlog counts its own.
  struct Gaps {
    std::uint64_t count = 0;
    std::string last_cause;
    std::uint64_t backlog_gaps_before_last = 0;
  };

  void PrepareDirectoryFor(const PieceHeader& piece) FIRN_EXCLUDES(mutex);
  std::map<ArchiveDuty, Error> Failures() const FIRN_REQUIRES(mutex);
  void NoteOutcome(ArchiveDuty duty, const Result<void>& result) FIRN_REQUIRES(mutex);

  Gaps gaps_ FIRN_GUARDED_BY(mutex);
  std::uint64_t reported_overflows_ FIRN_GUARDED_BY(mutex) = 0;
  std::uint64_t failed_steps_ FIRN_GUARDED_BY(mutex) = 0;
  bool has_tried_collection_ FIRN_GUARDED_BY(mutex) = false;
};

// Names a table with lost blocks. With `bases`, looks only at the tables that the store has.
std::optional<Error> FindLostBlocks(const Version& version, const BaseUploader* bases = nullptr);

}  // namespace firn
