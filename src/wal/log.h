// SPDX-License-Identifier: Apache-2.0
//
// The writer of the write-ahead log. The log is a chain of preallocated segments of framed records
// (docs/internals/format/wal.md). One thread appends while others may sync.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log_position.h"
#include "wal/log_setup.h"
#include "wal/segment_pool.h"

namespace firn::wal {

enum class RecordKind : std::uint8_t;
struct RecordHeader;
struct SegmentHeader;

}  // namespace firn::wal

namespace firn {

struct LogCounters {
  std::uint64_t appended_bytes = 0;  // Includes record headers.
  std::uint64_t syncs = 0;           // Device syncs; one may serve many callers.
};

class Log {
 public:
  // Rewrites the parts of earlier segments not recorded as synced and syncs them, then creates and
  // syncs a new segment. Errors: kNoSpace, kIo.
  static Result<std::unique_ptr<Log>> Create(LogSetup setup);

  // Appends one record whose payload is the concatenation of `parts`. On return it survives a
  // process crash. Rolls over when the segment is full; an oversized record gets a segment sized to
  // fit. After kNoSpace nothing was appended and a retry may succeed. After kIo every later Append
  // and Sync fails with the same error. Only one thread at a time, the appender, may call this.
  //
  // With `awaits_sync`, a LogTail ends before the record until it is synced, or this log is gone.
  Result<void> Append(SequenceNumber first, std::span<const std::string_view> parts,
                      bool awaits_sync = false);
  // Lets the device begin to write the current segment, for a Sync that follows. Appender only.
  void WillSync();

  // Rolls over to a new segment with room for `record_bytes`. If too many are open, first syncs
  // and closes the oldest. Threading and errors as for Append.
  Result<WalNumber> StartSegment(std::uint64_t record_bytes = 0);

  // Makes every Append that returned before this call durable, across all segments. One sync runs
  // at a time and covers all callers that arrived before it began; later callers share the next
  // one. kIo is permanent.
  Result<void> Sync() FIRN_EXCLUDES(mutex_);

  // Appends a sync marker if everything is synced and no record says so yet. This lets replay tell
  // corruption of the last synced records from a torn tail. Call when idle and before closing, then
  // Sync if the marker must survive power loss. Threading and errors as for Append.
  Result<void> MarkSynced();

  // Releases the segments below `min_live`: recycles one as the spare segment and deletes the rest.
  // The manifest edit that makes them obsolete must be durable. May run on any thread, concurrently
  // with Append. After an error, the next call retries.
  Result<void> Release(WalNumber min_live) FIRN_EXCLUDES(mutex_, preparing_);

  // Prepares memory and the next segment ahead of Append. On failure, Append does the work itself
  // and reports the error. Blocks. One caller at a time, concurrently with any other method.
  void Prepare() FIRN_EXCLUDES(mutex_, preparing_);

  // For an idle log: deletes the spare segment and resets the segment size. Thread-safe.
  void ReleaseSpareSegments() { pool_.ReleaseSpareSegments(); }

  // The size of the current segment's file. Thread-safe.
  std::uint64_t segment_bytes() const { return segment_bytes_.load(std::memory_order_relaxed); }
  // Bytes from the start of the log to the end of the last record. Appender only.
  std::uint64_t end_position() const { return current_->start + offset_; }
  // The position up to which the log is durable. Thread-safe.
  std::uint64_t synced_position() const { return synced_.load(std::memory_order_acquire); }

  WalNumber current_segment() const { return current_->number; }  // Appender only.
  std::uint64_t end_offset() const { return offset_; }            // In that segment. Appender only.
  LogPlace last_place() const { return last_place_; }             // The last record. Appender only.
  LogCounters counters() const {                                  // Thread-safe.
    return {.appended_bytes = appended_bytes_.load(std::memory_order_relaxed),
            .syncs = syncs_.load(std::memory_order_relaxed)};
  }

 private:
  struct Segment {
    WalNumber number;
    std::shared_ptr<LogFile> file;
    std::uint64_t start = 0;   // Position of its first byte.
    bool name_synced = false;  // Accessed only by the sync leader.
    bool marks_rest = false;   // Its end is marked as awaiting a sync. Appender only.
    std::atomic<bool> has_marks{false};
  };
  using Segments = std::vector<std::shared_ptr<Segment>>;
  struct FirstRecord {
    WalNumber segment;
    SequenceNumber first;
  };
  // The data that one device sync covers.
  struct Round {
    std::uint64_t covers = 0;  // Position.
    Segments segments;
    std::optional<FirstRecord> first_record;
  };

  explicit Log(LogSetup setup) : setup_(std::move(setup)), pool_(setup_) {}

  Result<void> AppendRecord(wal::RecordKind kind, SequenceNumber first,
                            std::span<const std::string_view> parts, bool awaits_sync);
  void MarkRest(bool awaits_sync);
  static void ClearMarks(const Round& round);
  Result<void> SyncEarlierSegments();
  Result<void> RewriteUnsynced();
  Result<void> LimitOpenSegments() FIRN_EXCLUDES(mutex_);
  Result<void> WriteHeader(const Segment& segment, const wal::SegmentHeader& header);
  Result<void> WriteRecord(const wal::RecordHeader& header,
                           std::span<const std::string_view> parts);
  Result<void> WriteLargeRecord(const wal::RecordHeader& header,
                                std::span<const std::string_view> parts);
  // Makes any error except kNoSpace permanent.
  Result<void> LatchError(Result<void> result) FIRN_EXCLUDES(mutex_);
  Result<void> Failure() const FIRN_EXCLUDES(mutex_);
  // Waits until another thread has synced `wanted` (false) or the caller is the leader (true).
  Result<bool> JoinSync(std::uint64_t wanted) FIRN_EXCLUDES(mutex_);
  Round BeginRound() FIRN_EXCLUDES(mutex_);
  void EndSync(const Result<void>& result) FIRN_REQUIRES(mutex_);
  Result<void> EndRound(const Round& round, Result<void> result) FIRN_EXCLUDES(mutex_);
  Result<void> SyncAll(const Segments& segments);

  const LogSetup setup_;

  // Owned by the appender.
  std::shared_ptr<Segment> current_;
  std::uint64_t offset_ = 0;
  std::uint64_t progress_at_ = 0;  // A record at or past this offset triggers on_progress.
  std::uint32_t running_crc_ = 0;
  LogPlace last_place_;
  std::uint64_t last_record_end_ = 0;  // Position.
  std::uint64_t recorded_synced_ = 0;  // Largest synced position stored in a record or header.

  // Read by any thread.
  std::atomic<std::uint64_t> appended_{0};  // Position.
  std::atomic<std::uint64_t> synced_{0};    // Position.
  std::atomic<std::uint64_t> segment_bytes_{0};
  std::atomic<bool> failed_{false};
  std::atomic<std::uint64_t> appended_bytes_{0};
  std::atomic<std::uint64_t> syncs_{0};

  wal::SegmentPool pool_;  // Internally synchronized.

  Mutex preparing_;  // Held by Prepare; taken before mutex_.
  mutable Mutex mutex_;
  ConditionVariable sync_ended_;
  bool syncing_ FIRN_GUARDED_BY(mutex_) = false;
  std::optional<Error> failure_ FIRN_GUARDED_BY(mutex_);
  std::optional<FirstRecord> first_record_ FIRN_GUARDED_BY(mutex_);  // Until a round covers it.
  // Segments that may hold unsynced bytes, ascending. The last is the current segment.
  std::deque<std::shared_ptr<Segment>> unsynced_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
