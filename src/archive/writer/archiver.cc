// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/archiver.h"

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/version/damage.h"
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
// Lets garbage expire even if every process is short-lived.
constexpr std::chrono::seconds kCollectionWaitMax{1};
// The longest that a new table waits for a store that neither answers nor fails.
constexpr std::chrono::seconds kRoomWaitMax{10};

std::chrono::nanoseconds TickOf(const ArchiveOptions& options) {
  return std::min<std::chrono::nanoseconds>(options.interval, std::chrono::seconds(1));
}

// With `bases`, only among the tables that the store has.
std::optional<Error> FindLostBlocks(const Version& version, const BaseUploader* bases = nullptr) {
  std::optional<Error> lost;
  version.ForEachTable([&](int, const TableMeta& table) {
    if (HoldsLostBlocks(table.properties) &&
        (bases == nullptr || bases->IsUploaded(Describe(table.name)))) {
      lost = {
          ErrorCode::kCorruption,
          Describe(table.name) +
              ": has lost blocks: restore the archive into a new directory, if need be from a time "
              "before its last gap, and keep this directory until that has succeeded"};
    }
  });
  return lost;
}

}  // namespace

Archiver::Archiver(Setup setup)
    : record_{setup.files->disk(), setup.files->directory(), std::exchange(setup.record, {})},
      setup_(std::move(setup)),
      saved_(record_.files, record_.directory),
      backlog_(record_.files, record_.directory, saved_, setup_.archive),
      // A power loss then leaves the directory ahead. A failing disk needs its archive all the
      // more.
      log_(*setup_.store, backlog_, [this] { static_cast<void>(engine_.sync_log()); }),
      collector_(setup_.archive, *setup_.store),
      tick_task_(scheduler(), kArchiveTickLane, [this] { Tick(); }),
      pack_task_(scheduler(), kPackLane,
                 [this] {
                   backlog_.Pack();
                   Schedule(log_task_);
                 }),
      log_task_(scheduler(), kArchiveLogLane,
                [this] {
                  if (MayRun(ArchiveDuty::kLog)) {
                    EndStep(ArchiveDuty::kLog, RunLog());
                  }
                }),
      base_task_(scheduler(), kBaseLane, [this] { RunBaseLane(); }),
      planner_(setup_.archive) {
  setup_.files->set_before_new_table([this] { AwaitRoom(); });
  setup_.files->set_on_healed(
      [this](const std::string& text) { Report({ArchiveNotice::Kind::kNote, text}); });
}

Result<void> Archiver::OpenRecord(const Start& start) {
  LocalRecord& record = record_.current;
  if (!record.IsOf(setup_.store->url(), setup_.database_id)) {
    record.common.reset();
    record.lineage = {};
  }
  if (record.proof.cold_read_at.count() == 0) {
    record.proof.cold_read_at = scheduler().clock().UnixNow();
  }
  const bool has_crashed = record.lineage.followed != 0 && !record.lineage.shared;
  expects_shortfall_ = setup_.is_restored || log_loss_ || (has_crashed && !setup_.has_wal);
  const std::uint64_t limit = setup_.archive.options.local_bytes_max;
  const bool has_new_limit = std::exchange(record.local_bytes_max, limit) != limit;
  const bool has_new_lineage = !is_replica() && NoteRecovery(record.lineage, start);
  if (has_new_lineage || has_new_limit || setup_.is_record_new) {
    // A full disk must not prevent opening. The claim stores the record again.
    if (Result<void> stored = record_.Store();
        !stored && (setup_.is_record_new || stored.error().code != ErrorCode::kNoSpace)) {
      return stored;
    }
  }
  return saved_.Load(record.lineage.saved_end);
}

Result<void> Archiver::PromiseLostWrites(const LogLoss& loss) {
  if (is_replica() || setup_.archive.is_deferred || setup_.takes_over) {
    return Error{ErrorCode::kInvalidArgument, "this open takes the archive over"};
  }
  FIRN_TRY(scheduler().Start(std::array{kTransferLane}));
  FIRN_TRY(CheckCanCatchUp(*setup_.store, scheduler(), record_.current, loss));
  log_loss_ = loss.error;
  return {};
}

Result<void> Archiver::OnStart(Start start) {
  constexpr std::array kLanes = {kArchiveTickLane, kPackLane, kArchiveLogLane, kBaseLane,
                                 kTransferLane};
  FIRN_TRY(scheduler().Start(kLanes));
  const ArchiveSetup& archive = setup_.archive;
  ArchivedTables& files = *setup_.files;
  FIRN_TRY(files.DeleteLeftovers(kBacklogFilePrefix));
  if (archive.options.local_bytes_max == 0) {
    const Result<void> downloaded = files.DownloadAll();  // StartFetching retries it.
    FIRN_TRY(setup_.is_restored ? downloaded : Result<void>());
  }
  FIRN_TRY(OpenRecord(start));
  files.NoteTree(*start.tree.version);
  const StatePoint state =
      backlog_.Start({.sequence = start.last_sequence, .applied = start.tree.version->applied()},
                     record_.current.common, start.memory);
  claim_.emplace(*setup_.store, record_, saved_,
                 Claimant{.database_id = setup_.database_id,
                          .writer = setup_.writer,
                          .state = state,
                          .opened_at = scheduler().clock().ExactUnixNow(),
                          .retention = archive.options.retention,
                          .retention_choice =
                              is_replica() ? RetentionChoice::kChosen : archive.retention_choice,
                          .takes_over = setup_.takes_over,
                          .is_replica = is_replica(),
                          .is_sole_writer = archive.is_sole_writer,
                          .proceed = [this] { return Proceed(); }});
  const UnixTime since = record_.current.unarchived_since;
  const auto lag = since.count() > 0 ? scheduler().clock().ExactUnixNow() - since : StampTime(0);
  MutexLock lock(mutex_);
  tree_ = std::exchange(start.tree, {});
  engine_ = std::move(start);
  cut_at_ = based_.time = Now();
  unproved_since_ = Now() - std::max(lag, StampTime(0));
  return {};
}

std::optional<Shortfall> Archiver::BeginUnlessBehind() {
  {
    MutexLock lock(mutex_);
    is_open_waiting_ = true;
  }
  Begin();
  MutexLock lock(mutex_);
  scheduler().WaitFor(
      mutex_, changed_, expects_shortfall_ ? kCatchUpWaitMax : kOpenWaitMax,
      [this]() FIRN_REQUIRES(mutex_) { return !is_open_waiting_ || AreUploadsFailing(); });
  is_open_waiting_ = false;
  return shortfall_;
}

void Archiver::Begin(std::optional<ReplicaLog> log, const Lineage* replaced) {
  MutexLock flushing(flushing_);  // Close may begin on another thread.
  {
    MutexLock lock(mutex_);
    if (!may_flush_ || std::exchange(has_begun_, true)) {
      return;
    }
    if (replaced != nullptr) {
      duties_.ExpectFirstProof();
    }
  }
  if (replaced != nullptr) {
    claim_->InheritLineage(*replaced);
  } else if (is_replica()) {
    claim_->NoteReplicaLog(log);
  }
  tick_task_.Start(TickOf(setup_.archive.options));
  is_started_ = true;
  log_task_.Schedule();
  setup_.files->StartFetching();
}

void Archiver::InheritFrom(std::span<const std::string> replaced_directories) {
  if (replaced_directories.empty() || lineage().HasBegun()) {
    return;
  }
  for (const std::string& directory : replaced_directories) {
    const auto record = ReadLocalRecord(record_.files, directory).value_or(std::nullopt);
    if (record && record->IsOf(setup_.store->url(), setup_.database_id) &&
        record->lineage.HasBegun()) {
      return claim_->InheritLineage(record->lineage);
    }
  }
  claim_->InheritLineage(Lineage::OfLostLog());
}

void Archiver::OnCommit(const CommittedRecord& record) {
  if (backlog_.Append(record)) {
    pack_task_.Schedule();
  }
}

void Archiver::OnInstall(FlushedTree tree) {
  setup_.files->NoteTree(*tree.version);
  {
    MutexLock lock(mutex_);
    setup_.has_filter ? planner_.Reset() : planner_.NoteInstall(tree);
    std::swap(tree_, tree);
    ++installs_;
  }
  Schedule(base_task_);
}

Result<void> Archiver::OnIngestBegin() {
  MutexLock lock(mutex_);
  if (close_deadline_) {  // The base of its run may need a flush.
    return Error{ErrorCode::kClosed, "the database is closed"};
  }
  ++ingests_;
  if (!unbased_since_) {
    const LogBacklog::Summary backlog = backlog_.summary();
    unbased_since_ =
        backlog.run.number == based_run_.number && !backlog.is_dropping ? Now() : backlog.broken_at;
  }
  backlog_.Break(RunCause::kBulkLoad);
  return {};
}

void Archiver::OnIngestEnd() {
  {
    MutexLock lock(mutex_);
    --ingests_;
  }
  Schedule(base_task_);
}

void Archiver::Tick() {
  const ArchiveOptions& options = setup_.archive.options;
  bool is_due = false;
  bool has_overflowed = false;
  {
    MutexLock lock(mutex_);
    duties_.Tick(Now());
    is_due = Now() - cut_at_ + TickOf(options) / 2 >= options.interval;
    cut_at_ = is_due ? Now() : cut_at_;
    const LogBacklog::Summary backlog = backlog_.summary();
    has_overflowed = std::exchange(reported_overflows_, backlog.overflows) < backlog.overflows;
    if (!unbased_since_ && (backlog.is_dropping || backlog.run.number != based_run_.number)) {
      unbased_since_ = backlog.broken_at;
    }
  }
  if (has_overflowed) {
    Report({.kind = ArchiveNotice::Kind::kGap,
            .text = "the backlog is full, so the history gets a gap; all data is archived "
                    "once the store has caught up"});
  }
  const std::optional<Error> cold_failure = setup_.files->failure();
  EndStep(ArchiveDuty::kColdReads, cold_failure ? *cold_failure : Result<void>());
  if (is_due) {
    backlog_.MarkTime(setup_.archive.pace.mark_interval);
    UploadLog();
  }
  Schedule(log_task_);
  Schedule(base_task_);
}

BacklogMark Archiver::UploadLog() {
  const BacklogMark mark = backlog_.Cut();
  {
    MutexLock lock(mutex_);
    wanted_ticket_ = mark.ticket == BacklogMark::kDropped || wanted_ticket_ == BacklogMark::kDropped
                         ? mark.ticket
                         : std::max(wanted_ticket_, mark.ticket);
  }
  pack_task_.Schedule();
  return mark;
}

void Archiver::Schedule(RepeatingTask& task) {
  {
    MutexLock lock(mutex_);
    if (!has_begun_) {
      return;
    }
  }
  task.Schedule();
}

bool Archiver::MayRun(ArchiveDuty duty) const {
  MutexLock lock(mutex_);
  return !stop_ && !is_closed_ && duties_.MayRun(duty) &&
         (is_claimed_ || duty == ArchiveDuty::kLog);
}

Result<void> Archiver::Proceed() const {
  MutexLock lock(mutex_);
  if (stop_) {
    return *stop_;
  }
  return is_closed_ ? Error{ErrorCode::kClosed, "the database is closed"} : Result<void>();
}

Result<void> Archiver::RunSeal() {
  while (true) {
    FIRN_TRY_ASSIGN(const std::optional<Shortfall> shortfall, claim_->Seal());
    MutexLock lock(mutex_);
    const bool was_awaited = std::exchange(is_open_waiting_, false);
    changed_.NotifyAll();
    if (!shortfall) {
      return {};
    }
    if (was_awaited) {
      shortfall_ = shortfall;
      stop_ = shortfall->refusal;
      backlog_.Discard();
    }
    // Without a WAL, a crash may lose unflushed writes. Sync has confirmed none of them.
    if (was_awaited || setup_.has_wal || !shortfall->is_only_unflushed) {
      return shortfall->refusal;
    }
    claim_->Forgo(*shortfall);
  }
}

Result<void> Archiver::RunClaim() {
  FIRN_TRY(RunSeal());
  FIRN_TRY_ASSIGN(Claimed claimed, claim_->Finish());
  claim_.reset();
  if (!claimed.gap.empty()) {
    NoteGap(setup_.restore_gap.empty() ? claimed.gap : setup_.restore_gap);
  } else if (!setup_.log_gap.empty()) {
    NoteGap(setup_.log_gap);
  }
  if (const auto kept = claimed.manifest.retention;
      kept != setup_.archive.options.retention &&
      setup_.archive.retention_choice != RetentionChoice::kNone) {
    Report({ArchiveNotice::Kind::kNote, "keeping the archive's retention of " +
                                            std::to_string(kept.count()) +
                                            " s: to shorten it, set the option archive_retention"});
  }
  const PieceHeader seal = claimed.seal;
  log_.Start(seal, claimed.authorship);
  proof_.emplace(ArchiveProof::Dependencies{.setup = setup_.archive,
                                            .store = *setup_.store,
                                            .record = record_,
                                            .authorship = claimed.authorship,
                                            .log_end = [this] { return log_.pieces_end(); },
                                            .is_closing =
                                                [this] {
                                                  MutexLock lock(mutex_);
                                                  return close_deadline_.has_value();
                                                }});
  bases_.emplace(BaseUploader::Dependencies{.setup = setup_.archive,
                                            .store = *setup_.store,
                                            .files = *setup_.files,
                                            .log = log_,
                                            .record = record_,
                                            .change_retention = setup_.change_retention,
                                            .confirmed_now = engine_.confirmed_now,
                                            .proceed = [this] { return Proceed(); }},
                 std::move(claimed));
  MutexLock lock(mutex_);
  is_claimed_ = true;
  if (seal.run != seal.number) {
    based_run_ = {.start = seal.last.sequence};
    const UnixTime age = scheduler().clock().UnixNow() - bases_->manifest().base->written_at;
    // Nothing after the newest base expires, so short-lived processes must write one too.
    base_requests_ += age >= setup_.archive.pace.collection_interval ? 1 : 0;
    first_piece_ = bases_->manifest().base->first_piece;
    unbased_since_.reset();
  }
  return {};
}

Result<void> Archiver::RunLog() {
  FIRN_TRY(Proceed());
  if (claim_) {
    FIRN_TRY(RunClaim());
  }
  for (bool has_uploaded = true; has_uploaded;) {
    std::uint64_t ticket = 0;
    {
      MutexLock lock(mutex_);
      ticket = wanted_ticket_;
      changed_.NotifyAll();
    }
    Schedule(base_task_);
    FIRN_TRY(Proceed());
    FIRN_TRY_ASSIGN(has_uploaded, log_.Upload(ticket));
    if (has_uploaded) {
      EndStep(ArchiveDuty::kLog, {});
    }
  }
  return {};
}

bool Archiver::MayCapture(const LogBacklog::Summary& backlog) const {
  return is_claimed_ && ingests_ == 0 && !backlog.is_dropping &&
         tree_.last_sequence >= backlog.run.start;
}

Archiver::BaseStep Archiver::NextBaseStep() const {
  const ArchivePace& pace = setup_.archive.pace;
  const LogBacklog::Summary backlog = backlog_.summary();
  if (ingests_ > 0 || backlog.is_dropping) {
    return BaseStep::kNone;
  }
  const Time age = Now() - based_.time;
  const bool has_changed = installs_ != based_.installs;
  const bool is_log_long = log_.pieces_end() >= first_piece_ + pace.pieces_per_flush;
  const bool is_due =
      backlog.run.number != based_run_.number || age >= pace.collection_interval ||
      base_requests_ != based_.requests || duties_.IsFailing(ArchiveDuty::kTables) ||
      (is_log_long && tree_.last_sequence >= backlog.last_sequence) ||
      (has_changed && (is_log_long || wants_last_base_ || age >= pace.base_interval ||
                       backlog.committed_bytes - based_.log_bytes >= pace.base_log_bytes ||
                       setup_.files->needs_upload()));
  if (is_due) {
    return MayCapture(backlog) ? BaseStep::kCapture : BaseStep::kFlush;
  }
  return is_log_long ? BaseStep::kFlush : BaseStep::kNone;
}

Result<void> Archiver::StartBase() {
  std::optional<CapturedTree> captured;
  {
    MutexLock lock(mutex_);
    const BaseStep step = NextBaseStep();
    if (step == BaseStep::kNone) {
      return {};
    }
    if (step == BaseStep::kCapture) {
      const BacklogMark mark = backlog_.Cut();
      const BasePlanner::Request request{
          .needs_current_tree =
              mark.run.number != based_run_.number || setup_.files->needs_upload(),
          .is_uploaded = [this](const std::string& name) { return bases_->IsUploaded(name); },
          .now = Now()};
      captured = {.tree = tree_,
                  .plan = planner_.Plan(tree_, request),
                  .mark = mark,
                  .is_repair = repair_.has_value()};
      captured_ = {installs_, backlog_.summary().committed_bytes, Now(), base_requests_};
    }
  }
  if (!captured) {
    MutexLock lock(flushing_);
    return may_flush_ ? engine_.flush_soon() : Result<void>();
  }
  if (captured->tree.last_sequence < captured->mark.run.start) {
    return {};  // The backlog has just overflowed.
  }
  UploadLog();
  return bases_->UploadTables(*captured);
}

Result<bool> Archiver::RunBase() {
  if (!bases_->is_pending()) {
    FIRN_TRY(StartBase());
  }
  if (!bases_->is_pending()) {
    return false;
  }
  FIRN_TRY_ASSIGN(const std::optional<LocalRun> run, bases_->Commit(collector_.wanted_horizon()));
  if (!run) {
    return false;
  }
  setup_.files->Evict();
  base_task_.Schedule();  // The tree may have changed meanwhile.
  MutexLock lock(mutex_);
  based_ = captured_;
  based_run_ = *run;
  first_piece_ = bases_->manifest().base->first_piece;
  unbased_since_.reset();
  return true;
}

void Archiver::RunBaseLane() {
  setup_.files->Evict();
  {
    MutexLock lock(mutex_);
    changed_.NotifyAll();
  }
  if (MayRun(ArchiveDuty::kProof)) {
    RunProof();
  }
  if (MayRun(ArchiveDuty::kTables)) {
    if (const Result<bool> committed = RunBase(); !committed || *committed) {
      EndStep(ArchiveDuty::kTables, committed ? Result<void>() : committed.error());
    }
  }
  if (MayRun(ArchiveDuty::kRetention)) {
    RunCollection();
  }
}

void Archiver::RunProof() {
  ProofSubject subject{.manifest = bases_->manifest()};
  {
    MutexLock lock(mutex_);
    const std::optional<RunPlace> place = log_.PlaceOf({.run = based_run_}, {});
    if (!place || (repair_ ? based_.requests < *repair_ : close_deadline_ && proved_at_)) {
      return;
    }
    subject.pieces_end = place->pieces_end;
  }
  if (!proof_->IsDue(subject.manifest)) {
    return;
  }
  for (const TableName& name : setup_.files->ColdTables()) {
    subject.cold_tables.insert(Describe(name));
  }
  subject.lost_objects = setup_.files->LostObjects();
  const Result<ProofFindings> findings = proof_->Run(subject);
  if (!findings) {
    return EndStep(ArchiveDuty::kProof, Error{findings.error().code, "cannot check the archive: " +
                                                                         findings.error().context});
  }
  if (findings->lost_manifest > record_.current.lost_manifest) {
    record_.current.lost_manifest = findings->lost_manifest;
    NoteGap(setup_.store->url() + "/" + ManifestObject(findings->lost_manifest) +
            " is missing, although it is within the retention: check the bucket's lifecycle rules, "
            "and run 'firn archive verify'");
  }
  if (findings->returned_history && !bases_->is_pending()) {
    bases_->PrependHistory(*findings->returned_history);
    MutexLock lock(mutex_);
    ++base_requests_;
  }
  findings->loss ? Repair(*findings) : EndStep(ArchiveDuty::kProof, CheckBaseForLostBlocks());
}

// Their table passes its checksums, but a restore fails on it, and no repair helps.
Result<void> Archiver::CheckBaseForLostBlocks() {
  MutexLock lock(mutex_);
  const std::optional<Error> lost = FindLostBlocks(*tree_.version, &*bases_);
  if (!std::exchange(is_beyond_repair_, lost.has_value()) && lost) {
    duties_.AnnounceAgain(ArchiveDuty::kProof);
  }
  return lost ? *lost : Result<void>();
}

// A new base replaces a manifest and its tables. A new run does without the earlier pieces.
void Archiver::Repair(const ProofFindings& findings) {
  bases_->NoteLost(findings.tables);
  log_.SkipTo(findings.stray_log_end);
  {
    MutexLock lock(mutex_);
    if (findings.is_log_broken) {
      backlog_.Break(RunCause::kRepair);
    }
    ++losses_;
    repair_ = ++base_requests_;
    unproved_since_ = proved_at_ ? proved_at_ : unproved_since_;
  }
  UploadLog();
  EndStep(ArchiveDuty::kProof,
          Error{ErrorCode::kCorruption,
                findings.loss->context +
                    ", so the newest state cannot be restored until it is uploaded again"});
}

// While the newest state is in doubt, the older ones stay.
void Archiver::RunCollection() {
  {
    MutexLock lock(mutex_);
    if (unproved_since_ || bases_->is_pending() || !collector_.IsDue(bases_->manifest())) {
      return;
    }
  }
  const Result<bool> is_done = collector_.Run({.committed = bases_->manifest(),
                                               .horizon_max = bases_->own_manifest(),
                                               .confirmed_now = engine_.confirmed_now(),
                                               .in_use = bases_->ObjectsInUse(),
                                               .proceed = [this] { return Proceed(); }});
  if (!is_done) {
    EndStep(ArchiveDuty::kRetention, Error{is_done.error().code, "cannot delete expired history: " +
                                                                     is_done.error().context});
  } else if (*is_done) {
    EndStep(ArchiveDuty::kRetention, {});
  } else {
    base_task_.Schedule();
    MutexLock lock(mutex_);
    ++base_requests_;
  }
}

void Archiver::NoteOutcome(ArchiveDuty duty, const Result<void>& result) {
  if (duty == ArchiveDuty::kProof && result) {
    proved_at_ = Now();
    unproved_since_.reset();
    repair_.reset();
  } else if (duty == ArchiveDuty::kProof) {
    unproved_since_ = unproved_since_.value_or(Now());
    failures_ += HasDamage(result) ? 0 : 1;  // A repair is worth the wait.
  } else if (duty == ArchiveDuty::kRetention) {
    has_tried_collection_ = true;
  } else if (duty != ArchiveDuty::kColdReads && !result) {
    ++failures_;
  }
}

void Archiver::EndStep(ArchiveDuty duty, const Result<void>& result) {
  const bool stops = !result && duty != ArchiveDuty::kColdReads && EndsArchiving(result.error());
  std::optional<ArchiveNotice> notice;
  {
    MutexLock lock(mutex_);
    if (stop_ || is_closed_) {
      return;
    }
    if (stops) {
      stop_ = result.error();
      planner_.Reset();
      notice = {ArchiveNotice::Kind::kStopped, "stopped: " + stop_->context};
    } else {
      NoteOutcome(duty, result);
      notice = duties_.Note(duty, result, Now());
    }
    changed_.NotifyAll();
  }
  if (stops) {
    backlog_.Discard();
    setup_.files->NoteArchived({});  // The new writer may delete any object.
  }
  if (notice) {
    Report(*notice);
  }
}

void Archiver::NoteGap(const std::string& cause) {
  {
    MutexLock lock(mutex_);
    ++gaps_;
    last_gap_ = cause;
    backlog_gaps_before_last_ = backlog_.summary().gaps;
  }
  Report({ArchiveNotice::Kind::kGap, "the history has a gap: " + cause});
}

void Archiver::Report(const ArchiveNotice& notice) const {
  engine_.report({.kind = Event::Kind::kArchive, .text = notice.text});
  if (setup_.archive.notify) {
    setup_.archive.notify(notice);
  }
}

// Holds back flushes and compactions, and so writers, while uploads are behind the local limit.
void Archiver::AwaitRoom() {
  setup_.files->Evict();
  if (!setup_.files->is_over_limit()) {
    return;
  }
  Schedule(base_task_);
  const RemoteWait waiting;
  MutexLock lock(mutex_);
  scheduler().WaitFor(mutex_, changed_, kRoomWaitMax, [this]() FIRN_REQUIRES(mutex_) {
    return !has_begun_ || close_deadline_ || AreUploadsFailing() ||
           !MayCapture(backlog_.summary()) || !setup_.files->is_over_limit();
  });
}

bool Archiver::AreUploadsFailing() const {
  return stop_ || duties_.IsFailing(ArchiveDuty::kLog) || duties_.IsFailing(ArchiveDuty::kTables);
}

// A base of a later run has all earlier writes in its tables.
bool Archiver::IsUploaded(const BacklogMark& mark) const {
  return based_run_.number > mark.run.number ||
         (based_run_.number == mark.run.number && log_.PlaceOf(mark, {}));
}

bool Archiver::IsRestorable(const BacklogMark& mark) const {
  return proved_at_ && !repair_ && IsUploaded(mark);
}

// Like IsRestorable, but the log need not reach the mark's time.
bool Archiver::HasChanges(const BacklogMark& mark) const {
  return !stop_ && IsRestorable({.run = mark.run, .ticket = mark.change_ticket});
}

Error Archiver::NotArchived() const {
  if (stop_) {
    return *stop_;
  }
  std::map<ArchiveDuty, Error> errors = duties_.errors();
  errors.erase(ArchiveDuty::kRetention);
  const Error cause = errors.empty() ? Error{ErrorCode::kUnavailable,
                                             setup_.store->url() + ": the upload is still running"}
                                     : errors.begin()->second;
  return {cause.code, "the newest writes are not archived yet: " + cause.context};
}

Result<void> Archiver::Sync(std::chrono::milliseconds timeout) {
  backlog_.MarkTime({});
  const BacklogMark mark = UploadLog();
  MutexLock lock(mutex_);
  duties_.ShortenPauses();
  const auto is_archived = [&]() FIRN_REQUIRES(mutex_) {
    return !unproved_since_ && HasChanges(mark);
  };
  scheduler().WaitFor(mutex_, changed_, timeout, [&]() FIRN_REQUIRES(mutex_) {
    return stop_ || is_closed_ ||
           (is_archived() && (IsRestorable(mark) || duties_.IsFailing(ArchiveDuty::kLog)));
  });
  return is_archived() ? Result<void>() : NotArchived();
}

Archiver::Time Archiver::Lag() const {
  const LogBacklog::Summary backlog = backlog_.summary();
  const Time now = Now();
  Time since = std::min({backlog.since.value_or(now), log_.in_flight_since().value_or(now),
                         unproved_since_.value_or(now)});
  if (backlog.is_dropping || backlog.run.number != based_run_.number) {
    since = std::min(since, unbased_since_.value_or(backlog.broken_at));
  }
  return now - since;
}

ArchiveHealth Archiver::health() const {
  using std::chrono::milliseconds;
  ArchiveHealth health;
  ArchiveStatus& status = health.status;
  setup_.store->AddCounts(status);
  setup_.files->AddUsage(status);
  const std::optional<Error> cold_failure = setup_.files->failure();
  MutexLock lock(mutex_);
  health.failures = duties_.errors();
  health.failures.erase(ArchiveDuty::kColdReads);
  if (cold_failure) {
    health.failures.emplace(ArchiveDuty::kColdReads, *cold_failure);
  }
  if (const auto lost = tree_.version != nullptr ? FindLostBlocks(*tree_.version) : std::nullopt) {
    health.failures.emplace(ArchiveDuty::kProof, *lost);
  }
  if (stop_) {
    health.failures.insert_or_assign(ArchiveDuty::kLog, *stop_);
  }
  if (!health.failures.empty()) {
    status.error = health.failures.begin()->second;
  }
  if (proved_at_) {
    health.proof_age = std::chrono::ceil<milliseconds>(Now() - *proved_at_);
  }
  if (const auto place = log_.PlaceOf({.run = based_run_}, {}); place && !repair_) {
    status.archived_sequence = place->last_sequence.value;
  }
  const LogBacklog::Summary backlog = backlog_.summary();
  health.losses = losses_;
  health.last_gap = backlog.gaps > backlog_gaps_before_last_
                        ? std::string(Describe(backlog.gap_cause))
                        : last_gap_;
  // Only an archive that has everything shows 0, however recent the cause.
  const bool is_whole =
      !unproved_since_ && !backlog.is_dropping && backlog.run.number == based_run_.number;
  status.lag = std::max(std::chrono::ceil<milliseconds>(Lag()), milliseconds(is_whole ? 0 : 1));
  status.is_stopped = stop_.has_value();
  status.gaps = backlog.gaps + gaps_;
  status.backlog_bytes = backlog.packed_bytes + saved_.bytes();
  return health;
}

void Archiver::AwaitAtClose(const BacklogMark& mark, const std::function<bool()>& done) {
  scheduler().WaitFor(mutex_, changed_, std::max(Time(0), *close_deadline_ - Now()),
                      [this, &mark, &done]() FIRN_REQUIRES(mutex_) {
                        return stop_ || failures_ > failures_before_close_ || done() ||
                               (is_beyond_repair_ && IsUploaded(mark));
                      });
}

// The first base of a run may need a flush, which is possible only now.
void Archiver::OnClosing() {
  {
    MutexLock flushing(flushing_);
    MutexLock lock(mutex_);
    if (!has_begun_) {
      may_flush_ = false;
      return;
    }
    close_deadline_ = Now() + setup_.archive.options.close_timeout;
    failures_before_close_ = failures_;
    duties_.Tick(Time::max());
    changed_.NotifyAll();
  }
  const BacklogMark mark = UploadLog();
  {
    MutexLock lock(mutex_);
    AwaitAtClose(mark, [this, &mark]() FIRN_REQUIRES(mutex_) { return HasChanges(mark); });
    const Time limit = std::clamp<Time>(*close_deadline_ - Now(), Time(0), kCollectionWaitMax);
    scheduler().WaitFor(mutex_, changed_, limit, [this]() FIRN_REQUIRES(mutex_) {
      return (has_tried_collection_ && base_requests_ == based_.requests) || unproved_since_ ||
             AreUploadsFailing();
    });
  }
  MutexLock lock(flushing_);
  may_flush_ = false;
}

void Archiver::RunIfArchived(const std::function<void()>& work) {
  const Time start = Now();
  {
    MutexLock lock(mutex_);
    if (!close_deadline_ || !HasChanges(backlog_.Cut())) {
      return;
    }
  }
  work();
  MutexLock lock(mutex_);
  *close_deadline_ += Now() - start;
  failures_before_close_ = failures_;
  duties_.Tick(Time::max());
}

Result<void> Archiver::OnClosed(bool are_writes_durable) {
  constexpr std::uint64_t kBaseLogBytesPerLeft = 16;
  if (!is_started_) {
    pack_task_.Stop();
    backlog_.Discard();
    return {};
  }
  {
    MutexLock lock(mutex_);
    backlog_.MarkClosed(tree_.version->applied());
  }
  const BacklogMark mark = UploadLog();
  {
    MutexLock lock(mutex_);
    // Spares the next machine a long replay.
    wants_last_base_ = setup_.files->needs_upload() ||
                       backlog_.summary().committed_bytes - based_.log_bytes >=
                           setup_.archive.pace.base_log_bytes / kBaseLogBytesPerLeft;
    AwaitAtClose(mark, [this, &mark]() FIRN_REQUIRES(mutex_) {
      const LogBacklog::Summary backlog = backlog_.summary();
      if (IsRestorable(mark)) {
        return !(wants_last_base_ && installs_ != based_.installs && MayCapture(backlog));
      }
      const bool needs_base = backlog.run.number != based_run_.number || repair_;
      return is_claimed_ && needs_base &&
             tree_.last_sequence < backlog.run.start;  // No flush follows.
    });
    is_closed_ = true;
    changed_.NotifyAll();
  }
  setup_.store->CancelPuts();
  tick_task_.Stop();
  pack_task_.Stop();
  log_task_.Stop();
  base_task_.Stop();
  setup_.files->StopFetching();
  FlushedTree last_tree;
  Result<void> archived;
  std::optional<Time> lag;
  {
    MutexLock lock(mutex_);
    std::swap(last_tree, tree_);
    planner_.Reset();
    archived = HasChanges(mark) ? Result<void>() : NotArchived();
    lag = stop_ ? std::nullopt : std::optional(archived ? Time(0) : Lag());
  }
  if (are_writes_durable) {
    SaveEnd(lag);
  }
  backlog_.Discard();
  return archived;
}

// Returns the state after the saved pieces, if they have every change.
std::optional<CommonState> Archiver::SaveBacklog() {
  Lineage& lineage = record_.current.lineage;
  if (!claim_) {
    lineage.log_end = log_.pieces_end();
  } else if (const std::optional<PieceHeader> seal = claim_->ContinuingSeal();
             seal && saved_.Add(seal->number, Encode(*seal))) {
    lineage.writers.push_back(setup_.writer);
    log_.Start(*seal, {});
  } else {
    return std::nullopt;
  }
  const Stamp stamp = backlog_.Cut().stamp;
  const ArchiveSetup& archive = setup_.archive;
  const Result<RunPlace> end =
      log_.SaveRest(saved_, std::min(archive.options.backlog_bytes_max, UINT64_MAX / 2) +
                                2 * archive.pace.backlog_memory_bytes);
  lineage.saved_end = saved_.end();
  return end && !backlog_.summary().is_dropping
             ? std::optional(CommonState{end->run, end->pieces_end, end->last_sequence, stamp})
             : std::nullopt;
}

void Archiver::SaveEnd(std::optional<Time> lag) {
  LocalRecord& record = record_.current;
  if (lag) {
    record.common = SaveBacklog();
    record.unarchived_since =
        *lag > Time(0) ? scheduler().clock().UnixNow() - std::chrono::ceil<UnixTime>(*lag)
                       : UnixTime(0);
  }
  if (!record.lineage.shared) {
    record.lineage.shared = record.lineage.unchanged_at =
        is_replica() ? kSequenceMax : backlog_.summary().last_sequence;
  }
  static_cast<void>(record_.Store());  // Without it, the next open starts a new run.
}

}  // namespace firn
