// SPDX-License-Identifier: Apache-2.0
//
// The log segment format (docs/internals/format/wal.md). A segment holds one header, then records,
// then zeros. Each record has two checksums. The header checksum is seeded with the segment and
// offset, so a reader can find records past corruption. The running checksum chains the records, so
// one is accepted only if it followed the last accepted record.
//
//   0        4         8        12         16            23    24
//   | header | running | length | unsynced | first       | kind | payload, zeros to 8 bytes
//   |  crc   |  crc    |        |          | sequence:56 |      |
//
// Payloads are opaque here. The free functions are stateless and thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/crc.h"
#include "firn/result.h"
#include "wal/log_position.h"

namespace firn::wal {

inline constexpr std::string_view kMagic = "FIRN-WAL";
inline constexpr std::uint32_t kFormatVersion = 1;
inline constexpr std::size_t kSegmentHeaderBytes = 96;
inline constexpr std::size_t kSegmentCrcOffset = 12;
inline constexpr std::uint64_t kFirstRecord = 4096;  // Offset of the first record of a segment.
inline constexpr std::size_t kRecordHeaderBytes = 24;
inline constexpr std::size_t kRecordAlignment = 8;
inline constexpr std::uint64_t kPayloadBytesMax = std::uint64_t{1} << 30;
inline constexpr std::uint32_t kUnsyncedUnknown = 0xFFFFFFFF;

enum class RecordKind : std::uint8_t {
  kBatch = 1,      // An engine write batch.
  kMarker = 2,     // No payload; only records the synced position.
  kRaftEntry = 3,  // A Raft log entry.
};

struct SegmentHeader {
  WalNumber number{};
  std::uint64_t capacity = 0;  // Bytes allocated for the file.
  LogEnd predecessor{};        // Its position is where this segment starts.
  std::uint64_t unsynced = 0;  // Bytes right before this segment not known to be synced.
  ManifestPosition durable_manifest{};
  std::uint32_t crc = 0;  // Header checksum; seeds the running checksum. Set by decoding.
};

std::string EncodeSegmentHeader(const SegmentHeader& header);
// Returns kCorruption if the header is missing or corrupt, and kUnsupported if it is intact but has
// an unknown version or feature. The error does not name the file.
Result<SegmentHeader> DecodeSegmentHeader(std::string_view bytes);

struct RecordHeader {
  RecordKind kind = RecordKind::kBatch;
  SequenceNumber first{};
  std::uint32_t length = 0;    // Payload bytes.
  std::uint32_t unsynced = 0;  // Bytes right before this record not known to be synced.
  std::uint32_t running_crc = 0;
};

// A record's location, which seeds its header checksum.
struct RecordPlace {
  WalNumber segment;
  std::uint64_t offset = 0;
};

// The number by which a writer marks a place as awaiting its sync (LogFile::SetMarks). It differs
// between segments, because a dead writer's forked child keeps the marks of a recycled file alive.
inline constexpr std::uint64_t kMarksPerSegment = std::uint64_t{1} << 40;
inline std::uint64_t MarkOf(RecordPlace place) {
  return place.segment.value % (1 << 22) * kMarksPerSegment + place.offset;
}

inline std::uint64_t RecordBytes(std::uint64_t payload_bytes) {
  return (kRecordHeaderBytes + payload_bytes + kRecordAlignment - 1) / kRecordAlignment *
         kRecordAlignment;
}

// Writes all header fields except the two checksums that cover them.
inline void StoreRecordFields(char* out, const RecordHeader& header) {
  StoreLittle(out + 8, header.length);
  StoreLittle(out + 12, header.unsynced);
  StoreLittle(out + 16,
              header.first.value | std::uint64_t{static_cast<std::uint8_t>(header.kind)} << 56);
}

// Extends the running checksum over the fields at `record`. The caller adds the payload.
inline std::uint32_t RunningCrcOfFields(const char* record, std::uint32_t running_crc) {
  return Crc32c({record + 8, kRecordHeaderBytes - 8}, running_crc);
}

inline std::uint32_t HeaderCrc(const char* record, RecordPlace place) {
  char seed[16];
  StoreLittle(seed, place.segment.value);
  StoreLittle(seed + 8, place.offset);
  return Crc32c({record + 4, kRecordHeaderBytes - 4}, Crc32c({seed, sizeof seed}));
}

// Writes both checksums next to the fields, once the running one is known.
inline void SealRecordHeader(char* out, RecordPlace place, std::uint32_t running_crc) {
  StoreLittle(out + 4, running_crc);
  StoreLittle(out, HeaderCrc(out, place));
}

// Returns whether `bytes` (at least kRecordHeaderBytes) start with a valid header for `place`. Such
// a header was written there by a log, even if its kind is unknown.
bool IsRecordHeader(const char* bytes, RecordPlace place);
RecordHeader LoadRecordHeader(const char* bytes);

// "raft entry", "unknown".
std::string_view Name(RecordKind kind);

}  // namespace firn::wal
