// SPDX-License-Identifier: Apache-2.0
//
// Renews and releases snapshots and holds. A snapshot's release waits briefly for a request that
// can carry it. Alarms are shared, so a busy client wakes the background thread ten times a second,
// however many snapshots it takes.
//
// Thread-safe. Nothing here waits for the network.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "client/database/background_calls.h"

namespace firn::client {

struct SnapshotName {
  std::string endpoint{};
  std::string token{};
};

class Leases {
 public:
  using SnapshotHandle = std::list<const SnapshotName*>::iterator;

  Leases(BackgroundCalls& calls, const Dependencies& dependencies);
  // Waits for the alarms, which must have been cancelled after Stop.
  ~Leases();

  // The name must stay valid until StopRenewing.
  SnapshotHandle RenewSnapshot(const SnapshotName& name, std::chrono::milliseconds timeout)
      FIRN_EXCLUDES(mutex_);
  void StopRenewing(SnapshotHandle handle) FIRN_EXCLUDES(mutex_);
  void ReleaseSnapshot(SnapshotName name) FIRN_EXCLUDES(mutex_);
  bool has_releases() const { return has_releases_.load(std::memory_order_relaxed); }
  // Returns a release for a request to that member. More than one could exceed the member's
  // batch-operations-max, and fail the request.
  std::optional<SnapshotName> TakeRelease(const std::string& endpoint) FIRN_EXCLUDES(mutex_);

  std::uint64_t NewHoldId() FIRN_EXCLUDES(mutex_);
  // The timeout to ask for if a hold may last for `left`.
  static std::chrono::milliseconds HoldTimeout(std::chrono::milliseconds left);
  void RenewHold(std::uint64_t id, std::chrono::milliseconds limit) FIRN_EXCLUDES(mutex_);
  // For a hold that its commit has ended.
  void ForgetHold(std::uint64_t id) FIRN_EXCLUDES(mutex_);
  void ReleaseHold(std::uint64_t id) FIRN_EXCLUDES(mutex_);

  // Sends the pending releases now, and releases all holds.
  void Flush() FIRN_EXCLUDES(mutex_);
  // Alarms do nothing afterwards.
  void Stop() FIRN_EXCLUDES(mutex_);

 private:
  using Time = std::chrono::nanoseconds;
  using TokensByMember = std::map<std::string, std::vector<std::string>>;
  enum class Action : std::uint8_t { kRenew, kRelease };
  struct Hold {
    Time renew_at;
    Time ends_at;
  };

  // Makes sure that an alarm fires no later than `time`.
  void WakeBy(Time time) FIRN_EXCLUDES(mutex_);
  void OnAlarm(Time time) FIRN_EXCLUDES(mutex_);
  // These two return when they are due again.
  Time SendSnapshotRenewals(Time now) FIRN_EXCLUDES(mutex_);
  Time SendHoldRenewals(Time now) FIRN_EXCLUDES(mutex_);
  void SendReleases() FIRN_EXCLUDES(mutex_);
  void SendTokens(Action action, const std::string& endpoint, std::span<const std::string> tokens);

  BackgroundCalls& calls_;
  Alarms& alarms_;
  const Clock& clock_;
  std::atomic<bool> has_releases_{false};
  std::atomic<std::size_t> batch_max_{1'000};  // Shrinks if a member refuses a batch.

  Mutex mutex_;
  ConditionVariable alarm_ended_;
  Random random_ FIRN_GUARDED_BY(mutex_);
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
  std::set<Time> alarm_times_ FIRN_GUARDED_BY(mutex_);
  std::size_t unfinished_alarms_ FIRN_GUARDED_BY(mutex_) = 0;
  std::list<const SnapshotName*> snapshots_ FIRN_GUARDED_BY(mutex_);
  Time renewal_interval_ FIRN_GUARDED_BY(mutex_) = Time::max();
  Time renew_at_ FIRN_GUARDED_BY(mutex_) = Time::max();
  std::vector<SnapshotName> releases_ FIRN_GUARDED_BY(mutex_);
  std::map<std::uint64_t, Hold> holds_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
