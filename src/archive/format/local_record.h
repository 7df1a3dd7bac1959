// SPDX-License-Identifier: Apache-2.0
//
// What a database's directory knows about its archive: the file ARCHIVE-RECORD-N. A table that it
// lists may be absent from the directory (docs/format/archive.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "archive/format/archived_file.h"
#include "base/stamp.h"
#include "base/strong_id.h"
#include "env/file_system.h"

namespace firn {

// The directory's state at `sequence` is that of the archive after the pieces below `pieces_end`.
struct CommonState {
  std::uint64_t run = 0;
  std::uint64_t pieces_end = 0;
  SequenceNumber sequence{};
  Stamp stamp{};  // The newest in the run.
};

// Where the directory's history is in the archive's log. It tells whether the directory is behind.
struct Lineage {
  // For a replica that cannot tell which of the archived entries it has had.
  static Lineage OfLostLog() { return {.shared = SequenceNumber{0}}; }
  bool HasBegun() const { return shared || !writers.empty(); }

  std::vector<std::uint64_t> writers{};  // The directory's recent opens, oldest first.
  std::uint64_t followed = 0;  // The writer whose log it has. With 0, it takes over from any.
  std::uint64_t log_end = 0;   // The pieces below this have existed.
  std::uint64_t newest_manifest = 0;  // That has existed.
  std::uint64_t saved_end = 0;        // See SavedPieces.
  // The directory has that writer's records up to here. Empty while it receives them.
  // For a replica it is an index of its own log, or kSequenceMax.
  std::optional<SequenceNumber> shared{};
  std::optional<SequenceNumber> unchanged_at{};  // Its own sequence, while it has no other write.
};

// What the proofs of one open hand to those of the next.
struct ProofNotes {
  std::chrono::milliseconds cold_read_at{0};  // Unix time of the last that included cold tables.
  std::set<std::string> damaged{};            // Objects of tables, until a proof succeeds.
};

struct LocalRecord {
  bool IsOf(const std::string& archive_url, std::uint64_t id) const {
    return url == archive_url && database_id == id;
  }

  std::uint64_t database_id = 0;
  std::string url{};
  // It names `files`, unless a crash came before its put. 0 before the first base.
  std::uint64_t manifest = 0;
  std::vector<ArchivedFile> files{};
  std::optional<CommonState> common{};  // Set by Close and by a restore.
  Lineage lineage{};
  std::chrono::milliseconds unarchived_since{0};  // Unix time, if Close left a lag.
  std::uint64_t lost_manifest = 0;                // The newest whose loss has been reported.
  std::uint64_t local_bytes_max = 0;              // Of the last open.
  ProofNotes proof{};
};

// The record of an open database. Not thread-safe.
struct RecordFile {
  Result<void> Store() const;
  Result<void> Replace(LocalRecord next);  // Keeps `current` after an error.

  FileSystem& files;
  std::string directory;
  LocalRecord current;
};

// Returns the newest intact record. A crash leaves the previous one.
Result<std::optional<LocalRecord>> ReadLocalRecord(FileSystem& files, const std::string& directory);
// Makes `record` durable, and then deletes the earlier ones. Requires the directory's lock.
Result<void> WriteLocalRecord(FileSystem& files, const std::string& directory,
                              const LocalRecord& record);

}  // namespace firn
