// SPDX-License-Identifier: Apache-2.0
//
// Reads or copies several files side by side, on the calling thread and idle threads of the pool.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "env/scheduler.h"
#include "firn/result.h"

namespace firn {

// What the jobs may use together.
struct FileJobLimits {
  Scheduler& scheduler;
  std::size_t memory_budget_bytes = 0;  // Of the database. The jobs add a sixteenth.
  bool leaves_threads = false;          // Whether compactions need half of the pool.
};

// One job for each file.
struct FileJobs {
  std::size_t count = 0;
  std::uint64_t total_bytes = 0;  // Read by all jobs. Small amounts are not worth a thread.
  std::size_t memory_bytes = 0;   // Of the largest job.
};

// Calls `run` for each index until one fails, and returns once no call is running. Returns the
// error of the lowest index, as a loop would.
Result<void> RunFileJobs(const FileJobLimits& limits, const FileJobs& jobs,
                         const std::function<Result<void>(std::size_t index)>& run);

}  // namespace firn
