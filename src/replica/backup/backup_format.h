// SPDX-License-Identifier: Apache-2.0
// The backup format, with its reader and writer. A backup is a point-in-time copy of one node's
// store, as a single byte stream that can be piped (docs/format/backup.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "firn/result.h"

namespace firn {

// --- Format.

inline constexpr std::string_view kBackupMagic = "FIRNBACK";
inline constexpr std::uint32_t kBackupVersion = 1;
inline constexpr std::size_t kBackupHeadBytes = 64;
// The size of a block's header, and the maximum size of its payload.
inline constexpr std::size_t kBlockFrameBytes = 9;
inline constexpr std::size_t kBackupPartBytesMax = std::size_t{1} << 20;

// The header that precedes the files.
struct BackupHead {
  std::uint64_t cluster = 0;  // The source cluster.
  std::uint64_t index = 0;    // The last log entry included, and its term.
  std::uint64_t term = 0;
  std::uint64_t revision = 0;  // The backup holds exactly the writes up to this revision.
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;  // Total size of the files.

  friend bool operator==(const BackupHead&, const BackupHead&) = default;
};

enum class BackupBlock : std::uint8_t { kFile = 1, kPart = 2, kEnd = 3 };

// --- Reader.
//
// Parses a backup incrementally, from chunks of any size, and verifies checksums, order, sizes and
// completeness. Buffers at most one part. Not thread-safe.

class BackupReader {
 public:
  // Receives the contents in order. The base class ignores them. Returning an error stops the
  // reader.
  class Visitor {
   public:
    virtual ~Visitor() = default;
    virtual Result<void> OnHead(const BackupHead&) { return {}; }
    // The name is safe to use as a file name.
    virtual Result<void> OnFile(const std::string& /*name*/, std::uint64_t /*size*/) { return {}; }
    virtual Result<void> OnPart(std::string_view) { return {}; }
    virtual Result<void> OnFileEnd() { return {}; }
  };

  // `name` labels the backup in errors. The visitor must outlive the reader.
  BackupReader(std::string name, Visitor& visitor) : source_(std::move(name)), visitor_(visitor) {}

  // Consumes the next bytes. kCorruption names the offset and kUnsupported both versions;
  // kInvalidArgument if the input is not a backup. Errors are final.
  Result<void> Take(std::string_view bytes);
  // Ends the input. kCorruption if the backup is truncated.
  Result<void> End() const;

  // Empty until the header has arrived.
  const std::optional<BackupHead>& head() const { return head_; }
  std::uint64_t file_bytes() const { return file_bytes_; }  // Received, out of head()->bytes.
  // Bytes of the stream verified so far.
  std::uint64_t offset() const { return offset_; }

 private:
  // Each returns the bytes consumed, or 0 if it needs more input.
  Result<std::size_t> ParseHeader(std::string_view bytes);
  Result<std::size_t> ParseBlock(std::string_view bytes);

  Result<void> Visit(std::uint8_t kind, std::string_view payload);
  Result<void> VisitFile(std::string_view payload);
  Result<void> VisitPart(std::string_view payload);
  Result<void> VisitEnd(std::string_view payload);
  Result<void> VerifyChecksum(std::uint32_t actual, std::uint32_t expected) const;
  Error Failure(ErrorCode code, const std::string& what) const;
  Error Damaged(const std::string& how) const;
  Error NotABackup(std::string_view bytes) const;

  const std::string source_;
  Visitor& visitor_;
  std::string pending_;  // An incomplete header or block.
  std::uint64_t offset_ = 0;
  std::uint32_t checksum_ = 0;
  std::optional<BackupHead> head_;
  std::uint64_t files_ = 0;
  std::uint64_t file_bytes_ = 0;
  std::string name_;             // The current file.
  std::uint64_t remaining_ = 0;  // Its remaining bytes.
  bool has_ended_ = false;
};

// --- Writer.
//
// Encodes a backup piece by piece. Checksums are chained, so pieces must be emitted in call order:
// Head, then File and its Parts for each file in name order, then End. Not thread-safe.

class BackupWriter {
 public:
  std::string Head(const BackupHead& head);
  std::string File(std::string_view name, std::uint64_t size);
  // 1 to kBackupPartBytesMax bytes of the current file.
  std::string Part(std::string_view bytes);
  std::string End();

 private:
  std::string Block(BackupBlock kind, std::string_view payload);

  std::uint32_t checksum_ = 0;  // The previous piece's checksum.
  std::uint64_t written_ = 0;
};

}  // namespace firn
