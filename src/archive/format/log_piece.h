// SPDX-License-Identifier: Apache-2.0
//
// The archive's log is a series of pieces, numbered across all writers and written only if absent.
// A piece is a header and frames of records (docs/internals/format/archive.md).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "archive/format/archive_store.h"
#include "archive/format/frames.h"
#include "archive/format/state_point.h"
#include "db/tree/engine_observer.h"

namespace firn {

inline constexpr std::string_view kLogPrefix = "log/";

struct PieceHeader {
  // Whether it starts a run and has no records. A claim that fails leaves such a piece.
  bool IsOnlySeal() const { return number == run && frames_bytes == 0; }

  std::uint64_t number = 0;
  std::uint64_t writer = 0;  // Identifies the open, like ArchiveManifest::writer.
  std::uint64_t run = 0;
  std::uint64_t frames_bytes = 0;
  StatePoint last{};       // The state after the piece. No later record has an earlier stamp.
  bool is_closed = false;  // A sole writer has closed the database with this state.
  std::uint64_t version = kArchiveVersion;  // The format version of a piece that was read.
};

// A CommittedRecord, as read back.
struct ArchivedRecord {
  StatePoint point() const {
    return {stamp.time, last, {applied_index, std::string(applied_state)}, stamp.era};
  }

  Stamp stamp{};  // All 0 if a replica has applied the entry late, and its time is unknown.
  SequenceNumber first{};
  SequenceNumber last{};
  std::uint64_t applied_index = 0;
  std::string_view applied_state{};
  std::string_view operations{};
};
// Returns false to stop.
using RecordVisitor = std::function<Result<bool>(const ArchivedRecord& record)>;

// The content of one frame. Not thread-safe.
class RecordBlock {
 public:
  void Add(const CommittedRecord& record, Stamp stamp);
  std::string_view bytes() const { return bytes_; }
  MappedString ToFrame() && { return EncodeFrame(std::move(bytes_)); }
  void Reserve(std::size_t bytes) { bytes_.reserve(bytes); }

 private:
  MappedString bytes_;
  Stamp stamp_;
  SequenceNumber last_;
};

std::string PieceObject(std::uint64_t number);
// Returns the start of a piece. The caller appends the frames.
std::string Encode(const PieceHeader& header);

// Consumes the header of piece `number`.
Result<PieceHeader> TakePieceHeader(Decoder& in, std::uint64_t number);
// Visits the records of one frame. Returns false if the visitor has stopped.
Result<bool> VisitBlock(std::string_view block, std::uint64_t version, const RecordVisitor& visit);
// Visits the records that follow `header`. Returns false if the visitor has stopped.
Result<bool> VisitRecords(const PieceHeader& header, std::string_view frames,
                          const RecordVisitor& visit);

// Checks every checksum and record.
Result<void> CheckWholePiece(std::string_view bytes, std::uint64_t number);

Result<PieceHeader> ReadPieceHeader(ArchiveStore& store, std::uint64_t number);
// Returns the number after the newest piece. The log is known to reach `known_end`.
Result<std::uint64_t> FindLogEnd(ArchiveStore& store, std::uint64_t known_end);

}  // namespace firn
