// SPDX-License-Identifier: Apache-2.0
//
// The leader's duties for etcd's leases: it counts their time, answers renewals, and proposes their
// ages and revocations. The deadlines are in the state machine's etcd::Lessor.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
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

  // The leases' time starts once all entries before `term_start` are applied.
  void BeginToLead(LogIndex term_start) { awaited_ = Previous(term_start); }
  // Counts the time since the last call. Call at each tick.
  void AdvanceClock();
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
  void LogRenewal(std::uint64_t lease, CommandWaiter& waiter);
  void RevokeExpired();
  void Propose(const etcd::Command& command, CommandCallback then,
               const std::function<void()>& on_overdue = {});
  etcd::Lessor& lessor() const { return setup_.machine->lessor(); }

  const Setup setup_;
  std::chrono::nanoseconds counted_to_ = setup_.clock.Now();
  std::optional<LogIndex> awaited_;  // Until TakeOver succeeds.
  bool is_paused_ = false;
  bool is_disk_full_ = false;
  std::set<std::uint64_t> revoking_;  // Expired leases whose revocation has no reply yet.
  std::set<std::uint64_t> batch_;     // Those of them that the next batch waits for.
};

}  // namespace firn
