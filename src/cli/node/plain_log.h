// SPDX-License-Identifier: Apache-2.0
//
// A textbook append-only log, stored next to the database but independent of it. Each entry is
//
//   length:u32le crc32:u32le payload:byte[length]
//
// and is addressed by its offset, which is returned only after a sync. Each run appends to a new
// file, plain-<start offset>.log, so written data never changes. Offsets span all files. Entries
// torn by a crash were never acknowledged and are skipped.
//
// Opens its files on first use. Uses 16 bytes of memory per entry. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn::node {

class PlainLog {
 public:
  PlainLog(std::shared_ptr<FileSystem> files, std::string directory)
      : files_(std::move(files)), directory_(std::move(directory)) {}

  struct Appended {
    std::uint64_t offset = 0;
    std::uint32_t checksum = 0;  // CRC-32 of the payload.
  };
  // Blocks until the entry is synced. Returns kInvalidArgument for an empty payload. After a failed
  // write, later appends return kReadOnly, but reads still work.
  Result<Appended> Append(std::string_view payload);

  struct Entry {
    std::string payload;
    bool checksum_is_valid = false;
  };
  // kNotFound when no entry starts at `offset`.
  Result<Entry> Read(std::uint64_t offset);

  struct Info {
    std::uint64_t entries = 0;
    std::uint64_t bytes = 0;  // Includes headers, so it is the next entry's offset.
    bool is_synced = true;    // False once appending has failed.
  };
  Result<Info> GetInfo();

 private:
  struct Location {
    std::uint64_t offset = 0;  // In the log.
    std::uint64_t file = 0;    // The offset in the log at which its file starts.
  };

  Result<void> EnsureOpen();
  // Indexes the file that starts at `base`. `next` is the start offset of the following file.
  Result<void> IndexFile(std::uint64_t base, std::optional<std::uint64_t> next);
  Result<void> StartFile();
  Result<void> Write(std::string_view entry);
  std::string PathOf(std::uint64_t base) const;

  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  bool is_open_ = false;
  std::vector<Location> entries_;  // Sorted by offset.
  std::uint64_t end_ = 0;
  std::optional<std::uint64_t> last_base_;  // Start offset of the newest file.
  std::unique_ptr<AppendableFile> file_;    // This run's file; null before the first append.
  std::optional<Error> failure_;
};

}  // namespace firn::node
