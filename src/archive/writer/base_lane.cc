// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/base_lane.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

BaseLane::BaseLane(WriterState& state, Triggers triggers)
    : state_(state),
      triggers_(std::move(triggers)),
      opened_state_(state.record.current.common),
      collector_(state.setup.archive, *state.setup.store) {}

void BaseLane::Start(Claimed claimed) {
  ledger_.emplace(state_.record, state_.setup.store->url(), claimed.manifest.database_id);
  InferLedger(claimed.manifest);
  clock_.emplace(state_.scheduler().clock(), *state_.setup.store, state_.engine.time,
                 claimed.manifest);
  proof_.emplace(ArchiveProof::Dependencies{.setup = state_.setup.archive,
                                            .store = *state_.setup.store,
                                            .record = state_.record,
                                            .ledger = *ledger_,
                                            .authorship = claimed.authorship,
                                            .log_end = [this] { return state_.log.pieces_end(); },
                                            .is_closing =
                                                [this] {
                                                  MutexLock lock(state_.mutex);
                                                  return state_.life.is_closing();
                                                },
                                            .proceed = [this] { return state_.Proceed(); }});
  if (!claimed.lost.missing.empty() || !claimed.lost.damaged.empty()) {
    proof_->DemandFullCheck();
  }
  bases_.emplace(BaseUploader::Dependencies{.setup = state_.setup.archive,
                                            .store = *state_.setup.store,
                                            .files = *state_.setup.files,
                                            .log = state_.log,
                                            .record = state_.record,
                                            .change_retention = state_.setup.change_retention,
                                            .clock = *clock_,
                                            .proceed = [this] { return state_.Proceed(); }},
                 std::move(claimed));
  ResumeCollections();
}

// A job that restores into an empty directory at each run never has a ledger. So time is divided
// into periods, and the hourly duties fall to the first run in each. The end of the restored log
// shows whether there was an earlier one. A period is a little shorter than the duties' interval,
// or else the same job might be closing at the start of every period, and skip the duties each
// time.
void BaseLane::InferLedger(const ArchiveManifest& manifest) {
  if (!state_.setup.is_restored || !state_.setup.restore_gap.empty() || !opened_state_) {
    return;
  }
  const UnixTime now = state_.scheduler().clock().UnixNow();
  const UnixTime last_run = std::chrono::floor<UnixTime>(opened_state_->stamp.time);
  const auto done_at = [&](std::chrono::milliseconds interval) {
    constexpr int kDriftPeriods = 61;
    const UnixTime period = std::max(interval - interval / kDriftPeriods, UnixTime(1));
    const UnixTime start = now - now % period;
    // The duty is next due when the period ends, because later runs rely on one that lasts so long.
    return start <= last_run && last_run <= now ? start + period - interval : UnixTime(0);
  };
  const ArchivePace& pace = state_.setup.archive.pace;
  ledger_->current = {.sampled_at = done_at(pace.proof_interval),
                      .collected_at = done_at(pace.collection_interval),
                      .collected_retention = manifest.retention};
}

// An open does not repeat the collection of an earlier one, unless the retention has changed.
void BaseLane::ResumeCollections() {
  const ProofLedger& ledger = ledger_->current;
  const std::chrono::milliseconds interval = state_.setup.archive.pace.collection_interval;
  const auto next = DueAfter(state_.scheduler().clock(), ledger.collected_at, interval);
  if (next > state_.Now() && ledger.collected_retention == bases_->manifest().retention) {
    collector_.set_collected_at(next - interval);
    MutexLock lock(state_.mutex);
    state_.NoteRecentCollection();
  }
}

void BaseLane::Run() {
  state_.setup.files->Evict();
  if (const std::optional<std::string> warning = state_.setup.files->TakeLimitWarning()) {
    state_.Report({ArchiveNotice::Kind::kNote, *warning});
  }
  {
    MutexLock lock(state_.mutex);
    state_.changed.NotifyAll();
  }
  if (state_.MayRun(ArchiveDuty::kProof)) {
    RunProof();
  }
  if (state_.MayRun(ArchiveDuty::kTables)) {
    if (const Result<bool> committed = RunBase(); !committed || *committed) {
      state_.EndStep(ArchiveDuty::kTables, committed ? Result<void>() : committed.error());
    }
  }
  if (state_.setup.is_replica() && state_.MayRun(ArchiveDuty::kTables)) {
    loans_.Run(*bases_, *proof_);
  }
  if (state_.MayRun(ArchiveDuty::kRetention)) {
    RunCollection();
    const std::chrono::nanoseconds due_at = std::min(proof_->due_at(), collector_.due_at());
    if (due_at < due_at_.exchange(due_at)) {
      state_.alarm.Wake();
    }
  }
}

Result<bool> BaseLane::StartBase() {
  std::optional<CapturedTree> captured;
  {
    MutexLock lock(state_.mutex);
    const BaseSchedule::Step step =
        state_.bases.NextStep(state_.duties.IsFailing(ArchiveDuty::kTables));
    if (step == BaseSchedule::Step::kNone) {
      return false;
    }
    if (step == BaseSchedule::Step::kCapture) {
      captured = state_.bases.Capture(*bases_, state_.proof.is_repairing());
    }
  }
  if (!captured) {
    FIRN_TRY(state_.FlushSoon());
    return false;
  }
  if (captured->tree.last_sequence < captured->mark.run.start) {
    return false;  // The backlog has just overflowed.
  }
  triggers_.upload_log();
  FIRN_TRY(bases_->UploadTables(*captured));
  return true;
}

Result<bool> BaseLane::RunBase() {
  if (!bases_->is_pending()) {
    FIRN_TRY_ASSIGN(const bool has_uploaded, StartBase());
    if (!has_uploaded) {
      return false;
    }
  }
  if (!bases_->is_pending()) {
    triggers_.run_again();  // It evicts what this round has uploaded.
    return true;
  }
  FIRN_TRY_ASSIGN(const std::optional<LocalRun> run, bases_->Commit(collector_.wanted_horizon()));
  if (!run) {
    return false;
  }
  state_.setup.files->Evict();
  triggers_.run_again();  // The tree may have changed meanwhile.
  MutexLock lock(state_.mutex);
  state_.bases.NoteCommit(*run, *bases_->manifest().base);
  return true;
}

void BaseLane::RunProof() {
  proof_->NoteSuspects(state_.setup.files->LostObjects());
  ProofSubject subject{.manifest = bases_->manifest()};
  {
    MutexLock lock(state_.mutex);
    const std::optional<RunPlace> place = state_.log.PlaceOf({.run = state_.bases.based_run()}, {});
    const bool awaits_repair = !state_.bases.HasServed(state_.proof.repair_request());
    const bool would_delay_close = state_.life.is_closing() && state_.proof.trusts_uploads();
    if (!place || awaits_repair || would_delay_close) {
      return;
    }
    subject.pieces_end = place->pieces_end;
  }
  if (!proof_->IsDue(subject.manifest)) {
    return;
  }
  for (const TableName& name : state_.setup.files->ColdTables()) {
    subject.cold_tables.insert(Describe(name));
  }
  subject.has_seen_tables = std::ranges::all_of(
      subject.manifest.base->files, [this](const auto& file) { return bases_->HasObject(file); });
  const Result<ProofFindings> findings = proof_->Run(subject);
  if (!findings) {
    return state_.EndStep(
        ArchiveDuty::kProof,
        Error{findings.error().code, "cannot check the archive: " + findings.error().context});
  }
  if (findings->lost_manifest > state_.record.current.lost_manifest) {
    state_.record.current.lost_manifest = findings->lost_manifest;
    state_.NoteGap(
        state_.setup.store->url() + "/" + ManifestObject(findings->lost_manifest) +
        " is missing, although it is within the retention: check the bucket's lifecycle rules, "
        "and run 'firn archive verify'");
  }
  if (findings->returned_history && !bases_->is_pending()) {
    bases_->PrependHistory(*findings->returned_history);
    MutexLock lock(state_.mutex);
    state_.bases.RequestBase();
  }
  if (findings->loss) {
    Repair(*findings);
  } else if (findings->is_unfinished) {
    triggers_.run_again();
    MutexLock lock(state_.mutex);
    state_.proof.NoteUnfinishedCheck();
  } else {
    state_.EndStep(ArchiveDuty::kProof, CheckBaseForLostBlocks());
  }
}

// A table with lost blocks passes its checksums, but a restore fails on it, and no repair helps.
Result<void> BaseLane::CheckBaseForLostBlocks() {
  MutexLock lock(state_.mutex);
  const std::optional<Error> lost = FindLostBlocks(*state_.bases.tree().version, &*bases_);
  if (lost && !state_.proof.is_beyond_repair()) {
    state_.duties.AnnounceAgain(ArchiveDuty::kProof);
  }
  state_.proof.set_beyond_repair(lost.has_value());
  return lost ? *lost : Result<void>();
}

// A new base replaces a lost manifest or table. Pieces cannot be made again, so after the loss of
// one, the base also starts a new run, which needs no earlier piece.
void BaseLane::Repair(const ProofFindings& findings) {
  bases_->NoteLost(findings.tables);
  state_.log.SkipTo(findings.stray_log_end);
  {
    MutexLock lock(state_.mutex);
    if (findings.is_log_broken) {
      state_.backlog.Break(RunCause::kRepair);
    }
    state_.proof.NoteLoss(state_.bases.RequestBase());
  }
  triggers_.upload_log();
  state_.EndStep(ArchiveDuty::kProof,
                 Error{ErrorCode::kCorruption,
                       findings.loss->context +
                           ", so the newest state cannot be restored until it is uploaded again"});
}

// While the newest state is in doubt, the older ones stay.
void BaseLane::RunCollection() {
  {
    MutexLock lock(state_.mutex);
    if (!state_.proof.is_proved() || bases_->is_pending() ||
        !collector_.IsDue(bases_->manifest())) {
      return;
    }
  }
  const Result<bool> is_done =
      collector_.Run({.committed = bases_->manifest(),
                      .horizon_max = bases_->own_manifest(),
                      .clock = *clock_,
                      .in_use = bases_->ObjectsInUse(),
                      .proceed = [this] { return state_.Proceed(); },
                      // The engine reports why it cannot flush.
                      .flush_soon = [this] { static_cast<void>(state_.FlushSoon()); }});
  if (!is_done) {
    state_.EndStep(
        ArchiveDuty::kRetention,
        Error{is_done.error().code, "cannot delete expired history: " + is_done.error().context});
  } else if (*is_done) {
    ledger_->current.collected_at = state_.scheduler().clock().UnixNow();
    ledger_->current.collected_retention = bases_->manifest().retention;
    ledger_->Store();
    state_.EndStep(ArchiveDuty::kRetention, {});
  } else {
    triggers_.run_again();
    MutexLock lock(state_.mutex);
    state_.bases.RequestBase();
  }
}

}  // namespace firn
