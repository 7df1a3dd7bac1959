// SPDX-License-Identifier: Apache-2.0
//
// What a database's directory knows about its archive: the file ARCHIVE-RECORD-N. A table that it
// lists may be absent from the directory (docs/format/archive.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "archive/archived_file.h"
#include "base/strong_id.h"
#include "env/file_system.h"

namespace firn {

// The directory's state at `sequence` is that of the archive after the pieces below `pieces_end`.
struct CommonState {
  std::uint64_t run = 0;
  std::uint64_t pieces_end = 0;
  SequenceNumber sequence{};
};

struct LocalRecord {
  std::uint64_t database_id = 0;
  std::string url{};
  std::uint64_t manifest = 0;  // It names `files`. 0 before the first base.
  std::vector<ArchivedFile> files{};
  std::optional<CommonState> common{};  // Set by Close and by a restore.
};

// Returns the newest intact record. A crash leaves the previous one.
Result<std::optional<LocalRecord>> ReadLocalRecord(FileSystem& files, const std::string& directory);
// Makes `record` durable, and then deletes the earlier ones. Requires the directory's lock.
Result<void> WriteLocalRecord(FileSystem& files, const std::string& directory,
                              const LocalRecord& record);

}  // namespace firn
