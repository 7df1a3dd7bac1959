// SPDX-License-Identifier: Apache-2.0
//
// Shares one memory budget and thread pool among several databases. Periodically shifts memory from
// idle databases to active ones. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "base/fork.h"
#include "base/mutex.h"
#include "db/tree/memory_budget.h"
#include "env/scheduler.h"
#include "env/thread_scheduler.h"

namespace firn::internal {

class SharedResources {
 public:
  SharedResources(std::size_t budget_bytes, unsigned background_threads)
      : budget_bytes_(budget_bytes),
        background_threads_(background_threads),
        threads_(MakeSharedThreads(background_threads)) {}

  bool is_inherited() const { return mark_.is_inherited(); }
  // Returns the resources that a forked child uses instead, because it lacks the threads of these.
  std::shared_ptr<Resources> Replacement();

  unsigned background_threads() const { return background_threads_; }
  std::shared_ptr<Scheduler> MakeScheduler() { return threads_->MakeScheduler(); }
  // For archives. They wait for their stores, so they take no thread from flushes and compactions.
  std::shared_ptr<Scheduler> MakeArchiveScheduler() { return archive_threads_->MakeScheduler(); }

  // Resizes a database's budget until Leave. Its memtables never exceed `memtable_bytes_max`.
  void Join(MemoryBudget& memory, std::size_t memtable_bytes_max) FIRN_EXCLUDES(mutex_);
  void Leave(MemoryBudget& memory) FIRN_EXCLUDES(mutex_);
  // Each database reports its total of reads and writes when it changes, and again at the returned
  // time. Nothing here waits for a database, whose disk may have stalled.
  std::chrono::nanoseconds NoteOperations(MemoryBudget& memory, std::uint64_t operations,
                                          std::chrono::nanoseconds now) FIRN_EXCLUDES(mutex_);

 private:
  static constexpr unsigned kArchiveThreads = 16;

  struct State {
    std::size_t memtable_bytes_max = 0;
    std::uint64_t operations = 0;
    std::uint64_t operations_when_balanced = 0;
    bool is_used = true;
    std::size_t budget_bytes = 0;
  };
  void Balance() FIRN_REQUIRES(mutex_);
  void Divide() FIRN_REQUIRES(mutex_);

  const std::size_t budget_bytes_;
  const unsigned background_threads_;
  const std::shared_ptr<SharedThreads> threads_;
  const std::shared_ptr<SharedThreads> archive_threads_ = MakeSharedThreads(kArchiveThreads);
  const ProcessMark mark_;
  std::atomic<std::shared_ptr<Resources>*> replacement_{nullptr};  // Never freed.
  Mutex mutex_;
  std::map<MemoryBudget*, State> members_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds balanced_at_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn::internal
