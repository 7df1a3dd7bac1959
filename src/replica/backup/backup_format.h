// SPDX-License-Identifier: Apache-2.0
//
// A backup is the store of one node as of one moment, as a single stream of bytes that can go
// through a pipe (docs/format/backup.md). Nodes write it (backup_format.h), restoring reads it
// (backup_format.h).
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
// Of a block before its payload, and of the payload at most.
inline constexpr std::size_t kBlockFrameBytes = 9;
inline constexpr std::size_t kBackupPartBytesMax = std::size_t{1} << 20;

// What a backup says of itself before its files.
struct BackupHead {
  std::uint64_t cluster = 0;  // Whose data it holds.
  std::uint64_t index = 0;    // The last entry of the cluster's log that is in it, and its term.
  std::uint64_t term = 0;
  std::uint64_t revision = 0;  // It holds all writes up to this one, and no later ones.
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;  // Of all files.

  friend bool operator==(const BackupHead&, const BackupHead&) = default;
};

enum class BackupBlock : std::uint8_t { kFile = 1, kPart = 2, kEnd = 3 };

// --- Reader.
//
// Takes a backup apart while its bytes come, in portions of any size, and checks them: checksums,
// order, sizes, and at the end that nothing is missing. Holds one part at most. Not thread-safe.

class BackupReader {
 public:
  // Is told what is in the backup, in its order; this one passes over everything. An error that a
  // visitor returns ends the reading.
  class Visitor {
   public:
    virtual ~Visitor() = default;
    virtual Result<void> OnHead(const BackupHead& head);
    // The name is safe as one of a file in a directory.
    virtual Result<void> OnFile(const std::string& name, std::uint64_t size);
    virtual Result<void> OnPart(std::string_view bytes);
    // All parts of the file have come.
    virtual Result<void> OnFileEnd();
  };

  // `name` is the backup's in messages. The visitor outlives the reader.
  BackupReader(std::string name, Visitor& visitor) : source_(std::move(name)), visitor_(visitor) {}

  // The next bytes. kCorruption names the offset in the backup, kUnsupported both versions;
  // kInvalidArgument: it is something else than a backup. After an error it is over.
  Result<void> Take(std::string_view bytes);
  // There are no more bytes. kCorruption: the backup is cut.
  Result<void> End() const;

  // Nothing before it has come.
  const std::optional<BackupHead>& head() const { return head_; }
  std::uint64_t file_bytes() const { return file_bytes_; }  // That have come, of head()->bytes.
  // Of the whole stream, as far as it has been checked.
  std::uint64_t offset() const { return offset_; }

 private:
  // Each returns how many bytes it took; 0: it needs more of them.
  Result<std::size_t> TakeHead(std::string_view bytes);
  Result<std::size_t> TakeBlock(std::string_view bytes);

  Result<void> Visit(std::uint8_t kind, std::string_view payload);
  Result<void> VisitFile(std::string_view payload);
  Result<void> VisitPart(std::string_view payload);
  Result<void> VisitEnd(std::string_view payload);
  Error Failure(ErrorCode code, const std::string& what) const;
  Error Damaged(const std::string& how) const;
  Error NotOne(std::string_view bytes) const;

  const std::string source_;
  Visitor& visitor_;
  std::string pending_;  // The beginning of a piece.
  std::uint64_t offset_ = 0;
  std::uint32_t checksum_ = 0;
  std::optional<BackupHead> head_;
  std::uint64_t files_ = 0;
  std::uint64_t file_bytes_ = 0;
  std::string name_;           // Of the last file,
  std::uint64_t awaited_ = 0;  // and how many of its bytes have not come.
  bool has_ended_ = false;
};

// --- Writer.
//
// Makes the bytes of a backup, piece by piece. Each piece is chained to those before it by its
// checksum, so the order of the calls is the order of the bytes: the head, then for each file, in
// the order of their names, its name and its parts, then the end. Not thread-safe.

class BackupWriter {
 public:
  std::string Head(const BackupHead& head);
  std::string File(std::string_view name, std::uint64_t size);
  // 1 to kBackupPartBytesMax bytes of the file that was named last.
  std::string Part(std::string_view bytes);
  std::string End();

 private:
  std::string Block(BackupBlock kind, std::string_view payload);

  std::uint32_t checksum_ = 0;  // Of the last piece.
  std::uint64_t written_ = 0;
};

}  // namespace firn
