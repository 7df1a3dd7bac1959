// SPDX-License-Identifier: Apache-2.0
//
// The Scheduler on real threads.
#pragma once

#include <memory>

#include "env/scheduler.h"

namespace firn {

// Uses one thread per lane and one for timers, started by Start or on first use. The destructor
// drains the submitted tasks and joins the threads.
std::shared_ptr<Scheduler> MakeThreadScheduler();

// A thread pool shared by many schedulers, for applications with many databases. Each scheduler has
// its own serial lanes, which the threads serve round robin. Compactions use separate low-priority
// threads, so that they cannot delay flushes.

class SharedThreads : public std::enable_shared_from_this<SharedThreads> {
 public:
  virtual ~SharedThreads() = default;
  // The scheduler keeps the pool alive. Thread-safe.
  virtual std::shared_ptr<Scheduler> MakeScheduler() = 0;
};

std::shared_ptr<SharedThreads> MakeSharedThreads();

}  // namespace firn
