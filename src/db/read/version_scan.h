// SPDX-License-Identifier: Apache-2.0
//
// Visits the versions of keys with history (Retention in live_snapshots.h), in entry order, without
// loading separated values. Ignores range tombstones. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/strong_id.h"
#include "db/read/merging_cursor.h"
#include "db/read/scan_bounds.h"
#include "db/tree/view.h"
#include "firn/result.h"
#include "format/entry.h"

namespace firn {

class VersionScan {
 public:
  struct Setup {
    ScanBounds bounds;
    // Yields what a read at any sequence in [since, as_of] sees. A snapshot must pin `since` from
    // before the View was taken.
    SequenceNumber since;
    SequenceNumber as_of;
  };
  VersionScan(std::shared_ptr<const View> view, Setup setup);

  bool valid() const { return !error_ && keys_.valid(); }
  // May be a tombstone or a blob reference. Valid until Next.
  const Entry& entry() const { return entry_; }
  // The size of the value, wherever it is stored.
  std::uint64_t value_bytes() const;
  void Next();
  // kCorruption or kIo, if that ended the scan.
  Result<void> status() const { return error_ ? Result<void>(*error_) : keys_.status(); }

 private:
  void TakeNewest();

  const std::shared_ptr<const View> view_;
  const Setup setup_;
  MergingCursor keys_;
  Entry entry_;
  std::string older_value_;
  std::optional<Error> error_;
};

}  // namespace firn
