// SPDX-License-Identifier: Apache-2.0
//
// Reads the batches of a log while another process appends to it. It follows the same chain as
// replay (docs/internals/format/wal.md), but an invalid record is only the end so far: it may be
// half written, or its segment may have been recycled. A record that awaits its sync is the end so
// far too. Read-only and not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log_format.h"
#include "wal/log_position.h"

namespace firn {

struct TailRecord {
  SequenceNumber first;
  std::string_view operations;
  // The writer has probably started a memtable with this record.
  bool starts_memtable = false;
};

struct TailChunk {
  std::vector<TailRecord> records;
  bool is_last = false;  // The log had no more when these were read.
};

class LogTail {
 public:
  LogTail(FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  // Skips the segments before `min_live`, which the writer may have released.
  void SetMinLive(WalNumber min_live);
  // Continues at the oldest live segment.
  void Rewind() { file_.reset(); }
  // Makes the next Read list the directory. Otherwise it finds a new segment only by its likely
  // number.
  void Refresh() { is_listed_ = false; }

  // Returns the next records, possibly none, which stay valid until the next call. Returns
  // kCorruption at damage that replay would report too, and other errors if a segment is released
  // meanwhile.
  Result<TailChunk> Read();
  // Whether the last Read ended at a marker or before a segment's first record. The writer then
  // makes its next append with a system call.
  bool is_at_rest() const { return file_ == nullptr || (!ends_in_batch_ && !awaits_sync_); }
  // Set once the log has continued at a point before records that Read returned.
  const std::optional<Error>& lost_records() const { return lost_records_; }

 private:
  struct Segment {
    wal::SegmentHeader header;
    std::unique_ptr<ReadableFile> file;
  };
  enum class Stop : std::uint8_t { kWindowEnd, kZeros, kInvalidRecord, kAwaitsSync };

  Result<void> List();
  Result<Stop> ReadWindow(std::vector<TailRecord>& records);
  // Returns the offset from which the `count` bytes that were just read await their sync.
  Result<std::uint64_t> FindUnsynced(std::size_t count) const;
  Result<void> Accept(const wal::RecordHeader& header, std::string_view payload,
                      std::vector<TailRecord>& records);
  // Returns nullopt if the file is missing or has no intact header.
  Result<std::optional<Segment>> OpenSegment(WalNumber number);
  // Returns the newest segment that continues the current one, or the oldest of the chain.
  Result<std::optional<Segment>> FindNext();
  Result<void> CheckContinues(const wal::SegmentHeader& header);
  void Enter(Segment segment);
  Result<void> CheckEnd(bool is_suspicious);

  FileSystem& files_;
  const std::string directory_;
  WalNumber min_live_;

  std::set<WalNumber> known_;          // The live segments found so far, spare ones included.
  WalNumber largest_seen_;             // Includes spare segments that were deleted again.
  WalNumber newest_started_;           // The newest segment whose header FindNext has read.
  std::uint64_t synced_position_ = 0;  // The largest that a segment's header records.
  bool is_listed_ = false;
  std::uint64_t listings_ = 0;

  std::unique_ptr<ReadableFile> file_;  // Null before the first live segment is found.
  std::uint64_t capacity_ = 0;
  LogEnd end_;
  bool ends_in_batch_ = false;
  bool awaits_sync_ = false;  // The last Read ended at such a record.
  // The space that the writer left in the previous segment. Reset by the first batch.
  std::uint64_t room_left_behind_ = 0;
  std::pair<WalNumber, std::uint64_t> furthest_batch_end_;
  std::optional<Error> lost_records_;

  std::string window_;
  std::uint64_t window_bytes_ = 0;

  // Where reading last stopped at something other than a clean end.
  struct Suspect {
    LogEnd end;
    std::uint64_t listing = 0;
    std::optional<Result<void>> verdict{};
  };
  std::optional<Suspect> suspect_;
  bool was_verified_ = false;
};

}  // namespace firn
