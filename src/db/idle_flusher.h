// SPDX-License-Identifier: Apache-2.0
//
// Flushes the memtable of a database at rest if that frees much disk space. Unflushed writes take
// space twice, in the log and in the reserve, and both count every overwritten version. Not
// thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "db/tree/backoff.h"
#include "db/tree/engine_state.h"
#include "db/write/write_path.h"

namespace firn {

class IdleFlusher {
 public:
  IdleFlusher(const EngineState& state, WritePath& writes) : state_(state), writes_(writes) {}

  // Call at each tick of a rest, with its length so far. Seldom does I/O. Returns when it next
  // needs a tick if nothing else happens, or Alarm::kNever.
  std::chrono::nanoseconds FlushIfDue(std::chrono::nanoseconds rested);

 private:
  bool IsSegmentNearlyEmpty(const View& view) const;
  bool IsOverheadLarge(const View& view);
  bool ExceedsAllowance(const View& view) const;
  void MeasureLog(const Log& log);

  const EngineState& state_;
  WritePath& writes_;
  Backoff backoff_;
  std::uint64_t log_bytes_ = 0;               // All segments, when they were last measured.
  std::optional<std::uint64_t> measured_at_;  // LogCounters::appended_bytes at that time.
};

}  // namespace firn
