// SPDX-License-Identifier: Apache-2.0
//
// The Changes calls that wait. They occupy no thread. While there are any, one task reads each new
// change, and wakes only the calls whose span it touches. Must outlive the replica's callbacks and
// the workers' tasks. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "replica/claim_index.h"
#include "server/firn/client_quota.h"
#include "server/firn/key_service.h"

namespace firn::server {

class ChangePolls {
 public:
  static constexpr std::size_t kCountMax = 8'192;

  struct Poll {
    const CallContext* call = nullptr;
    std::optional<Span> span{};  // Unset: all keyspaces.
    std::uint64_t after = 0;
    std::chrono::nanoseconds deadline{0};
    // Runs once, on a worker. The span has no change up to `revision`. Without `has_change`, the
    // time is up, or the call, its permissions, the feed or the member need another look.
    std::function<void(std::uint64_t revision, bool has_change)> wake{};
    ClientQuota::Slot slot{};  // Set by Park.
  };

  explicit ChangePolls(const KeyService& service) : service_(service) {}

  // Fails at the limit.
  std::optional<RpcError> Park(Poll poll) FIRN_EXCLUDES(mutex_);
  std::size_t size() const { return quota_.used(); }

 private:
  struct Parked {
    Poll poll;
    KeyIntervals keys;
  };
  static constexpr std::uint64_t kNever = UINT64_MAX;

  void RunAfterWrite(std::uint64_t revision) FIRN_EXCLUDES(mutex_);
  void Run() FIRN_EXCLUDES(mutex_);
  void AdmitArrivals() FIRN_EXCLUDES(mutex_);
  // Returns false if the feed cannot be read.
  bool WakeMatching();
  void WakeEnded(bool ends_all);
  void Wake(ClaimIndex::ClaimId id, std::uint64_t revision, bool has_change);

  const KeyService service_;
  ClientQuota quota_{Limit::kChangePolls, kCountMax};
  Mutex mutex_;
  std::vector<Poll> arrivals_ FIRN_GUARDED_BY(mutex_);
  bool is_running_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t awaited_ FIRN_GUARDED_BY(mutex_) = kNever;  // A write after it starts Run.
  // Used only by Run.
  std::map<ClaimIndex::ClaimId, Parked> parked_;
  ClaimIndex index_;  // A poll's ticket is its revision.
  ClaimIndex::ClaimId last_id_ = 0;
  std::uint64_t read_up_to_ = 0;  // No parked poll has a change up to this revision.
  std::chrono::nanoseconds sweep_due_{0};
};

}  // namespace firn::server
