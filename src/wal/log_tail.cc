// SPDX-License-Identifier: Apache-2.0
#include "wal/log_tail.h"

#include <algorithm>
#include <ranges>

#include "base/check.h"
#include "base/crc.h"
#include "wal/log_replay.h"
#include "wal/segment_reader.h"
#include "wal/wal_file_name.h"

namespace firn {
namespace {

constexpr std::uint64_t kTailWindowBytesMin = 1 << 10;
constexpr std::uint64_t kTailWindowBytesMax = 256 << 10;

// Replay takes a record that is completed and synced while it reads for corruption. That does not
// happen twice at one place.
Result<void> VerifyLiveLog(FileSystem& files, const std::string& directory, WalNumber min_live) {
  const auto replay = [&] {
    return ReplayLog(files, directory, {.min_live = min_live},
                     [](const LogRecord&) { return Result<void>(); });
  };
  Result<ReplayReport> first = replay();
  if (first || first.error().code != ErrorCode::kCorruption) {
    return {};
  }
  const Result<ReplayReport> second = replay();
  return !second && second.error() == first.error() ? first.error() : Result<void>();
}

}  // namespace

void LogTail::SetMinLive(WalNumber min_live) {
  if (std::exchange(min_live_, min_live) == min_live) {
    return;
  }
  Refresh();
  suspect_.reset();
  if (end_.segment < min_live) {
    Rewind();
  }
}

Result<void> LogTail::List() {
  FIRN_TRY_ASSIGN(const std::vector<WalNumber> numbers, wal::ListSegments(files_, directory_));
  known_.clear();
  for (const WalNumber number : numbers) {
    largest_seen_ = std::max(largest_seen_, number);
    if (number >= min_live_) {
      known_.insert(number);
    }
  }
  is_listed_ = true;
  ++listings_;
  return {};
}

Result<TailChunk> LogTail::Read() {
  if (!is_listed_) {
    FIRN_TRY(List());
  }
  // Looks for the next segment first: once that exists, the current one is complete.
  FIRN_TRY_ASSIGN(std::optional<Segment> next, FindNext());
  TailChunk chunk;
  Stop stop = Stop::kZeros;
  if (file_ != nullptr) {
    const LogEnd start = end_;
    Result<Stop> read = ReadWindow(chunk.records);
    if (!read) {
      end_ = start;
      return std::move(read).error();
    }
    stop = *read;
  }
  awaits_sync_ = stop == Stop::kAwaitsSync;
  if (stop == Stop::kWindowEnd) {
    return chunk;
  }
  if (awaits_sync_) {
    chunk.is_last = true;
    return chunk;
  }
  if (next && (file_ == nullptr || next->header.predecessor.offset <= end_.offset)) {
    Enter(*std::move(next));
    return chunk;
  }
  if (!chunk.records.empty()) {  // An error must not take these with it, so it waits a call.
    chunk.is_last = was_verified_ && !next && !(suspect_ && suspect_->end == end_);
    return chunk;
  }
  FIRN_TRY(CheckEnd(stop == Stop::kInvalidRecord ||
                    newest_started_ > (file_ != nullptr ? end_.segment : WalNumber{})));
  chunk.is_last = true;
  return chunk;
}

Result<LogTail::Stop> LogTail::ReadWindow(std::vector<TailRecord>& records) {
  const std::uint64_t wanted = std::max(window_bytes_, kTailWindowBytesMin);
  if (window_.size() < wanted || window_.size() > std::max(wanted, kTailWindowBytesMax)) {
    std::string().swap(window_);
    window_.resize(wanted);
  }
  FIRN_TRY_ASSIGN(const std::size_t count, file_->Read(end_.offset, {window_.data(), wanted}));
  std::string_view rest(window_.data(), count);
  FIRN_TRY_ASSIGN(const std::uint64_t unsynced, FindUnsynced(count));
  std::uint64_t needed = wal::kRecordHeaderBytes;
  while (rest.size() >= wal::kRecordHeaderBytes &&
         wal::IsRecordHeader(rest.data(), {end_.segment, end_.offset})) {
    if (end_.offset >= unsynced) {
      return Stop::kAwaitsSync;
    }
    const wal::RecordHeader header = wal::LoadRecordHeader(rest.data());
    const std::uint64_t bytes = wal::RecordBytes(header.length);
    if (bytes > rest.size()) {
      needed = bytes;
      break;
    }
    const std::string_view payload = rest.substr(wal::kRecordHeaderBytes, header.length);
    if (Crc32c(payload, wal::RunningCrcOfFields(rest.data(), end_.running_crc)) !=
        header.running_crc) {
      break;
    }
    FIRN_TRY(Accept(header, payload, records));
    rest.remove_prefix(bytes);
  }
  if (needed > rest.size() && count == wanted && end_.offset + needed <= capacity_) {
    window_bytes_ = std::max(needed, std::min(4 * wanted, kTailWindowBytesMax));
    return Stop::kWindowEnd;
  }
  window_bytes_ = std::min<std::uint64_t>(2 * (count - rest.size()), kTailWindowBytesMax);
  const bool is_clean =
      rest.substr(0, wal::kRecordHeaderBytes).find_first_not_of('\0') == std::string_view::npos;
  return is_clean ? Stop::kZeros : Stop::kInvalidRecord;
}

// The writer marks a record before it writes it, so the marks are read second. Those that a dead
// writer's child keeps alive end with the next writer's first header.
Result<std::uint64_t> LogTail::FindUnsynced(std::size_t count) const {
  const std::uint64_t synced = std::max(synced_position_, end_.position) - end_.position;
  if (count < wal::kRecordHeaderBytes || synced >= count ||
      !wal::IsRecordHeader(window_.data(), {end_.segment, end_.offset})) {
    return end_.offset + count;
  }
  const std::uint64_t first = wal::MarkOf({end_.segment, end_.offset});
  FIRN_TRY_ASSIGN(const std::uint64_t mark, file_->FindMark({first + synced, first + count}));
  return end_.offset + (mark - first);
}

Result<void> LogTail::Accept(const wal::RecordHeader& header, std::string_view payload,
                             std::vector<TailRecord>& records) {
  const std::uint64_t bytes = wal::RecordBytes(header.length);
  if (header.kind == wal::RecordKind::kBatch) {
    // A writer leaves a segment either because it is full or because the memtable is.
    const bool had_room = bytes + wal::kRecordHeaderBytes <= std::exchange(room_left_behind_, 0);
    records.push_back({.first = header.first, .operations = payload, .starts_memtable = had_room});
    furthest_batch_end_ = std::max(furthest_batch_end_, {end_.segment, end_.offset + bytes});
  } else if (header.kind != wal::RecordKind::kMarker) {
    return wal::UnexpectedKind({end_.segment, end_.offset}, header.kind);
  }
  ends_in_batch_ = header.kind == wal::RecordKind::kBatch;
  end_.offset += bytes;
  end_.position += bytes;
  end_.running_crc = header.running_crc;
  return {};
}

Result<std::optional<LogTail::Segment>> LogTail::OpenSegment(WalNumber number) {
  auto file = files_.OpenReadable(JoinPath(directory_, WalFileName(number)));
  if (!file && file.error().code != ErrorCode::kNotFound) {
    return std::move(file).error();
  }
  if (!file) {
    known_.erase(number);
    return std::optional<Segment>();
  }
  known_.insert(number);
  largest_seen_ = std::max(largest_seen_, number);
  char bytes[wal::kSegmentHeaderBytes];
  FIRN_TRY_ASSIGN(const std::size_t count, (*file)->Read(0, bytes));
  const Result<wal::SegmentHeader> header = wal::DecodeSegmentHeader({bytes, count});
  if (!header && header.error().code == ErrorCode::kUnsupported) {
    return Error{ErrorCode::kUnsupported, wal::At(number, 0) + ": " + header.error().context};
  }
  if (!header || header->number != number) {
    return std::optional<Segment>();
  }
  return std::optional(Segment{*header, *std::move(file)});
}

// A recovery that discards a segment starts a newer one with the same predecessor.
Result<std::optional<LogTail::Segment>> LogTail::FindNext() {
  const WalNumber oldest = file_ != nullptr ? end_.segment.Next() : min_live_;
  std::set<WalNumber> numbers(known_.lower_bound(oldest), known_.end());
  // Deleting a spare segment skips its number, but a restart may use that again.
  const WalNumber likely = std::max(oldest, known_.empty() ? oldest : known_.rbegin()->Next());
  numbers.insert({likely, std::max(likely, largest_seen_).Next()});
  newest_started_ = {};
  for (const WalNumber number : numbers | std::views::reverse) {
    FIRN_TRY_ASSIGN(std::optional<Segment> segment, OpenSegment(number));
    if (!segment) {
      continue;
    }
    FIRN_TRY(CheckContinues(segment->header));
    newest_started_ = std::max(newest_started_, number);
    synced_position_ =
        std::max(synced_position_, segment->header.predecessor.position - segment->header.unsynced);
    const WalNumber predecessor = segment->header.predecessor.segment;
    if (file_ != nullptr ? predecessor == end_.segment
                         : predecessor < min_live_ || predecessor.value == 0) {
      return segment;
    }
  }
  return std::optional<Segment>();
}

Result<void> LogTail::CheckContinues(const wal::SegmentHeader& header) {
  const LogEnd& predecessor = header.predecessor;
  if (header.number <= furthest_batch_end_.first || predecessor.segment.value == 0 ||
      std::pair(predecessor.segment, predecessor.offset) >= furthest_batch_end_) {
    return {};
  }
  lost_records_ = {ErrorCode::kNotFound,
                   directory_ + ": the writer continues at " +
                       wal::At(predecessor.segment, predecessor.offset) +
                       " and has lost later writes that this reader saw: open a new reader"};
  return *lost_records_;
}

void LogTail::Enter(Segment segment) {
  const bool has_records = file_ != nullptr && end_.offset > wal::kFirstRecord;
  room_left_behind_ = has_records ? capacity_ - std::min(capacity_, end_.offset) : UINT64_MAX;
  file_ = std::move(segment.file);
  ends_in_batch_ = false;
  capacity_ = segment.header.capacity;
  end_ = {.segment = segment.header.number,
          .offset = wal::kFirstRecord,
          .position = segment.header.predecessor.position + wal::kFirstRecord,
          .running_crc = segment.header.crc};
}

// Replay decides between a torn tail and corruption. It reads the whole log, so it runs only at the
// first end, and once for each suspicious end that outlasts a Refresh.
Result<void> LogTail::CheckEnd(bool is_suspicious) {
  if (!std::exchange(was_verified_, true)) {
    suspect_ = {.end = end_, .verdict = VerifyLiveLog(files_, directory_, min_live_)};
  } else if (!suspect_ || suspect_->end != end_) {
    suspect_.reset();
    if (is_suspicious) {
      suspect_.emplace(Suspect{end_, listings_});
    }
  } else if (!suspect_->verdict && suspect_->listing != listings_) {
    suspect_->verdict = VerifyLiveLog(files_, directory_, min_live_);
  }
  return suspect_ ? suspect_->verdict.value_or(Result<void>()) : Result<void>();
}

}  // namespace firn
