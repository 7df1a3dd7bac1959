// SPDX-License-Identifier: Apache-2.0
//
// Tracks lease expiry. Every node learns of grants and revocations from the log, but only the
// leader knows the remaining TTLs. A new leader restarts the TTL of a lease that its predecessor
// may have renewed, and continues that of any other (I-R30):
//
//   - A leader *inherits* the leases that exist when it begins, and logs how long they have been
//   idle.
//   - It logs the first renewal of each before it answers. Later ones need no write.
//
// The caller supplies elapsed time. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "etcd/command.h"

namespace firn::etcd {

// What an applied command has done to a lease.
struct LeaseChange {
  enum class Kind : std::uint8_t { kGrant, kRenew, kRevoke, kPartialRevoke, kAge };

  Kind kind = Kind::kGrant;
  std::uint64_t lease = 0;
  std::uint64_t seconds = 0;     // For kGrant.
  std::uint64_t sequence = 0;    // Of the row written, for kGrant and kRenew.
  std::vector<LeaseAge> ages{};  // For kAge.
};
// `sequence` is that of the last row that the command has written.
std::optional<LeaseChange> LeaseChangeOf(const Command& command, TxnError error,
                                         std::uint64_t sequence);

class Lessor {
 public:
  void NoteChanges(std::span<const LeaseChange> changes);
  void Grant(std::uint64_t lease, std::uint64_t seconds, std::uint64_t sequence = 0);
  // Ignores a renewal that is not of the present lease with this ID.
  void NoteRenewal(std::uint64_t lease, std::uint64_t sequence);
  void Revoke(std::uint64_t lease);
  void SetAges(std::vector<LeaseAge> ages) { ages_ = std::move(ages); }

  // Call when this node leads, and has applied all entries of earlier terms.
  void BeginToLead();
  // Whether a renewal must be applied from the log before it is answered.
  bool IsInherited(std::uint64_t lease) const;
  // Returns the ages to log now, if any.
  std::optional<AgeLeases> TakeAgesIfDue();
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
    std::uint64_t sequence = 0;
    bool has_expired = false;
    bool is_inherited = false;
  };
  // Inherited leases of the same age.
  struct Cohort {
    std::uint64_t idle_ms = 0;  // When this node began to lead.
    std::size_t size = 0;
  };
  using Leases = std::unordered_map<std::uint64_t, Lease>;

  // Deadlines are rounded up and the present down, so that rounding never shortens a lease.
  std::uint64_t NowMs() const;
  std::uint64_t DeadlineIn(std::uint64_t seconds) const;
  void SetDue(Leases::value_type& lease, std::uint64_t due_ms);

  std::chrono::nanoseconds now_{0};
  std::uint64_t leads_since_ms_ = 0;
  std::uint64_t ages_due_ms_ = 0;
  std::vector<LeaseAge> ages_;               // As applied.
  std::map<std::uint64_t, Cohort> cohorts_;  // By LeaseAge::sequence. None is empty.
  Leases leases_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_due_;  // (deadline, lease ID)
};

}  // namespace firn::etcd
