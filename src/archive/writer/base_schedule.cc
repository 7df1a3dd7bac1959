// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/base_schedule.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"

namespace firn {

void BaseSchedule::Start(FlushedTree tree, std::shared_ptr<ElapsedTime> time) {
  time_ = std::move(time);
  tree_ = std::move(tree);
  based_.time = Now();
}

void BaseSchedule::ContinueRun(SequenceNumber start, const ArchiveBase& base) {
  based_run_ = {.start = start};
  based_.wall_offset =
      DecodeVersionEdit(base.tree).value_or(VersionEdit{}).time.value_or(TimeRecord{}).offset;
  first_piece_ = base.first_piece;
  unbased_since_.reset();
  // Nothing after the newest base expires, so short-lived processes must write one too.
  const UnixTime now = time_ ? time_->Now() : setup_.scheduler->clock().UnixNow();
  if (std::chrono::abs(now - base.written_at) >= setup_.pace.collection_interval) {
    RequestBase();
  }
}

FlushedTree BaseSchedule::NoteInstall(FlushedTree tree, bool has_filter) {
  has_filter ? planner_.Reset() : planner_.NoteInstall(tree);
  ++installs_;
  return std::exchange(tree_, std::move(tree));
}

FlushedTree BaseSchedule::ReleaseTree() {
  planner_.Reset();
  return std::exchange(tree_, {});
}

void BaseSchedule::BeginBulkLoad() {
  ++running_bulk_loads_;
  unbased_since_ = UnbasedSince().value_or(Now());
  backlog_.Break(RunCause::kBulkLoad);
}

void BaseSchedule::EndBulkLoad() {
  FIRN_CHECK(running_bulk_loads_ > 0);
  --running_bulk_loads_;
}

void BaseSchedule::NoteBrokenRun() { unbased_since_ = UnbasedSince(); }

std::optional<BaseSchedule::Time> BaseSchedule::UnbasedSince() const {
  const LogBacklog::Summary backlog = backlog_.summary();
  return backlog.is_dropping || backlog.run.number != based_run_.number
             ? std::optional(unbased_since_.value_or(backlog.broken_at))
             : std::nullopt;
}

void BaseSchedule::ConsiderLastBase() {
  const std::uint64_t left_log_bytes_max = setup_.pace.base_log_bytes / 16;
  wants_last_base_ = tables_.needs_upload() ||
                     backlog_.summary().committed_bytes - based_.log_bytes >= left_log_bytes_max;
}

bool BaseSchedule::MayCapture(const LogBacklog::Summary& backlog) const {
  return running_bulk_loads_ == 0 && !backlog.is_dropping &&
         tree_.last_sequence >= backlog.run.start;
}

BaseSchedule::Step BaseSchedule::NextStep(bool is_retry) const {
  const ArchivePace& pace = setup_.pace;
  const LogBacklog::Summary backlog = backlog_.summary();
  if (running_bulk_loads_ > 0 || backlog.is_dropping) {
    return Step::kNone;
  }
  const Time age = Now() - based_.time;
  const bool is_log_long = log_.pieces_end() >= first_piece_ + pace.pieces_per_flush;
  const bool is_required = backlog.run.number != based_run_.number || !HasServedAll() || is_retry ||
                           age >= pace.collection_interval || HasClockStepped();
  const bool shortens_long_log =
      is_log_long && (has_changed() || tree_.last_sequence >= backlog.last_sequence);
  const bool is_change_due =
      has_changed() &&
      (wants_last_base_ || age >= pace.base_interval ||
       backlog.committed_bytes - based_.log_bytes >= pace.base_log_bytes || tables_.needs_upload());
  if (is_required || shortens_long_log || is_change_due) {
    return MayCapture(backlog) ? Step::kCapture : Step::kFlush;
  }
  return is_log_long ? Step::kFlush : Step::kNone;
}

BaseSchedule::Time BaseSchedule::DueAt() const {
  if (NextStep(/*is_retry=*/false) != Step::kNone) {
    return Time(0);
  }
  const ArchivePace& pace = setup_.pace;
  return based_.time + (has_changed() ? std::min(pace.base_interval, pace.collection_interval)
                                      : pace.collection_interval);
}

CapturedTree BaseSchedule::Capture(const BaseUploader& uploader, bool is_repair) {
  FIRN_INVARIANT("I-A2", running_bulk_loads_ == 0, running_bulk_loads_);
  const BacklogMark mark = backlog_.Cut();
  const BasePlanner::Request request{
      .needs_current_tree =
          mark.run.number != based_run_.number || tables_.needs_upload() || tables_.is_borrowing(),
      .is_uploaded = [&uploader](const std::string& name) { return uploader.IsUploaded(name); },
      .now = Now()};
  BasePlan plan = planner_.Plan(tree_, request);
  const TimeRecord time = time_ != nullptr ? time_->Record() : TimeRecord::OfWallTime({});
  // Without a record, a restore takes `written_at` for the confirmed time of a right clock.
  const bool is_implied = time.offset == UnixTime{0} && time.gap == UnixTime{0} &&
                          time.wall_state == TimeRecord::Wall::kWitnessed;
  plan.tree.time = is_implied ? std::nullopt : std::optional(time);
  captured_ = {installs_, backlog_.summary().committed_bytes, Now(), requests_, time.offset};
  return {.tree = tree_, .plan = std::move(plan), .mark = mark, .is_repair = is_repair};
}

void BaseSchedule::NoteCommit(const LocalRun& run, const ArchiveBase& base) {
  FIRN_INVARIANT("I-A2", run.number >= based_run_.number, run.number, based_run_.number);
  based_ = captured_;
  based_run_ = run;
  first_piece_ = base.first_piece;
  unbased_since_.reset();
}

}  // namespace firn
