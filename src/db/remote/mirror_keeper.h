// SPDX-License-Identifier: Apache-2.0
//
// Keeps a mirror current in the background: it copies the keys from a snapshot, applies what the
// members push, has the copy confirmed several times within the lag, and copies again when that
// is the only way. Its task waits for no call. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "base/random.h"
#include "db/remote/connection.h"
#include "db/remote/mirror.h"
#include "env/periodic_task.h"
#include "env/scheduler.h"
#include "firn/event.h"

namespace firn::remote {

struct MirrorSetup {
  MirroredKeys keys{};
  std::chrono::milliseconds lag{0};
  std::size_t memory_bytes = 0;
  // A forked child calls these again. The lag counts on the scheduler's clock.
  std::function<std::shared_ptr<Scheduler>()> make_scheduler{};
  std::function<std::uint64_t()> make_seed{};
  std::function<Result<std::shared_ptr<MirrorStore>>(std::size_t memory_bytes)> make_store{};
};

class MirrorKeeper {
 public:
  // The connection must outlive it. `on_event` runs on its thread, and may be null.
  MirrorKeeper(Connection& connection, MirrorSetup setup,
               std::function<void(const Event&)> on_event);
  ~MirrorKeeper();

  Mirror& mirror() { return mirror_; }
  // Does not block. The status reports a failure.
  void Start();
  // Blocks until the first copy is complete or has failed. Returns only the errors that say that
  // the URL is wrong, and an interrupt. `is_interrupted` may be null.
  Result<void> AwaitFirstCopy(bool (*is_interrupted)()) FIRN_EXCLUDES(mutex_);
  // Ends the copy for good.
  void Stop() FIRN_EXCLUDES(mutex_);
  MirrorStatus GetStatus() FIRN_EXCLUDES(mutex_);

 private:
  using Cause = std::pair<ErrorCode, std::string>;
  struct Call {
    CallStart start{};
    ReadRequest request{};
    std::atomic<bool> has_ended{false};
    std::unique_ptr<PendingRead> pending{};
  };
  // A copy in the making. The feed runs meanwhile, because a member keeps few recent changes.
  struct Load {
    ScanBounds rest{};
    std::shared_ptr<ServerSnapshot> snapshot{};
    ReadPoint point{};
    std::deque<ChangePage> backlog{};
    std::size_t backlog_bytes = 0;
  };

  void Run();
  Result<void> Step(std::chrono::nanoseconds now);
  Result<void> Send(std::unique_ptr<Call> call);
  Result<void> BeginLoad();
  Result<void> RequestPage();
  Result<void> ContinueLoad();
  Result<void> StorePage(const ReadResponse& page);
  Result<void> TakeChanges(std::chrono::nanoseconds now);
  Result<void> Ask(std::chrono::nanoseconds now);
  Result<void> MakeRoom();
  void ReleaseStates();
  // Returns the error unless the copy can outlast it.
  Result<void> Tolerate(const Error& error) FIRN_EXCLUDES(mutex_);
  void GiveUpCopy(const Error& error, std::chrono::nanoseconds now) FIRN_EXCLUDES(mutex_);
  void DropCopy(const Error& error) FIRN_EXCLUDES(mutex_);
  void EndFirstCopy(const Result<void>& outcome) FIRN_EXCLUDES(mutex_);
  void WarnOnce(const Error& cause, bool is_outage);
  std::function<void()> Waker() const;

  Connection& connection_;
  const MirrorSetup setup_;
  const std::function<void(const Event&)> on_event_;
  const std::shared_ptr<Scheduler> scheduler_;
  const std::chrono::nanoseconds interval_;  // Between two questions.
  Mirror mirror_;
  const std::shared_ptr<PeriodicTask> task_;
  std::atomic<bool> is_stopped_{false};

  // Only the task uses these.
  Random random_;
  std::shared_ptr<MirrorStore> store_;  // Null between two copies.
  std::optional<Load> load_;
  std::deque<ChangePage> backlog_;  // Of the load that has ended.
  std::unique_ptr<ChangeFeed> feed_;
  std::unique_ptr<Call> call_;
  std::chrono::nanoseconds copy_at_ = std::chrono::nanoseconds::min();
  std::chrono::nanoseconds ask_at_ = std::chrono::nanoseconds::min();
  std::chrono::nanoseconds follow_at_ = std::chrono::nanoseconds::min();
  std::chrono::nanoseconds copied_at_ = std::chrono::nanoseconds::max();
  std::chrono::nanoseconds ran_at_ = std::chrono::nanoseconds::min();
  std::chrono::nanoseconds awake_since_{0};  // The task has run on time since then.
  std::int64_t failed_copies_ = 0;
  bool awaits_scans_ = false;
  std::set<Cause> reported_;

  Mutex mutex_;
  ConditionVariable first_copy_ended_;
  std::optional<Result<void>> first_copy_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<const MirrorStore> shown_store_ FIRN_GUARDED_BY(mutex_);
  std::optional<Error> error_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::remote
