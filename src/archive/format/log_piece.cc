// SPDX-License-Identifier: Apache-2.0
#include "archive/format/log_piece.h"

#include <algorithm>
#include <array>
#include <vector>

#include "archive/format/frames.h"
#include "base/check.h"
#include "format/entry.h"
#include "wal/operations.h"

namespace firn {
namespace {

constexpr std::string_view kPieceMagic = "frnarchl";

// A replay takes one sequence for each operation, and must not be led beyond the largest.
Result<void> CheckRecord(const ArchivedRecord& record, SequenceNumber previous) {
  std::uint64_t count = 0;
  FIRN_TRY(VisitOperations(record.operations, [&count](const BatchOperation&) {
    ++count;
    return Result<void>();
  }));
  if (record.first <= previous || record.last < record.first || record.last >= kSequenceMax ||
      record.last.value - record.first.value + 1 != count) {
    return Error{ErrorCode::kCorruption,
                 "invalid record at sequence " + std::to_string(record.first.value)};
  }
  return {};
}

}  // namespace

Result<bool> VisitBlock(std::string_view block, std::uint64_t version, const RecordVisitor& visit) {
  ArchivedRecord record;
  for (Decoder in(block); !in.done();) {
    const SequenceNumber previous = record.last;
    record.stamp.era += version > 1 ? in.Varint() : 0;
    record.stamp.time = StampTime(static_cast<StampTime::rep>(
        static_cast<std::uint64_t>(record.stamp.time.count()) + TakeMicroseconds(in, version)));
    record.first = {previous.value + in.Varint()};
    record.last = {record.first.value + in.Varint()};
    record.applied_index = in.Varint();
    record.applied_state = in.String();
    record.operations = in.String();
    FIRN_TRY(CheckRecord(record, previous));
    FIRN_TRY_ASSIGN(const bool continues, visit(record));
    if (!continues) {
      return false;
    }
  }
  return true;
}

void RecordBlock::Add(const CommittedRecord& record, Stamp stamp) {
  std::size_t operations_bytes = 0;
  for (const std::string_view part : record.parts) {
    operations_bytes += part.size();
  }
  std::array<char, 7 * kVarintBytesMax> head;
  char* end = StoreVarint(head.data(), stamp.era - stamp_.era);
  end = StoreVarint(end, static_cast<std::uint64_t>((stamp.time - stamp_.time).count()));
  end = StoreVarint(end, record.first.value - last_.value);
  end = StoreVarint(end, record.last.value - record.first.value);
  end = StoreVarint(end, record.applied_index);
  end = StoreVarint(end, record.applied_state.size());
  if (!record.applied_state.empty()) {
    bytes_.append(head.data(), static_cast<std::size_t>(end - head.data()));
    bytes_.append(record.applied_state);
    end = head.data();
  }
  end = StoreVarint(end, operations_bytes);
  bytes_.append(head.data(), static_cast<std::size_t>(end - head.data()));
  for (const std::string_view part : record.parts) {
    bytes_.append(part);
  }
  stamp_ = stamp;
  last_ = record.last;
}

std::string PieceObject(std::uint64_t number) {
  return std::string(kLogPrefix) + SortableNumber(number);
}

std::string Encode(const PieceHeader& header) {
  std::string out;
  for (const std::uint64_t field :
       {header.number, header.writer, header.run, header.frames_bytes}) {
    PutVarint(out, field);
  }
  PutPoint(out, header.last);
  PutVarint(out, header.is_closed ? 1 : 0);
  return EncodeObject(kPieceMagic, out);
}

Result<PieceHeader> TakePieceHeader(Decoder& in, std::uint64_t number) {
  FIRN_TRY_ASSIGN(const std::uint64_t version, TakeMagic(in, kPieceMagic));
  FIRN_TRY_ASSIGN(const std::string content, TakeFrame(in));
  Decoder fields(content);
  PieceHeader header{.number = fields.Varint(),
                     .writer = fields.Varint(),
                     .run = fields.Varint(),
                     .frames_bytes = fields.Varint(),
                     .last = TakePoint(fields, version),
                     .is_closed = version > 1 && fields.Varint() != 0,
                     .version = version};
  FIRN_TRY(RequireDecoded(fields));
  if (header.number != number) {
    return Error{ErrorCode::kCorruption, "holds " + PieceObject(header.number)};
  }
  return header;
}

Result<bool> VisitRecords(const PieceHeader& header, std::string_view frames,
                          const RecordVisitor& visit) {
  for (Decoder in(frames); !in.done();) {
    FIRN_TRY_ASSIGN(const std::string block, TakeFrame(in));
    FIRN_TRY_ASSIGN(const bool continues, VisitBlock(block, header.version, visit));
    if (!continues) {
      return false;
    }
  }
  if (frames.size() != header.frames_bytes) {
    return Error{ErrorCode::kCorruption, "has " + std::to_string(frames.size()) +
                                             " bytes of records, expected " +
                                             std::to_string(header.frames_bytes)};
  }
  return true;
}

Result<void> CheckWholePiece(std::string_view bytes, std::uint64_t number) {
  Decoder in(bytes);
  FIRN_TRY_ASSIGN(const PieceHeader header, TakePieceHeader(in, number));
  FIRN_TRY(VisitRecords(header, in.rest(), [](const ArchivedRecord&) { return true; }));
  return {};
}

Result<PieceHeader> ReadPieceHeader(ArchiveStore& store, std::uint64_t number) {
  constexpr std::uint64_t kUsualHeaderBytes = 8 << 10;
  constexpr std::uint64_t kHeaderBytesMax = 256 << 10;
  const std::string name = PieceObject(number);
  Result<PieceHeader> header = PieceHeader{};
  for (const std::uint64_t bytes : {kUsualHeaderBytes, kHeaderBytesMax}) {
    FIRN_TRY_ASSIGN(const std::string start, store.Get(name, 0, bytes));
    Decoder in(start);
    header = TakePieceHeader(in, number);
    if (header || start.size() < bytes) {
      break;
    }
  }
  return header ? header : store.At(name, header.error());
}

Result<std::uint64_t> FindLogEnd(ArchiveStore& store, std::uint64_t known_end) {
  std::uint64_t end = std::max<std::uint64_t>(known_end, 1);
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> later,
                  store.List(kLogPrefix, PieceObject(end - 1)));
  for (const ObjectInfo& piece : later) {
    end = std::max(end, NumberAfter(kLogPrefix, piece.name) + 1);
  }
  return end;
}

}  // namespace firn
