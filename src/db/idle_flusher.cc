// SPDX-License-Identifier: Apache-2.0
#include "db/idle_flusher.h"

#include <algorithm>
#include <memory>

#include "db/directory/directory.h"
#include "db/tree/space_reserve.h"
#include "db/tree/view.h"
#include "wal/log.h"

namespace firn {

std::chrono::nanoseconds IdleFlusher::FlushIfDue(std::chrono::nanoseconds rested) {
  // The first pauses between batches, which WriteRate does not span yet, must not cost a table
  // each.
  constexpr std::chrono::milliseconds kLongRest{1700};
  const EngineSetup& setup = state_.setup;
  const std::shared_ptr<const View> view = state_.view();
  if (!setup.live->compact_when_idle || !view->frozen_newest_first.empty() ||
      state_.background_error.stopped()) {
    return Alarm::kNever;
  }
  if (!backoff_.IsDue(setup.Now())) {
    return setup.Now();
  }
  if (IsSegmentNearlyEmpty(*view) ||
      (rested >= kLongRest && setup.live->auto_compaction && IsOverheadLarge(*view))) {
    if (Log* const log = writes_.log()) {
      log->ReleaseSpareSegments();  // Makes the next segment small.
    }
    if (writes_.FlushSoon()) {
      log_bytes_ = 0;
      backoff_.NoteSuccess();
    } else {
      backoff_.NoteFailure(setup.Now(), 0);
    }
    return setup.Now();
  }
  return rested < kLongRest ? setup.Now() + (kLongRest - rested) : Alarm::kNever;
}

// As after the last flush of a load.
bool IdleFlusher::IsSegmentNearlyEmpty(const View& view) const {
  constexpr std::uint64_t kLargeSegmentBytes = std::uint64_t{16} << 20;
  constexpr std::uint64_t kSegmentBytesPerUsed = 16;
  const std::uint64_t bytes = writes_.log() != nullptr ? writes_.log()->segment_bytes() : 0;
  return bytes >= kLargeSegmentBytes && UnflushedBytes(view) < bytes / kSegmentBytesPerUsed;
}

// An old measurement is confirmed first, because a flush may have released segments since.
bool IdleFlusher::IsOverheadLarge(const View& view) {
  constexpr std::uint64_t kUnmeasuredBytesMax = 256 << 10;
  if (const Log* const log = writes_.log()) {
    log_bytes_ = std::max(log_bytes_, log->segment_bytes());
    if (measured_at_ && log->counters().appended_bytes - *measured_at_ < kUnmeasuredBytesMax &&
        !ExceedsAllowance(view)) {
      return false;
    }
    MeasureLog(*log);
  }
  return ExceedsAllowance(view);
}

bool IdleFlusher::ExceedsAllowance(const View& view) const {
  constexpr std::uint64_t kAllowedBytes = 4 << 20;
  constexpr std::uint64_t kStoredBytesPerAllowed = 16;
  std::uint64_t overhead = log_bytes_;
  if (state_.setup.environment.holds_reserve) {
    overhead += SpaceReserve::FlushBytes(view.active->data_bytes(), view.active->entry_count());
  }
  if (overhead <= kAllowedBytes) {
    return false;
  }
  std::uint64_t stored = 0;
  view.version->ForEachFile([&stored](int, const TableMeta& file) { stored += file.bytes(); });
  return overhead > stored / kStoredBytesPerAllowed;
}

void IdleFlusher::MeasureLog(const Log& log) {
  measured_at_ = log.counters().appended_bytes;
  log_bytes_ = LogBytesIn(state_.setup.files(), state_.setup.directory);
}

}  // namespace firn
