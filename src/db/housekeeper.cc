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
  load_.Observe(state_.setup.Now(), writes,
                uses_.write_counters.user_bytes.load(std::memory_order_relaxed),
                uses_.controller.under_pressure());
  uses_.compactor.Tick(load_.is_at_rest());  // Also retries compactions that ran out of space.
  const bool was_silent = is_silent_.exchange(load_.is_silent());
  if ((load_.is_at_rest() && !was_at_rest) || (load_.is_silent() && !was_silent)) {
    state_.memory->ReleaseSpareMemory();
    ReleaseSpareSegments();
  }
  may_shrink_log_ = may_shrink_log_ || !load_.is_at_rest();
  if (load_.is_at_rest() && may_shrink_log_) {
    may_shrink_log_ = ShrinkLog().has_value();  // On a full disk, try once.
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

// The last flush of a load leaves a large segment that is nearly empty. Another flush replaces it
// with a small one.
Result<void> Housekeeper::ShrinkLog() {
  constexpr std::uint64_t kLargeSegmentBytes = std::uint64_t{16} << 20;
  constexpr std::uint64_t kSegmentBytesPerUsed = 16;
  const std::uint64_t bytes =
      uses_.writes.log() != nullptr ? uses_.writes.log()->segment_bytes() : 0;
  if (bytes >= kLargeSegmentBytes && state_.setup.live->compact_when_idle &&
      !state_.background_error.no_space() &&
      UnflushedBytes(*state_.view()) < bytes / kSegmentBytesPerUsed) {
    ReleaseSpareSegments();
    return uses_.writes.FlushSoon();
  }
  return {};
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
                                          : is_silent_ ? Files::kResize
                                                       : Files::kGrow);
}

void Housekeeper::FlushDeletes() {
  const bool history_trimmed = is_silent_ && history_trimmed_.exchange(false);
  if (!history_trimmed && !uses_.compactor.IsFlushOfDeletesDue(*state_.view(), is_silent_)) {
    return;
  }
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
