// SPDX-License-Identifier: Apache-2.0
// Finds damage in a running node's log, VOTE and IDENTITY before a restart needs them. The engine
// scrubs the store. Each round restores the two small files from memory and records the end of the
// log; some rounds also reread the log up to that end. Not thread-safe. File I/O runs on lanes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "firn/result.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/node/node_parts.h"
#include "replica/types/lanes.h"

namespace firn {

class LogScrubber {
 public:
  LogScrubber(const DriverContext& context, const NodeParts& node)
      : context_(context), node_(node) {}

  // Segments from `min_live` on must not be released while the scrubber is busy. Fails only if a
  // write does, which is fatal.
  Result<void> Tick(WalNumber min_live, bool may_begin_round);
  // What a finished reread has found, once. Call before Tick.
  std::optional<Error> TakeDamage() { return rereading_.Take().value_or(std::nullopt); }
  // Rereads the log in the next round, which starts at once.
  void Hurry() { rounds_to_reread_ = ticks_to_round_ = 0; }

  bool is_busy() const { return checking_.is_in_flight() || rereading_.is_in_flight(); }

 private:
  // These run on the lanes.
  Result<LogMark> CheckSmallFiles() const;
  std::optional<Error> Reread(WalNumber min_live, const LogMark& end) const;

  const DriverContext& context_;
  const NodeParts& node_;
  std::uint64_t ticks_to_round_ = context_.config.scrub_round_ticks;
  std::uint64_t rounds_to_reread_ = context_.config.scrub_rounds_per_reread;
  LaneTask<Result<LogMark>> checking_{context_, kRaftLogLane};
  LaneTask<std::optional<Error>> rereading_{context_, kWholeStoreLane};
};

}  // namespace firn
