// SPDX-License-Identifier: Apache-2.0
//
// What a log is created with.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "wal/log_position.h"

namespace firn {

// The type of records in a log. Replay rejects the other type and names it in the error.
enum class LogContent : std::uint8_t {
  kBatches = 1,      // Engine write batches; `first` is a sequence.
  kRaftEntries = 3,  // Raft log entries; `first` is the index.
};

struct LogSetup {
  FileSystem& files;
  std::string directory;
  LogContent content = LogContent::kBatches;
  std::uint64_t segment_bytes = 0;  // Maximum size; the first segments are smaller.
  std::uint64_t first_segment_bytes = std::uint64_t{1} << 20;
  WalAppend way = WalAppend::kAuto;
  WalNumber first_segment;  // Must exceed every number used before.
  LogEnd predecessor;
  std::uint64_t synced_position = 0;        // ReplayReport::synced_position.
  std::vector<WalNumber> earlier_segments;  // ReplayReport::segments. The log will release them.
  std::function<ManifestPosition()> durable_manifest;  // Called per new segment. Thread-safe.
  // Append calls this whenever Prepare has work to do. Must not block. May be empty.
  std::function<void()> on_progress = nullptr;
  // Sync calls this, one call at a time, when it has made a segment's first record durable. Of
  // several such segments it names the newest. May be empty.
  std::function<void(WalNumber segment, SequenceNumber first)> on_first_sync = nullptr;
};

}  // namespace firn
