// SPDX-License-Identifier: Apache-2.0
//
// Reading a log that ReplayLog refuses because what had been synced is damaged or gone.
//
// Every record header states the running checksum after it, and is guarded by a checksum of its
// own. So the record behind a damaged one can still be proved, and a flipped bit costs the record
// it is in. Sequences follow each other without a gap, so they tell how many writes are missing,
// and in which order segments count where the header that would say it is lost: what an earlier
// recovery cut off has sequences that were given out again.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "wal/log.h"

namespace firn {

// Writes that were in the log and cannot be read.
struct LogGap {
  WalNumber segment;
  std::uint64_t offset = 0;  // Where reading broke off.
  std::string reason;
  // How many; nothing when no record behind them tells.
  std::optional<std::uint64_t> writes;
};

// "log 000007.wal @5208: record checksum does not match: 3 writes are lost"
std::string Describe(const LogGap& gap);

struct LogSalvageRange {
  WalNumber min_live;
  // The last write that is in tables, if that is known: what is missing behind it is missed.
  std::optional<SequenceNumber> in_tables;
};

struct LogReceiver {
  // Every record that can be proved, in the order of sequences. An error ends it all.
  std::function<Result<void>(const LogRecord&)> apply;
  // If set, it is given the payloads from the first gap on, those of damaged records too, as they
  // stand; and `apply` only what came before: a state that the database was in.
  std::function<void(std::string_view payload)> behind_gap = nullptr;
};

struct SalvagedLog {
  std::vector<LogGap> gaps;
  SequenceNumber last_sequence;  // Read, or in tables.
  ManifestPosition durable_manifest;
};

// Changes nothing. kUnsupported names what a newer version wrote, kIo what the system would not
// read.
Result<SalvagedLog> SalvageLog(FileSystem& files, const std::string& directory,
                               const LogSalvageRange& range, const LogReceiver& receiver);

}  // namespace firn
