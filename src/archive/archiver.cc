// SPDX-License-Identifier: Apache-2.0
#include "archive/archiver.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

// A tick may write an event, or wait for a mutex whose holder waits for the disk.
constexpr Lane kArchiveTickLane{"firn-arch-tick", Lane::Work::kLong};
constexpr Lane kPackLane{"firn-arch-pack", Lane::Work::kLong};
constexpr Lane kArchiveLogLane{"firn-arch-log", Lane::Work::kLong};
constexpr Lane kBaseLane{"firn-arch-base", Lane::Work::kLong};

// The longest that a new table waits for a store that neither answers nor fails.
constexpr std::chrono::seconds kRoomWaitMax{10};

std::chrono::nanoseconds TickOf(const ArchiveOptions& options) {
  return std::min<std::chrono::nanoseconds>(options.interval, std::chrono::seconds(1));
}

}  // namespace

Archiver::Archiver(Setup setup)
    : setup_(std::move(setup)),
      backlog_(*setup_.files, setup_.files->directory(), scheduler().clock(), setup_.archive),
      log_(*setup_.store, backlog_),
      tick_task_(scheduler(), kArchiveTickLane, [this] { Tick(); }),
      pack_task_(scheduler(), kPackLane,
                 [this] {
                   backlog_.Pack();
                   ScheduleUnlessFailed(log_task_, log_state_);
                 }),
      log_task_(scheduler(), kArchiveLogLane, [this] { EndStep(log_state_, RunLog()); }),
      base_task_(scheduler(), kBaseLane, [this] { EndStep(base_state_, RunBase()); }) {
  setup_.files->set_before_new_table([this] { AwaitRoom(); });
}

Result<void> Archiver::OnStart(Start start) {
  constexpr std::array kLanes = {kArchiveTickLane, kPackLane, kArchiveLogLane, kBaseLane,
                                 kTransferLane};
  FIRN_TRY(scheduler().Start(kLanes));
  TieredFiles& files = *setup_.files;
  FIRN_TRY(files.DeleteLeftovers(kBacklogFilePrefix));
  if (setup_.archive.options.local_bytes_max == 0) {
    FIRN_TRY(files.DownloadAll());
  }
  if (setup_.is_record_new) {
    FIRN_TRY(WriteLocalRecord(files, files.directory(), setup_.record));
  }
  files.NoteTree(*start.tree.version);
  const StatePoint state{.time = scheduler().clock().UnixNow(),
                         .sequence = start.last_sequence,
                         .applied = start.tree.version->applied()};
  backlog_.Start(state);
  const bool is_own =
      setup_.record.url == setup_.store->url() && setup_.record.database_id == setup_.database_id;
  claim_.emplace(*setup_.store, Claimant{.database_id = setup_.database_id,
                                         .writer = setup_.writer,
                                         .record = is_own ? setup_.record : LocalRecord{},
                                         .state = state});
  MutexLock lock(mutex_);
  tree_ = std::exchange(start.tree, {});
  engine_ = std::move(start);
  cut_at_ = based_.time = Now();
  return {};
}

void Archiver::Begin() {
  MutexLock flushing(flushing_);  // Close may begin on another thread.
  {
    MutexLock lock(mutex_);
    if (!may_flush_ || std::exchange(has_begun_, true)) {
      return;
    }
  }
  tick_task_.Start(TickOf(setup_.archive.options));
  is_started_ = true;
  log_task_.Schedule();
  setup_.files->FetchTailsSoon();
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
    std::swap(tree_, tree);
    ++installs_;
  }
  ScheduleUnlessFailed(base_task_, base_state_);
}

void Archiver::OnIngestBegin() {
  MutexLock lock(mutex_);
  is_ingesting_ = true;
  if (!unbased_since_) {
    const LogBacklog::Summary backlog = backlog_.summary();
    unbased_since_ =
        backlog.run.number == based_run_.number && !backlog.is_dropping ? Now() : backlog.broken_at;
  }
  backlog_.Break(RunCause::kBulkLoad);
}

void Archiver::OnIngestEnd() {
  {
    MutexLock lock(mutex_);
    is_ingesting_ = false;
  }
  ScheduleUnlessFailed(base_task_, base_state_);
}

void Archiver::Tick() {
  const ArchiveOptions& options = setup_.archive.options;
  bool is_due = false;
  bool has_overflowed = false;
  {
    MutexLock lock(mutex_);
    log_state_.awaits_tick = base_state_.awaits_tick = false;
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
  if (is_due) {
    UploadLog();
  }
  ScheduleUnlessFailed(log_task_, log_state_);
  ScheduleUnlessFailed(base_task_, base_state_);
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

void Archiver::ScheduleUnlessFailed(RepeatingTask& task, const TaskState& state) {
  {
    MutexLock lock(mutex_);
    if (!has_begun_ || state.awaits_tick || (stop_ && &task == &log_task_)) {
      return;
    }
  }
  task.Schedule();
}

Result<void> Archiver::Proceed() const {
  MutexLock lock(mutex_);
  if (stop_) {
    return *stop_;
  }
  return is_closed_ ? Error{ErrorCode::kClosed, "the database is closed"} : Result<void>();
}

Result<void> Archiver::RunClaim() {
  FIRN_TRY_ASSIGN(Claimed claimed, claim_->Run());
  claim_.reset();
  const PieceHeader seal = claimed.seal;
  log_.Start(seal);
  setup_.files->NoteArchived(claimed.reusable);
  bases_.emplace(BaseUploader::Dependencies{.setup = setup_.archive,
                                            .store = *setup_.store,
                                            .files = *setup_.files,
                                            .log = log_,
                                            .change_retention = setup_.change_retention,
                                            .confirmed_now = engine_.confirmed_now,
                                            .proceed = [this] { return Proceed(); }},
                 std::move(claimed), setup_.record);
  MutexLock lock(mutex_);
  is_claimed_ = true;
  if (seal.run != seal.number) {
    based_run_ = {.start = seal.last.sequence};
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
    ScheduleUnlessFailed(base_task_, base_state_);
    FIRN_TRY(Proceed());
    FIRN_TRY_ASSIGN(has_uploaded, log_.Upload(ticket));
    if (has_uploaded) {
      EndStep(log_state_, {});
    }
  }
  return {};
}

bool Archiver::MayCapture(const LogBacklog::Summary& backlog) const {
  return is_claimed_ && !is_ingesting_ && !backlog.is_dropping &&
         tree_.last_sequence >= backlog.run.start;
}

Archiver::BaseStep Archiver::NextBaseStep() const {
  const ArchivePace& pace = setup_.archive.pace;
  const LogBacklog::Summary backlog = backlog_.summary();
  if (is_ingesting_ || backlog.is_dropping) {
    return BaseStep::kNone;
  }
  const Time age = Now() - based_.time;
  const bool has_changed = installs_ != based_.installs;
  const bool is_log_long = log_.pieces_end() >= first_piece_ + pace.pieces_per_flush;
  const bool is_due =
      backlog.run.number != based_run_.number || age >= pace.collection_interval ||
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
      // The time comes first, so that the mark covers all records up to it.
      const UnixTime time = scheduler().clock().UnixNow();
      captured = {.tree = tree_, .mark = backlog_.Cut(), .time = time};
      captured_ = {installs_, backlog_.summary().committed_bytes, Now()};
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

Result<void> Archiver::RunBase() {
  setup_.files->Evict();
  {
    MutexLock lock(mutex_);
    changed_.NotifyAll();
    if (!is_claimed_ || stop_) {
      return {};
    }
  }
  FIRN_TRY(Proceed());
  if (!bases_->is_pending()) {
    FIRN_TRY(StartBase());
  }
  if (!bases_->is_pending()) {
    return {};
  }
  Result<std::optional<LocalRun>> committed = bases_->Commit();
  {
    MutexLock lock(mutex_);
    is_record_behind_ = bases_->is_record_behind();
  }
  FIRN_TRY_ASSIGN(const std::optional<LocalRun> run, std::move(committed));
  if (!run) {
    return {};
  }
  setup_.files->Evict();
  {
    MutexLock lock(mutex_);
    based_ = captured_;
    based_run_ = *run;
    first_piece_ = bases_->manifest().base->first_piece;
    unbased_since_.reset();
    changed_.NotifyAll();
  }
  base_task_.Schedule();  // The tree may have changed meanwhile.
  return bases_->CollectGarbageIfDue();
}

void Archiver::EndStep(TaskState& state, const Result<void>& result) {
  std::optional<ArchiveNotice> notice;
  bool stops = false;
  {
    MutexLock lock(mutex_);
    if (stop_ || is_closed_) {
      return;
    }
    const bool was_failing = CurrentError().has_value();
    state = {.error = result ? std::nullopt : std::optional(result.error()),
             .awaits_tick = !result};
    failures_ += result ? 0 : 1;
    stops = !result && EndsArchiving(result.error());
    if (stops) {
      stop_ = result.error();
      notice = {ArchiveNotice::Kind::kStopped, "stopped: " + stop_->context};
    } else if (!result && !was_failing) {
      notice = {ArchiveNotice::Kind::kFailing,
                "failing, and retrying: " + result.error().Describe()};
    } else if (was_failing && !CurrentError()) {
      notice = {ArchiveNotice::Kind::kResumed, "working again"};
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
  ScheduleUnlessFailed(base_task_, base_state_);
  MutexLock lock(mutex_);
  scheduler().WaitFor(mutex_, changed_, kRoomWaitMax, [this]() FIRN_REQUIRES(mutex_) {
    return !has_begun_ || close_deadline_ || CurrentError() || !MayCapture(backlog_.summary()) ||
           !setup_.files->is_over_limit();
  });
}

std::optional<Error> Archiver::CurrentError() const {
  return stop_ ? stop_ : log_state_.error ? log_state_.error : base_state_.error;
}

// A base of a later run has all earlier writes in its tables.
bool Archiver::IsRestorable(const BacklogMark& mark) const {
  return based_run_.number > mark.run.number ||
         (based_run_.number == mark.run.number && log_.PlaceOf(mark, {}));
}

Error Archiver::NotArchived() const {
  if (stop_) {
    return *stop_;
  }
  const std::optional<Error> error = CurrentError();
  return {error && error->code != ErrorCode::kUnavailable ? error->code : ErrorCode::kUnavailable,
          "the newest writes are not archived yet: " +
              (error ? error->context : setup_.store->url() + ": the upload is still running")};
}

Result<void> Archiver::Sync(std::chrono::milliseconds timeout) {
  const BacklogMark mark = UploadLog();
  MutexLock lock(mutex_);
  scheduler().WaitFor(mutex_, changed_, timeout, [this, &mark]() FIRN_REQUIRES(mutex_) {
    return stop_ || is_closed_ || IsRestorable(mark);
  });
  return !stop_ && IsRestorable(mark) ? Result<void>() : NotArchived();
}

ArchiveStatus Archiver::status() const {
  ArchiveStatus status;
  setup_.store->AddCounts(status);
  setup_.files->AddUsage(status);
  MutexLock lock(mutex_);
  const LogBacklog::Summary backlog = backlog_.summary();
  const Time now = Now();
  Time since = std::min(backlog.since.value_or(now), log_.in_flight_since().value_or(now));
  if (backlog.is_dropping || backlog.run.number != based_run_.number) {
    since = std::min(since, unbased_since_.value_or(backlog.broken_at));
  }
  status.lag = std::chrono::ceil<std::chrono::milliseconds>(now - since);
  if (const auto place = log_.PlaceOf({.run = based_run_}, {})) {
    status.archived_sequence = place->last_sequence.value;
  }
  status.error = CurrentError();
  status.is_stopped = stop_.has_value();
  status.gaps = backlog.overflows;
  status.backlog_bytes = backlog.packed_bytes;
  return status;
}

void Archiver::AwaitAtClose(const std::function<bool()>& done) {
  scheduler().WaitFor(mutex_, changed_, std::max(Time(0), *close_deadline_ - Now()),
                      [this, &done]() FIRN_REQUIRES(mutex_) {
                        return stop_ || failures_ > failures_before_close_ || done();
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
    log_state_.awaits_tick = base_state_.awaits_tick = false;
    changed_.NotifyAll();
  }
  const BacklogMark mark = UploadLog();
  {
    MutexLock lock(mutex_);
    AwaitAtClose([this, &mark]() FIRN_REQUIRES(mutex_) { return IsRestorable(mark); });
  }
  MutexLock lock(flushing_);
  may_flush_ = false;
}

Result<void> Archiver::OnClosed(bool are_writes_durable) {
  constexpr std::uint64_t kBaseLogBytesPerLeft = 16;
  if (!is_started_) {
    pack_task_.Stop();
    backlog_.Discard();
    return {};
  }
  const BacklogMark mark = UploadLog();
  {
    MutexLock lock(mutex_);
    // Spares the next machine a long replay.
    wants_last_base_ = setup_.files->needs_upload() ||
                       backlog_.summary().committed_bytes - based_.log_bytes >=
                           setup_.archive.pace.base_log_bytes / kBaseLogBytesPerLeft;
    AwaitAtClose([this, &mark]() FIRN_REQUIRES(mutex_) {
      // If the local record stayed behind, readers would take the next open for another history.
      return IsRestorable(mark) && !is_record_behind_ &&
             !(wants_last_base_ && installs_ != based_.installs && MayCapture(backlog_.summary()));
    });
    is_closed_ = true;
    changed_.NotifyAll();
  }
  tick_task_.Stop();
  pack_task_.Stop();
  log_task_.Stop();
  base_task_.Stop();
  backlog_.Discard();
  setup_.files->StopFetchingTails();
  FlushedTree last_tree;
  {
    MutexLock lock(mutex_);
    std::swap(last_tree, tree_);
    if (stop_ || !IsRestorable(mark)) {
      return NotArchived();
    }
  }
  if (const auto end = log_.PlaceOf(mark, {}); end && are_writes_durable) {
    static_cast<void>(bases_->NoteClosedAt(*end));  // Without it, the next open starts a new run.
  }
  return {};
}

}  // namespace firn
