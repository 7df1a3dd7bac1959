// SPDX-License-Identifier: Apache-2.0
//
// The committed records that the store does not have yet. They are collected in blocks, compressed,
// and moved to files if memory is short. If the backlog overflows, records are dropped until it has
// drained, and a new run begins. Thread-safe.
//
// The compressed blocks in memory take up to a sixteenth of the memory budget, those of the piece
// in flight as much, and the uncompressed blocks half as much. A record is never split. The size of
// a piece is independent of the budget: pieces are uploaded one at a time, so it bounds throughput.
//
// Runs and blocks are counted from the open: a ticket is the number of a block.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/local_record.h"
#include "archive/format/log_piece.h"
#include "archive/setup/archive_setup.h"
#include "archive/writer/piece_content.h"
#include "archive/writer/saved_pieces.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "base/stamp.h"
#include "db/tree/observer_memory.h"
#include "env/file_system.h"

namespace firn {

inline constexpr std::string_view kBacklogFilePrefix = "ARCHIVE-BACKLOG-";

struct LocalRun {
  std::uint64_t number = 1;
  RunCause cause = RunCause::kOpen;
  SequenceNumber start{};  // The last sequence before the run.
};

// The end of the records that were committed by some moment.
struct BacklogMark {
  static constexpr std::uint64_t kDropped = UINT64_MAX;

  LocalRun run{};
  std::uint64_t ticket = 0;
  std::uint64_t change_ticket = 0;  // Later blocks up to `ticket` only mark the time.
  Stamp stamp{};                    // No later record has an earlier one.
};

// The records for one piece. The first piece of a run has no records.
struct BacklogBatch {
  BacklogMark end{};
  std::uint64_t blocks = 0;  // Each has one ticket.
  StatePoint last{};
  std::optional<std::chrono::nanoseconds> since{};  // When its first change was committed.
  bool is_closed = false;
  std::unique_ptr<PieceContent> frames{};
};

class LogBacklog {
 public:
  struct Summary {
    LocalRun run;
    bool is_dropping = false;
    SequenceNumber last_sequence;
    Stamp last_stamp;
    std::uint64_t gaps = 0;                // How often a failure has ended a run.
    RunCause gap_cause = RunCause::kOpen;  // What caused the latest gap.
    std::uint64_t overflows = 0;
    std::uint64_t committed_bytes = 0;  // The size of all records since the open.
    std::uint64_t packed_bytes = 0;
    std::optional<std::chrono::nanoseconds> since;  // When the oldest record was committed.
    std::chrono::nanoseconds broken_at{0};          // When the previous run lost a change.
    std::chrono::nanoseconds logged_at{0};          // When the last block was ended.
  };

  LogBacklog(FileSystem& files, std::string directory, const SavedPieces& saved,
             const ArchiveSetup& setup)
      : files_(files),
        directory_(std::move(directory)),
        saved_(saved),
        clock_(setup.scheduler->clock()),
        setup_(setup) {}

  // Returns `state` with its stamp. `common` is where the archive was left, if that is known.
  StatePoint Start(StatePoint state, const std::optional<CommonState>& common,
                   std::shared_ptr<ObserverMemory> memory);
  // Returns true if a block awaits Pack. If many blocks do, it packs them itself.
  bool Append(const CommittedRecord& record) FIRN_EXCLUDES(mutex_, packing_);
  // Starts a new run, because the database changes without a record.
  void Break(RunCause cause) FIRN_EXCLUDES(mutex_);
  // Ends the current block.
  BacklogMark Cut() FIRN_EXCLUDES(mutex_);
  // Logs the current time if no block has ended for `idle_for`. Only a sole writer does so.
  void MarkTime(std::chrono::nanoseconds idle_for) FIRN_EXCLUDES(mutex_);
  // Logs that no write follows, unless another member may write. `flushed` is the state of the
  // last tree.
  void MarkClosed(const AppliedPoint& flushed) FIRN_EXCLUDES(mutex_);
  // Compresses the ended blocks. It may wait for the local disk, but never for the store.
  void Pack() FIRN_EXCLUDES(mutex_, packing_);

  // Removes the oldest packed blocks of one run, if any is up to `ticket` or they fill a piece.
  // They keep their files, and count toward all limits, until ReleaseTaken or Discard.
  std::optional<BacklogBatch> Take(std::uint64_t ticket) FIRN_EXCLUDES(mutex_, packing_);
  void ReleaseTaken() FIRN_EXCLUDES(mutex_, packing_);
  // Like Restart, because the taken blocks are unreadable. `since` is that of their batch.
  void NoteTakenLost(std::optional<std::chrono::nanoseconds> since) FIRN_EXCLUDES(mutex_, packing_);
  // Drops all records so far, because the log cannot take them. A new run follows.
  void Restart() FIRN_EXCLUDES(mutex_, packing_);
  // Drops all records, now and later.
  void Discard() FIRN_EXCLUDES(mutex_, packing_);

  Summary summary() const FIRN_EXCLUDES(mutex_);

 private:
  struct Block {
    BacklogMark mark;
    StatePoint last;
    std::optional<std::chrono::nanoseconds> since{};  // Empty if it only marks the time.
    RecordBlock records{};                            // Packing empties it.
    MappedString frame{};                             // The packed records, unless in a file.
    std::uint64_t frame_bytes = 0;
    bool is_in_file = false;
    bool is_closed = false;
  };

  // What the piece in flight holds.
  struct Taken {
    std::uint64_t memory_bytes = 0;
    std::uint64_t file_bytes = 0;
    std::vector<std::string> paths;
  };

  std::uint64_t MemoryShare() const;
  std::uint64_t BlockBytes() const;
  std::uint64_t BlockCapacity() const { return BlockBytes() * 9 / 8; }
  bool IsPieceDue(std::uint64_t ticket) const FIRN_REQUIRES(mutex_);
  void ChargeMemory() FIRN_REQUIRES(mutex_);
  void Restamp() FIRN_REQUIRES(mutex_);
  Block& AddBlock(std::optional<std::chrono::nanoseconds> since) FIRN_REQUIRES(mutex_);
  std::optional<std::chrono::nanoseconds> OldestChange() const FIRN_REQUIRES(mutex_);
  void EndBlock() FIRN_REQUIRES(mutex_);
  void StartRun(RunCause cause) FIRN_REQUIRES(mutex_);
  void StartDropping(RunCause cause) FIRN_REQUIRES(mutex_, packing_);
  void DropPacked(RunCause cause) FIRN_REQUIRES(packing_) FIRN_EXCLUDES(mutex_);
  // Returns false if there is no room.
  bool Store(Block& block) FIRN_REQUIRES(packing_) FIRN_EXCLUDES(mutex_);
  bool MoveToFile(Block& block);
  void MoveFrame(Block& block, PieceContent& out) FIRN_REQUIRES(mutex_);
  std::string PathOf(const Block& block) const;

  FileSystem& files_;
  const std::string directory_;
  const SavedPieces& saved_;  // Saved pieces count toward the backlog's limit.
  const Clock& clock_;
  const ArchiveSetup& setup_;
  std::shared_ptr<ObserverMemory> memory_ = std::make_shared<ObserverMemory>();  // See Start.
  std::atomic<std::uint64_t> ended_bytes_{0};  // The records in ended_. Changes under mutex_.

  Mutex packing_;  // Held to remove blocks, and during the I/O for them. Taken before mutex_.
  mutable Mutex mutex_;
  LocalRun run_ FIRN_GUARDED_BY(mutex_);
  // It is unused if the archive's owner stamps the records, as a replica does.
  Stamper stamper_ FIRN_GUARDED_BY(mutex_){clock_};
  StatePoint last_ FIRN_GUARDED_BY(mutex_);
  RecordBlock open_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds open_since_ FIRN_GUARDED_BY(mutex_){0};
  std::deque<Block> ended_ FIRN_GUARDED_BY(mutex_);
  std::deque<Block> packed_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t last_ticket_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t change_ticket_ FIRN_GUARDED_BY(mutex_) = 0;
  Stamp logged_stamp_ FIRN_GUARDED_BY(mutex_);  // The stamp that ends the last block.
  std::chrono::nanoseconds logged_at_ FIRN_GUARDED_BY(mutex_){0};
  std::uint64_t gaps_ FIRN_GUARDED_BY(mutex_) = 0;
  RunCause gap_cause_ FIRN_GUARDED_BY(mutex_) = RunCause::kOpen;
  std::uint64_t committed_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t packed_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t file_bytes_ FIRN_GUARDED_BY(mutex_) = 0;  // Part of packed_bytes_.
  Taken taken_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t overflows_ FIRN_GUARDED_BY(mutex_) = 0;
  std::chrono::nanoseconds broken_at_ FIRN_GUARDED_BY(mutex_){0};
  bool is_dropping_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_discarded_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
