// SPDX-License-Identifier: Apache-2.0
#include "db/housekeeper.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

#include "base/epoch.h"
#include "db/shared_resources.h"
#include "firn/resources.h"

namespace firn {

void Housekeeper::Start() {
  const Options& options = state_.setup.options;
  if (options.resources != nullptr) {
    options.resources->shared().Join(*state_.memory, options.memtable_bytes);
  }
  rate_.Start(state_.setup.Now());
  ticker_.Start(kInterval);
}

void Housekeeper::Stop() {
  ticker_.Stop();
  preparer_.Stop();
}

void Housekeeper::LeaveSharedResources() {
  if (const auto& resources = state_.setup.options.resources) {
    resources->shared().Leave(*state_.memory);
  }
}

std::chrono::nanoseconds Housekeeper::Tick() {
  // Notices steps of the wall clock. During a sleep, that happens with each poll of the free space.
  state_.tree.StoreTime();
  RefreshReserve();
  uses_.health.ReportChanges();
  uses_.health.ReportDamage();
  std::chrono::nanoseconds due = ShareMemory();
  uses_.flusher.RecheckFreeSpace();
  uses_.compactor.RecheckFreeSpace();
  uses_.writes.MarkIdleLog();
  if (state_.background_error.no_space()) {
    uses_.flusher.Schedule();
  }
  due = std::min(due, CollectRetired());
  state_.memory->SizeCache();
  due = std::min(due, FollowLoad());
  UpdateReserve();
  uses_.reserve.RefillLog();
  due = std::min(due, FlushDeletes());
  state_.tree.DeleteRemoved();

  const std::chrono::nanoseconds now = state_.setup.Now();
  due = MustKeepTicking() ? now : std::min(due, uses_.reserve.NextUpdate());
  if (due > now + kInterval) {
    uses_.reserve.MarkStale();
  }
  return due;
}

// A replica's store never sleeps: its node ticks anyway, and tells its peers when the disk is full.
bool Housekeeper::MustKeepTicking() const {
  const bool is_flushing =
      !state_.view()->frozen_newest_first.empty() && !state_.background_error.stopped();
  return ticker_.was_woken() || is_flushing || uses_.health.HasUnreportedStalls() ||
         state_.tree.tables().refused() > 0 || state_.setup.replicated_time != nullptr;
}

std::chrono::nanoseconds Housekeeper::ShareMemory() {
  const std::shared_ptr<Resources>& resources = state_.setup.options.resources;
  if (resources == nullptr) {
    return Alarm::kNever;
  }
  const std::uint64_t operations = uses_.write_counters.writes.load(std::memory_order_relaxed) +
                                   uses_.read_counters.Sum(ReadEvent::kGets);
  return resources->shared().NoteOperations(*state_.memory, operations, state_.setup.Now());
}

// All databases of a process share the retired objects, and a busy one must not keep the others
// awake. So a marker is retired after this database's objects, and only that is waited for.
std::chrono::nanoseconds Housekeeper::CollectRetired() {
  if (EpochRetiredBytes() == 0) {
    return Alarm::kNever;
  }
  if (ticker_.was_woken()) {
    const auto marker = std::make_shared<char>();
    retired_marker_ = marker;
    RetireInEpoch(0, [marker] {});
  }
  CollectEpochs();
  return retired_marker_.expired() ? Alarm::kNever : state_.setup.Now();
}

std::chrono::nanoseconds Housekeeper::FollowLoad() {
  const std::chrono::nanoseconds now = state_.setup.Now();
  const bool was_idle = rate_.is_idle();
  const bool was_silent = rate_.is_silent();
  rate_.Observe(now, uses_.write_counters.writes.load(std::memory_order_relaxed),
                uses_.write_counters.user_bytes.load(std::memory_order_relaxed),
                uses_.controller.under_pressure());
  // Also retries compactions that ran out of space.
  std::chrono::nanoseconds due = uses_.compactor.Tick(rate_);
  is_idle_ = rate_.is_idle();
  if ((rate_.is_idle() && !was_idle) || (rate_.is_silent() && !was_silent)) {
    state_.memory->ReleaseSpareMemory();
    ReleaseSpareSegments();
  }
  if (rate_.is_idle()) {
    due = std::min(due, idle_flusher_.FlushIfDue(now - rate_.idle_at()));
  } else {
    due = std::min(due, rate_.idle_at());
  }
  return rate_.is_silent() ? due : now;
}

void Housekeeper::RefreshReserve() {
  if (uses_.reserve.is_stale()) {
    uses_.reserve.Update(ContentsOf(*state_.view()), SpaceReserve::Files::kKeep);
  }
}

void Housekeeper::ReleaseSpareSegments() {
  if (Log* log = uses_.writes.log()) {
    log->ReleaseSpareSegments();
  }
}

void Housekeeper::UpdateReserve() {
  if (uses_.reserve.is_nearly_full()) {
    ReleaseSpareSegments();  // Large segments would use up the reserve.
  }
  using Files = SpaceReserve::Files;
  const std::shared_ptr<const View> view = state_.view();
  // Running work may have counted on the space that is free.
  const bool is_working = !view->frozen_newest_first.empty() || uses_.compactor.is_running();
  uses_.reserve.Update(ContentsOf(*view), is_working && uses_.reserve.is_nearly_full()
                                              ? Files::kKeep
                                          : is_idle_ ? Files::kResize
                                                     : Files::kGrow);
}

std::chrono::nanoseconds Housekeeper::FlushDeletes() {
  // While puts are refused, deletes that never pause must free space too.
  constexpr std::chrono::seconds kDelayMax{1};
  const std::chrono::nanoseconds now = state_.setup.Now();
  const bool has_waited = rate_.is_silent() || (uses_.reserve.room_bytes() == 0 &&
                                                now - deletes_flushed_at_ >= kDelayMax);
  const bool history_trimmed = rate_.is_silent() && history_trimmed_.exchange(false);
  if (!history_trimmed && !uses_.compactor.IsFlushOfDeletesDue(*state_.view(), has_waited)) {
    return Alarm::kNever;
  }
  deletes_flushed_at_ = now;
  if (const Result<void> frozen = uses_.writes.FlushSoon();
      !frozen && frozen.error().code == ErrorCode::kNoSpace) {
    uses_.compactor.NoteNoSpaceForFlush();
  }
  return state_.background_error.stopped() ? Alarm::kNever : now;
}

void Housekeeper::PrepareMemory() {
  if (uses_.writes.log() != nullptr) {
    uses_.writes.log()->Prepare();
  }
  const std::shared_ptr<const View> view = state_.view();
  // Large records fault their memory in page by page. Prefaulting it all on another thread would
  // take the writer's CPU for longer than any one write waits.
  if (!view->active->has_large_records()) {
    state_.memory->PrepareChunk();
  }
  state_.memory->SizeCache();
}

}  // namespace firn
