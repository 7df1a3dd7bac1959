// SPDX-License-Identifier: Apache-2.0
//
// Spreads independent pieces of work over the calling thread and the idle threads of a pool.
#pragma once

#include <cstddef>
#include <functional>

#include "env/scheduler.h"
#include "firn/result.h"

namespace firn {

// Limits the threads that help, for pieces that need more than a CPU.
struct HelperGate {
  std::function<bool()> try_enter = [] { return true; };  // Before a helper takes a piece.
  std::function<void()> leave = [] {};
};

// Calls `run` for each index below `count`, starting in ascending order, and returns once no call
// is running. After an error no further call starts, and the first error is returned. The caller
// never waits for a thread to become free. `work` is as for Scheduler::OfferWork.
Result<void> ForEachInParallel(Scheduler& scheduler, Lane::Work work, std::size_t count,
                               const std::function<Result<void>(std::size_t index)>& run);
Result<void> ForEachInParallel(Scheduler& scheduler, const CurrentWork& work, std::size_t count,
                               const std::function<Result<void>(std::size_t index)>& run,
                               const HelperGate& gate);

// Calls `run` on a thread of `lane` and waits for it, because a thread cannot raise its own
// priority. If the lane does not start it soon, the caller runs it.
Result<void> HandOver(Scheduler& scheduler, Lane lane, const std::function<Result<void>()>& run);

}  // namespace firn
