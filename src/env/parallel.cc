// SPDX-License-Identifier: Apache-2.0
#include "env/parallel.h"

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"

namespace firn {
namespace {

// Outlives the call if a helper comes late. Such a helper finds no piece, and uses no reference.
class Pieces : public std::enable_shared_from_this<Pieces> {
 public:
  Pieces(Scheduler& scheduler, const CurrentWork& work, std::size_t count,
         const std::function<Result<void>(std::size_t)>& run, const HelperGate& gate)
      : scheduler_(scheduler), work_(work), run_(run), gate_(gate), end_(count) {}

  Result<void> RunAll() {
    while (RunNext()) {
    }
    MutexLock lock(mutex_);
    scheduler_.Wait(mutex_, left_, [this]() FIRN_REQUIRES(mutex_) { return helpers_ == 0; });
    return std::move(result_);
  }

 private:
  bool RunNext() {
    std::size_t index = 0;
    bool is_last = false;
    {
      MutexLock lock(mutex_);
      if (next_ == end_) {
        return false;
      }
      index = next_++;
      is_last = next_ == end_;
    }
    if (!is_last &&
        scheduler_.OfferWork(work_(), [self = shared_from_this()] { return self->Help(); })) {
      scheduler_.Yield();
    }
    Result<void> ran = run_(index);
    MutexLock lock(mutex_);
    if (!ran && result_) {
      result_ = std::move(ran);
      end_ = next_;
    }
    return true;
  }

  bool Help() {
    {
      MutexLock lock(mutex_);
      if (next_ == end_) {
        return false;
      }
      ++helpers_;
    }
    bool has_helped = false;
    if (gate_.try_enter()) {
      has_helped = RunNext();
      gate_.leave();
    }
    MutexLock lock(mutex_);
    --helpers_;
    left_.NotifyOne();
    return has_helped;
  }

  Scheduler& scheduler_;
  const CurrentWork& work_;
  const std::function<Result<void>(std::size_t)>& run_;
  const HelperGate& gate_;
  Mutex mutex_;
  ConditionVariable left_;
  std::size_t next_ FIRN_GUARDED_BY(mutex_) = 0;
  std::size_t end_ FIRN_GUARDED_BY(mutex_);
  std::size_t helpers_ FIRN_GUARDED_BY(mutex_) = 0;
  Result<void> result_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace

Result<void> ForEachInParallel(Scheduler& scheduler, const CurrentWork& work, std::size_t count,
                               const std::function<Result<void>(std::size_t index)>& run,
                               const HelperGate& gate) {
  return std::make_shared<Pieces>(scheduler, work, count, run, gate)->RunAll();
}

Result<void> ForEachInParallel(Scheduler& scheduler, Lane::Work work, std::size_t count,
                               const std::function<Result<void>(std::size_t index)>& run) {
  return ForEachInParallel(scheduler, [work] { return work; }, count, run, {});
}

Result<void> HandOver(Scheduler& scheduler, Lane lane, const std::function<Result<void>()>& run) {
  constexpr std::chrono::milliseconds kStartTimeout{100};
  struct Call {
    std::atomic<bool> is_taken{false};
    Mutex mutex;
    ConditionVariable ended;
    std::optional<Result<void>> result;  // Requires the mutex.
  };
  const auto call = std::make_shared<Call>();
  const auto run_once = [call, &run] {
    if (!call->is_taken.exchange(true)) {
      Result<void> result = run();
      MutexLock lock(call->mutex);
      call->result = std::move(result);
      call->ended.NotifyOne();
    }
  };
  const auto has_ended = [&call] { return call->result.has_value(); };
  scheduler.Submit(lane, run_once);
  {
    MutexLock lock(call->mutex);
    scheduler.WaitFor(call->mutex, call->ended, kStartTimeout, has_ended);
  }
  run_once();
  MutexLock lock(call->mutex);
  scheduler.Wait(call->mutex, call->ended, has_ended);
  return *std::move(call->result);
}

}  // namespace firn
