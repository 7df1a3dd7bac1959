// SPDX-License-Identifier: Apache-2.0
//
// Parses a backup incrementally, from chunks of any size, and verifies checksums, order, sizes and
// completeness. Buffers at most one part. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "firn/result.h"
#include "replica/backup/backup_format.h"

namespace firn {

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

}  // namespace firn
