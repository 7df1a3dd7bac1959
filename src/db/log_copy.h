// SPDX-License-Identifier: Apache-2.0
//
// An EngineObserver that also has this interface keeps a copy of the log elsewhere. It learns where
// the directory may have parted from that copy, and may bring back writes that the WAL has lost.
#pragma once

#include <chrono>
#include <functional>

#include "base/strong_id.h"
#include "db/directory/recovery_note.h"
#include "firn/result.h"

namespace firn {

struct LogLoss {
  Error error;
  SequenceNumber recovered;  // Where the log ends.
  SequenceNumber synced;     // It has reached at least this far.
  RecoveryNote first_recovery;
};

class LogCopy {
 public:
  virtual ~LogCopy() = default;

  // Called with the directory locked and still unchanged. An error fails the open. After a success,
  // the observer's owner must apply the writes before it hands out the database.
  virtual Result<void> PromiseLostWrites(const LogLoss& loss) = 0;
  // Precedes OnStart. `current_manifest` is thread-safe, and may be called from OnStart until
  // OnClosed returns.
  virtual void OnRecovered(const RecoveryNote& first,
                           std::function<ManifestNumber()> current_manifest) = 0;
  // Call between OnClosing and OnClosed. Runs `work` only if the copy has every write. Its time
  // does not count towards the timeout for closing, but `work` is told how much of that is left.
  virtual void RunIfArchived(const std::function<void(std::chrono::nanoseconds)>& work) = 0;
};

}  // namespace firn
