// SPDX-License-Identifier: Apache-2.0
//
// The positions that a log records.
#pragma once

#include <cstdint>

#include "base/strong_id.h"

namespace firn {

// The end of the accepted log. Each segment header stores this for its predecessor.
struct LogEnd {
  WalNumber segment;              // 0 when there is no predecessor.
  std::uint64_t offset = 0;       // File offset just past the last accepted record.
  std::uint64_t position = 0;     // The same point, in bytes since the start of the log.
  std::uint32_t running_crc = 0;  // Running checksum up to this point.

  friend bool operator==(const LogEnd&, const LogEnd&) = default;
};

// The newest manifest edit known to be durable. A manifest that ends before it is corrupt.
struct ManifestPosition {
  ManifestNumber manifest;
  std::uint64_t edit = 0;  // Number of edits in the manifest.

  friend auto operator<=>(const ManifestPosition&, const ManifestPosition&) = default;
};

// Everything needed to read and verify a single record.
struct LogPlace {
  WalNumber segment;
  std::uint64_t offset = 0;
  std::uint32_t previous_crc = 0;  // The running checksum before it.

  friend bool operator==(const LogPlace&, const LogPlace&) = default;
};

}  // namespace firn
