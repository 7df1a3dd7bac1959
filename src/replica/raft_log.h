// SPDX-License-Identifier: Apache-2.0
//
// The replicated log of one node: entries with consecutive indexes in segments of the write-ahead
// log (wal; docs/format/raft-log.md). It takes the place of the engine's own log, which is
// off under a replica. An entry at or below the last index truncates what stands from there on.
//
// Two sides. Write belongs to the thread that waits for the disk. Everything else belongs to the
// thread that drives Raft, which adopts what was written once it is durable; so what this object
// answers Raft is always on disk, or with the kernel at process durability. The newest entries are
// kept in memory, older ones are read back and checked again.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"
#include "raft/log_overlay.h"
#include "raft/types.h"
#include "wal/log.h"

namespace firn {

// --- Raft log.

// An entry that is known by its position alone: the log goes on after it.
struct LogStart {
  LogIndex index;
  Term term;

  friend bool operator==(const LogStart&, const LogStart&) = default;
};

struct RaftLogSetup {
  FileSystem& files;
  std::string directory;  // Its own; must exist.
  bool create = false;    // Begin a log where there is none. Else that is kCorruption.
  Durability durability = Durability::kDisk;  // Of what Write has returned.
  std::uint64_t segment_bytes = std::uint64_t{16} << 20;
  WalAppend way = WalAppend::kAuto;
  std::size_t cache_bytes = std::size_t{16} << 20;  // Of entries kept in memory.
  // What the tables of the state machine hold. A log that lacks it, or has another term there, was
  // overtaken by a state snapshot, and begins anew after it.
  LogStart flushed;
  WalNumber min_live{1};  // What min_live_segment was, durably, before any segment was released.
};

class RaftLog final : public RaftStorage {
 public:
  // kCorruption names the file and the offset; also when entries between `flushed` and the first in
  // the log are missing. kUnsupported, kIo, kNoSpace.
  static Result<std::unique_ptr<RaftLog>> Open(RaftLogSetup setup);

  // Where entries were written, in their order.
  using Places = std::vector<LogPlace>;

  // Appends the entries, each with the commit index known when it is written, and syncs, unless the
  // durability is kProcess and none of them changes the membership. May run
  // beside all else; one at a time. After kNoSpace part of them may be written and none is to be
  // adopted: writing them again is right, and goes on with the first that found no space. Every
  // other error is final.
  Result<Places> Write(std::span<const LogEntry> entries, LogIndex commit);

  // Makes what was written survive power loss. Any thread, beside all else. kIo is final.
  Result<void> Sync() { return log_->Sync(); }

  // Moves in what Write made durable. The first entry is at most one above the last index.
  void Adopt(std::span<LogEntry> entries, const Places& places);

  LogIndex FirstIndex() const override { return start_.index.Next(); }
  LogIndex LastIndex() const override { return {start_.index.value + slots_.size()}; }
  // Of FirstIndex() - 1 to LastIndex(); 0 outside.
  Term TermAt(LogIndex index) const override;
  // Of FirstIndex() to LastIndex().
  EntryKind KindAt(LogIndex index) const override { return At(index).kind; }
  // The largest commit index that was written with an entry when the log was opened.
  LogIndex recovered_commit() const { return recovered_commit_; }

  // The entry, which must be in the log. kCorruption, kIo: it cannot be read back.
  Result<LogEntry> Read(LogIndex index) const;
  std::optional<EntryView> ViewAt(LogIndex index) override;

  // Payload bytes of the entries [low, high), as far as they are here.
  std::uint64_t BytesOf(LogIndex low, LogIndex high) const;
  // Payload bytes of the entries after FirstIndex() - 1.
  std::uint64_t bytes() const { return bytes_; }
  // Forgets entries up to `index`, at most the last. Their segments are deleted by ReleaseSegments.
  void Trim(LogIndex index);
  // The index up to which entries may go so that at most `bytes_max` stay; FirstIndex() - 1 when
  // none have to.
  LogIndex TrimPoint(std::uint64_t bytes_max) const;
  // Segments below hold nothing that opening needs. To be made durable, outside, before they are
  // released: a segment that is half gone must not be read.
  WalNumber min_live_segment() const { return start_segment_; }
  // Deletes segments below. Does file work; beside Write, one at a time. What fails is tried again
  // by the next call.
  Result<void> ReleaseSegments(WalNumber min_live) { return log_->Release(min_live); }

  // The last entry, as if it had not been found when the log was opened. For a planted defect.
  void ForgetLast() { Truncate(LastIndex()); }

  // Begins anew after `start`, durably: a state snapshot has taken the place of all entries. No
  // Write may run.
  Result<void> Reset(const LogStart& start);
  // Its parts. BeginSegment says from which segment on the new log will stand; what is below it is
  // not needed once the state snapshot is in place. WriteStart goes with Write, AdoptStart with
  // Adopt.
  Result<WalNumber> BeginSegment() { return log_->StartSegment(); }
  Result<LogPlace> WriteStart(const LogStart& start);
  void AdoptStart(const LogStart& start, const LogPlace& place);

 private:
  struct Slot {
    Term term;
    EntryKind kind = EntryKind::kData;
    LogPlace place;
    std::uint64_t size = 0;
    std::uint64_t end = 0;            // Of all entries since the first slot that there was.
    std::optional<std::string> data;  // Nothing when it is only on disk.
  };

  explicit RaftLog(RaftLogSetup setup) : setup_(std::move(setup)) {}

  Result<void> Recover();
  Result<void> Take(const LogRecord& record);
  // Whether the entries that were found continue what is flushed.
  Result<bool> ContinuesFlushed() const;
  void Truncate(LogIndex from);
  void Push(Slot slot);
  void EvictOldest();
  const Slot& At(LogIndex index) const { return slots_[index.value - start_.index.value - 1]; }

  const RaftLogSetup setup_;
  std::unique_ptr<Log> log_;

  // Write's: the places of the first entries of one that found no space, and what they end with.
  Places unfinished_;
  LogIndex unfinished_last_;
  Term unfinished_term_;

  // The driver's.
  LogStart start_;          // While recovering, its term may be 0: not known.
  std::deque<Slot> slots_;  // Of start_.index + 1 and so on.
  LogIndex cached_from_;    // Entries from here on have their data in memory.
  std::size_t cached_bytes_ = 0;
  std::uint64_t bytes_ = 0;
  WalNumber start_segment_;  // Where the start can be read from.
  LogIndex recovered_commit_;
  std::optional<LogEntry> viewed_;  // What ViewAt has last read from disk.
};

// The payload of a record of the log, and back. Start records have no data.
struct RaftLogRecord {
  enum class Kind : std::uint8_t { kData = 0, kMembership = 1, kStart = 2, kJointMembership = 3 };

  LogIndex commit;
  Term term;
  Kind kind = Kind::kData;
  std::string_view data;

  friend bool operator==(const RaftLogRecord&, const RaftLogRecord&) = default;
};
// All but the data.
std::string EncodeRecordHead(const RaftLogRecord& record);
// kCorruption when it is none, kUnsupported for a kind that is not known.
Result<RaftLogRecord> DecodeRaftLogRecord(std::string_view payload);

// --- Vote file.
//
// The term a node is in, whom it voted for and which of its stores counts (node_directory.h), in
// the file VOTE, which has two slots (env/file_system.h, docs/format/raft-log.md). A node that
// forgets a vote can vote twice, so every change is synced before anybody hears of it, in every
// durability mode (Raft §5.2; I-R2).

inline constexpr std::string_view kVoteFileName = "VOTE";

struct VoteRecord {
  Term term;
  NodeId vote;  // 0: none.
  std::uint64_t store = 0;

  friend bool operator==(const VoteRecord&, const VoteRecord&) = default;
};

struct VoteSlot {
  std::uint64_t generation = 0;
  VoteRecord record;
};

// One slot as it stands on disk, kSlotBytes long.
std::string Encode(const VoteSlot& slot, std::size_t slot_index);
// Nothing when the checksum is wrong; kUnsupported when a newer version wrote it.
Result<std::optional<VoteSlot>> DecodeVoteSlot(std::string_view bytes, std::size_t slot_index);

class VoteFile {
 public:
  // Syncs the file and its name. kAlreadyExists, kIo, kNoSpace.
  static Result<std::unique_ptr<VoteFile>> Create(FileSystem& files, const std::string& directory,
                                                  const VoteRecord& record);
  // kCorruption when no slot is good, or there is no file: its votes are lost. kUnsupported, kIo.
  static Result<std::unique_ptr<VoteFile>> Open(FileSystem& files, const std::string& directory);

  const VoteRecord& record() const { return record_; }

  // Durable once this returns. Blocks on the disk; one thread at a time. After an error the file
  // must not be used any more.
  Result<void> Write(const VoteRecord& record);

 private:
  VoteFile(std::unique_ptr<TwoSlotFile> file, const VoteRecord& record)
      : file_(std::move(file)), record_(record) {}

  const std::unique_ptr<TwoSlotFile> file_;
  VoteRecord record_;
};

}  // namespace firn
