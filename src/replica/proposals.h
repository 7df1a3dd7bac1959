// SPDX-License-Identifier: Apache-2.0
// Tracks a leader's client commands from arrival until they are applied. Queued commands share an
// entry, so batches grow with load and disk latency. Commands that fill a whole entry alternate
// with batches of small ones, so that small ones never wait behind several.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "raft/raft.h"
#include "replica/batch_pacer.h"
#include "replica/node/driver_context.h"
#include "replica/state/state_machine.h"
#include "replica/types/command.h"
#include "replica/types/requests.h"

namespace firn {

class Proposals {
 public:
  Proposals(const DriverConfig& config, BatchPacer& pacer) : config_(config), pacer_(pacer) {}

  // The command's views must stay valid until the reply.
  void Add(const Command& command, CommandWaiter& waiter);
  std::uint64_t waiting_bytes() const { return waiting_bytes_; }
  // Whether a group should be proposed now. If not, the pacer may have a deadline.
  bool IsGroupDue();
  void Tick(std::uint64_t elapsed_ms) { elapsed_ms_ += elapsed_ms; }

  // Dequeues the commands that fit into one entry and encodes them. Call OnProposed next, with
  // Raft's verdict.
  std::string BuildGroup(std::optional<LeaderTime> now = std::nullopt,
                         std::optional<ClusterTime> time = std::nullopt);
  void OnProposed(ProposalStatus status);
  // Call after applying any entry.
  void NoteApplied() { is_throttled_ = false; }
  // Replies to the commands in an applied entry.
  void CompleteApplied(const StateMachine::Applied& applied);
  // Call on losing leadership. Proposed commands get kUnknown, since the next leader may commit
  // them. Queued ones get kNotLeader.
  void AbortPending();
  // Visits the queued and the proposed commands.
  void VisitPending(const std::function<void(const Command&)>& visit) const;

 private:
  struct Waiting {
    Command command;
    CommandWaiter* waiter = nullptr;
    std::uint64_t bytes = 0;
  };
  struct Proposed {
    std::vector<Waiting> commands;
    std::chrono::nanoseconds start{0};
  };

  const DriverConfig config_;
  BatchPacer& pacer_;
  std::vector<Waiting> group_;  // From BuildGroup to OnProposed.
  std::deque<Waiting> waiting_;
  std::deque<Waiting> large_;   // Commands that fill a whole entry.
  bool had_large_ = false;      // The last proposal came from large_.
  bool has_leftovers_ = false;  // The last group had no room for all waiting commands.
  std::uint64_t waiting_bytes_ = 0;
  bool is_throttled_ = false;     // Throttled until an entry is applied.
  std::uint64_t elapsed_ms_ = 0;  // Since the last group.
  std::uint64_t groups_ = 0;
  std::map<std::uint64_t, Proposed> proposed_;  // By proposal.
  std::size_t proposed_count_ = 0;              // Commands in proposed_.
};

}  // namespace firn
