// SPDX-License-Identifier: Apache-2.0
//
// The leader's duties for etcd's leases: it counts their time, answers renewals, and proposes their
// ages and revocations. The deadlines are in the state machine's etcd::Lessor.
//
// A TTL runs only while a client could renew it (I-R30). Every renewal needs a linearizable read,
// so the keeper makes such reads itself. The first renewal of an inherited lease also needs a
// write. The leases' clock stops while one of these reads or writes is overdue.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>

#include "base/clock.h"
#include "etcd/command.h"
#include "raft/raft.h"
#include "replica/applier.h"
#include "replica/cold_row_gate.h"
#include "replica/read_index_queue.h"
#include "replica/state/state_machine.h"
#include "replica/types/requests.h"

namespace firn {

class LeaseKeeper {
 public:
  // All must outlive the keeper.
  struct Setup {
    const Clock& clock;
    const RaftState& raft;
    const std::unique_ptr<StateMachine>& machine;  // A snapshot replaces it.
    const Applier& applier;
    ColdRowGate& gate;
    ReadIndexQueue& reads;
  };
  explicit LeaseKeeper(const Setup& setup) : setup_(setup) {}
  LeaseKeeper(const LeaseKeeper&) = delete;
  LeaseKeeper& operator=(const LeaseKeeper&) = delete;

  // The leases' time starts once the entry at `term_start` is applied.
  void BeginToLead(LogIndex term_start);
  void Tick();
  // Call for each applied entry, before its commands are answered.
  void NoteApplied(std::span<const etcd::LeaseChange> changes);
  // Time does not count while the node cannot apply entries, since clients cannot renew then.
  void SetPaused(bool is_paused) { is_paused_ = is_paused; }

  // Renews a lease or reports its time. kUnknown if this node loses the leadership first.
  void Answer(const etcd::AskLease& question, CommandWaiter& waiter);
  // Only for a leader that can apply entries.
  void Turn(bool is_disk_full);

 private:
  // Returns whether the lessor has this term's deadlines.
  bool TakeOver();
  // Counts the time since the last call.
  void AdvanceClock();
  // Returns the latest time, up to `now`, at which a client is assumed to have been able to renew.
  std::chrono::nanoseconds RenewableUntil(std::chrono::nanoseconds now) const;
  void ProbeIfDue();
  void LogRenewal(std::uint64_t lease, CommandWaiter& waiter);
  void RevokeExpired();
  void Propose(const etcd::Command& command, CommandCallback then,
               const std::function<void()>& on_overdue = {});
  etcd::Lessor& lessor() const { return setup_.machine->lessor(); }

  const Setup setup_;
  std::chrono::nanoseconds counted_to_ = setup_.clock.Now();
  LogIndex term_start_;
  bool has_taken_over_ = true;
  bool is_probing_ = false;
  std::chrono::nanoseconds probe_due_{0};
  std::optional<std::chrono::nanoseconds> unconfirmed_since_;  // Until a probe succeeds.
  std::uint64_t renewals_proposed_ = 0;
  // When each renewal that has no reply yet was proposed, by its number.
  std::map<std::uint64_t, std::chrono::nanoseconds> pending_renewals_;
  bool has_refused_renewal_ = false;  // Since the disk became full.
  bool is_paused_ = false;
  bool is_disk_full_ = false;
  std::set<std::uint64_t> revoking_;  // Expired leases whose revocation has no reply yet.
  std::set<std::uint64_t> batch_;     // Those of them that the next batch waits for.
};

}  // namespace firn
