// SPDX-License-Identifier: Apache-2.0
#include "wal/log_format.h"

#include "base/check.h"

namespace firn::wal {

namespace {

std::uint32_t CrcOfSegmentHeader(std::string_view bytes) {
  constexpr std::size_t kAfter = kSegmentCrcOffset + sizeof(std::uint32_t);
  return Crc32c(bytes.substr(kAfter, kSegmentHeaderBytes - kAfter),
                Crc32c(bytes.substr(0, kSegmentCrcOffset)));
}

}  // namespace

std::string EncodeSegmentHeader(const SegmentHeader& header) {
  std::string bytes(kMagic);
  PutLittle(bytes, kFormatVersion);
  PutLittle(bytes, std::uint32_t{0});
  PutLittle(bytes, header.number.value);
  PutLittle(bytes, header.capacity);
  PutLittle(bytes, header.predecessor.position);
  PutLittle(bytes, header.predecessor.segment.value);
  PutLittle(bytes, header.predecessor.offset);
  PutLittle(bytes, header.predecessor.running_crc);
  PutLittle(bytes, std::uint32_t{0});
  PutLittle(bytes, header.unsynced);
  PutLittle(bytes, header.durable_manifest.manifest.value);
  PutLittle(bytes, header.durable_manifest.edit);
  PutLittle(bytes, std::uint64_t{0});
  FIRN_CHECK(bytes.size() == kSegmentHeaderBytes, bytes.size());
  StoreLittle(bytes.data() + kSegmentCrcOffset, CrcOfSegmentHeader(bytes));
  return bytes;
}

Result<SegmentHeader> DecodeSegmentHeader(std::string_view bytes) {
  if (bytes.size() < kSegmentHeaderBytes || !bytes.starts_with(kMagic)) {
    return Error{ErrorCode::kCorruption, "no segment header"};
  }
  Decoder decoder(bytes.substr(kMagic.size(), kSegmentHeaderBytes - kMagic.size()));
  const auto version = decoder.Little<std::uint32_t>();
  SegmentHeader header;
  header.crc = decoder.Little<std::uint32_t>();
  if (header.crc != CrcOfSegmentHeader(bytes)) {
    return Error{ErrorCode::kCorruption, "segment header checksum does not match"};
  }
  if (version != kFormatVersion) {
    return Error{ErrorCode::kUnsupported, "log format version " + std::to_string(version) +
                                              ", this program reads version " +
                                              std::to_string(kFormatVersion)};
  }
  header.number.value = decoder.Little<std::uint64_t>();
  header.capacity = decoder.Little<std::uint64_t>();
  header.predecessor.position = decoder.Little<std::uint64_t>();
  header.predecessor.segment.value = decoder.Little<std::uint64_t>();
  header.predecessor.offset = decoder.Little<std::uint64_t>();
  header.predecessor.running_crc = decoder.Little<std::uint32_t>();
  const auto features = decoder.Little<std::uint32_t>();
  header.unsynced = decoder.Little<std::uint64_t>();
  header.durable_manifest.manifest.value = decoder.Little<std::uint64_t>();
  header.durable_manifest.edit = decoder.Little<std::uint64_t>();
  if (features != 0) {
    return Error{ErrorCode::kUnsupported,
                 "log feature bits " + std::to_string(features) + " are not supported"};
  }
  return header;
}

// No kind is 0, so zeros never form a header, even if their checksum happens to be 0.
bool IsRecordHeader(const char* bytes, RecordPlace place) {
  return bytes[kRecordHeaderBytes - 1] != 0 &&
         LoadLittle<std::uint32_t>(bytes) == HeaderCrc(bytes, place);
}

RecordHeader LoadRecordHeader(const char* bytes) {
  const auto sequence_and_kind = LoadLittle<std::uint64_t>(bytes + 16);
  return {.kind = static_cast<RecordKind>(sequence_and_kind >> 56),
          .first = {sequence_and_kind & kSequenceMax.value},
          .length = LoadLittle<std::uint32_t>(bytes + 8),
          .unsynced = LoadLittle<std::uint32_t>(bytes + 12),
          .running_crc = LoadLittle<std::uint32_t>(bytes + 4)};
}

std::string_view Name(RecordKind kind) {
  switch (kind) {
    case RecordKind::kBatch: return "batch";
    case RecordKind::kMarker: return "marker";
    case RecordKind::kRaftEntry: return "raft entry";
  }
  return "unknown";
}

}  // namespace firn::wal
