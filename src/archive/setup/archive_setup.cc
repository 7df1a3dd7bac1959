// SPDX-License-Identifier: Apache-2.0
#include "archive/setup/archive_setup.h"

#include <atomic>

#include "env/parallel.h"
#include "env/thread_scheduler.h"

namespace firn {

Result<void> TransferInBackground(Scheduler& scheduler, std::size_t count,
                                  const std::function<Result<void>(std::size_t index)>& run,
                                  int helpers_max) {
  std::atomic<int> helpers = 0;
  const HelperGate gate{.try_enter = [&] { return ++helpers <= helpers_max || (--helpers, false); },
                        .leave = [&helpers] { --helpers; }};
  return ForEachInParallel(scheduler, [] { return kTransferLane.work; }, count, run, gate);
}

Result<void> CompleteSetup(ArchiveSetup& setup) {
  using std::chrono::hours;
  const ArchiveOptions& options = setup.options;
  const auto invalid = [](const std::string& what) {
    return Error{ErrorCode::kInvalidArgument, "archive option " + what};
  };
  if (options.store == nullptr) {
    return invalid("store is not set");
  }
  if (options.retention.count() < 0 || options.retention > hours(100 * 366 * 24)) {
    return invalid("retention must be between 0 and 100 years");
  }
  if (options.interval < std::chrono::milliseconds(10) || options.interval > hours(1)) {
    return invalid("interval must be between 10 ms and 1 hour");
  }
  if (options.local_bytes_max > 0 && options.local_bytes_max < setup.pace.local_bytes_min) {
    return invalid("local_bytes_max must be 0, or at least 1 MiB");
  }
  if (options.close_timeout.count() < 0 || options.close_timeout > hours(24)) {
    return invalid("close_timeout must be between 0 and 24 hours");
  }
  if (setup.scheduler == nullptr) {
    setup.scheduler = MakeThreadScheduler(kTransferThreads);
  }
  return {};
}

}  // namespace firn
