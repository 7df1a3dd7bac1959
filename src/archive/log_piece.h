// SPDX-License-Identifier: Apache-2.0
//
// The archive's log is a series of pieces, numbered across all writers and written only if absent.
// A piece is a header and frames of records (docs/format/archive.md).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "archive/archive_store.h"
#include "archive/state_point.h"
#include "db/tree/engine_observer.h"

namespace firn {

inline constexpr std::string_view kLogPrefix = "log/";

struct PieceHeader {
  std::uint64_t number = 0;
  std::uint64_t writer = 0;  // As in the manifest.
  std::uint64_t run = 0;
  std::uint64_t frames_bytes = 0;
  StatePoint last{};  // The state after the piece.
};

// A CommittedRecord, as read back.
struct ArchivedRecord {
  UnixTime time{0};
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
  void Add(const CommittedRecord& record, UnixTime time);
  const std::string& bytes() const { return bytes_; }
  void Reserve(std::size_t bytes) { bytes_.reserve(bytes); }

 private:
  std::string bytes_;
  UnixTime time_{0};
  SequenceNumber last_;
};

std::string PieceObject(std::uint64_t number);
// The frames follow.
std::string Encode(const PieceHeader& header);

// Consumes the header of piece `number`.
Result<PieceHeader> TakePieceHeader(Decoder& in, std::uint64_t number);
// Visits the records of one frame. Returns false if the visitor has stopped.
Result<bool> VisitBlock(std::string_view block, const RecordVisitor& visit);
// Visits the records that follow `header`. Likewise.
Result<bool> VisitRecords(const PieceHeader& header, std::string_view frames,
                          const RecordVisitor& visit);

Result<PieceHeader> ReadPieceHeader(ArchiveStore& store, std::uint64_t number);
// Returns the number after the newest piece. The log is known to reach `known_end`.
Result<std::uint64_t> FindLogEnd(ArchiveStore& store, std::uint64_t known_end);

}  // namespace firn
