// SPDX-License-Identifier: Apache-2.0
//
// The files of a checkpoint, as transfers and backups read them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// A file's mark covers this many trailing bytes, which include a table's footer and random id.
inline constexpr std::uint64_t kMarkBytes = 4 << 10;

// A checkpoint file. Files with the same name, size and mark are identical, even across nodes.
struct ListedFile {
  std::string name;
  std::uint64_t size = 0;
  std::uint32_t mark = 0;  // CRC-32C of the last kMarkBytes.

  friend bool operator==(const ListedFile&, const ListedFile&) = default;
};

// Reads `length` bytes at `offset`, or fewer at the end of the file. kIo.
Result<std::string> ReadPart(const ReadableFile& file, std::uint64_t offset, std::uint64_t length);

// Reads fail with kIo, and those of cold tables with kUnavailable. Thread-safe.
struct CheckpointFiles {
  Result<std::shared_ptr<const ReadableFile>> Open(const std::string& name) const;
  Result<std::vector<ListedFile>> List() const;
  // Verifies every block if the file is a table. Tables are copied verbatim, so backups and
  // restores would otherwise propagate corruption. kCorruption names the block.
  Result<void> Check(const std::string& name) const;

  std::shared_ptr<FileSystem> disk;
  std::string directory;
  // The tables that are only in the archive, by name.
  std::map<std::string, std::shared_ptr<const ReadableFile>> cold{};
};

}  // namespace firn
