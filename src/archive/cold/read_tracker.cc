// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/read_tracker.h"

#include <algorithm>

#include "archive/cold/untracked_read_scope.h"

namespace firn {
namespace {

// A scan skips the blocks that are cached in memory, and the values that have been overwritten.
constexpr std::uint64_t kScanGapBytesMax = 64 << 10;

}  // namespace

ReadClock::ReadClock(std::uint64_t local_bytes_max, std::uint64_t chunk_bytes, Alarm& on_review)
    : chunk_bytes_(chunk_bytes),
      review_chunks_(
          std::max<std::uint64_t>(local_bytes_max / chunk_bytes * 2 / kReviewsPerPeriod, 1)),
      on_review_(on_review) {}

void ReadClock::Advance(std::uint64_t chunks) {
  const std::uint64_t before = chunks_read_.fetch_add(chunks);
  if (before / review_chunks_ != (before + chunks) / review_chunks_) {
    is_review_due_ = true;
    on_review_.Wake();
  }
}

ReadTracker::ReadTracker(ReadClock& clock)
    : clock_(clock),
      created_at_(clock.now()),
      streams_({.overlap_bytes = clock.chunk_bytes(), .gap_bytes = kScanGapBytesMax}) {}

void ReadTracker::EnterCurrentPeriod() const {
  const std::uint64_t now = clock_.period();
  if (now != period_) {
    previous_ = now == period_ + 1 ? current_ : RecentReads{};
    current_ = {};
    is_read_ = {};
    period_ = now;
  }
}

void ReadTracker::NoteRead(FileRange read) {
  if (read.begin >= read.end || UntrackedReadScope::is_active() ||
      streams_.Follow(read).position.continues_stream) {
    return;
  }
  const std::uint64_t chunk_bytes = clock_.chunk_bytes();
  const std::uint64_t first = read.begin / chunk_bytes;
  const std::uint64_t end = (read.end - 1) / chunk_bytes + 1;
  {
    MutexLock lock(mutex_);
    EnterCurrentPeriod();
    for (std::vector<bool>& chunks : is_read_) {
      chunks.resize(std::max<std::size_t>(chunks.size(), end));
    }
    const std::array bytes{&current_.once_bytes, &current_.twice_bytes, &current_.thrice_bytes};
    for (std::uint64_t chunk = first; chunk < end; ++chunk) {
      for (std::size_t earlier = 0; earlier < is_read_.size(); ++earlier) {
        if (!is_read_[earlier][chunk]) {
          is_read_[earlier][chunk] = true;
          *bytes[earlier] += chunk_bytes;
          break;
        }
      }
    }
  }
  clock_.Advance(end - first);
}

RecentReads ReadTracker::Recent() const {
  MutexLock lock(mutex_);
  EnterCurrentPeriod();
  return {.once_bytes = std::max(current_.once_bytes, previous_.once_bytes),
          .twice_bytes = std::max(current_.twice_bytes, previous_.twice_bytes),
          .thrice_bytes = std::max(current_.thrice_bytes, previous_.thrice_bytes)};
}

}  // namespace firn
