// SPDX-License-Identifier: Apache-2.0
#include "replica/log/tail_shape.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/crc.h"
#include "wal/log_format.h"
#include "wal/segment_reader.h"

namespace firn {
namespace {

// The smallest unit that a disk writes as a whole.
constexpr std::uint64_t kSectorBytes = 512;
// A torn payload of this size passes for a flipped bit once in 8,000 times.
constexpr std::size_t kFlipSearchBytesMax = 64 << 10;

// A payload may hold zeros of its own. The checksum is linear, so its error shows whether one bit
// is to blame instead. Returns the byte of the payload that has this bit.
std::optional<std::size_t> FindFlippedBit(const wal::SegmentReader::Record& record,
                                          std::uint32_t previous_crc) {
  constexpr std::uint32_t kCrc32cPolynomial = 0x82F63B78;
  if (record.payload.size() > kFlipSearchBytesMax) {
    return std::nullopt;
  }
  char fields[wal::kRecordHeaderBytes];
  wal::StoreRecordFields(fields, record.header);
  const std::uint32_t error = record.header.running_crc ^
                              Crc32c(record.payload, wal::RunningCrcOfFields(fields, previous_crc));
  std::uint32_t error_of_bit = 1;
  for (std::size_t bit = 8 * record.payload.size(); bit-- > 0;) {
    error_of_bit = (error_of_bit >> 1) ^ ((error_of_bit & 1) * kCrc32cPolynomial);
    if (error_of_bit == error) {
      return bit / 8;
    }
  }
  return std::nullopt;
}

Result<bool> IsUnwritten(wal::SegmentReader& segment, std::uint64_t begin, std::uint64_t end) {
  FIRN_TRY_ASSIGN(const std::string_view bytes, segment.View(begin, end - begin));
  return bytes.find_first_not_of('\0') == std::string_view::npos;
}

// Offsets in a segment.
struct RejectedRecord {
  bool has_header = false;
  std::uint64_t begin = 0;
  std::uint64_t end = 0;  // Without an intact header, the end of the header.
  // The wrong bytes are in this part.
  std::uint64_t suspect_begin = begin;
  std::uint64_t suspect_end = end;
};

// The first sector may begin with earlier records.
Result<bool> LacksSector(wal::SegmentReader& segment, const RejectedRecord& record) {
  bool is_unwritten = false;
  for (std::uint64_t sector = record.suspect_begin / kSectorBytes * kSectorBytes;
       sector < record.suspect_end && !is_unwritten; sector += kSectorBytes) {
    FIRN_TRY_ASSIGN(is_unwritten,
                    IsUnwritten(segment, std::max(sector, record.begin), sector + kSectorBytes));
  }
  return is_unwritten;
}

// A system call writes a record from its start. A mapping gets the payload before the header.
Result<bool> IsCutShort(wal::SegmentReader& segment, const RejectedRecord& record) {
  bool has_successor = false;
  const auto note_successor = [&has_successor](std::uint64_t, const wal::RecordHeader&) {
    has_successor = true;
    return true;
  };
  FIRN_TRY_ASSIGN(const std::uint64_t written_end,
                  segment.FindHeaders(record.end, segment.size(), note_successor));
  if (has_successor || (record.has_header && written_end > record.end)) {
    return false;
  }
  FIRN_TRY_ASSIGN(const bool lacks_start,
                  IsUnwritten(segment, record.begin, record.begin + wal::kRecordAlignment));
  const std::uint64_t last_word = record.end - wal::kRecordAlignment;
  FIRN_TRY_ASSIGN(const bool lacks_end,
                  IsUnwritten(segment, std::min(last_word, record.suspect_end - 1), record.end));
  return lacks_start || lacks_end;
}

}  // namespace

Result<TailShape> ReadTailShape(FileSystem& files, const std::string& directory,
                                const LogPlace& place) {
  FIRN_TRY_ASSIGN(const std::vector<WalNumber> numbers, wal::ListSegments(files, directory));
  FIRN_TRY_ASSIGN(const wal::SegmentReaders later,
                  wal::OpenSegments(files, directory, numbers, place.segment.Next()));
  FIRN_TRY_ASSIGN(wal::SegmentReader segment,
                  wal::SegmentReader::Open(files, directory, place.segment));
  FIRN_TRY_ASSIGN(const auto read, segment.ReadRecord(place.offset, place.previous_crc));
  RejectedRecord record{
      .has_header = read.header_ok,
      .begin = place.offset,
      .end = place.offset + wal::RecordBytes(read.header_ok ? read.header.length : 0)};
  if (const auto byte = FindFlippedBit(read, place.previous_crc); byte && read.header_ok) {
    record.suspect_begin = record.begin + wal::kRecordHeaderBytes + *byte;
    record.suspect_end = record.suspect_begin + 1;
  }
  TailShape shape;
  FIRN_TRY_ASSIGN(shape.lacks_sector, LacksSector(segment, record));
  if (std::ranges::none_of(later, [](const auto& each) { return each.second.has_header(); })) {
    FIRN_TRY_ASSIGN(shape.is_cut_short, IsCutShort(segment, record));
  }
  return shape;
}

}  // namespace firn
