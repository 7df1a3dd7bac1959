// SPDX-License-Identifier: Apache-2.0
//
// A deleted segment looks like a log that ends earlier, so the evidence must lie outside the log.
// The sync mark, after the slots of SUPER, names one synced write of the newest segment that has
// any. A recovery that does not reach this write has lost data.
//
// The mark is written after the sync that it reports, and is not synced itself. An older or torn
// mark only proves less, so no crash causes a false alarm. Earlier releases leave it alone.
#pragma once

#include <string>

#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

struct SyncMark {
  WalNumber segment{};
  SequenceNumber sequence{};
};

// Returns zeros if the mark is absent or unreadable.
SyncMark ReadSyncMark(FileSystem& files, const std::string& directory);

// Returns kCorruption if the mark is damaged. It may be absent or erased.
Result<void> VerifySyncMark(FileSystem& files, const std::string& directory);

// Erases the mark and makes room for the next. Call before Superblock::Open, because an open SUPER
// must keep its size. Does nothing if the disk is full.
Result<void> ResetSyncMark(FileSystem& files, const std::string& directory);

// Does nothing without that room. A failure is ignored, because no write depends on the mark.
void WriteSyncMark(FileSystem& files, const std::string& directory, const SyncMark& mark);

// Returns kCorruption unless `recovered` includes the marked write.
Result<void> CheckSyncMark(FileSystem& files, const std::string& directory, const SyncMark& mark,
                           SequenceNumber recovered);

}  // namespace firn
