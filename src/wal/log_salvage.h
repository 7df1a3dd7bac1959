// SPDX-License-Identifier: Apache-2.0
//
// Salvages a log that ReplayLog rejects because synced data is corrupt or missing.
//
// Each record header stores the running checksum and has a checksum of its own. The record after a
// corrupt one can therefore still be verified, and a flipped bit usually loses only one record.
// Sequences are contiguous, so they show how many writes are missing. They also show where a
// segment ends if the next header is lost: records that an earlier recovery dropped have sequences
// that were later reused.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "wal/log_replay.h"

namespace firn {

// Writes that were in the log and cannot be read.
struct LogGap {
  WalNumber segment;
  std::uint64_t offset = 0;  // Where reading failed.
  std::string reason;
  // The number of lost writes, if a later record reveals it.
  std::optional<std::uint64_t> writes;
};

// "log 000007.wal @5208: record checksum does not match: 3 writes are lost"
std::string Describe(const LogGap& gap);

struct LogSalvageRange {
  WalNumber min_live;
  // The last sequence stored in tables, if known. Missing writes after it are reported as a gap.
  std::optional<SequenceNumber> in_tables;
};

// Receives every verified record, in sequence order. An error aborts the salvage.
using LogReceiver = std::function<Result<void>(const LogRecord&)>;

struct SalvagedLog {
  std::vector<LogGap> gaps;
  SequenceNumber last_sequence;  // The last one in the log or in tables.
  ManifestPosition durable_manifest;
};

// Read-only. Returns kUnsupported for data from a newer version, and kIo if a read fails.
Result<SalvagedLog> SalvageLog(FileSystem& files, const std::string& directory,
                               const LogSalvageRange& range, const LogReceiver& receiver);

}  // namespace firn
