// SPDX-License-Identifier: Apache-2.0
//
// A backup is the store of one node as of one moment, as a single stream of bytes that can go
// through a pipe (docs/format/backup.md). Nodes write it (writer.h), restoring reads it (reader.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace firn {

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

}  // namespace firn
