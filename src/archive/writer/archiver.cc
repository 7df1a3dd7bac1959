// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/archiver.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "archive/writer/open_and_close.h"
#include "base/check.h"
#include "env/remote_wait.h"

namespace firn {
namespace {

// A tick may write an event, or wait for a mutex whose holder waits for the disk.
constexpr Lane kArchiveTickLane{"firn-arch-tick", Lane::Work::kLong};
constexpr Lane kPackLane{"firn-arch-pack", Lane::Work::kLong};
// Shared threads replace one that stalls in a short task. So a store that hangs does not stop the
// archives of other databases.
constexpr Lane kArchiveLogLane{"firn-arch-log", Lane::Work::kShort};
constexpr Lane kBaseLane{"firn-arch-base", Lane::Work::kShort};

// The longest that an open waits for the store: as a rule, and if the archive is probably ahead.
constexpr std::chrono::seconds kOpenWaitMax{2};
constexpr std::chrono::seconds kCatchUpWaitMax{30};
// A collection takes some thirty requests in a row before it deletes the first object.
constexpr std::chrono::seconds kCollectionWaitMax{10};
// The longest that Close waits for a base that only lets history expire.
constexpr std::chrono::seconds kRequestedBaseWaitMax{1};
// The longest that a new table waits for a store that neither answers nor fails.
constexpr std::chrono::seconds kRoomWaitMax{10};

std::chrono::nanoseconds TickOf(const ArchiveOptions& options) {
  return std::min<std::chrono::nanoseconds>(options.interval, std::chrono::seconds(1));
}

}  // namespace

Archiver::Archiver(WriterSetup setup)
    : state_(std::move(setup)),
      base_lane_(state_, {.run_again = [this] { base_task_.Schedule(); },
                          .upload_log = [this] { UploadLog(); }}),
      tick_task_(state_.scheduler(), kArchiveTickLane, state_.alarm, [this] { return Tick(); }),
      pack_task_(state_.scheduler(), kPackLane,
                 [this] {
                   state_.backlog.Pack();
                   Schedule(log_task_);
                 }),
      log_task_(state_.scheduler(), kArchiveLogLane,
                [this] {
                  if (state_.MayRun(ArchiveDuty::kLog)) {
                    state_.EndStep(ArchiveDuty::kLog, RunLog());
                  }
                }),
      base_task_(state_.scheduler(), kBaseLane, [this] { base_lane_.Run(); }) {
  state_.setup.files->set_before_new_table([this] { AwaitRoom(); });
  state_.setup.files->set_on_healed(
      [this](const std::string& text) { state_.Report({ArchiveNotice::Kind::kNote, text}); });
}

Result<void> Archiver::PromiseLostWrites(const LogLoss& loss) {
  if (state_.setup.is_replica() || state_.setup.archive.is_deferred || state_.setup.takes_over) {
    return Error{ErrorCode::kInvalidArgument, "this open takes the archive over"};
  }
  FIRN_TRY(state_.scheduler().Start(std::array{kTransferLane}));
  LocalRecord record = state_.record.current;
  EndSharedPrefix(record.lineage, loss.first_recovery,
                  state_.upload_mark.ReadMarkOf(record.lineage.followed));
  FIRN_TRY(CheckCanCatchUp(*state_.setup.store, state_.scheduler(), std::move(record), loss));
  log_loss_ = loss.error;
  return {};
}

void Archiver::OnRecovered(const RecoveryNote& first,
                           std::function<ManifestNumber()> current_manifest) {
  state_.first_recovery = first;
  state_.upload_mark.set_current_manifest(std::move(current_manifest));
}

Result<void> Archiver::OnStart(Start start) {
  constexpr std::array kLanes = {kArchiveTickLane, kPackLane, kArchiveLogLane, kBaseLane,
                                 kTransferLane};
  FIRN_TRY(state_.scheduler().Start(kLanes));
  const ArchiveSetup& archive = state_.setup.archive;
  ArchivedTables& files = *state_.setup.files;
  FIRN_TRY(files.DeleteLeftovers(kBacklogFilePrefix));
  files.StartMetering({std::string(kBacklogFilePrefix), std::string(kSavedPiecePrefix)});
  Result<void> downloaded;
  if (archive.options.local_bytes_max == 0) {
    downloaded = files.DownloadAll();  // StartFetching retries it.
    FIRN_TRY(state_.setup.is_restored ? downloaded : Result<void>());
  }
  const bool has_crashed =
      state_.record.current.IsOf(state_.setup.store->url(), state_.setup.database_id) &&
      lineage().followed != 0 && lineage().shared.is_growing();
  expects_shortfall_ =
      state_.setup.is_restored || log_loss_ || (has_crashed && !state_.setup.has_wal);
  FIRN_TRY(ResumeFromRecord(state_, start));
  files.NoteTree(*start.tree.version);
  const StatePoint state = state_.backlog.Start(
      {.sequence = start.last_sequence, .applied = start.tree.version->applied()},
      state_.record.current.common, start.memory);
  claim_.emplace(*state_.setup.store, state_.record, state_.upload_mark, state_.saved,
                 Claimant{.database_id = state_.setup.database_id,
                          .writer = state_.setup.writer,
                          .record = state_.record.current,
                          .mark = state_.upload_mark.ReadMarkOf(lineage().followed),
                          .state = state,
                          .opened_at = state_.scheduler().clock().ExactUnixNow(),
                          .retention = archive.options.retention,
                          .retention_choice = archive.retention_choice,
                          .takes_over = state_.setup.takes_over,
                          .is_replacement = state_.setup.is_restored && state_.setup.has_wal,
                          .is_replica = state_.setup.is_replica(),
                          .is_sole_writer = archive.is_sole_writer,
                          .proceed = [this] { return state_.Proceed(); }});
  const UnixTime since = state_.record.current.unarchived_since;
  const auto lag =
      since.count() > 0 ? state_.scheduler().clock().ExactUnixNow() - since : StampTime(0);
  {
    MutexLock lock(state_.mutex);
    state_.bases.Start(std::exchange(start.tree, {}), start.time);
    state_.engine = std::move(start);
    cut_at_ = state_.Now();
    state_.proof.Start(state_.Now() - std::max(lag, StampTime(0)));
  }
  if (!downloaded && downloaded.error().code == ErrorCode::kNoSpace) {
    state_.Report({ArchiveNotice::Kind::kNote, downloaded.error().context});
  }
  return {};
}

std::optional<Shortfall> Archiver::BeginUnlessBehind() {
  BeginAs(WriterRole::kDelayingOpen, {}, nullptr);
  MutexLock lock(state_.mutex);
  state_.WaitFor(
      expects_shortfall_ ? kCatchUpWaitMax : kOpenWaitMax, [this]() FIRN_REQUIRES(state_.mutex) {
        return state_.life.role() != WriterRole::kDelayingOpen || state_.AreUploadsFailing();
      });
  ReleaseOpen();
  return shortfall_;
}

void Archiver::ReleaseOpen() {
  if (state_.life.role() == WriterRole::kDelayingOpen) {
    state_.life.Enter(WriterRole::kClaiming);
  }
  state_.changed.NotifyAll();
}

void Archiver::BeginAs(WriterRole role, std::optional<ReplicaLog> log, const Lineage* replaced) {
  MutexLock flushing(state_.flushing);  // Close may begin on another thread.
  {
    MutexLock lock(state_.mutex);
    if (!state_.life.may_flush() || state_.life.has_begun()) {
      return;
    }
    state_.life.Enter(role);
    if (replaced != nullptr) {
      state_.duties.ExpectFirstProof();
    }
  }
  if (replaced != nullptr) {
    claim_->InheritLineage(*replaced);
  } else if (state_.setup.is_replica()) {
    claim_->NoteReplicaLog(log);
  }
  tick_task_.Start(TickOf(state_.setup.archive.options));
  log_task_.Schedule();
  state_.setup.files->StartFetching([this] { state_.alarm.Wake(); });
}

void Archiver::InheritFrom(std::span<const std::string> replaced_directories) {
  if (replaced_directories.empty() || lineage().HasBegun()) {
    return;
  }
  for (const std::string& directory : replaced_directories) {
    const auto record = ReadLocalRecord(state_.record.files, directory).value_or(std::nullopt);
    if (record && record->IsOf(state_.setup.store->url(), state_.setup.database_id) &&
        record->lineage.HasBegun()) {
      return claim_->InheritLineage(record->lineage);
    }
  }
  claim_->InheritLineage(Lineage::OfLostLog());
}

void Archiver::OnCommit(const CommittedRecord& record) {
  if (state_.backlog.Append(record)) {
    pack_task_.Schedule();
  }
  state_.alarm.Wake();
}

void Archiver::OnInstall(FlushedTree tree) {
  state_.setup.files->NoteTree(*tree.version);
  state_.setup.files->NoteUncommitted(tree.uncommitted);
  {
    MutexLock lock(state_.mutex);
    tree = state_.bases.NoteInstall(std::move(tree), state_.setup.has_filter);
  }
  state_.alarm.Wake();
  Schedule(base_task_);
}

Result<void> Archiver::OnIngestBegin() {
  MutexLock lock(state_.mutex);
  if (state_.life.is_closing()) {  // The load would start a run, whose base may need a flush.
    return Error{ErrorCode::kClosed, "the database is closed"};
  }
  state_.bases.BeginBulkLoad();
  state_.alarm.Wake();
  return {};
}

void Archiver::OnIngestEnd() {
  {
    MutexLock lock(state_.mutex);
    state_.bases.EndBulkLoad();
  }
  Schedule(base_task_);
}

Archiver::Time Archiver::Tick() {
  const ArchiveOptions& options = state_.setup.archive.options;
  bool is_due = false;
  bool are_uploads_failing = false;
  {
    MutexLock lock(state_.mutex);
    state_.duties.Tick(state_.Now());
    is_due = state_.Now() - cut_at_ + TickOf(options) / 2 >= options.interval;
    cut_at_ = is_due ? state_.Now() : cut_at_;
    state_.bases.NoteBrokenRun();
    are_uploads_failing = state_.AreUploadsFailing();
  }
  if (const auto warning = state_.setup.files->TakeOutageWarning(are_uploads_failing)) {
    state_.Report({ArchiveNotice::Kind::kNote, *warning});
  }
  state_.ReportOverflows();
  const std::optional<Error> cold_failure = state_.setup.files->failure();
  state_.EndStep(ArchiveDuty::kColdReads, cold_failure ? *cold_failure : Result<void>());
  if (is_due) {
    state_.backlog.MarkTime(state_.setup.archive.pace.mark_interval);
    UploadLog();
  }
  Schedule(log_task_);
  Schedule(base_task_);
  return NextTick();
}

// Commits, new trees, bulk loads and failures wake the alarm (I-E31). A replica does not mark the
// time itself, so its mark is soon overdue, and it keeps ticking like its node.
Archiver::Time Archiver::NextTick() const {
  const ArchiveSetup& archive = state_.setup.archive;
  MutexLock lock(state_.mutex);
  if (state_.life.has_ended()) {
    return Alarm::kNever;
  }
  if (!state_.proof.is_proved() || state_.bases.UnbasedSince() || state_.duties.has_failures()) {
    return Time(0);
  }
  const LogBacklog::Summary backlog = state_.backlog.summary();
  const Time needs_cut_at = backlog.since.value_or(backlog.logged_at + archive.pace.mark_interval);
  const Time may_cut_at = cut_at_ + archive.options.interval;
  return std::min({std::max(needs_cut_at, may_cut_at), state_.bases.DueAt(), base_lane_.due_at()});
}

BacklogMark Archiver::UploadLog() {
  const BacklogMark mark = state_.backlog.Cut();
  {
    MutexLock lock(state_.mutex);
    wanted_ticket_ = mark.ticket == BacklogMark::kDropped || wanted_ticket_ == BacklogMark::kDropped
                         ? mark.ticket
                         : std::max(wanted_ticket_, mark.ticket);
  }
  pack_task_.Schedule();
  return mark;
}

bool Archiver::HasBegun() const {
  MutexLock lock(state_.mutex);
  return state_.life.has_begun();
}

void Archiver::Schedule(RepeatingTask& task) {
  if (HasBegun()) {
    task.Schedule();
  }
}

// A directory that is behind can catch up only while the open waits, since the application has not
// yet read or written. Later, the writer stops, with one exception. A database without a WAL may
// lose unflushed writes in a crash, and Sync has confirmed none of them, so it goes on with a gap.
Result<void> Archiver::RunSeal() {
  while (true) {
    FIRN_TRY_ASSIGN(const std::optional<Shortfall> shortfall, claim_->Seal());
    MutexLock lock(state_.mutex);
    const bool was_awaited = state_.life.role() == WriterRole::kDelayingOpen;
    ReleaseOpen();
    if (!shortfall) {
      return {};
    }
    if (was_awaited) {
      shortfall_ = shortfall;
      state_.life.Stop(shortfall->refusal);
      state_.backlog.Discard();
    }
    if (was_awaited || state_.setup.has_wal || !shortfall->is_only_unflushed) {
      return shortfall->refusal;
    }
    claim_->Forgo(*shortfall);
  }
}

Result<void> Archiver::RunClaim() {
  FIRN_TRY(RunSeal());
  FIRN_TRY_ASSIGN(Claimed claimed, claim_->Finish());
  if (!claim_->copy_warning().empty()) {
    state_.Report({ArchiveNotice::Kind::kNote, claim_->copy_warning()});
  }
  if (!claimed.gap.empty()) {
    state_.NoteGap(state_.setup.restore_gap.empty() ? claimed.gap : state_.setup.restore_gap);
  } else if (!state_.setup.log_gap.empty()) {
    state_.NoteGap(state_.setup.log_gap);
  }
  if (const auto kept = claimed.manifest.retention;
      kept != state_.setup.archive.options.retention &&
      state_.setup.archive.retention_choice != RetentionChoice::kNone) {
    state_.Report(
        {ArchiveNotice::Kind::kNote,
         "keeping the archive's retention of " + std::to_string(kept.count()) +
             " s: to shorten it, set " +
             (state_.setup.is_replica() ? "archive-retention" : "the option archive_retention")});
  }
  state_.log.Start(claimed.seal, claimed.authorship);
  base_lane_.Start(claimed);
  MutexLock lock(state_.mutex);
  state_.life.Enter(WriterRole::kWriting);
  if (claimed.seal.run != claimed.seal.number) {
    state_.bases.ContinueRun(claimed.seal.last.sequence, *claimed.manifest.base);
  }
  return {};
}

Result<void> Archiver::RunLog() {
  FIRN_TRY(state_.Proceed());
  if (claim_->stage() != Claim::Stage::kClaimed) {
    FIRN_TRY(RunClaim());
  }
  for (bool has_uploaded = true; has_uploaded;) {
    std::uint64_t ticket = 0;
    {
      MutexLock lock(state_.mutex);
      ticket = wanted_ticket_;
      state_.changed.NotifyAll();
    }
    Schedule(base_task_);
    FIRN_TRY(state_.Proceed());
    FIRN_TRY(handover_.Check(*state_.setup.store, state_.log.pieces_end(), state_.Now()));
    FIRN_TRY_ASSIGN(has_uploaded, state_.log.Upload(ticket));
    if (has_uploaded) {
      state_.EndStep(ArchiveDuty::kLog, {});
    }
  }
  return {};
}

// Holds back new tables, and so writers and bulk loads, while uploads are behind the local limit.
// Flushes go on in an outage. Compactions of cold tables then end (TableTier::is_full_in_outage).
void Archiver::AwaitRoom() {
  state_.setup.files->Evict();
  if (!state_.setup.files->is_over_limit()) {
    return;
  }
  Schedule(base_task_);
  const RemoteWait waiting;
  MutexLock lock(state_.mutex);
  const Time limit = is_close_working_
                         ? std::clamp<Time>(close_deadline_ - state_.Now(), Time(0), kRoomWaitMax)
                         : kRoomWaitMax;
  state_.WaitFor(limit, [this]() FIRN_REQUIRES(state_.mutex) {
    return !state_.life.is_writing() || (state_.life.is_closing() && !is_close_working_) ||
           state_.AreUploadsFailing() || !state_.bases.MayCapture() ||
           !state_.setup.files->is_over_limit();
  });
}

// A process may exit as soon as Sync or Close returns. If every process did, no collection would
// ever end. So both wait for one that was due at the open, which happens once an hour. All calls
// share one deadline, and the next open continues a collection that takes longer.
void Archiver::AwaitFirstCollection(Time timeout) {
  const auto is_over = [this]() FIRN_REQUIRES(state_.mutex) {
    return state_.has_tried_collection() || state_.life.has_ended() || !state_.proof.is_proved() ||
           state_.AreUploadsFailing();
  };
  if (!is_over()) {
    collection_deadline_ = std::min(collection_deadline_, state_.Now() + kCollectionWaitMax);
    state_.WaitFor(std::max(Time(0), std::min(timeout, collection_deadline_ - state_.Now())),
                   is_over);
  }
}

Result<void> Archiver::Sync(std::chrono::milliseconds timeout) {
  const Time start = state_.Now();
  state_.backlog.MarkTime({});
  const BacklogMark mark = UploadLog();
  MutexLock lock(state_.mutex);
  state_.duties.ShortenPauses();
  const auto is_archived = [&]() FIRN_REQUIRES(state_.mutex) {
    return state_.proof.is_proved() && state_.HasChanges(mark);
  };
  const auto is_settled = [&]() FIRN_REQUIRES(state_.mutex) {
    return state_.life.has_ended() ||
           (is_archived() &&
            (state_.IsRestorable(mark) || state_.duties.IsFailing(ArchiveDuty::kLog)));
  };
  const auto time_left = [&] { return std::max<Time>(Time(0), timeout - (state_.Now() - start)); };
  state_.WaitFor(timeout, is_settled);
  if (!is_archived()) {
    return state_.NotArchived();
  }
  AwaitFirstCollection(time_left());
  if (!is_archived()) {  // A proof has failed meanwhile.
    state_.WaitFor(time_left(), is_settled);
  }
  return is_archived() ? Result<void>() : state_.NotArchived();
}

void Archiver::ResumeCloseWait(Time deadline) {
  close_deadline_ = deadline;
  failures_before_close_ = state_.failed_steps();
  state_.duties.Tick(Time::max());
}

void Archiver::AwaitAtClose(const BacklogMark& mark, const std::function<bool()>& done) {
  state_.WaitFor(std::max(Time(0), close_deadline_ - state_.Now()),
                 [this, &mark, &done]() FIRN_REQUIRES(state_.mutex) {
                   return state_.life.stop_cause() ||
                          state_.failed_steps() > failures_before_close_ || done() ||
                          (state_.proof.is_beyond_repair() && state_.IsUploaded(mark));
                 });
}

// The first base of a run may need a flush, which is possible only now.
void Archiver::OnClosing() {
  {
    MutexLock flushing(state_.flushing);
    MutexLock lock(state_.mutex);
    if (!state_.life.may_flush()) {
      return;
    }
    if (!state_.life.has_begun()) {
      state_.life.Enter(EnginePhase::kDraining);
      return;
    }
    state_.life.Enter(EnginePhase::kClosing);
    ResumeCloseWait(state_.Now() + state_.setup.archive.options.close_timeout);
    state_.changed.NotifyAll();
  }
  const BacklogMark mark = UploadLog();
  {
    MutexLock lock(state_.mutex);
    AwaitAtClose(mark,
                 [this, &mark]() FIRN_REQUIRES(state_.mutex) { return state_.HasChanges(mark); });
    // The writes that follow, and the mark of the close, need the rest of the time.
    AwaitFirstCollection((close_deadline_ - state_.Now()) / 2);
    const Time limit =
        std::clamp<Time>(close_deadline_ - state_.Now(), Time(0), kRequestedBaseWaitMax);
    state_.WaitFor(limit, [this]() FIRN_REQUIRES(state_.mutex) {
      return state_.bases.HasServedAll() || !state_.proof.is_proved() || state_.AreUploadsFailing();
    });
  }
  MutexLock flushing(state_.flushing);
  MutexLock lock(state_.mutex);
  state_.life.Enter(EnginePhase::kDraining);
}

void Archiver::RunIfArchived(const std::function<void(std::chrono::nanoseconds)>& work) {
  Time left{0};
  {
    MutexLock lock(state_.mutex);
    if (!state_.life.is_closing() || !state_.HasChanges(state_.backlog.Cut())) {
      return;
    }
    left = close_deadline_ - state_.Now();
    is_close_working_ = true;
  }
  work(left);
  MutexLock lock(state_.mutex);
  is_close_working_ = false;
  ResumeCloseWait(state_.Now() + left);
}

bool Archiver::IsDrained(const BacklogMark& mark) const {
  if (state_.IsRestorable(mark)) {
    return !state_.bases.IsLastBasePending();
  }
  // Waiting is futile if the missing base needs a flush.
  const LocalRun run = state_.backlog.summary().run;
  const bool needs_base =
      run.number != state_.bases.based_run().number || state_.proof.is_repairing();
  return state_.life.is_writing() && needs_base && state_.bases.tree().last_sequence < run.start;
}

Result<void> Archiver::OnClosed(bool are_writes_durable) {
  if (!HasBegun()) {
    pack_task_.Stop();
    state_.backlog.Discard();
    return {};
  }
  {
    MutexLock lock(state_.mutex);
    state_.backlog.MarkClosed(state_.bases.tree().version->applied());
  }
  const BacklogMark mark = UploadLog();
  {
    MutexLock lock(state_.mutex);
    state_.bases.ConsiderLastBase();
    AwaitAtClose(mark, [this, &mark]() FIRN_REQUIRES(state_.mutex) { return IsDrained(mark); });
    state_.life.Enter(EnginePhase::kClosed);
    state_.changed.NotifyAll();
  }
  state_.setup.store->CancelPuts();
  tick_task_.Stop();
  pack_task_.Stop();
  log_task_.Stop();
  base_task_.Stop();
  state_.setup.files->StopFetching();
  FlushedTree last_tree;
  Result<void> archived;
  std::optional<Time> lag;
  {
    MutexLock lock(state_.mutex);
    last_tree = state_.bases.ReleaseTree();
    archived = state_.HasChanges(mark) ? Result<void>() : state_.NotArchived();
    lag =
        state_.life.stop_cause() ? std::nullopt : std::optional(archived ? Time(0) : state_.Lag());
  }
  if (are_writes_durable) {
    SaveForNextOpen(state_, *claim_, lag);
  }
  state_.backlog.Discard();
  return archived;
}

}  // namespace firn
