// SPDX-License-Identifier: Apache-2.0
//
// One set of threads for any number of schedulers, for programs with many databases. Each scheduler
// has lanes of its own, in which tasks run one after the other; the threads take the lanes in turn.
// Merges have threads of their own at low priority, so that nobody's flush waits for them all.
#pragma once

#include <memory>

#include "env/scheduler.h"

namespace firn {

class SharedThreads : public std::enable_shared_from_this<SharedThreads> {
 public:
  virtual ~SharedThreads() = default;
  // Holds the threads for as long as it lives. Thread-safe.
  virtual std::shared_ptr<Scheduler> MakeScheduler() = 0;
};

std::shared_ptr<SharedThreads> MakeSharedThreads();

}  // namespace firn
