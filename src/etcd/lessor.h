// SPDX-License-Identifier: Apache-2.0
//
// Tracks lease expiry. Every node learns of grants and revocations from the log, but only the
// leader knows the remaining TTLs. A new leader resets every TTL, so that no lease expires early
// because its renewals went to another node. The caller supplies elapsed time. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "etcd/command.h"

namespace firn::etcd {

// What an applied command has done to a lease.
struct LeaseChange {
  enum class Kind : std::uint8_t { kGrant, kRevoke, kPartialRevoke };

  Kind kind = Kind::kGrant;
  std::uint64_t lease = 0;
  std::uint64_t seconds = 0;  // For kGrant.
};

class Lessor {
 public:
  void NoteChanges(std::span<const LeaseChange> changes);
  void Grant(std::uint64_t lease, std::uint64_t seconds);
  void Revoke(std::uint64_t lease);

  // Call when this node becomes leader.
  void BeginToLead();
  // Call before every grant and renewal, because a TTL starts at the time accumulated here.
  void Pass(std::chrono::nanoseconds elapsed) { now_ += elapsed; }
  // Returns up to `count_max` expired leases. Each is returned again after a delay, in case its
  // revocation was lost.
  std::vector<std::uint64_t> TakeExpired(std::size_t count_max);
  // The lease had too many keys for one command. TakeExpired returns it again immediately.
  void NotePartialRevoke(std::uint64_t lease);
  // Does not renew an expired lease.
  LeaseAnswer Answer(const AskLease& question);

  std::size_t size() const { return leases_.size(); }

 private:
  struct Lease {
    std::uint64_t seconds = 0;
    std::uint64_t due_ms = 0;
    bool has_expired = false;
  };
  using Leases = std::unordered_map<std::uint64_t, Lease>;

  // Deadlines are rounded up and the present down, so that rounding never shortens a lease.
  std::uint64_t NowMs() const;
  std::uint64_t DeadlineIn(std::uint64_t seconds) const;
  void SetDue(Leases::value_type& lease, std::uint64_t due_ms);

  std::chrono::nanoseconds now_{0};
  Leases leases_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_due_;  // (deadline, lease ID)
};

}  // namespace firn::etcd
