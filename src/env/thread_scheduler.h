// SPDX-License-Identifier: Apache-2.0
//
// The Scheduler on real threads.
#pragma once

#include <memory>

#include "env/scheduler.h"

namespace firn {

// Background lanes share up to `threads` threads of low priority; 0 means one for each usable CPU,
// and at least two. Overdue lanes share as many of normal priority. Every other lane, and the
// timers, have a thread of their own, so that they never wait for background work. Threads start
// when there is work, and all but one of a kind end after a while without. The destructor drains
// the submitted tasks and joins the threads.
std::shared_ptr<Scheduler> MakeThreadScheduler(unsigned threads = 0);

// A pool shared by many schedulers, for applications with many databases. Each scheduler has its
// own lanes, and all lanes with the same kind of work share threads, which serve them round robin.
// After Scheduler::Start, a thread that stalls in a kShort task is replaced until that task ends,
// so the stalled disks of some databases do not stop the short tasks of the others.
class SharedThreads : public std::enable_shared_from_this<SharedThreads> {
 public:
  virtual ~SharedThreads() = default;
  // The scheduler keeps the pool alive. Thread-safe.
  virtual std::shared_ptr<Scheduler> MakeScheduler() = 0;
};

std::shared_ptr<SharedThreads> MakeSharedThreads(unsigned threads = 0);

}  // namespace firn
