// SPDX-License-Identifier: Apache-2.0
//
// The write-ahead log, with its group commit and segment pool. The log is a chain of preallocated
// segments of framed records (docs/format/wal.md). One thread appends while others may sync. Replay
// reads the chain back, drops a torn tail, and reports corruption of synced data.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// --- Log positions and replay.

// The end of the accepted log. Each segment header stores this for its predecessor.
struct LogEnd {
  WalNumber segment;              // 0 when there is no predecessor.
  std::uint64_t offset = 0;       // File offset just past the last accepted record.
  std::uint64_t position = 0;     // The same point, in bytes since the start of the log.
  std::uint32_t running_crc = 0;  // Running checksum up to this point.

  friend bool operator==(const LogEnd&, const LogEnd&) = default;
};

// The newest manifest edit known to be durable. A manifest that ends before it is corrupt.
struct ManifestPosition {
  ManifestNumber manifest;
  std::uint64_t edit = 0;  // Number of edits in the manifest.

  friend auto operator<=>(const ManifestPosition&, const ManifestPosition&) = default;
};

// The type of records in a log. Replay rejects the other type and names it in the error.
enum class LogContent : std::uint8_t {
  kBatches = 1,      // Engine write batches; `first` is a sequence.
  kRaftEntries = 3,  // Raft log entries; `first` is the index.
};

// Everything needed to read and verify a single record.
struct LogPlace {
  WalNumber segment;
  std::uint64_t offset = 0;
  std::uint32_t previous_crc = 0;  // The running checksum before it.

  friend bool operator==(const LogPlace&, const LogPlace&) = default;
};

struct LogRecord {
  LogPlace place;
  SequenceNumber first;
  std::string_view payload;
};

struct LogSetup {
  FileSystem& files;
  std::string directory;
  LogContent content = LogContent::kBatches;
  std::uint64_t segment_bytes = 0;  // Maximum size; the first segments are smaller.
  std::uint64_t first_segment_bytes = std::uint64_t{1} << 20;
  WalAppend way = WalAppend::kAuto;
  WalNumber first_segment;  // Must exceed every number used before.
  LogEnd predecessor;
  std::uint64_t synced_position = 0;        // ReplayReport::synced_position.
  std::vector<WalNumber> earlier_segments;  // ReplayReport::segments. The log will release them.
  std::function<ManifestPosition()> durable_manifest;  // Called per new segment. Thread-safe.
  // Append calls this whenever Prepare has work to do. Must not block. May be empty.
  std::function<void()> on_progress = nullptr;
};

struct LogCounters {
  std::uint64_t appended_bytes = 0;  // Includes record headers.
  std::uint64_t syncs = 0;           // Device syncs; one may serve many callers.
};

struct ReplayReport {
  LogEnd end;                         // Where the next segment continues.
  std::uint64_t synced_position = 0;  // Earlier data is recorded as synced, or was released.
  WalNumber largest_segment;          // Includes files not replayed; at least min_live - 1.
  std::vector<WalNumber> segments;    // All segment files present, ascending.
  ManifestPosition durable_manifest;  // The newest one in any segment header.
  std::uint64_t records = 0;
  std::uint64_t bytes_cut = 0;  // Size of the torn tail, up to its last nonzero byte.
  std::optional<Error> damage;  // Only with ReplayRange::ends_at_damage.
};

struct ReplayRange {
  WalNumber min_live;
  LogContent content = LogContent::kBatches;
  // The segments in the directory, if the caller has just listed it.
  std::optional<std::vector<WalNumber>> segments = std::nullopt;
  // Drops corrupt synced data and all that follows like a torn tail, and reports it in `damage`.
  // For a log that has other copies.
  bool ends_at_damage = false;
};

// Passes every accepted record of segments >= min_live to `apply`, in order, and stops at its first
// error. Returns kCorruption, with file and offset, if a synced record, header or segment is
// corrupt or missing, and kUnsupported for data from a newer version. Read-only. Corruption of the
// last synced bytes looks like a torn tail unless a later record or segment marks them as synced.
Result<ReplayReport> ReplayLog(FileSystem& files, const std::string& directory, ReplayRange range,
                               const std::function<Result<void>(const LogRecord&)>& apply);

// Reads and verifies the payload of one record. kCorruption names the file and the offset.
Result<std::string> ReadLogRecord(FileSystem& files, const std::string& directory,
                                  const LogPlace& place);

// "000007.wal"
std::string WalFileName(WalNumber number);
// The inverse of WalFileName. Returns nullopt for any other name.
std::optional<WalNumber> ParseWalFileName(std::string_view name);

}  // namespace firn

namespace firn::wal {

enum class RecordKind : std::uint8_t;
struct RecordHeader;
struct SegmentHeader;

// --- Group commit.
//
// Decides how long a sync waits for more writers. The writers that one sync served return with
// their next records a few microseconds apart. If the next sync started with the first of them, the
// others would wait for two syncs. It therefore starts once as many writers have joined as were
// waiting when the last sync ended, or after kPauses pauses. If waiting does not pay off because
// the writers are busy elsewhere, it backs off exponentially.
//
// All methods except AwaitOthers require the log's mutex.

class SyncGroup {
 public:
  static constexpr int kPauses = 100;
  static constexpr int kSyncsWithoutPauses = 63;  // Backoff limit, in consecutive syncs.

  // Registers a writer. `is_covered` means that the sync in flight already covers its records.
  void Join(bool is_covered) {
    waiters_.fetch_add(1, std::memory_order_relaxed);
    covered_ += is_covered ? 1 : 0;
  }

  // The sync leader calls this before Begin to let other writers join.
  template <typename Pause>
  void AwaitOthers(Pause&& pause) {
    if (IsComplete()) {
      return;
    }
    if (without_pauses_ > 0) {
      --without_pauses_;
      return;
    }
    for (int i = 0; i < kPauses && !IsComplete(); ++i) {
      pause();
    }
    backoff_syncs_ = IsComplete() ? 0 : std::min(2 * backoff_syncs_ + 1, kSyncsWithoutPauses);
    without_pauses_ = backoff_syncs_;
  }

  // Starts a sync that covers every writer that has joined.
  void Begin() { covered_ = waiters_.load(std::memory_order_relaxed); }

  void End() {
    expected_ = waiters_.fetch_sub(covered_, std::memory_order_relaxed);
    covered_ = 0;
  }

 private:
  bool IsComplete() const { return waiters_.load(std::memory_order_relaxed) >= expected_; }

  std::atomic<int> waiters_{0};  // Writers whose records are not known to be synced.
  int covered_ = 0;              // How many of them the sync in flight covers.

  // Owned by the sync leader.
  int expected_ = 0;
  int backoff_syncs_ = 0;  // Current backoff; grows with each wait that times out.
  int without_pauses_ = 0;
};

// --- Segment pool.
//
// Manages the segment files of one log: hands out new ones, deletes obsolete ones, and recycles the
// newest of those as a spare. Recycling zeroes and syncs the file, so it runs in Release, on a
// background thread, before the segment is needed. Each segment is four times as large as the last,
// up to the configured size, so a small log uses little space.
//
// Thread-safe; Take may run concurrently with Release. No file I/O happens under the mutex.

class SegmentPool {
 public:
  struct Taken {
    WalNumber number;
    std::shared_ptr<LogFile> file;
  };

  explicit SegmentPool(const LogSetup& setup);  // `setup` must outlive the pool.
  ~SegmentPool();                               // Deletes the spare segment, if any.

  // Returns a zeroed file with room for `bytes`, numbered above all those taken before. Its name
  // and size are not synced yet. Errors: kNoSpace, kIo.
  Result<Taken> Take(std::uint64_t bytes) FIRN_EXCLUDES(mutex_);
  // Deletes a segment that was just taken but could not be used.
  void Discard(WalNumber number) FIRN_EXCLUDES(mutex_);
  // Creates a spare segment for Take, unless one exists or is being created. On failure, Take
  // retries and reports the error.
  void MakeReady() FIRN_EXCLUDES(mutex_);
  // Prefaults the first part of the spare segment, if any, so that writes to it do not stall.
  void Prepare() FIRN_EXCLUDES(mutex_);
  // For an idle log: deletes the spare segment, if any, and resets the segment size.
  void ReleaseSpareSegments() FIRN_EXCLUDES(mutex_);
  // Recycles or deletes all files below `min_live`. The next call retries any that failed.
  Result<void> Release(WalNumber min_live) FIRN_EXCLUDES(mutex_);

 private:
  std::string PathOf(WalNumber number) const;
  // Creates a file of `bytes`. If space is short, tries smaller sizes down to `bytes_min`.
  Result<std::unique_ptr<LogFile>> Create(WalNumber number, std::uint64_t bytes,
                                          std::uint64_t bytes_min);
  std::uint64_t BytesOfNext() const FIRN_REQUIRES(mutex_);
  // Tries to turn `victim` into the spare segment. Returns true if its file was reused.
  bool Recycle(WalNumber victim) FIRN_EXCLUDES(mutex_);
  // The spare segment that the caller should create. BeginSpare returns nullopt if none is needed
  // or it would be smaller than `bytes_min`.
  struct Wanted {
    WalNumber number;
    std::uint64_t bytes = 0;
  };
  std::optional<Wanted> BeginSpare(std::uint64_t bytes_min = 0) FIRN_EXCLUDES(mutex_);
  void FinishSpare(WalNumber number, std::shared_ptr<LogFile> file) FIRN_EXCLUDES(mutex_);
  void AddExisting(WalNumber number) FIRN_REQUIRES(mutex_);

  const LogSetup& setup_;
  Mutex mutex_;
  WalNumber next_ FIRN_GUARDED_BY(mutex_);
  WalNumber last_taken_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t bytes_taken_ FIRN_GUARDED_BY(mutex_) =
      0;  // Size of segment last_taken_; 0 restarts the growth.
  std::vector<WalNumber> existing_ FIRN_GUARDED_BY(mutex_);  // Ascending.
  std::optional<Taken> ready_ FIRN_GUARDED_BY(mutex_);
  bool making_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::wal

namespace firn {

// --- Log writer.

class Log {
 public:
  // Rewrites the parts of earlier segments not recorded as synced and syncs them, then creates and
  // syncs a new segment. Errors: kNoSpace, kIo.
  static Result<std::unique_ptr<Log>> Create(LogSetup setup);

  // Appends one record whose payload is the concatenation of `parts`. On return it survives a
  // process crash. Rolls over when the segment is full; an oversized record gets a segment sized to
  // fit. After kNoSpace nothing was appended and a retry may succeed. After kIo every later Append
  // and Sync fails with the same error. Only one thread at a time, the appender, may call this.
  Result<void> Append(SequenceNumber first, std::span<const std::string_view> parts);

  // Rolls over to a new segment with room for `record_bytes`. Threading and errors as for Append.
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
  };
  using Segments = std::vector<std::shared_ptr<Segment>>;
  // The data that one device sync covers.
  struct Round {
    std::uint64_t covers = 0;  // Position.
    Segments segments;
  };

  explicit Log(LogSetup setup) : setup_(std::move(setup)), pool_(setup_) {}

  Result<void> AppendRecord(wal::RecordKind kind, SequenceNumber first,
                            std::span<const std::string_view> parts);
  Result<void> SyncEarlierSegments();
  Result<void> RewriteUnsynced();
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
  std::atomic<bool> failed_{false};
  std::atomic<std::uint64_t> appended_bytes_{0};
  std::atomic<std::uint64_t> syncs_{0};

  wal::SegmentPool pool_;  // Internally synchronized.
  wal::SyncGroup group_;

  Mutex preparing_;  // Held by Prepare; taken before mutex_.
  mutable Mutex mutex_;
  ConditionVariable sync_ended_;
  bool syncing_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t covering_ FIRN_GUARDED_BY(mutex_) = 0;  // Position that the latest round covers.
  std::optional<Error> failure_ FIRN_GUARDED_BY(mutex_);
  // Segments that may hold unsynced bytes, ascending. The last is the current segment.
  std::deque<std::shared_ptr<Segment>> unsynced_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
