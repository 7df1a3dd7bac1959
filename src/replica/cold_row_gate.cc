// SPDX-License-Identifier: Apache-2.0
#include "replica/cold_row_gate.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "base/coding.h"
#include "limits/limit.h"
#include "replica/types/peer_message.h"

namespace firn {
namespace {

// Election timeouts for which an announcement of cold tables holds.
constexpr std::uint64_t kAnnouncementTimeout = 6;

}  // namespace

void ColdRowGate::Add(const Command& command, CommandWaiter& waiter,
                      const std::function<void()>& on_overdue) {
  if (cold_members_.empty()) {
    return setup_.proposals.Add(command, waiter);
  }
  HeldCommand held{
      .command = command, .waiter = &waiter, .rows = {}, .answers = {}, .on_overdue = on_overdue};
  held.rows.Add(command, &setup_.node.machine->engine());
  for (const auto& [member, state] : cold_members_) {
    if (!held.rows.empty() && !state.is_blocked) {
      held.answers[member] = Answer::kAwaited;
    }
  }
  if (Judge(held.answers).kind == Verdict::Kind::kPropose) {
    return setup_.proposals.Add(command, waiter);
  }
  if (!held_.empty() && held_bytes_ + command.queued_bytes() > config_.waiting_bytes_max) {
    NoteLimitReached(Limit::kWriteQueue);
    return waiter.OnReply({.status = CommandStatus::kOverloaded});
  }
  held_bytes_ += command.queued_bytes();
  const std::uint64_t id = next_id_++;
  Ask(id, held_.emplace(id, std::move(held)).first->second);
}

bool ColdRowGate::AsksForRows(const Command& command) const {
  NeededRows rows;
  if (!cold_members_.empty()) {
    rows.Add(command, &setup_.node.machine->engine());
  }
  return !rows.empty();
}

void ColdRowGate::AbortPending() {
  held_bytes_ = 0;
  for (const auto& [id, held] : std::exchange(held_, {})) {
    held.waiter->OnReply({.status = CommandStatus::kNotLeader});
  }
  setup_.proposals.AbortPending();
}

void ColdRowGate::VisitPending(const std::function<void(const Command&)>& visit) const {
  for (const auto& [id, held] : held_) {
    visit(held.command);
  }
  setup_.proposals.VisitPending(visit);
}

bool ColdRowGate::IsBlocked(NodeId member) const {
  const auto found = cold_members_.find(member);
  return found != cold_members_.end() && found->second.is_blocked;
}

// A voter that is down or blocked applies nothing either way, so the majority must come from the
// others. If they are too few, all of them must have the rows.
ColdRowGate::Verdict ColdRowGate::Judge(const Answers& answers) const {
  const std::vector<NodeId>& voters = setup_.applier.state().membership.voters;
  std::size_t applying = 0;
  std::size_t loaded = 0;
  std::size_t failed = 0;
  Answer own = Answer::kLoaded;
  NodeId successor;
  for (const NodeId voter : voters) {
    if (IsBlocked(voter) || (voter != config_.id && !setup_.is_active(voter))) {
      continue;
    }
    const auto found = answers.find(voter);
    const Answer answer = found != answers.end() ? found->second : Answer::kLoaded;
    ++applying;
    if (answer == Answer::kLoaded) {
      ++loaded;
      successor = voter;
    }
    failed += answer == Answer::kFailed ? 1 : 0;
    own = voter == config_.id ? answer : own;
  }
  const std::size_t needed = std::min(voters.size() / 2 + 1, applying);
  if (applying - failed < needed) {
    return {Verdict::Kind::kRefuse};
  }
  if (loaded < needed || own == Answer::kAwaited) {
    return {Verdict::Kind::kWait};
  }
  return {own == Answer::kLoaded ? Verdict::Kind::kPropose : Verdict::Kind::kHandOver, successor};
}

void ColdRowGate::Ask(std::uint64_t id, HeldCommand& held) {
  held.asked_at = ticks_;
  for (const auto& [member, answer] : held.answers) {
    if (answer == Answer::kAwaited && member == config_.id) {
      loader_.Load({member, id}, held.rows, setup_.node.machine->shared_engine());
    } else if (answer == Answer::kAwaited) {
      std::string& requests = requests_[member];
      PutLittle(requests, id);
      PutNeededRows(requests, held.rows);
      if (requests.size() >= config_.group_bytes_max) {
        setup_.context.peers.Send(
            {PeerMessageKind::kLoadRows, member, std::move(requests_.extract(member).mapped())});
      }
    }
  }
}

void ColdRowGate::ReceiveRequests(NodeId from, std::string_view bytes) {
  for (Decoder in(bytes); in.ok() && !in.done();) {
    const auto id = in.Little<std::uint64_t>();
    if (NeededRows rows = TakeNeededRows(in); in.ok()) {
      loader_.Load({from, id}, std::move(rows), setup_.node.machine->shared_engine());
    }
  }
}

void ColdRowGate::ReceiveAnnouncement(NodeId from, std::string_view bytes) {
  if (bytes.size() == 1) {
    cold_members_[from] = {.heard_at = ticks_, .is_blocked = bytes.front() != '\0'};
  }
}

void ColdRowGate::ReceiveAnswers(NodeId from, std::string_view bytes) {
  for (Decoder in(bytes); in.ok() && !in.done();) {
    const auto id = in.Little<std::uint64_t>();
    if (const bool is_loaded = in.Little<std::uint8_t>() != 0; in.ok()) {
      NoteAnswer(from, id, is_loaded);
    }
  }
}

void ColdRowGate::NoteAnswer(NodeId from, std::uint64_t id, bool is_loaded) {
  if (const auto found = held_.find(id); found != held_.end()) {
    found->second.answers[from] = is_loaded ? Answer::kLoaded : Answer::kFailed;
    Decide(id);
  }
}

void ColdRowGate::Decide(std::uint64_t id) {
  const auto found = held_.find(id);
  const Verdict verdict = found != held_.end() ? Judge(found->second.answers) : Verdict{};
  if (verdict.kind == Verdict::Kind::kWait) {
    return;
  }
  const HeldCommand held = std::move(held_.extract(found).mapped());
  held_bytes_ -= held.command.queued_bytes();
  if (verdict.kind == Verdict::Kind::kPropose) {
    setup_.proposals.Add(held.command, *held.waiter);
  } else if (verdict.kind == Verdict::Kind::kHandOver) {
    setup_.hand_over(verdict.successor);
    held.waiter->OnReply({.status = CommandStatus::kNotLeader});
  } else {
    held.waiter->OnReply({.status = CommandStatus::kColdRows});
  }
}

void ColdRowGate::Announce() {
  const bool was_cold = cold_members_.contains(config_.id);
  const bool was_blocked = IsBlocked(config_.id);
  const bool is_blocked = setup_.applier.awaits_cold_row();
  if (!is_blocked && !setup_.node.machine->engine().has_cold_tables()) {
    cold_members_.erase(config_.id);
    return;
  }
  cold_members_[config_.id] = {.heard_at = ticks_, .is_blocked = is_blocked};
  const bool is_due =
      !was_cold || was_blocked != is_blocked || ticks_ % config_.election_ticks == 0;
  if (!is_due) {
    return;
  }
  for (const NodeId voter : setup_.applier.state().membership.voters) {
    if (voter != config_.id) {
      setup_.context.peers.Send(
          {PeerMessageKind::kColdTables, voter, std::string(1, is_blocked ? '\1' : '\0')});
    }
  }
}

void ColdRowGate::Tick() {
  ++ticks_;
  Announce();
  std::erase_if(cold_members_, [this](const auto& member) {
    return ticks_ - member.second.heard_at > kAnnouncementTimeout * config_.election_ticks;
  });
  // A message may have been lost, or a member may have gone down.
  std::vector<std::uint64_t> overdue;
  for (auto& [id, held] : held_) {
    if (ticks_ - held.asked_at >= config_.election_ticks) {
      Ask(id, held);
      overdue.push_back(id);
      if (held.on_overdue) {
        held.on_overdue();
      }
    }
  }
  for (const std::uint64_t id : overdue) {
    Decide(id);
  }
}

void ColdRowGate::Turn() {
  std::map<NodeId, std::string> answers;
  for (const auto& [ticket, is_loaded] : loader_.Take()) {
    if (ticket.leader == config_.id) {
      NoteAnswer(config_.id, ticket.id, is_loaded);
    } else {
      PutLittle(answers[ticket.leader], ticket.id);
      answers[ticket.leader].push_back(is_loaded ? '\1' : '\0');
    }
  }
  for (auto& [to, bytes] : answers) {
    setup_.context.peers.Send({PeerMessageKind::kRowsLoaded, to, std::move(bytes)});
  }
  for (auto& [to, bytes] : requests_) {
    setup_.context.peers.Send({PeerMessageKind::kLoadRows, to, std::move(bytes)});
  }
  requests_.clear();
}

}  // namespace firn
