// SPDX-License-Identifier: Apache-2.0
//
// The calls of Changes and Follow that wait. They occupy no thread. While there are any, one task
// reads each new change, and finds the calls whose span it touches. It wakes those of Changes, and
// pushes the change to those of Follow. Must outlive the replica's callbacks and the workers'
// tasks. Thread-safe.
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
#include "rpc/rope.h"
#include "server/firn/change_pushes.h"
#include "server/firn/client_quota.h"
#include "server/firn/key_service.h"

namespace firn::server {

class ChangePolls {
 public:
  static constexpr std::size_t kCountMax = 8'192;

  struct Poll {
    std::optional<Span> span{};  // Unset: all keyspaces.
    std::uint64_t after = 0;
    std::chrono::nanoseconds deadline{0};
    std::uint64_t auth_revision = 0;  // It has permitted the call.
    std::function<bool()> is_abandoned{};
    // Runs once, on a worker. The span has no change up to `revision`. Without `has_change`, the
    // time is up, or the call, its permissions, the feed or the member need another look.
    std::function<void(std::uint64_t revision, bool has_change)> wake{};
    // Optional. Offers a ChangesResponse with the whole commits that follow `revision`. If it
    // returns false, the poll ends without `wake`.
    std::function<bool(std::uint64_t revision, rpc::Rope response)> push{};
    ClientQuota::Slot slot{};
  };

  explicit ChangePolls(const KeyService& service) : service_(service) {}

  // Returns null at the limit, which TooMany explains.
  ClientQuota::Slot AcquireSlot(const ClientQuota::Client& client) {
    return quota_.Acquire(client);
  }
  RpcError TooMany() const;
  void Park(Poll poll) FIRN_EXCLUDES(mutex_);
  std::size_t size() const { return quota_.used(); }

 private:
  struct Parked {
    Poll poll;
    KeyIntervals keys;
    ChangePushes::Share share{};  // Of the page that is being read.
  };
  static constexpr std::uint64_t kNever = UINT64_MAX;

  void RunAfterWrite(std::uint64_t revision) FIRN_EXCLUDES(mutex_);
  void Run() FIRN_EXCLUDES(mutex_);
  void AdmitArrivals() FIRN_EXCLUDES(mutex_);
  // Returns false if the feed cannot be read.
  bool ServeMatching();
  void Push(ClaimIndex::ClaimId id, const ChangePushes& page, std::uint64_t revision,
            std::uint64_t auth_revision);
  std::uint64_t AuthRevision() const;
  Poll Remove(ClaimIndex::ClaimId id);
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
  ClaimIndex index_;  // A poll's ticket is the revision at which it was parked.
  ClaimIndex::ClaimId last_id_ = 0;
  std::uint64_t read_up_to_ = 0;  // No parked poll has a change up to this revision.
  std::chrono::nanoseconds sweep_due_{0};
};

}  // namespace firn::server
