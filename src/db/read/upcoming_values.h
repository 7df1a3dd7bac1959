// SPDX-License-Identifier: Apache-2.0
//
// Predicts the separated values that a scan reads next, so that it can request them from the disk
// together. Looks only at the blocks that the scan holds. A wrong guess costs one read: memtables
// and range tombstones may hide a value.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/strong_id.h"
#include "db/read/scan_bounds.h"
#include "format/blob_reference.h"
#include "format/expiry.h"
#include "sstable/table_cursor.h"

namespace firn {

struct ScanPosition {
  std::span<const Table::Cursor* const> cursors;  // All valid. One is at the current key.
  bool forward;
  const ScanBounds& bounds;
  SequenceNumber as_of;
  UnixTime now;
};

// Returns the references among the next `keys_max` keys after the current one, in scan order. Ends
// where the first cursor would leave its block.
std::vector<BlobReference> UpcomingValues(const ScanPosition& scan, std::size_t keys_max);

}  // namespace firn
