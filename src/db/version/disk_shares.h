// SPDX-License-Identifier: Apache-2.0
//
// Sizes the files of a database from its local limit (I-A29).
//
// Only a table that is in the tree and in the archive can leave the disk. All other files must fit
// within the limit together, so each kind gets a few shares of a twelfth:
//
//   the WAL of two memtables, and its spare segment    3
//   the reserve for flushing those memtables           2 to 3
//   the tables of two running flushes                  2
//   the outputs that a compaction has not installed    1 to 3, for level 0 and for deeper levels
//
// They seldom peak together, and the manual's allowance covers that. Smaller shares would cost
// transfers, because level 0 would collect less data before the levels below it are rewritten.
#pragma once

#include <algorithm>
#include <cstdint>

namespace firn {

class DiskShares {
 public:
  // With a limit of 0, no size that this class returns is ever reached.
  explicit DiskShares(std::uint64_t local_bytes_max)
      : share_((local_bytes_max > 0 ? local_bytes_max : UINT64_MAX) / kShares) {}

  // The largest memtable, and the largest table.
  std::uint64_t table_bytes() const { return std::max(share_, kTableBytesMin); }
  // What all memtables may hold together, and so the WAL.
  std::uint64_t unflushed_bytes() const { return 2 * table_bytes(); }
  std::uint64_t wal_segment_bytes() const {
    return std::max<std::uint64_t>(share_ / 4 / kSegmentUnit, 1) * kSegmentUnit;
  }
  // What a compaction may write before it installs any of it.
  std::uint64_t uninstalled_bytes() const { return 3 * table_bytes(); }

 private:
  static constexpr std::uint64_t kShares = 12;
  static constexpr std::uint64_t kTableBytesMin = 1 << 20;  // Each flush may cost several requests.
  static constexpr std::uint64_t kSegmentUnit = 64 << 10;

  std::uint64_t share_;
};

}  // namespace firn
