// SPDX-License-Identifier: Apache-2.0
//
// Follows the log of one run as it grows, a frame at a time. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "env/scheduler.h"
#include "wal/log_tail.h"

namespace firn {

class ArchiveTail {
 public:
  ArchiveTail(ArchiveStore& store, Scheduler& scheduler) : store_(store), scheduler_(scheduler) {}

  // As FollowSource::ReadLog, for the log that continues `base`.
  Result<TailChunk> Read(const ArchiveBase& base, SequenceNumber sequence);
  // The largest sequence that Read has returned.
  SequenceNumber newest() const { return newest_; }

 private:
  void MoveTo(std::uint64_t piece);
  // Returns false at the end of the run's log.
  Result<bool> NextFrame(const ArchiveBase& base);
  Result<void> Download(const ArchiveBase& base);

  ArchiveStore& store_;
  Scheduler& scheduler_;
  std::uint64_t piece_ = 0;
  std::deque<std::string> pieces_;  // The downloaded pieces, from number piece_ on.
  // Where the next frame starts in pieces_.front(), or 0 if its header is unread.
  std::size_t offset_ = 0;
  std::uint64_t hits_ = 0;     // Pieces downloaded since the end of the log was last seen.
  std::uint64_t largest_ = 1;  // The size of the largest of those pieces.
  std::uint64_t version_ = 0;  // The format version of pieces_.front().
  std::string frame_;
  SequenceNumber position_;  // The last sequence of frame_.
  SequenceNumber newest_;
};

}  // namespace firn
