// SPDX-License-Identifier: Apache-2.0
//
// The write-ahead log: a chain of preallocated segments of framed records (docs/format/wal.md). One
// thread appends; syncing may go on in others at the same time. Replay reads the chain back, cuts a
// torn tail, and reports damage to what had been synced.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// --- Log.

// Where an accepted log ends: what the next segment records of its predecessor.
struct LogEnd {
  WalNumber segment;              // 0 when there is no predecessor.
  std::uint64_t offset = 0;       // Byte of that file after its last accepted record.
  std::uint64_t position = 0;     // The same counted over all segments since the log began.
  std::uint32_t running_crc = 0;  // Of the chain up to there.

  friend bool operator==(const LogEnd&, const LogEnd&) = default;
};

// The newest manifest edit known to be durable, so that a manifest that ends before it is known to
// be damaged.
struct ManifestPosition {
  ManifestNumber manifest;
  std::uint64_t edit = 0;  // Count of edits in it.

  friend auto operator<=>(const ManifestPosition&, const ManifestPosition&) = default;
};

// What the records of a log are. Replay refuses a log of the other content, by name.
enum class LogContent : std::uint8_t {
  kBatches = 1,      // Operations of the engine, by sequence.
  kRaftEntries = 3,  // Entries of a replicated log, by index; in `first`.
};

// Where a record stands and what leads to it: all that reading it alone takes.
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
  std::uint64_t segment_bytes = 0;  // Of the largest; the first ones are smaller.
  std::uint64_t first_segment_bytes = std::uint64_t{1} << 20;
  WalAppend way = WalAppend::kAuto;
  WalNumber first_segment;  // Above every number ever used.
  LogEnd predecessor;
  std::uint64_t synced_position = 0;        // ReplayReport::synced_position.
  std::vector<WalNumber> earlier_segments;  // ReplayReport::segments. The log will release them.
  std::function<ManifestPosition()> durable_manifest;  // Asked when a segment is made. Thread-safe.
  // Called by Append each time Prepare is worth a call; must not wait. May be empty.
  std::function<void()> on_progress = nullptr;
};

struct LogCounters {
  std::uint64_t appended_bytes = 0;  // Records with their headers.
  std::uint64_t syncs = 0;           // Times the device was asked, for any number of callers.
};

class Log {
 public:
  // Writes again what the earlier segments do not call synced, syncs them, then makes and syncs the
  // first segment of its own. kNoSpace, kIo.
  static Result<std::unique_ptr<Log>> Create(LogSetup setup);
  ~Log();

  // Appends one record whose payload is the concatenation of `parts`; it survives the process once
  // this returns. Goes on in a new segment when the current one is full; a record that fits none
  // gets one of its own size. After kNoSpace nothing was appended and a later call may succeed;
  // after kIo every later Append and Sync fails the same way. One thread at a time.
  Result<void> Append(SequenceNumber first, std::span<const std::string_view> parts);

  // Ends the current segment; the next record goes to the returned one. Like Append.
  Result<WalNumber> StartSegment();

  // Makes every Append that returned before the call survive power loss, in all segments. One sync
  // runs at a time and covers all who asked before it began; those who ask meanwhile share the
  // next. kIo is final.
  Result<void> Sync();

  // Records the synced position when everything is synced and no record says so yet: then damage to
  // the last synced records can be told from a torn tail. For an idle log and before closing; Sync
  // after it where the mark itself has to survive power loss. Like Append.
  Result<void> MarkSynced();

  // Segments below `min_live` are not needed: recycles one into the next segment to be, ready
  // before Append needs it, and deletes the rest. The edit that says so must be durable. Any
  // thread; concurrently with Append. After an error a later call tries again.
  Result<void> Release(WalNumber min_live);

  // Has memory, and the next segment, made ready before Append comes to them. Where that fails,
  // Append does it itself and says why. Any thread, one at a time, beside all of the others.
  // Blocks.
  void Prepare();

  // Nobody writes: gives back what was made ready, and lets segments be small again. Any thread.
  void ReleaseSpareSegments();

  // Bytes since the log began, up to the end of the last record. Like Append.
  std::uint64_t end_position() const;
  // Of these, what survives power loss. Any thread.
  std::uint64_t synced_position() const;

  WalNumber current_segment() const;  // Like Append.
  LogPlace last_place() const;        // Of the record appended last. Like Append.
  LogCounters counters() const;       // Any thread.

 private:
  class State;
  explicit Log(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

// What Replay found.
struct ReplayReport {
  LogEnd end;                         // Where the next segment takes up.
  std::uint64_t synced_position = 0;  // What stands before it is synced, the log says, or released.
  WalNumber largest_segment;          // Of files, replayed or not; min_live - 1 at least.
  std::vector<WalNumber> segments;    // All segment files present, ascending.
  ManifestPosition durable_manifest;  // The newest that any header names.
  std::uint64_t records = 0;
  std::uint64_t bytes_cut = 0;  // Torn tail: bytes after the end, up to the last that is not zero.
};

struct ReplayRange {
  WalNumber min_live;
  LogContent content = LogContent::kBatches;
  // Of the directory, where the caller has just listed it.
  std::optional<std::vector<WalNumber>> segments = std::nullopt;
};

// Gives every accepted record of segments >= min_live to `apply`, in order, and stops at its first
// error. kCorruption names the file and the offset of a damaged record or header that had been
// synced, or a missing segment that had been; kUnsupported names what a newer version wrote.
// Changes nothing on disk. Damage to the last synced bytes of all looks like a torn tail when no
// record or segment after them says that they were synced.
Result<ReplayReport> ReplayLog(FileSystem& files, const std::string& directory, ReplayRange range,
                               const std::function<Result<void>(const LogRecord&)>& apply);

// The payload of one record, read and checked again. kCorruption names the file and the offset.
Result<std::string> ReadLogRecord(FileSystem& files, const std::string& directory,
                                  const LogPlace& place);

// "000007.wal"
std::string WalFileName(WalNumber number);
// The number of such a name; nothing for any other name.
std::optional<WalNumber> ParseWalFileName(std::string_view name);

}  // namespace firn

namespace firn::wal {

// --- Sync group.
//
// Whom a sync of the log serves, and whom it waits for (group commit). Writers whose records one
// sync made durable come back with their next ones a few microseconds apart. Began the next sync
// with the first of them, the others would wait for it and then for their own. So it begins when as
// many have asked as there were when the last one ended, or after some pauses. Where these are in
// vain, since the writers have more to do in between, fewer and fewer syncs try them.
//
// The log's mutex is held by whoever calls anything but AwaitOthers.

class SyncGroup {
 public:
  static constexpr int kPauses = 100;
  static constexpr int kSyncsWithoutPauses = 63;  // At most, one after another.

  // A writer asks for a sync. Whether the one under way covers its records already.
  void Join(bool is_covered) {
    asking_.fetch_add(1, std::memory_order_relaxed);
    covered_ += is_covered ? 1 : 0;
  }

  // Before Begin, by the one who is to sync; others join meanwhile.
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
    in_vain_ = IsComplete() ? 0 : std::min(2 * in_vain_ + 1, kSyncsWithoutPauses);
    without_pauses_ = in_vain_;
  }

  // The sync covers the records of all who have joined.
  void Begin() { covered_ = asking_.load(std::memory_order_relaxed); }

  void End() {
    expected_ = asking_.fetch_sub(covered_, std::memory_order_relaxed);
    covered_ = 0;
  }

 private:
  bool IsComplete() const { return asking_.load(std::memory_order_relaxed) >= expected_; }

  std::atomic<int> asking_{0};  // Their records are not known to be synced.
  int covered_ = 0;             // Of them, by the sync under way.

  // Of the one who syncs.
  int expected_ = 0;
  int in_vain_ = 0;  // Grows with each wait that was.
  int without_pauses_ = 0;
};

// --- Segment pool.
//
// The segment files of one log: gives out new ones, and takes back those that are not needed, the
// last of them to be given out again. Recycling zeroes the space and syncs that, so it happens
// where files are taken back, on a background thread, and a new segment is ready before it is
// wanted. Each is four times as large as the one before, up to what was set: a log with little in
// it takes little.
//
// Thread-safe; Take may run beside Release. No file work is done under the mutex.

class SegmentPool {
 public:
  struct Setup {
    FileSystem& files;
    std::string directory;
    std::uint64_t segment_bytes = 0;  // At most.
    std::uint64_t first_bytes = 0;    // Of the first one, and after a rest.
    WalAppend way = WalAppend::kAuto;
    WalNumber next;                   // Numbers from here on are free.
    std::vector<WalNumber> existing;  // Files of earlier runs, ascending.
  };
  struct Taken {
    WalNumber number;
    std::shared_ptr<LogFile> file;
  };

  explicit SegmentPool(Setup setup);
  ~SegmentPool();  // Deletes the segment made ready, if any.

  // A file of zeros with room for `bytes`, numbered above all that were taken before. Its name and
  // size are not synced yet. kNoSpace, kIo.
  Result<Taken> Take(std::uint64_t bytes) FIRN_EXCLUDES(mutex_);
  // Deletes the segment just taken, which could not be used.
  void GiveBack(WalNumber number) FIRN_EXCLUDES(mutex_);
  // Makes a segment ready, if none is or is about to be: Take would have to create it. Where that
  // fails, Take will say why.
  void MakeReady() FIRN_EXCLUDES(mutex_);
  // Makes the first part of the segment that is ready, if one is, storable without waiting.
  void Prepare() FIRN_EXCLUDES(mutex_);
  // Nobody writes: gives back the segment that is ready, if one is, and begins with small ones
  // again.
  void ReleaseSpareSegments() FIRN_EXCLUDES(mutex_);
  // Recycles or deletes all files below `min_live`. What failed is tried again by the next call.
  Result<void> Release(WalNumber min_live) FIRN_EXCLUDES(mutex_);

 private:
  std::string PathOf(WalNumber number) const;
  // Of `bytes`, or where there is no space for as many, of less: `bytes_min` at least.
  Result<std::unique_ptr<LogFile>> Create(WalNumber number, std::uint64_t bytes,
                                          std::uint64_t bytes_min);
  std::uint64_t BytesOfNext() const FIRN_REQUIRES(mutex_);
  // Makes `victim` the segment that is ready; whether its file is gone.
  bool Recycle(WalNumber victim) FIRN_EXCLUDES(mutex_);
  // The segment that the caller is to make ready; nothing when that is not wanted, or is smaller
  // than `bytes_min`.
  struct Wanted {
    WalNumber number;
    std::uint64_t bytes = 0;
  };
  std::optional<Wanted> BeginMaking(std::uint64_t bytes_min = 0) FIRN_EXCLUDES(mutex_);
  void EndMaking(WalNumber number, std::shared_ptr<LogFile> file) FIRN_EXCLUDES(mutex_);
  void AddExisting(WalNumber number) FIRN_REQUIRES(mutex_);

  const Setup setup_;
  Mutex mutex_;
  WalNumber next_ FIRN_GUARDED_BY(mutex_);
  WalNumber last_taken_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t bytes_taken_ FIRN_GUARDED_BY(mutex_) =
      0;  // Size of segment last_taken_; 0: sizes begin anew.
  std::vector<WalNumber> existing_ FIRN_GUARDED_BY(mutex_);  // Ascending.
  std::optional<Taken> ready_ FIRN_GUARDED_BY(mutex_);
  bool making_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::wal
