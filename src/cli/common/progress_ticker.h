// SPDX-License-Identifier: Apache-2.0
//
// Shows the progress of a step that blocks its caller, once a second, from a thread of its own.
// It prints nothing during the first second, and starts no thread if it would never print.
//
//   const ProgressTicker ticker(stderr, is_forced, "verifying");
//   return engine.Verify();
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "cli/common/progress_line.h"

namespace firn {
class Scheduler;
}  // namespace firn

namespace firn::cli {

struct WorkDone {
  std::uint64_t done = 0;
  std::uint64_t all = 0;  // 0 if unknown.
};

class ProgressTicker {
 public:
  // `measure` runs on the ticker's thread. Without it, the line has only the elapsed time. Install
  // StopSignals first, because the thread inherits the signal mask.
  ProgressTicker(std::FILE* err, bool is_forced, std::string step,
                 std::function<WorkDone()> measure = nullptr);
  ProgressTicker(const ProgressTicker&) = delete;
  ProgressTicker& operator=(const ProgressTicker&) = delete;
  // Clears the line.
  ~ProgressTicker();

 private:
  void Run(Scheduler& scheduler);
  bool AwaitTick(Scheduler& scheduler) FIRN_EXCLUDES(mutex_);

  const std::string step_;
  const std::function<WorkDone()> measure_;
  ProgressLine line_;
  Mutex mutex_;
  ConditionVariable ended_;
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
  std::shared_ptr<Scheduler> scheduler_;  // Comes last, because its destructor waits for Run.
};

// Returns the result of `work`, and shows `step` on a terminal meanwhile.
template <typename Work>
auto WithProgress(std::string step, const Work& work, bool is_forced = false) {
  const ProgressTicker ticker(stderr, is_forced, std::move(step));
  return work();
}

}  // namespace firn::cli
