// SPDX-License-Identifier: Apache-2.0
//
// The commands of clients on their way through a leader's log: those that wait for a place in an
// entry, and those whose entries are proposed and not yet applied. Commands that wait together go
// into one entry, so that batches grow with the load and with the slowness of the disk. One that
// fills an entry alone takes turns with all the others, which would else wait for several such.
//
// Belongs to the driver's thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "replica/command.h"
#include "replica/requests.h"
#include "replica/state_machine.h"

namespace firn {

// --- Adaptive batcher.
//
// When requests of a kind that came together should go on together. A group of commands costs every
// voter a write and a round of messages, a group of reads a round of heartbeats, whatever its size:
// so a group behind others is as large as all that are under way, and three quarters of what one
// was lately. With nothing under way it goes at once; or, where an owner with a clock asks for it,
// the first of many waits for the others, too, and the owner ends that before long. A request alone
// never waits.

class AdaptiveBatcher {
 public:
  explicit AdaptiveBatcher(bool first_waits) : first_waits_(first_waits) {}

  // Whether the `waiting` should go on now.
  bool IsDue(std::size_t waiting, std::size_t under_way) const {
    return waiting > 0 &&
           ((under_way == 0 && !first_waits_) || waiting >= std::max(under_way, Expected()));
  }
  // How many more the first ones wait for; 0: for none, or for what is under way.
  std::size_t Missing(std::size_t waiting, std::size_t under_way) const {
    return waiting == 0 || under_way > 0 || IsDue(waiting, 0) ? 0 : Expected() - waiting;
  }
  void NoteGroup(std::size_t size) { recent_ = std::max(size, recent_ - (recent_ + 7) / 8); }
  // Whoever waits now waits for nobody.
  void End() { recent_ = 0; }

 private:
  std::size_t Expected() const { return recent_ * 3 / 4; }

  const bool first_waits_;
  std::size_t recent_ = 0;  // Of the largest group lately; smaller ones wear it down.
};

// --- Proposals.

class Proposals {
 public:
  using Reply = std::function<void(const CommandReply&)>;
  struct Setup {
    std::uint64_t boot = 0;  // Makes proposals unique for ever.
    std::uint64_t group_bytes_max = 0;
    std::uint64_t waiting_bytes_max = 0;  // Of commands; more are refused.
    bool gathers = false;                 // The first of many waits.
  };

  explicit Proposals(const Setup& setup) : setup_(setup), batcher_(setup.gathers) {}

  // The command's views must hold until the reply.
  void Add(const Command& command, Reply reply);
  std::uint64_t waiting_bytes() const { return waiting_bytes_; }
  // Whether a group should be proposed now (proposals.h).
  bool IsGroupDue() const;
  // How many more commands the first group waits for; 0: none.
  std::size_t missing_from_batch() const;
  void StopBatching() { batcher_.End(); }
  // Whether every member can apply wide groups (GroupHeader::is_wide).
  void AllowWideGroups(bool allowed) { allows_wide_groups_ = allowed; }
  void Tick(std::uint64_t elapsed_ms) { elapsed_ms_ += elapsed_ms; }

  enum class Answered : std::uint8_t {
    kTaken,
    kNotYet,   // Too much is uncommitted: the group waits until something was applied.
    kRefused,  // Leadership is being handed over.
  };
  // Gathers what fits into one entry and gives it to `propose`.
  void ProposeGroup(const std::function<Answered(std::string)>& propose);
  // An entry was applied, whatever was in it.
  void NoteApplied() { waits_for_room_ = false; }
  // An entry was applied: answers those whose commands are in it.
  void Answer(const StateMachine::Applied& applied);
  // Leadership is lost: what was proposed may still be committed by the next leader, what was not
  // is certain.
  void AbortPending();

 private:
  struct Waiting {
    Command command;
    Reply reply;
    std::uint64_t bytes = 0;
  };

  // What goes into the next entry.
  std::vector<Waiting> TakeGroup(GroupBuilder& group);

  const Setup setup_;
  AdaptiveBatcher batcher_;
  bool allows_wide_groups_ = false;
  std::deque<Waiting> waiting_;
  std::deque<Waiting> large_;  // Those that fill an entry alone.
  bool had_large_ = false;     // Was the last that was proposed.
  std::uint64_t waiting_bytes_ = 0;
  bool waits_for_room_ = false;   // Until something was applied.
  std::uint64_t elapsed_ms_ = 0;  // Since the last group.
  std::uint64_t groups_ = 0;
  std::map<std::uint64_t, std::vector<Waiting>> proposed_;  // By proposal.
  std::size_t proposed_count_ = 0;                          // Of commands in them.
};

}  // namespace firn
