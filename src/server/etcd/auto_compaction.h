// SPDX-License-Identifier: Apache-2.0
//
// Decides when to compact the etcd history, retaining a number of revisions or a period of time.
// The leader proposes the compaction for the cluster. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "server/config/etcd_retention.h"

namespace firn::server {

class AutoCompaction {
 public:
  explicit AutoCompaction(const EtcdRetention& retention) : retention_(retention) {}

  // Call periodically with the current and compacted revisions. Returns the revision to compact to,
  // if a compaction is due.
  std::optional<std::uint64_t> Next(std::chrono::nanoseconds now, std::uint64_t revision,
                                    std::int64_t compacted);

 private:
  struct Sample {
    std::chrono::nanoseconds at{0};
    std::uint64_t revision = 0;
  };

  const EtcdRetention retention_;
  std::deque<Sample> samples_;  // Samples within the retention period.
};

}  // namespace firn::server
