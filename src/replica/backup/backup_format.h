// SPDX-License-Identifier: Apache-2.0
// The backup format. A backup is a point-in-time copy of one node's
// store or of an embedded database, as a single byte stream that can be piped
// (docs/internals/format/backup.md).
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/backup_magic.h"

namespace firn {

inline constexpr std::uint32_t kBackupVersion = 1;
// The same grammar. A release that would make a node of an embedded database refuses it.
inline constexpr std::uint32_t kDatabaseBackupVersion = 2;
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
  std::uint64_t bytes = 0;   // Total size of the files.
  bool is_database = false;  // It has no cluster, index or term, and its revision is a sequence.

  friend bool operator==(const BackupHead&, const BackupHead&) = default;
};

enum class BackupBlock : std::uint8_t { kFile = 1, kPart = 2, kEnd = 3 };

}  // namespace firn
