// SPDX-License-Identifier: Apache-2.0
#include "wal/log_salvage.h"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "base/check.h"
#include "wal/log_format.h"
#include "wal/operations.h"
#include "wal/segment_reader.h"

namespace firn {
namespace wal {
namespace {

constexpr std::uint64_t kNoEnd = std::numeric_limits<std::uint64_t>::max();

// A segment to read.
struct ChainLink {
  WalNumber number;
  SegmentReader* reader = nullptr;     // Null if the file has neither a header nor records.
  std::string error;                   // Why `reader` is null.
  std::optional<std::uint64_t> end;    // From the next segment's header, if that is intact.
  std::uint64_t reused_from = kNoEnd;  // Later segments reuse the sequences from here on.
};

// Maps each segment to the first batch sequence with an intact header, or to kNoEnd. Omits segments
// with neither a header nor records: those are normally unused spares.
Result<std::map<WalNumber, std::uint64_t>> FirstSequences(SegmentReaders& segments) {
  std::map<WalNumber, std::uint64_t> sequences;
  for (auto& entry : segments) {
    if (entry.second.has_header()) {
      sequences[entry.first] = kNoEnd;
    }
    const auto find_batch = [&](std::uint64_t, const RecordHeader& header) {
      sequences[entry.first] = header.kind == RecordKind::kBatch ? header.first.value : kNoEnd;
      return header.kind == RecordKind::kBatch;
    };
    FIRN_TRY(entry.second.FindHeaders(kFirstRecord, kNoEnd, find_batch));
  }
  return sequences;
}

// Lists the segments to read, oldest first. Follows the predecessors back from the newest segment.
// Where a header is lost, continues with the next older segment in use.
Result<std::vector<ChainLink>> LinkDamagedChain(SegmentReaders& segments, WalNumber min_live) {
  FIRN_TRY_ASSIGN(const auto used, FirstSequences(segments));
  const auto used_before = [&used](WalNumber number) {
    const auto after = used.lower_bound(number);
    return after == used.begin() ? WalNumber{} : std::prev(after)->first;
  };
  std::vector<ChainLink> chain;
  std::optional<std::uint64_t> end;
  std::uint64_t reused_from = kNoEnd;
  for (WalNumber number = used_before({kNoEnd}); number.value != 0 && number >= min_live;) {
    ChainLink& link = chain.emplace_back();
    link.number = number;
    link.reused_from = end ? kNoEnd : reused_from;
    link.end = std::exchange(end, std::nullopt);
    const auto file = segments.find(number);
    if (used.contains(number)) {
      link.reader = &file->second;
      reused_from = std::min(reused_from, used.at(number));
    } else {
      link.error = file == segments.end() ? "segment is missing" : file->second.header_error();
    }
    if (link.reader != nullptr && link.reader->has_header()) {
      const LogEnd& predecessor = link.reader->header().predecessor;
      number = predecessor.segment < number ? predecessor.segment : WalNumber{};
      end = predecessor.offset;
    } else {
      number = used_before(number);
    }
  }
  std::ranges::reverse(chain);
  return chain;
}

class LogSalvage {
 public:
  LogSalvage(std::optional<SequenceNumber> in_tables, const LogReceiver& receiver)
      : receiver_(receiver) {
    if (in_tables) {
      next_sequence_ = in_tables->value + 1;
    }
  }

  Result<SalvagedLog> Run(SegmentReaders& segments, WalNumber min_live) {
    FIRN_TRY_ASSIGN(const std::vector<ChainLink> chain, LinkDamagedChain(segments, min_live));
    for (const ChainLink& link : chain) {
      FIRN_TRY(ReadSegment(link));
    }
    if (gap_ && gap_is_certain_) {
      log_.gaps.push_back(*std::move(gap_));
    }
    const bool found_gaps = !log_.gaps.empty();
    for (const auto& [number, segment] : segments) {
      const SegmentHeader& header = segment.header();
      if (segment.has_header()) {
        log_.durable_manifest = std::max(log_.durable_manifest, header.durable_manifest);
      }
      // A misnamed file is a loss if its segment is missing under its real name.
      const auto real = segments.find(header.number);
      if (!found_gaps && segment.is_misnamed() && header.number >= min_live &&
          (real == segments.end() || !real->second.has_header())) {
        log_.gaps.push_back({number, 0, segment.header_error(), std::nullopt});
      }
    }
    log_.last_sequence = {next_sequence_.value_or(1) - 1};
    return std::move(log_);
  }

 private:
  Result<void> ReadSegment(const ChainLink& link) {
    if (link.reader == nullptr) {
      OpenGap({link.number, 0}, link.error);
      gap_is_certain_ = true;
      return {};
    }
    SegmentReader& reader = *link.reader;
    const std::uint64_t size = reader.size();
    const std::uint64_t limit = std::min(link.end.value_or(size), size);
    std::uint32_t running_crc = reader.header().crc;
    bool was_synced = false;
    for (std::uint64_t at = kFirstRecord; at < limit && at + kRecordHeaderBytes <= size;) {
      FIRN_TRY_ASSIGN(const SegmentReader::Record record, reader.ReadRecord(at, running_crc));
      const RecordHeader& header = record.header;
      // An intact header is trusted even if its payload is corrupt. It may prove that the start of
      // the open gap had been synced.
      if (record.header_ok) {
        was_synced |= header.unsynced < at;
        gap_is_certain_ |=
            gap_ && (gap_->segment != link.number || at > gap_->offset + header.unsynced);
      }
      // If only the header checksum is corrupt, the running checksum still verifies the record.
      // Otherwise the record is lost, and we try its stored running checksum on the next one.
      const bool verified =
          record.content_ok && (record.header_ok || at + RecordBytes(header.length) <= limit);
      FIRN_TRY_ASSIGN(at, verified ? Accept(link, at, record) : Skip(link, at, record, limit));
      running_crc = header.running_crc;
    }
    CheckEnd(link, was_synced);
    return {};
  }

  // Detects truncation. Once synced, a file always keeps its full length.
  void CheckEnd(const ChainLink& link, bool was_synced) {
    const SegmentReader& reader = *link.reader;
    const std::uint64_t expected =
        link.end.value_or(was_synced && reader.has_header() ? reader.header().capacity : 0);
    if (reader.size() < expected) {
      OpenGap({link.number, reader.size()},
              "file is truncated, expected at least " + std::to_string(expected) + " bytes");
    }
    // If the end is known, more data was written after any gap.
    gap_is_certain_ |= link.end || reader.size() < expected;
  }

  // Delivers a verified record. Returns the offset of the next one.
  Result<std::uint64_t> Accept(const ChainLink& link, std::uint64_t offset,
                               const SegmentReader::Record& record) {
    const RecordHeader& header = record.header;
    if (header.kind == RecordKind::kBatch) {
      if (header.first.value >= link.reused_from) {
        return kNoEnd;  // An earlier recovery dropped the segment's tail from here.
      }
      FIRN_TRY(AcceptBatch({link.number, offset}, header, record.payload));
    } else if (header.kind != RecordKind::kMarker) {
      return UnexpectedKind({link.number, offset}, header.kind);
    }
    return offset + RecordBytes(header.length);
  }

  Result<void> AcceptBatch(RecordPlace place, const RecordHeader& header,
                           std::string_view payload) {
    std::uint64_t writes = 0;
    FIRN_TRY(VisitOperations(payload, [&writes](const BatchOperation&) -> Result<void> {
      ++writes;
      return {};
    }));
    const std::uint64_t first = header.first.value;
    const std::uint64_t missing = first - std::min(first, next_sequence_.value_or(first));
    if (missing > 0 || (gap_ && !next_sequence_)) {
      OpenGap(place, "earlier writes are missing");
      gap_->writes = missing > 0 ? std::optional(missing) : std::nullopt;
      log_.gaps.push_back(*std::move(gap_));
    }
    gap_.reset();
    next_sequence_ = std::max(next_sequence_.value_or(0), first + writes);
    return receiver_({.place = {}, .first = header.first, .payload = payload});
  }

  // Skips a corrupt record or garbage. Returns the offset of the next record, or `limit`.
  Result<std::uint64_t> Skip(const ChainLink& link, std::uint64_t offset,
                             const SegmentReader::Record& record, std::uint64_t limit) {
    std::uint64_t next = offset + RecordBytes(record.header.length);
    bool lost_data = record.header.kind != RecordKind::kMarker;
    if (!record.header_ok) {
      next = limit;
      const auto stop = [&next](std::uint64_t at, const RecordHeader&) {
        next = at;
        return true;
      };
      FIRN_TRY(link.reader->FindHeaders(offset + kRecordAlignment, limit, stop));
      lost_data = next < limit || link.end;  // Otherwise the log simply ends here.
    }
    if (!lost_data) {
      return next;
    }
    OpenGap({link.number, offset}, record.header_ok ? "record checksum does not match"
                                                    : "record header checksum does not match");
    return next;
  }

  // Does nothing if a gap is already open. The next verified batch closes it.
  void OpenGap(RecordPlace place, std::string reason) {
    if (!gap_) {
      gap_ = LogGap{place.segment, place.offset, std::move(reason), std::nullopt};
      gap_is_certain_ = false;
    }
  }

  const LogReceiver& receiver_;
  std::optional<std::uint64_t> next_sequence_;
  std::optional<LogGap> gap_;
  bool gap_is_certain_ = false;  // If false, gap_ may be a torn tail from a power loss.
  SalvagedLog log_;
};

}  // namespace
}  // namespace wal

std::string Describe(const LogGap& gap) {
  const std::string text = wal::At(gap.segment, gap.offset) + ": " + gap.reason + ": ";
  if (!gap.writes) {
    return text + "an unknown number of writes are lost";
  }
  return text + std::to_string(*gap.writes) + (*gap.writes == 1 ? " write is" : " writes are") +
         " lost";
}

Result<SalvagedLog> SalvageLog(FileSystem& files, const std::string& directory,
                               const LogSalvageRange& range, const LogReceiver& receiver) {
  FIRN_TRY_ASSIGN(const auto numbers, wal::ListSegments(files, directory));
  FIRN_TRY_ASSIGN(auto segments, wal::OpenSegments(files, directory, numbers, range.min_live));
  return wal::LogSalvage(range.in_tables, receiver).Run(segments, range.min_live);
}

}  // namespace firn
