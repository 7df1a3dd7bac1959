// SPDX-License-Identifier: Apache-2.0
//
// Reads a log back. Replay drops a torn tail, and reports corruption of synced data.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log_setup.h"

namespace firn {

struct LogRecord {
  LogPlace place;
  SequenceNumber first;
  std::string_view payload;
};

struct ReplayReport {
  LogEnd end;                         // Where the next segment continues.
  std::uint64_t synced_position = 0;  // Earlier data is recorded as synced, or was released.
  WalNumber largest_segment;          // Includes files not replayed; at least min_live - 1.
  std::vector<WalNumber> segments;    // All segment files present, ascending.
  ManifestPosition durable_manifest;  // The newest one in any segment header.
  std::uint64_t records = 0;
  std::uint64_t bytes_cut = 0;  // Size of the torn tail, up to its last nonzero byte.
  std::optional<Error> damage;  // Only with ReplayRange::ends_at_damage.
};

struct ReplayRange {
  WalNumber min_live;
  LogContent content = LogContent::kBatches;
  // The segments in the directory, if the caller has just listed it.
  std::optional<std::vector<WalNumber>> segments = std::nullopt;
  // Drops corrupt synced data and all that follows like a torn tail, and reports it in `damage`.
  // For a log that has other copies.
  bool ends_at_damage = false;
};

// Passes every accepted record of segments >= min_live to `apply`, in order, and stops at its first
// error. Returns kCorruption, with file and offset, if a synced record, header or segment is
// corrupt or missing, and kUnsupported for data from a newer version. Read-only. Corruption of the
// last synced bytes looks like a torn tail unless a later record or segment marks them as synced.
Result<ReplayReport> ReplayLog(FileSystem& files, const std::string& directory, ReplayRange range,
                               const std::function<Result<void>(const LogRecord&)>& apply);

// Reads and verifies the payload of one record. kCorruption names the file and the offset.
Result<std::string> ReadLogRecord(FileSystem& files, const std::string& directory,
                                  const LogPlace& place);

}  // namespace firn
