// SPDX-License-Identifier: Apache-2.0
#include "wal/log_salvage.h"

#include <algorithm>
#include <limits>
#include <map>
#include <memory>
#include <utility>

#include "base/check.h"
#include "wal/log_format.h"
#include "wal/operations.h"

namespace firn {
namespace wal {
namespace {

constexpr std::uint64_t kNoEnd = std::numeric_limits<std::uint64_t>::max();

class LogSalvage {
 public:
  LogSalvage(FileSystem& files, const std::string& directory, const LogSalvageRange& range,
             const LogReceiver& receiver)
      : files_(files), directory_(directory), range_(range), receiver_(receiver) {
    if (range.in_tables) {
      next_sequence_ = range.in_tables->value + 1;
    }
  }

  Result<SalvagedLog> Run();

 private:
  struct Segment {
    std::unique_ptr<SegmentReader> reader;  // Null when the file is missing.
    std::optional<SegmentHeader> header;    // Unset if corrupt.
    std::string reason;                     // Why `header` is unset.
    WalNumber holds;                        // The number in the header, if the file is misnamed.
    std::uint32_t first_crc = 0;            // Running checksum seed, unless that is corrupt.
    std::uint64_t first_sequence = kNoEnd;  // From the first batch with an intact header.
    bool holds_records = false;
    std::optional<std::uint64_t> end;  // End offset from the next segment's header, if known.
  };
  struct OpenGap {
    LogGap gap;
    bool is_proved = false;  // If false, it may be a torn tail from a power loss.
  };

  Result<void> OpenSegments();
  Result<void> LookInto(Segment& segment);
  // Lists the segments to read, newest first.
  Result<void> Link();
  std::optional<WalNumber> NewestUsedSegment();
  std::optional<WalNumber> LastBefore(WalNumber number) const;

  // Reports a gap for each misnamed file whose segment is missing under its real name.
  void NoteMisnamed();

  Result<void> ReadSegment(WalNumber number, std::uint64_t sequence_end);
  // Advances past the record or garbage at offset_. Returns false if nothing follows.
  Result<bool> Step(SegmentReader& reader, std::uint64_t limit);
  Result<bool> StepOverDamagedHeader(SegmentReader& reader, const char* fields,
                                     std::uint64_t limit);
  // Passes an unverified payload to `behind_gap`.
  Result<void> EmitUnverifiedPayload(SegmentReader& reader, std::uint64_t length);
  // Returns whether the record's checksum continues running_crc_.
  Result<bool> IsWhole(SegmentReader& reader, const char* fields);
  Result<void> Accept(SegmentReader& reader, const RecordHeader& header);
  Result<void> AcceptBatch(RecordPlace place, const RecordHeader& header, std::string_view payload);
  void BreakOff(RecordPlace place, std::string reason);
  // An intact header is trusted even if its payload is corrupt. It may prove that the start of the
  // open gap had been synced.
  void NoteClaim(WalNumber segment, const RecordHeader& header);

  FileSystem& files_;
  const std::string& directory_;
  const LogSalvageRange& range_;
  const LogReceiver& receiver_;
  std::map<WalNumber, Segment> segments_;
  std::vector<WalNumber> counted_;  // Newest first.

  // Read state.
  std::uint64_t offset_ = 0;
  std::uint32_t running_crc_ = 0;
  bool file_was_synced_ = false;         // According to a record in this segment.
  bool end_is_known_ = false;            // The next header gives this segment's end.
  std::uint64_t sequence_end_ = kNoEnd;  // Sequences from here on were reused.
  std::optional<std::uint64_t> next_sequence_;
  std::optional<OpenGap> gap_;
  SalvagedLog log_;
};

Result<void> LogSalvage::OpenSegments() {
  FIRN_TRY_ASSIGN(const auto names, files_.List(directory_));
  for (const std::string& name : names) {
    const auto number = ParseWalFileName(name);
    if (!number || *number < range_.min_live) {
      continue;
    }
    Segment& segment = segments_[*number];
    FIRN_TRY_ASSIGN(segment.reader, SegmentReader::Open(files_, directory_, *number));
    FIRN_TRY(LookInto(segment));
  }
  return {};
}

Result<void> LogSalvage::LookInto(Segment& segment) {
  constexpr std::size_t kHeaderCrcOffset = 12;
  const WalNumber number = segment.reader->number();
  FIRN_TRY_ASSIGN(const std::string_view bytes, segment.reader->View(0, kSegmentHeaderBytes));
  auto header = DecodeSegmentHeader(bytes);
  if (!header && header.error().code == ErrorCode::kUnsupported) {
    return Error{ErrorCode::kUnsupported,
                 "log " + WalFileName(number) + ": " + header.error().context};
  }
  if (header && header->number == number) {
    log_.durable_manifest = std::max(log_.durable_manifest, header->durable_manifest);
    segment.first_crc = header->crc;
    segment.header = *std::move(header);
  } else if (header) {
    segment.reason = "header is of segment " + std::to_string(header->number.value);
    segment.holds = header->number;
  } else {
    segment.reason = header.error().context;
    segment.first_crc = bytes.size() < kSegmentHeaderBytes
                            ? 0
                            : LoadLittle<std::uint32_t>(bytes.data() + kHeaderCrcOffset);
  }
  const auto look = [&segment](const SegmentReader::Sighting& sighting) {
    segment.holds_records = true;
    if (sighting.header.kind == RecordKind::kBatch) {
      segment.first_sequence = sighting.header.first.value;
    }
    return sighting.header.kind == RecordKind::kBatch;
  };
  FIRN_TRY(segment.reader->Find({.from = kFirstRecord, .to = kNoEnd, .visit = look}));
  return {};
}

// Skips segments with neither a header nor records: those are unused spares.
std::optional<WalNumber> LogSalvage::LastBefore(WalNumber number) const {
  for (auto entry = segments_.lower_bound(number); entry != segments_.begin();) {
    --entry;
    if (entry->second.header || entry->second.holds_records) {
      return entry->first;
    }
  }
  return std::nullopt;
}

std::optional<WalNumber> LogSalvage::NewestUsedSegment() {
  return LastBefore({std::numeric_limits<std::uint64_t>::max()});
}

Result<void> LogSalvage::Link() {
  std::optional<WalNumber> next = NewestUsedSegment();
  while (next) {
    const WalNumber number = *next;
    counted_.push_back(number);
    const std::optional<SegmentHeader>& header = segments_[number].header;
    if (!header) {
      next = LastBefore(number);
      continue;
    }
    const LogEnd& predecessor = header->predecessor;
    if (predecessor.segment < range_.min_live || predecessor.segment.value == 0 ||
        predecessor.segment >= number) {
      break;
    }
    Segment& before = segments_[predecessor.segment];
    before.end = predecessor.offset;
    if (before.reader == nullptr) {
      before.reason = "segment is missing";
      counted_.push_back(predecessor.segment);
      next = LastBefore(predecessor.segment);
    } else {
      next = predecessor.segment;
    }
  }
  return {};
}

void LogSalvage::BreakOff(RecordPlace place, std::string reason) {
  if (!gap_) {
    gap_ = OpenGap{.gap = {.segment = place.segment,
                           .offset = place.offset,
                           .reason = std::move(reason),
                           .writes = std::nullopt}};
  }
}

void LogSalvage::NoteClaim(WalNumber segment, const RecordHeader& header) {
  file_was_synced_ = file_was_synced_ || header.unsynced < offset_;
  if (gap_) {
    const std::uint64_t synced = offset_ - std::min<std::uint64_t>(offset_, header.unsynced);
    gap_->is_proved = gap_->is_proved || gap_->gap.segment != segment || synced > gap_->gap.offset;
  }
}

Result<bool> LogSalvage::IsWhole(SegmentReader& reader, const char* fields) {
  const RecordHeader header = LoadRecordHeader(fields);
  FIRN_TRY_ASSIGN(const std::string_view payload,
                  reader.View(offset_ + kRecordHeaderBytes, header.length));
  return payload.size() == header.length &&
         Crc32c(payload, RunningCrcOfFields(fields, running_crc_)) == header.running_crc;
}

Result<void> LogSalvage::EmitUnverifiedPayload(SegmentReader& reader, std::uint64_t length) {
  if (receiver_.behind_gap) {
    FIRN_TRY_ASSIGN(const std::string_view payload,
                    reader.View(offset_ + kRecordHeaderBytes, length));
    receiver_.behind_gap(payload);
  }
  return {};
}

Result<void> LogSalvage::AcceptBatch(RecordPlace place, const RecordHeader& header,
                                     std::string_view payload) {
  std::uint64_t writes = 0;
  FIRN_TRY(VisitOperations(payload, [&writes](const BatchOperation&) -> Result<void> {
    ++writes;
    return {};
  }));
  const std::uint64_t first = header.first.value;
  const std::uint64_t missing = first - std::min(first, next_sequence_.value_or(first));
  const bool lacks_some = missing > 0 || (gap_ && !next_sequence_);
  if (lacks_some) {
    BreakOff(place, "writes before this are missing");
    gap_->gap.writes = missing > 0 ? std::optional(missing) : std::nullopt;
    log_.gaps.push_back(std::move(gap_->gap));
  }
  gap_.reset();
  next_sequence_ = std::max(next_sequence_.value_or(0), first + writes);
  if (receiver_.behind_gap && !log_.gaps.empty()) {
    receiver_.behind_gap(payload);
    return {};
  }
  return receiver_.apply({.place = {}, .first = header.first, .payload = payload});
}

Result<void> LogSalvage::Accept(SegmentReader& reader, const RecordHeader& header) {
  const std::uint64_t offset = offset_;
  offset_ += RecordBytes(header.length);
  running_crc_ = header.running_crc;
  if (header.kind == RecordKind::kMarker) {
    return {};
  }
  if (header.kind != RecordKind::kBatch) {
    return Error{ErrorCode::kUnsupported, "log " + WalFileName(reader.number()) + " @" +
                                              std::to_string(offset) + ": record kind " +
                                              std::string(Name(header.kind)) +
                                              " belongs in another log, or needs a newer version"};
  }
  if (header.first.value >= sequence_end_) {
    offset_ = kNoEnd;  // An earlier recovery dropped the segment's tail from here.
    return {};
  }
  FIRN_TRY_ASSIGN(const std::string_view payload,
                  reader.View(offset + kRecordHeaderBytes, header.length));
  return AcceptBatch({reader.number(), offset}, header, payload);
}

// If only the header checksum is corrupt, the running checksum still verifies the record. Otherwise
// the record is lost, and we try its stored running checksum on the next one.
Result<bool> LogSalvage::StepOverDamagedHeader(SegmentReader& reader, const char* fields,
                                               std::uint64_t limit) {
  const RecordHeader header = LoadRecordHeader(fields);
  const bool may_be_whole = fields[kRecordHeaderBytes - 1] != 0 &&
                            header.length <= kPayloadBytesMax &&
                            offset_ + RecordBytes(header.length) <= limit;
  if (may_be_whole) {
    FIRN_TRY_ASSIGN(const bool whole, IsWhole(reader, fields));
    if (whole) {
      FIRN_TRY(Accept(reader, header));
      return true;
    }
  }
  std::optional<std::uint64_t> next;
  FIRN_TRY(reader.Find({.from = offset_ + kRecordAlignment,
                        .to = limit,
                        .visit = [&next](const SegmentReader::Sighting& sighting) {
                          next = sighting.offset;
                          return true;
                        }}));
  if (next || end_is_known_) {
    BreakOff({reader.number(), offset_}, "record header checksum does not match");
    const std::uint64_t end = std::max(offset_ + kRecordHeaderBytes, next.value_or(limit));
    FIRN_TRY(EmitUnverifiedPayload(
        reader, std::min<std::uint64_t>(header.length, end - offset_ - kRecordHeaderBytes)));
  }
  offset_ = next.value_or(limit);
  running_crc_ = header.running_crc;
  return next.has_value();
}

Result<bool> LogSalvage::Step(SegmentReader& reader, std::uint64_t limit) {
  FIRN_TRY_ASSIGN(const std::string_view bytes, reader.View(offset_, kRecordHeaderBytes));
  if (bytes.size() < kRecordHeaderBytes) {
    return false;
  }
  char fields[kRecordHeaderBytes];  // The next View call invalidates `bytes`.
  bytes.copy(fields, sizeof fields);
  if (!IsRecordHeader(fields, {reader.number(), offset_})) {
    return StepOverDamagedHeader(reader, fields, limit);
  }
  const RecordHeader header = LoadRecordHeader(fields);
  NoteClaim(reader.number(), header);
  FIRN_TRY_ASSIGN(const bool whole, IsWhole(reader, fields));
  if (whole) {
    FIRN_TRY(Accept(reader, header));
    return true;
  }
  if (header.kind != RecordKind::kMarker) {
    BreakOff({reader.number(), offset_}, "record checksum does not match");
    FIRN_TRY(EmitUnverifiedPayload(reader, header.length));
  }
  offset_ += RecordBytes(header.length);
  running_crc_ = header.running_crc;
  return true;
}

Result<void> LogSalvage::ReadSegment(WalNumber number, std::uint64_t sequence_end) {
  const Segment& segment = segments_[number];
  if (segment.reader == nullptr || (!segment.holds_records && !segment.header)) {
    BreakOff({number, 0}, segment.reason);
    gap_->is_proved = true;
    return {};
  }
  offset_ = kFirstRecord;
  running_crc_ = segment.first_crc;
  file_was_synced_ = false;
  end_is_known_ = segment.end.has_value();
  sequence_end_ = segment.end ? kNoEnd : sequence_end;
  const std::uint64_t size = segment.reader->size();
  const std::uint64_t limit = std::min(segment.end.value_or(size), size);
  bool goes_on = true;
  while (goes_on && offset_ < limit) {
    FIRN_TRY_ASSIGN(goes_on, Step(*segment.reader, limit));
  }
  // Once synced, a file always keeps its full length.
  if (!segment.end && segment.header && file_was_synced_ && size < segment.header->capacity) {
    BreakOff({number, size}, "file ends, but had been synced with more bytes");
    gap_->is_proved = true;
  }
  if (segment.end) {
    if (size < *segment.end) {
      BreakOff({number, size}, "file ends, but went on to " + std::to_string(*segment.end));
    }
    if (gap_) {  // More data was written after the gap.
      gap_->is_proved = true;
    }
  }
  return {};
}

void LogSalvage::NoteMisnamed() {
  for (const auto& [number, segment] : segments_) {
    const auto own = segments_.find(segment.holds);
    const bool is_there = own != segments_.end() && own->second.header;
    if (segment.holds >= range_.min_live && segment.holds.value != 0 && !is_there) {
      log_.gaps.push_back(
          {.segment = number, .offset = 0, .reason = segment.reason, .writes = std::nullopt});
    }
  }
}

Result<SalvagedLog> LogSalvage::Run() {
  FIRN_TRY(OpenSegments());
  FIRN_TRY(Link());
  std::vector<std::uint64_t> ends(counted_.size(), kNoEnd);  // Later segments' first sequence.
  for (std::size_t i = 1; i < counted_.size(); ++i) {
    ends[i] = std::min(ends[i - 1], segments_[counted_[i - 1]].first_sequence);
  }
  for (std::size_t i = counted_.size(); i-- > 0;) {
    FIRN_TRY(ReadSegment(counted_[i], ends[i]));
  }
  if (gap_ && gap_->is_proved) {
    log_.gaps.push_back(std::move(gap_->gap));
  }
  if (log_.gaps.empty()) {
    NoteMisnamed();
  }
  log_.last_sequence = {next_sequence_.value_or(1) - 1};
  return std::move(log_);
}

}  // namespace
}  // namespace wal

std::string Describe(const LogGap& gap) {
  const std::string text = "log " + WalFileName(gap.segment) + " @" + std::to_string(gap.offset) +
                           ": " + gap.reason + ": ";
  if (!gap.writes) {
    return text + "what was written there is lost";
  }
  return text + std::to_string(*gap.writes) + (*gap.writes == 1 ? " write is" : " writes are") +
         " lost";
}

Result<SalvagedLog> SalvageLog(FileSystem& files, const std::string& directory,
                               const LogSalvageRange& range, const LogReceiver& receiver) {
  return wal::LogSalvage(files, directory, range, receiver).Run();
}

}  // namespace firn
