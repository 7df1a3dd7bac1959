// SPDX-License-Identifier: Apache-2.0
// The Raft log on disk (docs/internals/format/raft-log.md). It stores consecutive entries in WAL
// segments, and replaces the engine's own WAL, which a replica disables. Writing an entry at or
// below the last index truncates the log from there.
//
// Write runs on the I/O thread. Everything else runs on the driver's thread, which adopts entries
// once they are durable, so Raft sees only what is on disk (or in the page cache, at process
// durability). Recent entries are cached; older ones are read back and verified.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/log/log_mark.h"
#include "wal/log.h"
#include "wal/log_replay.h"

namespace firn {

struct RaftLogSetup {
  FileSystem& files;
  std::string directory;  // Must exist and be dedicated to the log.
  bool create = false;    // Create a missing log instead of returning kCorruption.
  Durability durability = Durability::kDisk;  // Guaranteed when Write returns.
  std::uint64_t segment_bytes = std::uint64_t{16} << 20;
  WalAppend way = WalAppend::kAuto;
  std::size_t cache_bytes = std::size_t{16} << 20;  // Size of the entry cache.
  // The last entry in the state machine's tables. A log that lacks it, or has a different term
  // there, was superseded by a snapshot and is reset to this position.
  LogStart flushed;
  WalNumber min_live{1};  // The min_live_segment() persisted before segments were released.
};

// An entry whose data may still have to be read: see RaftLog::Load.
struct StoredEntry {
  LogEntry entry;
  std::optional<LogPlace> place;  // Empty once `entry` has its data.
};

class RaftLog {
 public:
  // kCorruption for a bad record (naming the file and offset) or a gap between `flushed` and the
  // first entry. kUnsupported, kIo, kNoSpace.
  static Result<std::unique_ptr<RaftLog>> Open(RaftLogSetup setup);

  // Open in two steps, for a log that may be damaged. Inspect changes no file, and ends the log
  // where damage() begins. StartWriting drops the rest for good.
  static Result<std::unique_ptr<RaftLog>> Inspect(RaftLogSetup setup);
  Result<void> StartWriting();
  // The kCorruption that Open would return.
  const std::optional<Error>& damage() const { return damage_; }
  // Where the readable records ended.
  const LogMark& replayed_end() const { return replayed_end_; }
  LogPlace first_rejected() const {
    return {replayed_.end.segment, replayed_.end.offset, replayed_.end.running_crc};
  }

  // An empty log for a node without a store. It leaves the files alone until BeginSegment, and
  // takes no entries before that.
  static std::unique_ptr<RaftLog> Blank(RaftLogSetup setup);

  // The on-disk location of each entry.
  using Places = std::vector<LogPlace>;

  // Appends the entries, each tagged with `commit`. Syncs unless the durability is kProcess and
  // none changes the membership. One Write at a time, concurrently with any other method. After
  // kNoSpace, adopt nothing and retry with the same entries: the retry resumes where the write
  // failed. All other errors are fatal.
  Result<Places> Write(std::span<const LogEntry> entries, LogIndex commit);

  // Makes earlier writes survive power loss. Thread-safe. kIo is fatal.
  Result<void> Sync() { return log_ != nullptr ? log_->Sync() : Result<void>(); }
  // The end of the last record, which may not be synced yet. On Write's thread.
  LogMark end() const;

  // Moves in the entries that Write made durable. The first must be at most LastIndex() + 1.
  void Adopt(std::span<LogEntry> entries, const Places& places);

  LogIndex FirstIndex() const { return start_.index.Next(); }
  LogIndex LastIndex() const { return {start_.index.value + slots_.size()}; }
  // Returns 0 outside [FirstIndex() - 1, LastIndex()].
  Term TermAt(LogIndex index) const;
  // The index must be in the log.
  EntryKind KindAt(LogIndex index) const { return At(index).kind; }
  // The highest commit index found when the log was opened.
  LogIndex recovered_commit() const { return recovered_commit_; }

  // The index must be in the log. kCorruption or kIo if the entry is unreadable.
  Result<LogEntry> Read(LogIndex index) const;
  // Read in two steps. Find does no I/O. Load is thread-safe.
  StoredEntry Find(LogIndex index) const;
  Result<void> Load(StoredEntry& stored) const;
  // Empty if the entry is not cached. Valid until the log changes.
  std::optional<EntryView> ViewCached(LogIndex index) const;

  // Payload bytes of the entries [low, high), clamped to the log.
  std::uint64_t BytesOf(LogIndex low, LogIndex high) const;
  // Payload bytes of all entries.
  std::uint64_t bytes() const { return bytes_; }
  // Drops entries up to `index`, at most LastIndex(). ReleaseSegments deletes their segments.
  void Trim(LogIndex index);
  // The index to trim to so that at most `bytes_max` remain; FirstIndex() - 1 if all entries fit.
  LogIndex TrimPoint(std::uint64_t bytes_max) const;
  // Recovery needs no segment below this one. The caller must persist it before releasing segments,
  // so that a partly deleted segment is never read.
  WalNumber min_live_segment() const { return start_segment_; }
  // Deletes segments below `min_live`. Does I/O; one call at a time, concurrently with Write. The
  // next call retries failed deletions.
  Result<void> ReleaseSegments(WalNumber min_live) { return log_->Release(min_live); }

  // Durably restarts the log after `start`, when a snapshot replaces all entries. No Write may be
  // in flight.
  Result<void> Reset(const LogStart& start);
  // Reset in steps. BeginSegment returns the new log's first segment; earlier ones are obsolete
  // once the snapshot is installed. WriteStart runs on Write's thread, AdoptStart on Adopt's.
  Result<WalNumber> BeginSegment();
  Result<LogPlace> WriteStart(const LogStart& start);
  void AdoptStart(const LogStart& start, const LogPlace& place);

 private:
  struct Slot {
    Term term;
    EntryKind kind = EntryKind::kData;
    LogPlace place;
    std::uint64_t size = 0;
    std::uint64_t end = 0;          // Running total of `size`, including this slot.
    std::optional<EntryData> data;  // Empty if not cached.
  };

  explicit RaftLog(RaftLogSetup setup) : setup_(std::move(setup)) {}

  Result<void> ReadFiles();
  Result<void> CreateWriter();
  Result<void> Replay(const LogRecord& record);
  void Truncate(LogIndex from);
  void Push(Slot slot);
  const Slot& At(LogIndex index) const { return slots_[index.value - start_.index.value - 1]; }

  const RaftLogSetup setup_;
  std::unique_ptr<Log> log_;  // Null until writing starts.
  ReplayReport replayed_;
  LogMark replayed_end_;
  std::optional<Error> damage_;
  bool needs_start_ = false;  // The files do not continue the tables.

  // Used by Write: the entries appended before kNoSpace, and the last position in the files.
  Places unfinished_;
  LogStart written_last_;

  // Used on the driver's thread.
  LogStart start_;          // During recovery its term may be 0 (unknown).
  std::deque<Slot> slots_;  // Starts at start_.index + 1.
  LogIndex cached_from_;    // Entries from here on have their data in memory.
  std::size_t cached_bytes_ = 0;
  std::uint64_t bytes_ = 0;
  WalNumber start_segment_;  // The segment that holds start_.
  LogIndex recovered_commit_;
};

// The payload of a log record. Start records have no data.
struct RaftLogRecord {
  enum class Kind : std::uint8_t { kData = 0, kMembership = 1, kStart = 2, kJointMembership = 3 };

  LogIndex commit;
  Term term;
  Kind kind = Kind::kData;
  std::string_view data;

  friend bool operator==(const RaftLogRecord&, const RaftLogRecord&) = default;
};
// Encodes everything except `data`.
std::string EncodeRecordHead(const RaftLogRecord& record);
// kCorruption if malformed, kUnsupported for an unknown kind.
Result<RaftLogRecord> DecodeRaftLogRecord(std::string_view payload);

}  // namespace firn
