// SPDX-License-Identifier: Apache-2.0
//
// When leases end. Every node knows all of them, as the log grants and revokes them; what is left
// of their time is the leader's to know. Who comes to lead gives each its whole time again, so that
// none ends early because its renewals went to another node. Knows no clock: time is added up.
// One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "etcd/command.h"

namespace firn::etcd {

class Lessor {
 public:
  void Grant(std::uint64_t lease, std::uint64_t seconds);
  void Revoke(std::uint64_t lease);

  // This node leads from now on.
  void BeginToLead();
  // The owner calls this before every grant and renewal: a TTL counts from the time known here.
  void Pass(std::chrono::nanoseconds elapsed) { now_ += elapsed; }
  // Leases whose time is over, so many at most. Each is named again after a while, in case that its
  // revocation was lost.
  std::vector<std::uint64_t> TakeExpired(std::size_t count_max);
  // Of a lease whose keys were too many to go at once: it is named again without delay.
  void NoteRevokedInPart(std::uint64_t lease);
  // One whose time is over is not renewed any more.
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
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_due_;  // Due, lease.
};

}  // namespace firn::etcd
