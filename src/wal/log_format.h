// SPDX-License-Identifier: Apache-2.0
//
// The log segment format (docs/format/wal.md) and a segment reader. A segment holds one header,
// then records, then zeros. Each record has two checksums. The header checksum is seeded with the
// segment and offset, so a reader can find records past corruption. The running checksum chains the
// records, so one is accepted only if it followed the last accepted record.
//
//   0        4         8        12         16            23    24
//   | header | running | length | unsynced | first       | kind | payload, zeros to 8 bytes
//   |  crc   |  crc    |        |          | sequence:56 |      |
//
// Payloads are opaque here. The free functions are stateless and thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "base/crc.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log.h"

namespace firn::wal {

// --- Segment and record headers.

inline constexpr std::string_view kMagic = "FIRN-WAL";
inline constexpr std::uint32_t kFormatVersion = 1;
inline constexpr std::size_t kSegmentHeaderBytes = 96;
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

// --- Segment reader.
//
// The reader behind replay, salvage and `firn inspect`. It reports damage and leaves the verdict to
// its caller. It reads one segment file through a sliding window, and can search for record headers
// past a break in the chain. Most segments hold little, so the window starts at 16 KiB and grows to
// 256 KiB, or to the largest record requested. Not thread-safe.

// "log 000007.wal @5208"
std::string At(WalNumber segment, std::uint64_t offset);
// The error for an intact record of a kind that the log being read must not contain.
Error UnexpectedKind(RecordPlace place, RecordKind kind);

class SegmentReader {
 public:
  // Reads the segment header. A corrupt one is not an error; a newer format is kUnsupported.
  static Result<SegmentReader> Open(FileSystem& files, const std::string& directory,
                                    WalNumber number);

  WalNumber number() const { return number_; }
  std::uint64_t size() const { return size_; }
  // Whether the header is intact and matches the file name. If not, header_error() says why.
  bool has_header() const { return header_error_.empty(); }
  const std::string& header_error() const { return header_error_; }
  // A corrupt header has only its stored `crc` set, which may still verify the first record.
  const SegmentHeader& header() const { return header_; }
  bool is_misnamed() const { return !has_header() && header_.number.value != 0; }

  struct Record {
    RecordHeader header{};       // As stored, even if corrupt.
    std::string_view payload{};  // Valid until the next call.
    bool header_ok = false;
    // The running checksum matches. It covers everything but the header checksum.
    bool content_ok = false;
  };
  // Reads whatever is at `offset`. `running_crc` is the previous record's, or header().crc.
  Result<Record> ReadRecord(std::uint64_t offset, std::uint32_t running_crc);

  // Returns `length` bytes at `offset`, or fewer at the end of the file. Valid until the next call.
  Result<std::string_view> View(std::uint64_t offset, std::uint64_t length);
  // Frees the window's memory.
  void DropWindow() { window_ = std::string(); }

  // Returns whether to stop.
  using Visitor = std::function<bool(std::uint64_t offset, const RecordHeader& header)>;
  // Visits every record header in the range, skipping payloads and any garbage in between. Returns
  // the offset after the last nonzero word searched, or `from` if all were zero.
  Result<std::uint64_t> FindHeaders(std::uint64_t from, std::uint64_t to, const Visitor& visit);

 private:
  bool Holds(std::uint64_t offset, std::uint64_t length) const {
    return offset >= window_at_ && offset + length <= window_at_ + window_.size();
  }
  Result<void> ReadAhead(std::uint64_t offset) const;

  SegmentReader(WalNumber number, std::unique_ptr<ReadableFile> file, std::uint64_t size)
      : number_(number), file_(std::move(file)), size_(size) {}

  WalNumber number_;
  std::unique_ptr<ReadableFile> file_;
  std::uint64_t size_;
  SegmentHeader header_;
  std::string header_error_;
  std::string window_;
  std::uint64_t window_at_ = 0;
  std::uint64_t next_window_bytes_ = 16 << 10;
};

Result<std::vector<WalNumber>> ListSegments(FileSystem& files, const std::string& directory);

using SegmentReaders = std::map<WalNumber, SegmentReader>;
// Skips the segments before `min_live`.
Result<SegmentReaders> OpenSegments(FileSystem& files, const std::string& directory,
                                    std::span<const WalNumber> numbers, WalNumber min_live);

}  // namespace firn::wal
