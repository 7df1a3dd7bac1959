// SPDX-License-Identifier: Apache-2.0
#include "db/directory/file_jobs.h"

#include <algorithm>

#include "base/check.h"
#include "base/mutex.h"
#include "env/parallel.h"

namespace firn {
namespace {

std::uint64_t JobsAtOnce(const FileJobLimits& limits, const FileJobs& jobs) {
  constexpr std::uint64_t kBytesWorthAThread = std::uint64_t{512} << 10;
  const unsigned threads = limits.scheduler.threads();
  return std::min<std::uint64_t>(
      {limits.leaves_threads ? threads / 2 + 1 : threads, jobs.total_bytes / kBytesWorthAThread,
       limits.memory_budget_bytes / 16 / std::max<std::size_t>(1, jobs.memory_bytes)});
}

}  // namespace

Result<void> RunFileJobs(const FileJobLimits& limits, const FileJobs& jobs,
                         const std::function<Result<void>(std::size_t index)>& run) {
  const std::uint64_t at_once = JobsAtOnce(limits, jobs);
  if (at_once <= 1) {
    for (std::size_t index = 0; index < jobs.count; ++index) {
      FIRN_TRY(run(index));
    }
    return {};
  }
  Mutex mutex;
  std::uint64_t helpers = 0;
  std::size_t failed_index = jobs.count;
  Result<void> result;
  const HelperGate gate{.try_enter =
                            [&] {
                              MutexLock lock(mutex);
                              const bool has_room = helpers + 1 < at_once;
                              helpers += has_room ? 1 : 0;
                              return has_room;
                            },
                        .leave =
                            [&] {
                              MutexLock lock(mutex);
                              --helpers;
                            }};
  // Jobs start in order and all that start also end, so none before a failed one is missed.
  const auto run_and_note = [&](std::size_t index) {
    Result<void> ran = run(index);
    MutexLock lock(mutex);
    if (!ran && index < failed_index) {
      failed_index = index;
      result = ran;
    }
    return ran;
  };
  static_cast<void>(ForEachInParallel(
      limits.scheduler, [] { return Lane::Work::kLong; }, jobs.count, run_and_note, gate));
  return result;
}

}  // namespace firn
