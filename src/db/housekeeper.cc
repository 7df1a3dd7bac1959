// SPDX-License-Identifier: Apache-2.0
#include "db/housekeeper.h"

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
  load_.Start(state_.setup.Now());
  ticker_.Start(kInterval);
}

void Housekeeper::Stop() {
  ticker_.Stop();
  preparer_.Stop();
  if (const auto& resources = state_.setup.options.resources) {
    resources->shared().Leave(*state_.memory);
  }
}

void Housekeeper::Tick() {
  static_cast<void>(state_.tree.ConfirmedNow());  // Notices steps of the wall clock.
  uses_.health.ReportChanges();
  uses_.health.ReportDamage();
  const std::uint64_t writes = uses_.write_counters.writes.load(std::memory_order_relaxed);
  if (state_.setup.options.resources != nullptr) {
    state_.setup.options.resources->shared().NoteOperations(
        *state_.memory, writes + uses_.read_counters.Sum(ReadEvent::kGets), state_.setup.Now());
  }
  uses_.flusher.RecheckFreeSpace();
  uses_.compactor.RecheckFreeSpace();
  uses_.writes.MarkIdleLog();
  if (state_.background_error.no_space()) {
    uses_.flusher.Schedule();
  }
  if (EpochRetiredBytes() > 0) {
    CollectEpochs();
  }
  state_.memory->SizeCache();
  const bool was_at_rest = load_.is_at_rest();
  const bool was_silent = load_.is_silent();
  load_.Observe(state_.setup.Now(), writes,
                uses_.write_counters.user_bytes.load(std::memory_order_relaxed),
                uses_.controller.under_pressure());
  uses_.compactor.Tick(load_.is_at_rest());  // Also retries compactions that ran out of space.
  is_at_rest_ = load_.is_at_rest();
  if ((load_.is_at_rest() && !was_at_rest) || (load_.is_silent() && !was_silent)) {
    state_.memory->ReleaseSpareMemory();
    ReleaseSpareSegments();
  }
  if (load_.is_at_rest()) {
    idle_flusher_.FlushIfDue(load_.time_since_load());
  }
  UpdateReserve();
  uses_.reserve.RefillLog();
  FlushDeletes();
  state_.tree.DeleteRemoved();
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
                                          : is_at_rest_ ? Files::kResize
                                                        : Files::kGrow);
}

void Housekeeper::FlushDeletes() {
  // While puts are refused, deletes that never pause must free space too.
  constexpr std::chrono::seconds kDelayMax{1};
  const std::chrono::nanoseconds now = state_.setup.Now();
  const bool has_waited = load_.is_silent() || (uses_.reserve.room_bytes() == 0 &&
                                                now - deletes_flushed_at_ >= kDelayMax);
  const bool history_trimmed = load_.is_silent() && history_trimmed_.exchange(false);
  if (!history_trimmed && !uses_.compactor.IsFlushOfDeletesDue(*state_.view(), has_waited)) {
    return;
  }
  deletes_flushed_at_ = now;
  if (const Result<void> frozen = uses_.writes.FlushSoon();
      !frozen && frozen.error().code == ErrorCode::kNoSpace) {
    uses_.compactor.NoteNoSpaceForFlush();
  }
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
