// SPDX-License-Identifier: Apache-2.0
//
// A deleted segment looks like a log that ends earlier, so the evidence must lie outside the log.
// The sync mark, after the slots of SUPER, names one synced write of the newest segment that has
// any. A recovery that does not reach this write has lost data.
//
// The mark is written after the sync that it reports, and is not synced itself. An older or torn
// mark only proves less, so no crash causes a false alarm. Earlier releases leave it alone.
#pragma once

#include <functional>
#include <string>

#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

struct SyncMark {
  WalNumber segment{};
  SequenceNumber sequence{};
};

// Returns zeros if the mark is absent or unreadable, or if an earlier release has dropped the
// recorded options since: its open has accepted any loss, and reused the sequences.
SyncMark ReadSyncMark(FileSystem& files, const std::string& directory);

// Returns kCorruption if the mark is damaged. It may be absent or erased.
Result<void> VerifySyncMark(FileSystem& files, const std::string& directory);

// Whether SUPER has a mark, even a damaged or outdated one.
bool HasSyncMark(FileSystem& files, const std::string& directory);

// Erases the mark and makes room for the next. Call before Superblock::Open, because an open SUPER
// must keep its size. Does nothing if the disk is full.
Result<void> ResetSyncMark(FileSystem& files, const std::string& directory);

// The result writes marks to this SUPER, and never to another that takes its path. It does nothing
// without that room, and ignores failures, because no write depends on the mark.
using SyncMarkWriter = std::function<void(const SyncMark&)>;
SyncMarkWriter OpenSyncMark(FileSystem& files, const std::string& directory,
                            bool has_recorded_options);

// Returns kCorruption unless `recovered` includes the marked write.
Result<void> CheckSyncMark(FileSystem& files, const std::string& directory, const SyncMark& mark,
                           SequenceNumber recovered);

}  // namespace firn
