// SPDX-License-Identifier: Apache-2.0
#include "cli/common/progress_ticker.h"

#include <chrono>

#include "env/thread_scheduler.h"

namespace firn::cli {

ProgressTicker::ProgressTicker(std::FILE* err, bool is_forced, std::string step,
                               std::function<WorkDone()> measure)
    : step_(std::move(step)), measure_(std::move(measure)), line_(err, is_forced) {
  if (line_.is_shown()) {
    scheduler_ = MakeThreadScheduler(1);
    scheduler_->Submit({.name = "progress"}, [this, &scheduler = *scheduler_] { Run(scheduler); });
  }
}

ProgressTicker::~ProgressTicker() {
  const MutexLock lock(mutex_);
  has_ended_ = true;
  ended_.NotifyAll();
}

void ProgressTicker::Run(Scheduler& scheduler) {
  for (std::uint64_t seconds = 1; AwaitTick(scheduler); ++seconds) {
    const WorkDone work = measure_ ? measure_() : WorkDone{};
    line_.ShowElapsed(step_, work.done, work.all, seconds);
  }
}

bool ProgressTicker::AwaitTick(Scheduler& scheduler) {
  const MutexLock lock(mutex_);
  return !scheduler.WaitFor(mutex_, ended_, std::chrono::seconds(1),
                            [this]() FIRN_REQUIRES(mutex_) { return has_ended_; });
}

}  // namespace firn::cli
