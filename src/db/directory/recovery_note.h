// SPDX-License-Identifier: Apache-2.0
//
// The file ARCHIVE-RECOVERY: the state in which an archive's writer has left a directory (I-A12).
//
// A writer that closes stores its last sequence in its local record. After a crash, or in a
// snapshot of a running database, only the next open can find that sequence, because later writes
// use the following ones. That open may be a script without the archive, which cannot decode the
// record. So every open that may write first notes what it has recovered, and later opens keep the
// note until the record has been replaced. docs/internals/format/archive.md has the format.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/strong_id.h"
#include "db/directory/directory.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// Followed by a number. Each new record is written twice, under the next two numbers.
inline constexpr std::string_view kRecordFilePrefix = "ARCHIVE-RECORD-";

// What an open has found, before it has changed anything.
struct RecoveryNote {
  ManifestNumber manifest{};  // Every open that may write starts another one.
  SequenceNumber recovered{};
  SequenceNumber last{};  // Above `recovered` if the open skips sequences.
  bool was_log_closed = false;
};

// Returns what the first open since the directory's local record has found. That is `found` unless
// an earlier open has left a note. Changes nothing.
Result<RecoveryNote> ReadFirstRecovery(FileSystem& files, const std::string& directory,
                                       const DirectoryListing& listing, const RecoveryNote& found);

// Like ReadFirstRecovery, and stores the result if there is a local record. Requires the
// directory's lock. The caller must sync the directory before its first write.
Result<RecoveryNote> NoteFirstRecovery(FileSystem& files, const std::string& directory,
                                       const DirectoryListing& listing, const RecoveryNote& found);

}  // namespace firn
