// SPDX-License-Identifier: Apache-2.0
//
// Replay builds the segment chain backwards from the newest intact header, then reads it forwards.
// Each header names its predecessor and that segment's accepted end. A tail that an earlier
// recovery dropped therefore stays dropped, and discarded segments are in no chain.
//
// A bad record may just be a torn write at the end of the log. It is corruption if any later record
// or segment header says that its position was synced. Such a header is trusted even though the
// running checksum is broken, because its own checksum is bound to the segment and offset. Nothing
// past an accepted end is ever replayed.
#include "wal/log_replay.h"

#include <algorithm>

#include "base/check.h"
#include "wal/log_format.h"
#include "wal/segment_reader.h"
#include "wal/wal_file_name.h"

namespace firn {
namespace wal {
namespace {

// Where and why reading stopped. `position` counts bytes since the start of the log.
struct Damage {
  WalNumber segment;
  std::uint64_t offset = 0;
  std::uint64_t position = 0;
  std::string reason;
};

class LogReplay {
 public:
  using Apply = std::function<Result<void>(const LogRecord&)>;

  LogReplay(LogContent content, const Apply& apply) : content_(content), apply_(apply) {}

  Result<ReplayReport> Run(FileSystem& files, const std::string& directory, ReplayRange range);

 private:
  Result<bool> LinkChain(WalNumber min_live);
  // `next` is the following segment's header, if any. Returns false if the log ends here.
  Result<bool> ReadSegment(SegmentReader& segment, const SegmentHeader* next);
  // Applies the record at `end_` and advances past it.
  Result<void> Accept(const SegmentReader::Record& record);
  // Decides whether the invalid record at `end_` is a torn tail or corruption.
  Result<void> Reject(const SegmentReader& segment, const SegmentReader::Record& record,
                      std::uint64_t limit);
  void NoteSynced(std::uint64_t position, std::uint64_t unsynced) {
    report_.synced_position =
        std::max(report_.synced_position, position - std::min(unsynced, position));
  }

  // Returns kCorruption if later data says that the damaged position was synced; otherwise counts
  // the dropped bytes. Searches the damaged segment from `search_from`, then the rest of the chain.
  // CheckSegmentsAfterChain covers segments newer than the chain.
  Result<void> RuleOutLoss(const Damage& damage, std::uint64_t search_from);
  Result<void> RuleOutLossIn(SegmentReader& segment, const Damage& damage, std::uint64_t from);
  Result<void> CheckSegmentsAfterChain();
  // Fails with `error`, unless replay is to end at damage.
  Result<void> Report(Error error);

  bool ends_at_damage_ = false;
  const LogContent content_;
  const Apply& apply_;
  SegmentReaders segments_;
  std::vector<WalNumber> chain_;  // Ascending.
  LogEnd end_;
  ReplayReport report_;
};

// Walks back from the newest intact header. If a predecessor is missing or has no header, and
// nothing marks it as synced, drops it and all later segments and returns false to restart.
Result<bool> LogReplay::LinkChain(WalNumber min_live) {
  chain_.clear();
  const auto newest = std::find_if(segments_.rbegin(), segments_.rend(),
                                   [](const auto& entry) { return entry.second.has_header(); });
  if (newest == segments_.rend()) {
    return true;
  }
  chain_.push_back(newest->first);
  while (true) {
    const SegmentHeader& header = segments_.at(chain_.front()).header();
    const LogEnd& predecessor = header.predecessor;
    if (predecessor.segment < min_live || predecessor.segment.value == 0) {
      return true;
    }
    if (predecessor.segment >= header.number || predecessor.position < predecessor.offset) {
      return Error{ErrorCode::kCorruption, At(header.number, 0) + ": invalid predecessor " +
                                               At(predecessor.segment, predecessor.offset)};
    }
    const auto found = segments_.find(predecessor.segment);
    if (found == segments_.end() || !found->second.has_header()) {
      const Damage damage = {
          .segment = predecessor.segment,
          .offset = 0,
          .position = predecessor.position - predecessor.offset,
          .reason = found == segments_.end() ? "segment is missing" : found->second.header_error()};
      FIRN_TRY(RuleOutLoss(damage, kFirstRecord));
      segments_.erase(segments_.lower_bound(predecessor.segment), segments_.end());
      return false;
    }
    chain_.insert(chain_.begin(), predecessor.segment);
  }
}

Error SyncedDataLost(const Damage& damage, const std::string& witness) {
  return {ErrorCode::kCorruption, At(damage.segment, damage.offset) + ": " + damage.reason +
                                      ", but it was synced according to " + witness};
}

Result<void> LogReplay::Report(Error error) {
  if (!ends_at_damage_) {
    return error;
  }
  if (!report_.damage) {
    report_.damage = std::move(error);
  }
  return {};
}

Result<void> LogReplay::RuleOutLoss(const Damage& damage, std::uint64_t search_from) {
  if (const auto damaged = segments_.find(damage.segment); damaged != segments_.end()) {
    FIRN_TRY(RuleOutLossIn(damaged->second, damage, search_from));
  }
  for (const WalNumber number : chain_) {
    if (number <= damage.segment) {
      continue;
    }
    SegmentReader& segment = segments_.at(number);
    const SegmentHeader& header = segment.header();
    if (header.predecessor.position - std::min(header.unsynced, header.predecessor.position) >
        damage.position) {
      return Report(SyncedDataLost(damage, At(number, 0)));
    }
    FIRN_TRY(RuleOutLossIn(segment, damage, kFirstRecord));
  }
  return {};
}

// A record proves that the log was synced up to `unsynced` bytes before it. The segment's start
// comes from its header, or else from `damage`. The damage may simply be the end of the log, so a
// claim that covers only earlier bytes proves nothing.
Result<void> LogReplay::RuleOutLossIn(SegmentReader& segment, const Damage& damage,
                                      std::uint64_t from) {
  const WalNumber number = segment.number();
  const std::uint64_t start = segment.has_header() ? segment.header().predecessor.position
                                                   : damage.position - damage.offset;
  std::optional<std::uint64_t> witness;
  const auto find_witness = [&](std::uint64_t offset, const RecordHeader& header) {
    if (header.unsynced != kUnsyncedUnknown && header.unsynced <= start + offset &&
        start + offset - header.unsynced > damage.position) {
      witness = offset;
    }
    return witness.has_value();
  };
  FIRN_TRY_ASSIGN(const std::uint64_t last,
                  segment.FindHeaders(from, segment.size(), find_witness));
  if (witness) {
    return Report(SyncedDataLost(damage, At(number, *witness)));
  }
  const std::uint64_t counted_from =
      number == damage.segment ? std::max(damage.offset, kFirstRecord) : kFirstRecord;
  report_.bytes_cut += last > from ? last - counted_from : 0;
  return {};
}

// Segments after the chain have no intact header, normally because it was never written. If a
// record in one says that the file was synced, then the header was synced too.
Result<void> LogReplay::CheckSegmentsAfterChain() {
  const auto behind = chain_.empty() ? segments_.begin() : segments_.upper_bound(chain_.back());
  for (auto entry = behind; entry != segments_.end(); ++entry) {
    FIRN_TRY(RuleOutLossIn(entry->second,
                           {.segment = entry->first,
                            .offset = 0,
                            .position = 0,
                            .reason = entry->second.header_error()},
                           kFirstRecord));
  }
  return {};
}

Result<void> LogReplay::Accept(const SegmentReader::Record& record) {
  const RecordHeader& header = record.header;
  if (header.unsynced != kUnsyncedUnknown) {
    NoteSynced(end_.position, header.unsynced);
  }
  if (header.kind == static_cast<RecordKind>(content_)) {
    ++report_.records;
    FIRN_TRY(apply_({.place = {end_.segment, end_.offset, end_.running_crc},
                     .first = header.first,
                     .payload = record.payload}));
  } else if (header.kind != RecordKind::kMarker) {
    return UnexpectedKind({end_.segment, end_.offset}, header.kind);
  }
  end_.offset += RecordBytes(header.length);
  end_.position += RecordBytes(header.length);
  end_.running_crc = header.running_crc;
  return {};
}

Result<void> LogReplay::Reject(const SegmentReader& segment, const SegmentReader::Record& record,
                               std::uint64_t limit) {
  const auto reject = [this](std::string reason, std::uint64_t search_from) {
    return RuleOutLoss({end_.segment, end_.offset, end_.position, std::move(reason)}, search_from);
  };
  if (end_.offset + kRecordHeaderBytes > segment.size()) {
    return reject("unexpected end of file", segment.size());
  }
  if (!record.header_ok) {
    return reject("record header checksum does not match", end_.offset);
  }
  const std::uint64_t length = record.header.length;
  if (length > kPayloadBytesMax || end_.offset + RecordBytes(length) > limit) {
    return reject("record of " + std::to_string(length) + " bytes does not fit",
                  end_.offset + kRecordHeaderBytes);
  }
  return reject("record checksum does not match", end_.offset + RecordBytes(length));
}

Result<bool> LogReplay::ReadSegment(SegmentReader& segment, const SegmentHeader* next) {
  const SegmentHeader& header = segment.header();
  end_ = {.segment = header.number,
          .offset = kFirstRecord,
          .position = header.predecessor.position + kFirstRecord,
          .running_crc = header.crc};
  NoteSynced(header.predecessor.position, header.unsynced);
  const std::uint64_t limit = next != nullptr ? next->predecessor.offset : segment.size();
  bool was_synced = false;
  std::optional<SegmentReader::Record> invalid;
  while (next != nullptr ? end_.offset < limit : end_.offset + kRecordHeaderBytes <= limit) {
    FIRN_TRY_ASSIGN(const auto record, segment.ReadRecord(end_.offset, end_.running_crc));
    if (!record.header_ok || !record.content_ok ||
        end_.offset + RecordBytes(record.header.length) > std::min(limit, segment.size())) {
      invalid = record;
      break;
    }
    was_synced = was_synced || record.header.unsynced < end_.offset;
    FIRN_TRY(Accept(record));
  }
  // Once synced, a segment always keeps its full length.
  const bool has_all_records = ends_at_damage_ && next != nullptr && !invalid;
  if (was_synced && segment.size() < header.capacity && !has_all_records) {
    FIRN_TRY(Report({ErrorCode::kCorruption, At(header.number, segment.size()) +
                                                 ": file is truncated; it was synced at " +
                                                 std::to_string(header.capacity) + " bytes"}));
  }
  if (invalid) {
    FIRN_TRY(Reject(segment, *invalid, limit));
  } else if (next != nullptr && end_ != next->predecessor) {
    FIRN_TRY(Report({ErrorCode::kCorruption,
                     At(next->number, 0) + ": predecessor ends at " +
                         At(header.number, end_.offset) + " with checksum " +
                         std::to_string(end_.running_crc) + ", not at " + std::to_string(limit) +
                         " with " + std::to_string(next->predecessor.running_crc)}));
    return false;
  }
  segment.DropWindow();
  return !invalid;
}

Result<ReplayReport> LogReplay::Run(FileSystem& files, const std::string& directory,
                                    ReplayRange range) {
  const WalNumber min_live = range.min_live;
  ends_at_damage_ = range.ends_at_damage;
  if (range.segments) {
    report_.segments = *std::move(range.segments);
  } else {
    FIRN_TRY_ASSIGN(report_.segments, ListSegments(files, directory));
  }
  std::ranges::sort(report_.segments);
  // A live segment that never reached the disk must not be followed by one with a lower number.
  report_.largest_segment.value = min_live.value - std::min<std::uint64_t>(min_live.value, 1);
  FIRN_TRY_ASSIGN(segments_, OpenSegments(files, directory, report_.segments, min_live));
  for (const auto& [number, segment] : segments_) {
    // No crash causes this: a new segment is fresh or zeroed.
    if (segment.is_misnamed() && !ends_at_damage_) {
      return Error{ErrorCode::kCorruption, At(number, 0) + ": " + segment.header_error()};
    }
    report_.largest_segment = number;
    report_.durable_manifest =
        std::max(report_.durable_manifest, segment.header().durable_manifest);
  }
  if (ends_at_damage_) {  // No new segment can continue one that lacks the room before its records.
    std::erase_if(segments_, [](const auto& entry) { return entry.second.size() < kFirstRecord; });
  }
  for (bool linked = false; !linked;) {
    FIRN_TRY_ASSIGN(linked, LinkChain(min_live));
  }
  if (!chain_.empty()) {  // Everything before the chain has been released.
    NoteSynced(segments_.at(chain_.front()).header().predecessor.position, 0);
  }
  bool intact = true;
  for (std::size_t i = 0; i < chain_.size() && intact; ++i) {
    const auto* next = i + 1 < chain_.size() ? &segments_.at(chain_[i + 1]).header() : nullptr;
    FIRN_TRY_ASSIGN(intact, ReadSegment(segments_.at(chain_[i]), next));
  }
  FIRN_TRY(CheckSegmentsAfterChain());
  report_.end = end_;
  return std::move(report_);
}

}  // namespace
}  // namespace wal

Result<ReplayReport> ReplayLog(FileSystem& files, const std::string& directory, ReplayRange range,
                               const std::function<Result<void>(const LogRecord&)>& apply) {
  return wal::LogReplay(range.content, apply).Run(files, directory, std::move(range));
}

// Reads exactly one record. A SegmentReader would also read the header and a whole window.
Result<std::string> ReadLogRecord(FileSystem& files, const std::string& directory,
                                  const LogPlace& place) {
  using wal::kRecordHeaderBytes;
  const auto damaged = [&](const char* reason) {
    return Error{ErrorCode::kCorruption, wal::At(place.segment, place.offset) + ": " + reason};
  };
  FIRN_TRY_ASSIGN(const auto file,
                  files.OpenReadable(JoinPath(directory, WalFileName(place.segment))));
  char fields[kRecordHeaderBytes];
  FIRN_TRY_ASSIGN(const std::size_t count, file->Read(place.offset, fields));
  if (count < sizeof fields || !wal::IsRecordHeader(fields, {place.segment, place.offset})) {
    return damaged("record header checksum does not match");
  }
  const wal::RecordHeader header = wal::LoadRecordHeader(fields);
  std::string payload(std::min<std::uint64_t>(header.length, wal::kPayloadBytesMax), '\0');
  FIRN_TRY_ASSIGN(const std::size_t length, file->Read(place.offset + kRecordHeaderBytes, payload));
  if (length < payload.size() ||
      Crc32c(payload, wal::RunningCrcOfFields(fields, place.previous_crc)) != header.running_crc) {
    return damaged("record checksum does not match");
  }
  return payload;
}

}  // namespace firn
