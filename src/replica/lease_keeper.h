// SPDX-License-Identifier: Apache-2.0
//
// The leader's duties for etcd's leases: it counts their time, answers renewals, and proposes the
// revocation of those that expire. The deadlines are in the state machine's etcd::Lessor.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <span>

#include "base/clock.h"
#include "etcd/command.h"
#include "raft/raft.h"
#include "replica/applier.h"
#include "replica/proposals.h"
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
    Proposals& proposals;
    ReadIndexQueue& reads;
  };
  explicit LeaseKeeper(const Setup& setup) : setup_(setup) {}
  LeaseKeeper(const LeaseKeeper&) = delete;
  LeaseKeeper& operator=(const LeaseKeeper&) = delete;

  // Gives every lease its full time, because renewals went to the previous leader.
  void BeginToLead();
  // Counts the time since the last call. Call at each tick.
  void AdvanceClock();
  // Call for each applied entry, before its commands are answered.
  void NoteApplied(std::span<const etcd::LeaseChange> changes);
  // Time does not count while the node cannot apply entries, since clients cannot renew then.
  void SetPaused(bool is_paused) { is_paused_ = is_paused; }

  // Renews a lease or reports its time. kUnknown if this node loses the leadership first.
  void Answer(const etcd::AskLease& question, CommandWaiter& waiter);
  // Only for a leader that can log and apply the revocations.
  void RevokeExpired();

 private:
  etcd::Lessor& lessor() const { return setup_.machine->lessor(); }

  const Setup setup_;
  std::chrono::nanoseconds counted_to_ = setup_.clock.Now();
  bool is_paused_ = false;
  std::size_t revocations_in_flight_ = 0;
};

}  // namespace firn
