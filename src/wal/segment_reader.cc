// SPDX-License-Identifier: Apache-2.0
#include "wal/segment_reader.h"

#include <algorithm>

#include "base/check.h"
#include "base/page.h"
#include "wal/log_format.h"
#include "wal/wal_file_name.h"

namespace firn::wal {
namespace {

constexpr std::uint64_t kWindowBytesMax = 256 << 10;

}  // namespace

std::string At(WalNumber segment, std::uint64_t offset) {
  return "log " + WalFileName(segment) + " @" + std::to_string(offset);
}

Error UnexpectedKind(RecordPlace place, RecordKind kind) {
  const bool is_known = kind == RecordKind::kBatch || kind == RecordKind::kRaftEntry;
  return {ErrorCode::kUnsupported,
          At(place.segment, place.offset) + ": record kind " +
              std::to_string(static_cast<unsigned>(kind)) + " (" + std::string(Name(kind)) + ") " +
              (is_known ? "belongs in another log" : "needs a newer version")};
}

Result<std::vector<WalNumber>> ListSegments(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const auto names, files.List(directory));
  std::vector<WalNumber> numbers;
  for (const std::string& name : names) {
    if (const auto number = ParseWalFileName(name)) {
      numbers.push_back(*number);
    }
  }
  return numbers;
}

Result<SegmentReaders> OpenSegments(FileSystem& files, const std::string& directory,
                                    std::span<const WalNumber> numbers, WalNumber min_live) {
  SegmentReaders segments;
  for (const WalNumber number : numbers) {
    if (number >= min_live) {
      FIRN_TRY_ASSIGN(SegmentReader reader, SegmentReader::Open(files, directory, number));
      segments.emplace(number, std::move(reader));
    }
  }
  return segments;
}

Result<SegmentReader> SegmentReader::Open(FileSystem& files, const std::string& directory,
                                          WalNumber number) {
  FIRN_TRY_ASSIGN(auto file, files.OpenReadable(JoinPath(directory, WalFileName(number))));
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  SegmentReader reader(number, std::move(file), size);
  FIRN_TRY_ASSIGN(const std::string_view bytes, reader.View(0, kSegmentHeaderBytes));
  if (const Result<SegmentHeader> header = DecodeSegmentHeader(bytes)) {
    reader.header_ = *header;
    if (header->number != number) {
      reader.header_error_ = "header belongs to segment " + std::to_string(header->number.value);
    }
  } else if (header.error().code == ErrorCode::kUnsupported) {
    return Error{ErrorCode::kUnsupported, At(number, 0) + ": " + header.error().context};
  } else {
    reader.header_error_ = header.error().context;
    if (bytes.size() == kSegmentHeaderBytes) {
      reader.header_.crc = LoadLittle<std::uint32_t>(bytes.data() + kSegmentCrcOffset);
    }
  }
  return reader;
}

Result<SegmentReader::Record> SegmentReader::ReadRecord(std::uint64_t offset,
                                                        std::uint32_t running_crc) {
  FIRN_TRY_ASSIGN(const std::string_view bytes, View(offset, kRecordHeaderBytes));
  if (bytes.size() < kRecordHeaderBytes) {
    return Record{};
  }
  Record record{.header = LoadRecordHeader(bytes.data()),
                .header_ok = IsRecordHeader(bytes.data(), {number_, offset})};
  const std::uint64_t length = record.header.length;
  const bool has_kind = bytes.back() != 0;
  if (has_kind && length <= kPayloadBytesMax && offset + kRecordHeaderBytes + length <= size_) {
    const std::uint32_t fields_crc = RunningCrcOfFields(bytes.data(), running_crc);
    FIRN_TRY_ASSIGN(record.payload, View(offset + kRecordHeaderBytes, length));
    record.content_ok = Crc32c(record.payload, fields_crc) == record.header.running_crc;
  }
  return record;
}

Result<std::string_view> SegmentReader::View(std::uint64_t offset, std::uint64_t length) {
  offset = std::min(offset, size_);
  length = std::min(length, size_ - offset);
  if (!Holds(offset, length)) {
    // Stop at a page boundary: the space after it may never have been written.
    const std::uint64_t end = offset + std::max(length, next_window_bytes_);
    next_window_bytes_ = std::min(2 * next_window_bytes_, kWindowBytesMax);
    window_.resize(std::min(end / kPageBytes * kPageBytes + kPageBytes, size_) - offset);
    window_at_ = offset;
    FIRN_TRY_ASSIGN(const std::size_t count, file_->Read(offset, window_));
    window_.resize(count);
    length = std::min<std::uint64_t>(length, count);
    FIRN_TRY(ReadAhead(window_at_ + count));
  }
  return std::string_view(window_).substr(offset - window_at_, length);
}

// Reads ahead only over data. Reading unwritten space would make it look like data afterwards.
Result<void> SegmentReader::ReadAhead(std::uint64_t offset) const {
  if (offset < size_) {
    FIRN_TRY_ASSIGN(const std::uint64_t data, file_->NextData(offset));
    if (data == offset) {
      file_->WillRead(offset, kWindowBytesMax);
    }
  }
  return {};
}

Result<std::uint64_t> SegmentReader::FindHeaders(std::uint64_t from, std::uint64_t to,
                                                 const Visitor& visit) {
  to = std::min(to, size_);
  std::uint64_t last = from;
  std::uint64_t offset = (from + kRecordAlignment - 1) / kRecordAlignment * kRecordAlignment;
  while (offset + kRecordAlignment <= to) {
    if (!Holds(offset, kRecordAlignment)) {
      FIRN_TRY_ASSIGN(const std::uint64_t data, file_->NextData(offset));
      if (data >= offset + kRecordAlignment) {
        offset = data / kRecordAlignment * kRecordAlignment;
        continue;
      }
    }
    FIRN_TRY_ASSIGN(const std::string_view word, View(offset, kRecordAlignment));
    if (word.size() < kRecordAlignment) {
      break;
    }
    if (LoadLittle<std::uint64_t>(word.data()) == 0) {
      offset += kRecordAlignment;
      continue;
    }
    FIRN_TRY_ASSIGN(const std::string_view bytes, View(offset, kRecordHeaderBytes));
    last = offset + kRecordAlignment;
    if (bytes.size() < kRecordHeaderBytes || !IsRecordHeader(bytes.data(), {number_, offset})) {
      offset += kRecordAlignment;
      continue;
    }
    const RecordHeader header = LoadRecordHeader(bytes.data());
    const std::uint64_t found_at = offset;
    offset += RecordBytes(header.length);
    last = std::min(offset, to);
    if (visit(found_at, header)) {
      break;
    }
  }
  return last;
}

}  // namespace firn::wal
