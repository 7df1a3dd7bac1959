// SPDX-License-Identifier: Apache-2.0
//
// The blocks of a cold table that hold Firn's own rows, such as the list of keyspaces. They stay in
// a local file, so that keyspaces open and a node starts while the store is unreachable. The rows
// are too few for tables of their own, and any table whose range spans them is searched for them.
// Immutable.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "archive/format/archived_file.h"
#include "env/file_system.h"
#include "sstable/block_checker.h"

namespace firn {

inline constexpr std::string_view kPinnedFilePrefix = "ARCHIVE-PINNED-";

class PinnedBlocks {
 public:
  using Reference = std::shared_ptr<const PinnedBlocks>;

  // Returns the ranges of the table that belong in the file, in order. Reads only its tail.
  static Result<std::vector<FileRange>> RangesOf(const ArchivedFile& file,
                                                 const ReadableFile& table, bool is_replica);
  // `blocks` has the bytes of those ranges. The file is not synced.
  static Result<void> Store(FileSystem& files, const std::string& directory,
                            const ArchivedFile& file, const std::vector<FileRange>& ranges,
                            std::string_view blocks);
  // Returns null if the file is absent or damaged.
  static Reference Open(FileSystem& files, const std::string& directory, const ArchivedFile& file);
  static void Delete(FileSystem& files, const std::string& directory, const ArchivedFile& file);

  // Takes an offset in the table. Returns false unless all of `out` is pinned and could be read.
  bool Read(std::uint64_t offset, std::span<char> out) const;

 private:
  std::vector<FileRange> ranges_;
  std::uint64_t header_bytes_ = 0;
  std::unique_ptr<const ReadableFile> file_;
};

}  // namespace firn
