// SPDX-License-Identifier: Apache-2.0
//
// Concurrency: only the appender touches the current segment's memory, the running checksum and the
// offset, without a lock. Syncing threads elect a leader, which syncs everything appended before it
// began and wakes the rest. Release runs concurrently, on files that neither touches. They share
// the segment list, under the mutex, and two log positions: appended (published by the appender)
// and synced (published by the leader).
//
// No record is reported as durable until all earlier segments and their directory entries are
// synced. One sync does all of that, oldest first, so there is always a position below which
// everything is synced. Records and headers store that position.
#include "wal/log.h"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "base/page.h"
#include "wal/log_format.h"
#include "wal/wal_file_name.h"

namespace firn {

using wal::kFirstRecord;
using wal::kRecordHeaderBytes;
using wal::RecordBytes;
using wal::RecordHeader;
using wal::RecordKind;

namespace {

// Reads the bytes [begin, end) of the file and writes them back.
Result<void> WriteAgain(FileSystem& files, const std::string& path, std::uint64_t begin,
                        std::uint64_t end) {
  constexpr std::uint64_t kPieceBytes = 256 << 10;
  FIRN_TRY_ASSIGN(const auto source, files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const auto target, files.OpenSlotted(path));
  std::string piece;
  for (std::uint64_t at = begin; at < end; at += piece.size()) {
    piece.resize(std::min(end - at, kPieceBytes));
    FIRN_TRY_ASSIGN(const std::size_t count, source->Read(at, piece));
    if (count < piece.size()) {
      return Error{ErrorCode::kCorruption, path + ": ends at " + std::to_string(at + count) +
                                               ", truncated during recovery"};
    }
    FIRN_TRY(target->Write(at, piece));
  }
  return {};
}

// Segments below this size are created on demand.
constexpr std::uint64_t kSmallSegmentBytes = std::uint64_t{1} << 20;

// Each segment holds a descriptor until it is synced or released. The small ones that a log starts
// with are allowed in addition, because the first memtable alone fills them all.
std::size_t OpenSegmentsMax(const LogSetup& setup) {
  constexpr std::size_t kFullSegmentsMax = 8;
  return kFullSegmentsMax + wal::SegmentPool::SmallSegmentCount(setup);
}

// Limits a single LogFile::Lend, which needs that much memory.
constexpr std::uint64_t kLentBytesMax = std::uint64_t{1} << 20;

// Writes a range of the file sequentially, one piece at a time.
class PieceWriter {
 public:
  PieceWriter(LogFile& file, std::uint64_t begin, std::uint64_t end)
      : file_(file), begin_(begin), end_(end) {}

  // Commits each piece as soon as it is full. The last piece ends with the range.
  Result<void> Put(std::string_view bytes) {
    while (!bytes.empty()) {
      if (filled_ == lent_.size()) {
        FIRN_TRY_ASSIGN(lent_, file_.Lend(begin_, std::min(end_ - begin_, kLentBytesMax)));
        filled_ = 0;
      }
      const std::size_t count = bytes.copy(lent_.data() + filled_, lent_.size() - filled_);
      bytes.remove_prefix(count);
      filled_ += count;
      if (filled_ == lent_.size()) {
        FIRN_TRY(file_.Commit(begin_, filled_));
        begin_ += filled_;
      }
    }
    return {};
  }

 private:
  LogFile& file_;
  std::uint64_t begin_;  // First uncommitted offset.
  const std::uint64_t end_;
  std::span<char> lent_;
  std::size_t filled_ = 0;  // Bytes used in lent_.
};

}  // namespace

Result<void> Log::LatchError(Result<void> result) {
  if (!result && result.error().code != ErrorCode::kNoSpace) {
    MutexLock lock(mutex_);
    if (!failure_) {
      failure_ = result.error();
    }
    failed_.store(true, std::memory_order_release);
  }
  return result;
}

Result<void> Log::Failure() const {
  if (failed_.load(std::memory_order_acquire)) [[unlikely]] {
    MutexLock lock(mutex_);
    return *failure_;
  }
  return {};
}

// After a failed sync, the kernel treats the unwritten pages as clean. It reports the error once,
// possibly to a process that has since exited, and no later sync writes them. So we rewrite
// everything not recorded as synced, newest segment first. After a clean shutdown that is one page.
Result<void> Log::RewriteUnsynced() {
  LogEnd end = setup_.predecessor;
  while (end.position > setup_.synced_position &&
         std::ranges::find(setup_.earlier_segments, end.segment) != setup_.earlier_segments.end()) {
    const std::string path = JoinPath(setup_.directory, WalFileName(end.segment));
    const std::uint64_t start = end.position - end.offset;
    const std::uint64_t synced = setup_.synced_position - std::min(start, setup_.synced_position);
    FIRN_TRY(WriteAgain(setup_.files, path, SystemPageDown(synced), end.offset));
    char bytes[wal::kSegmentHeaderBytes];
    FIRN_TRY_ASSIGN(const auto file, setup_.files.OpenReadable(path));
    FIRN_TRY_ASSIGN(const std::size_t count, file->Read(0, bytes));
    FIRN_TRY_ASSIGN(const auto header, wal::DecodeSegmentHeader({bytes, count}));
    end = header.predecessor;
  }
  return {};
}

// A killed process may have left these segments and their names only in the page cache. The first
// new header declares them synced, so sync them before writing it.
Result<void> Log::SyncEarlierSegments() {
  FIRN_TRY(RewriteUnsynced());
  for (const WalNumber number : setup_.earlier_segments) {
    const std::string path = JoinPath(setup_.directory, WalFileName(number));
    FIRN_TRY_ASSIGN(const auto file, setup_.files.OpenSlotted(path));
    FIRN_TRY(file->Sync());
  }
  return setup_.earlier_segments.empty() ? Result<void>()
                                         : setup_.files.SyncDirectory(setup_.directory);
}

Result<std::unique_ptr<Log>> Log::Create(LogSetup setup) {
  std::unique_ptr<Log> log(new Log(std::move(setup)));
  FIRN_TRY(log->SyncEarlierSegments());
  log->appended_ = log->synced_ = log->setup_.predecessor.position;
  FIRN_TRY(log->StartSegment());
  FIRN_TRY(log->Sync());
  return log;
}

Result<void> Log::WriteHeader(const Segment& segment, const wal::SegmentHeader& header) {
  const std::string bytes = wal::EncodeSegmentHeader(header);
  FIRN_TRY_ASSIGN(const auto memory, segment.file->Lend(0, bytes.size()));
  std::memcpy(memory.data(), bytes.data(), bytes.size());
  return segment.file->Commit(0, bytes.size());
}

// An unsynced segment cannot be closed instead: the kernel may forget a write error of a file that
// no process has open. The appender waits, so it syncs only the oldest. It excludes other syncs,
// because only one of two would get the file's error. The synced position stays, and the next Sync
// covers the segment's name.
Result<void> Log::LimitOpenSegments() {
  const std::size_t open_max = OpenSegmentsMax(setup_);
  std::shared_ptr<Segment> oldest;
  {
    MutexLock lock(mutex_);
    while (syncing_ && unsynced_.size() >= open_max) {
      sync_ended_.Wait(mutex_);
    }
    if (failure_) {
      return *failure_;
    }
    if (unsynced_.size() < open_max) {
      return {};
    }
    syncing_ = true;
    oldest = std::move(unsynced_.front());
    unsynced_.pop_front();
  }
  Result<void> synced = oldest->file->Sync();
  syncs_.fetch_add(1, std::memory_order_relaxed);
  MutexLock lock(mutex_);
  EndSync(synced);
  sync_ended_.NotifyAll();
  return synced;
}

// The log's state changes only after the new header is written, so a full disk leaves the current
// segment usable.
Result<WalNumber> Log::StartSegment(std::uint64_t record_bytes) {
  FIRN_TRY(Failure());
  FIRN_TRY(LimitOpenSegments());
  wal::SegmentHeader header = {.predecessor = setup_.predecessor,
                               .durable_manifest = setup_.durable_manifest()};
  if (current_ != nullptr) {
    header.predecessor = {.segment = current_->number,
                          .offset = offset_,
                          .position = end_position(),
                          .running_crc = running_crc_};
  }
  FIRN_TRY_ASSIGN(wal::SegmentPool::Taken taken,
                  pool_.Take(kFirstRecord + record_bytes + kRecordHeaderBytes));
  auto segment =
      std::make_shared<Segment>(taken.number, std::move(taken.file), header.predecessor.position);
  const std::uint64_t synced = synced_.load(std::memory_order_acquire);
  header.number = segment->number;
  header.capacity = segment->file->capacity();
  header.unsynced = segment->start - synced;
  if (auto written = WriteHeader(*segment, header); !written) {
    pool_.Discard(segment->number);
    return LatchError(std::move(written)).error();
  }
  FIRN_TRY_ASSIGN(const auto decoded, wal::DecodeSegmentHeader(wal::EncodeSegmentHeader(header)));
  running_crc_ = decoded.crc;
  offset_ = kFirstRecord;
  // Skip preparation until the log gets this far, and entirely for the small initial segments.
  progress_at_ = header.capacity < std::min(kSmallSegmentBytes, setup_.segment_bytes)
                     ? header.capacity
                     : std::min(LogFile::kPartBytes, header.capacity) / 2;
  recorded_synced_ = synced;
  current_ = segment;
  segment_bytes_.store(header.capacity, std::memory_order_relaxed);
  {
    MutexLock lock(mutex_);
    unsynced_.push_back(std::move(segment));
  }
  appended_.store(end_position(), std::memory_order_release);
  return current_->number;
}

Result<void> Log::WriteRecord(const RecordHeader& header, std::span<const std::string_view> parts) {
  const std::uint64_t bytes = RecordBytes(header.length);
  if (bytes > kLentBytesMax) [[unlikely]] {
    return WriteLargeRecord(header, parts);
  }
  FIRN_TRY_ASSIGN(const std::span<char> memory, current_->file->Lend(offset_, bytes));
  char fields[kRecordHeaderBytes];
  wal::StoreRecordFields(fields, header);
  std::uint32_t running_crc = wal::RunningCrcOfFields(fields, running_crc_);
  char* out = memory.data() + kRecordHeaderBytes;
  for (const std::string_view part : parts) {
    running_crc = Crc32c(part, running_crc);
    if (!part.empty()) {  // An empty view may have a null data pointer.
      std::memcpy(out, part.data(), part.size());
      out += part.size();
    }
  }
  std::memset(out, 0, static_cast<std::size_t>(memory.data() + bytes - out));
  wal::SealRecordHeader(fields, {current_->number, offset_}, running_crc);
  std::memcpy(memory.data(), fields, sizeof fields);
  FIRN_TRY(current_->file->Commit(offset_, bytes));
  running_crc_ = running_crc;
  offset_ += bytes;
  return {};
}

// Writes sequentially, because after a sync the file may zero the space past a piece it lends.
Result<void> Log::WriteLargeRecord(const RecordHeader& header,
                                   std::span<const std::string_view> parts) {
  const std::uint64_t bytes = RecordBytes(header.length);
  char fields[kRecordHeaderBytes];
  wal::StoreRecordFields(fields, header);
  std::uint32_t running_crc = wal::RunningCrcOfFields(fields, running_crc_);
  for (const std::string_view part : parts) {
    running_crc = Crc32c(part, running_crc);
  }
  wal::SealRecordHeader(fields, {current_->number, offset_}, running_crc);
  PieceWriter out(*current_->file, offset_, offset_ + bytes);
  FIRN_TRY(out.Put({fields, sizeof fields}));
  for (const std::string_view part : parts) {
    FIRN_TRY(out.Put(part));
  }
  constexpr char kZeros[wal::kRecordAlignment] = {};
  FIRN_TRY(out.Put({kZeros, bytes - kRecordHeaderBytes - header.length}));
  running_crc_ = running_crc;
  offset_ += bytes;
  return {};
}

Result<void> Log::Append(SequenceNumber first, std::span<const std::string_view> parts,
                         bool awaits_sync) {
  return AppendRecord(static_cast<RecordKind>(setup_.content), first, parts, awaits_sync);
}

void Log::WillSync() {
  const std::uint64_t synced = std::max(synced_position(), current_->start) - current_->start;
  if (synced < offset_) {
    current_->file->WillSync(synced, offset_ - synced);
  }
}

// The marks reach to the end of the segment, so a run of durable records sets them only once.
void Log::MarkRest(bool awaits_sync) {
  const std::uint64_t first = wal::MarkOf({current_->number, 0});
  current_->file->SetMarks({first + offset_, first + wal::kMarksPerSegment}, awaits_sync);
  current_->marks_rest = awaits_sync;
  current_->has_marks.store(true, std::memory_order_relaxed);
}

void Log::ClearMarks(const Round& round) {
  for (const auto& segment : round.segments) {
    if (segment->has_marks.load(std::memory_order_relaxed) && round.covers > segment->start) {
      const std::uint64_t first = wal::MarkOf({segment->number, 0});
      const std::uint64_t synced = std::min(round.covers - segment->start, wal::kMarksPerSegment);
      segment->file->SetMarks({first, first + synced}, false);
    }
  }
}

Result<void> Log::AppendRecord(RecordKind kind, SequenceNumber first,
                               std::span<const std::string_view> parts, bool awaits_sync) {
  FIRN_TRY(Failure());
  std::uint64_t length = 0;
  for (const std::string_view part : parts) {
    length += part.size();
  }
  FIRN_CHECK(length <= wal::kPayloadBytesMax && first <= kSequenceMax, length, first);
  // Always leave room for a marker, so that marking an idle log needs no new segment.
  const std::uint64_t bytes = RecordBytes(length);
  const std::uint64_t reserve = kind == RecordKind::kMarker ? 0 : kRecordHeaderBytes;
  if (offset_ + bytes + reserve > current_->file->capacity()) [[unlikely]] {
    FIRN_TRY(StartSegment(bytes));
  }
  if (awaits_sync != current_->marks_rest) [[unlikely]] {
    MarkRest(awaits_sync);
  }
  const std::uint64_t synced = synced_.load(std::memory_order_acquire);
  const std::uint64_t unsynced = end_position() - synced;
  const RecordHeader header = {.kind = kind,
                               .first = first,
                               .length = static_cast<std::uint32_t>(length),
                               .unsynced = static_cast<std::uint32_t>(
                                   std::min<std::uint64_t>(unsynced, wal::kUnsyncedUnknown))};
  const LogPlace place = {current_->number, offset_, running_crc_};
  if (auto written = WriteRecord(header, parts); !written) [[unlikely]] {
    return LatchError(std::move(written));
  }
  recorded_synced_ = synced;
  const std::uint64_t end = end_position();
  if (kind != RecordKind::kMarker) {
    if (place.segment != last_place_.segment && length > 0) [[unlikely]] {
      MutexLock lock(mutex_);
      first_record_ = {place.segment, first};
    }
    last_place_ = place;
    last_record_end_ = end;
  }
  appended_bytes_.store(appended_bytes_.load(std::memory_order_relaxed) + bytes,
                        std::memory_order_relaxed);
  appended_.store(end, std::memory_order_release);
  if (place.offset >= progress_at_) [[unlikely]] {
    progress_at_ = (place.offset / LogFile::kPartBytes + 1) * LogFile::kPartBytes;
    if (setup_.on_progress) {
      setup_.on_progress();
    }
  }
  return {};
}

Result<void> Log::MarkSynced() {
  if (recorded_synced_ >= last_record_end_ ||
      synced_.load(std::memory_order_acquire) < last_record_end_) {
    return {};
  }
  return AppendRecord(RecordKind::kMarker, {}, {}, /*awaits_sync=*/false);
}

Result<void> Log::SyncAll(const Segments& segments) {
  bool names_synced = true;
  for (const auto& segment : segments) {
    FIRN_TRY(segment->file->Sync());
    names_synced = names_synced && segment->name_synced;
  }
  syncs_.fetch_add(1, std::memory_order_relaxed);
  if (names_synced) {
    return {};
  }
  FIRN_TRY(setup_.files.SyncDirectory(setup_.directory));
  for (const auto& segment : segments) {
    segment->name_synced = true;
  }
  return {};
}

Result<void> Log::Sync() {
  const std::uint64_t wanted = appended_.load(std::memory_order_acquire);
  FIRN_TRY_ASSIGN(const bool is_leader, JoinSync(wanted));
  if (!is_leader) {
    return {};
  }
  const Round round = BeginRound();
  Result<void> synced = SyncAll(round.segments);
  if (synced) {
    ClearMarks(round);  // A reader that misses what on_first_sync reports would suspect damage.
  }
  if (synced && round.first_record && setup_.on_first_sync) {
    setup_.on_first_sync(round.first_record->segment, round.first_record->first);
  }
  Result<void> result = EndRound(round, std::move(synced));
  sync_ended_.NotifyAll();  // Outside the mutex, which the waiters need.
  return result;
}

// Every sync error is permanent: the kernel may have dropped the pages.
void Log::EndSync(const Result<void>& result) {
  syncing_ = false;
  if (!result) {
    failure_ = failure_.value_or(result.error());
    failed_.store(true, std::memory_order_release);
  }
}

Result<void> Log::EndRound(const Round& round, Result<void> result) {
  MutexLock lock(mutex_);
  EndSync(result);
  if (!result) {
    return result;
  }
  synced_.store(round.covers, std::memory_order_release);
  while (!unsynced_.empty() && unsynced_.front()->number < round.segments.back()->number) {
    unsynced_.pop_front();
  }
  return {};
}

Result<bool> Log::JoinSync(std::uint64_t wanted) {
  MutexLock lock(mutex_);
  while (syncing_ && !failure_ && synced_.load(std::memory_order_relaxed) < wanted) {
    sync_ended_.Wait(mutex_);
  }
  if (failure_) {
    return *failure_;
  }
  if (synced_.load(std::memory_order_relaxed) >= wanted) {
    return false;
  }
  syncing_ = true;
  return true;
}

Log::Round Log::BeginRound() {
  MutexLock lock(mutex_);
  // Load the position first: a segment is listed before any position in it is published.
  const std::uint64_t covers = appended_.load(std::memory_order_acquire);
  return {covers, Segments(unsynced_.begin(), unsynced_.end()),
          std::exchange(first_record_, std::nullopt)};
}

Result<void> Log::Release(WalNumber min_live) {
  Segments dropped;  // Their files close outside the mutex.
  {
    MutexLock lock(mutex_);
    while (!unsynced_.empty() && unsynced_.front()->number < min_live) {
      dropped.push_back(std::move(unsynced_.front()));
      unsynced_.pop_front();
    }
    if (first_record_ && first_record_->segment < min_live) {
      first_record_.reset();  // No sync will cover it.
    }
  }
  dropped.clear();
  {
    MutexLock lock(preparing_);  // Wait for Prepare, which may still be zeroing one of them.
  }
  return pool_.Release(min_live);
}

void Log::Prepare() {
  MutexLock preparing(preparing_);
  std::shared_ptr<Segment> current;
  {
    MutexLock lock(mutex_);
    current = unsynced_.back();
  }
  const std::uint64_t appended = appended_.load(std::memory_order_acquire);
  if (appended < current->start) {
    return;  // The segment is just being started.
  }
  const std::uint64_t offset = appended - current->start;
  current->file->Prepare(offset);
  const std::uint64_t next = (offset / LogFile::kPartBytes + 1) * LogFile::kPartBytes;
  const std::uint64_t capacity = current->file->capacity();
  // Do this late, so that a recycled segment is usually available first.
  if (next >= capacity - capacity / 4) {
    pool_.MakeReady();
  }
  // Skip prefaulting after a sync in the last two parts, which the new file cannot know about.
  const std::uint64_t synced = synced_.load(std::memory_order_acquire);
  if (next >= capacity && synced + 2 * LogFile::kPartBytes <= current->start + next) {
    pool_.Prepare();
  }
}

}  // namespace firn
