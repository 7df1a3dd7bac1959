// SPDX-License-Identifier: Apache-2.0
//
// Keeps a command out of the log until the leader and a majority have fetched the cold rows that it
// reads. In the log, it would block all later entries for as long as the object store is down. So a
// command whose rows cannot be fetched is refused, and other commands overtake one that waits.
//
// Each member evicts other tables. One that has cold tables tells the voters, and the leader then
// sends it the names of each command's rows (docs/internals/protocol/peer.md, "Cold rows"). Only
// availability depends on this: an entry that meets a cold row all the same waits for it (I-A7).
//
// Runs on the driver's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "replica/applier.h"
#include "replica/cold_row_loader.h"
#include "replica/node/driver_context.h"
#include "replica/node/node_parts.h"
#include "replica/proposals.h"
#include "replica/state/needed_rows.h"
#include "replica/types/command.h"
#include "replica/types/requests.h"

namespace firn {

class ColdRowGate {
 public:
  // The references must outlive the gate.
  struct Setup {
    const DriverContext& context;
    const NodeParts& node;
    const Applier& applier;
    Proposals& proposals;
    std::function<bool(NodeId)> is_active;
    // Called if a majority, which includes `successor`, has rows that the leader cannot fetch.
    std::function<void(NodeId successor)> hand_over;
  };
  explicit ColdRowGate(Setup setup) : setup_(std::move(setup)) {}

  // Like those of Proposals, which they call. `on_overdue` is called after each election timeout
  // for which the command is held, and must not call the gate.
  void Add(const Command& command, CommandWaiter& waiter,
           const std::function<void()>& on_overdue = {});
  void AbortPending();
  void VisitPending(const std::function<void(const Command&)>& visit) const;
  // Whether Add would ask members to fetch rows first.
  bool AsksForRows(const Command& command) const;
  // Whether Add would put the command at the end of the queue of small proposals.
  bool KeepsOrder(const Command& command) const {
    return cold_members_.empty() && command.queued_bytes() <= config_.group_bytes_max;
  }

  void ReceiveAnnouncement(NodeId from, std::string_view bytes);
  void ReceiveRequests(NodeId from, std::string_view bytes);
  void ReceiveAnswers(NodeId from, std::string_view bytes);
  void Tick();
  void Turn();

 private:
  enum class Answer : std::uint8_t { kAwaited, kLoaded, kFailed };
  using Answers = std::map<NodeId, Answer>;  // From the members with cold tables.
  struct HeldCommand {
    Command command;
    CommandWaiter* waiter = nullptr;
    NeededRows rows;
    Answers answers;
    std::uint64_t asked_at = 0;  // A tick.
    std::function<void()> on_overdue;
  };
  struct ColdMember {
    std::uint64_t heard_at = 0;  // A tick.
    bool is_blocked = false;     // An entry waits for the store already.
  };
  struct Verdict {
    enum class Kind : std::uint8_t { kWait, kPropose, kRefuse, kHandOver };

    Kind kind = Kind::kWait;
    NodeId successor{};
  };

  bool IsBlocked(NodeId member) const;
  Verdict Judge(const Answers& answers) const;
  void Ask(std::uint64_t id, HeldCommand& held);
  void NoteAnswer(NodeId from, std::uint64_t id, bool is_loaded);
  void Decide(std::uint64_t id);
  void Announce();

  const Setup setup_;
  const DriverConfig& config_ = setup_.context.config;
  std::uint64_t ticks_ = 0;
  std::map<NodeId, ColdMember> cold_members_;  // May include this one.
  std::uint64_t next_id_ = config_.boot;
  std::map<std::uint64_t, HeldCommand> held_;
  std::uint64_t held_bytes_ = 0;
  std::map<NodeId, std::string> requests_;  // Sent at the end of the turn.
  ColdRowLoader loader_{setup_.context};
};

}  // namespace firn
