// SPDX-License-Identifier: Apache-2.0
#include "replica/proposals.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "etcd/command.h"
#include "limits/limit.h"
#include "replica/types/database_commands.h"
#include "replica/types/wide_commits.h"

namespace firn {
namespace {

// A batch of this size is sent without waiting for more.
constexpr std::uint64_t kDelayedBytesMax = std::uint64_t{256} << 10;

// An upper bound. A command that may delete many keys gets its own entry, so its limit is constant.
// Revocations can share a wide group: one that does not fit is retried as a whole.
std::uint64_t OperationsOf(const Command& command) {
  if (command.kind == Command::Kind::kCloseSession) {
    return SessionTable::kResultsMax + 1;
  }
  if (command.kind == Command::Kind::kEtcd && etcd::MayDeleteMany(command.operations) &&
      !etcd::IsRevoke(command.operations)) {
    return kGroupOperationsMax;
  }
  // Up to three operations record the result and the changes. A large command has more rows of
  // changes, which fit into the revisions beyond kGroupOperationsMax.
  return 3 + (IsDatabaseCommand(command) ? EstimateWrites(command).operations
                                         : command.operations.size() / 3);
}

}  // namespace

void Proposals::Add(const Command& command, CommandWaiter& waiter) {
  const std::uint64_t bytes = command.queued_bytes();
  const bool is_large = bytes > config_.group_bytes_max;
  std::deque<Waiting>& queue = is_large ? large_ : waiting_;
  // Large commands leave a quarter of the budget for small ones.
  const std::uint64_t room = is_large ? config_.waiting_bytes_max - config_.waiting_bytes_max / 4
                                      : config_.waiting_bytes_max;
  if (waiting_bytes_ + bytes > room && !queue.empty()) {
    NoteLimitReached(Limit::kWriteQueue);
    return waiter.OnReply({.status = CommandStatus::kOverloaded});
  }
  waiting_bytes_ += bytes;
  queue.push_back({.command = command, .waiter = &waiter, .bytes = bytes});
}

// Whatever its size, a group costs every voter a write and a round trip. That is worthwhile once
// the group is as large as everything in flight.
bool Proposals::IsGroupDue() {
  const std::size_t count = waiting_.size() + large_.size();
  if (is_throttled_ || count == 0) {
    return false;
  }
  const bool is_large = count >= proposed_count_;
  if (waiting_bytes_ >= kDelayedBytesMax || (is_large && has_leftovers_)) {
    return pacer_.IsBatchDue(proposed_.size(), BatchSize::kFull);
  }
  return pacer_.IsBatchDue(proposed_.size(), is_large ? BatchSize::kLarge : BatchSize::kSmall);
}

std::string Proposals::BuildGroup(std::optional<LeaderTime> now, std::optional<ClusterTime> time) {
  GroupBuilder group({.proposal = config_.boot + ++groups_,
                      .elapsed_ms = std::min(elapsed_ms_, kElapsedMax),
                      .proposed_at = now,
                      .time = time});
  const bool is_turn_of_large = !large_.empty() && (waiting_.empty() || !had_large_);
  std::deque<Waiting>& queue = is_turn_of_large ? large_ : waiting_;
  std::uint64_t operations = 0;
  std::size_t bytes = group.size();
  while (!queue.empty()) {
    const Waiting& next = queue.front();
    // A wide commit counts as more than a whole entry, so that no other command shares its group.
    const bool is_wide_commit = IsWideCommit(next.command);
    operations += is_wide_commit ? kGroupOperationsMax + 1 : OperationsOf(next.command);
    const bool is_full =
        bytes + next.bytes > config_.group_bytes_max || operations > kGroupOperationsMax;
    if (is_full && !group_.empty()) {
      break;
    }
    bytes += GroupBuilder::BytesOf(next.command);
    if (is_wide_commit || next.command.kind == Command::Kind::kEtcd) {
      group.MakeWide();
    }
    waiting_bytes_ -= next.bytes;
    group_.push_back(next);
    queue.pop_front();
  }
  has_leftovers_ = !waiting_.empty() || !large_.empty();
  group.Reserve(bytes);  // The log's cache keeps this buffer, and counts only its size.
  for (const Waiting& member : group_) {
    group.Add(member.command);
  }
  return group.Take();
}

void Proposals::OnProposed(ProposalStatus status) {
  std::vector<Waiting> group = std::exchange(group_, {});
  const bool is_large = group.front().bytes > config_.group_bytes_max;
  if (status == ProposalStatus::kAppended) {
    had_large_ = is_large;
    elapsed_ms_ = 0;
    proposed_count_ += group.size();
    proposed_[config_.boot + groups_] = {.commands = std::move(group), .start = pacer_.NoteStart()};
  } else if (status == ProposalStatus::kThrottled) {
    is_throttled_ = true;
    for (; !group.empty(); group.pop_back()) {
      waiting_bytes_ += group.back().bytes;
      (is_large ? large_ : waiting_).push_front(group.back());
    }
  } else {  // A leadership transfer is in progress.
    for (const Waiting& dropped : group) {
      dropped.waiter->OnReply({.status = CommandStatus::kOverloaded});
    }
  }
}

void Proposals::CompleteApplied(const StateMachine::Applied& applied) {
  const auto found = proposed_.find(applied.proposal);
  if (found == proposed_.end()) {
    return;
  }
  pacer_.NoteEnd(found->second.start);
  const std::vector<Waiting> waiting = std::move(found->second.commands);
  proposed_.erase(found);
  proposed_count_ -= waiting.size();
  FIRN_CHECK(waiting.size() == applied.outcomes.size(), waiting.size(), applied.outcomes.size());
  for (std::size_t i = 0; i < waiting.size(); ++i) {
    waiting[i].waiter->OnReply({.status = CommandStatus::kDone, .outcome = applied.outcomes[i]});
  }
}

void Proposals::VisitPending(const std::function<void(const Command&)>& visit) const {
  std::ranges::for_each(waiting_, std::cref(visit), &Waiting::command);
  std::ranges::for_each(large_, std::cref(visit), &Waiting::command);
  for (const auto& [proposal, group] : proposed_) {
    std::ranges::for_each(group.commands, std::cref(visit), &Waiting::command);
  }
}

void Proposals::AbortPending() {
  for (const auto& [proposal, group] : std::exchange(proposed_, {})) {
    for (const Waiting& waiting : group.commands) {
      waiting.waiter->OnReply({.status = CommandStatus::kUnknown});
    }
  }
  proposed_count_ = 0;
  is_throttled_ = false;
  for (std::deque<Waiting>* queue : {&waiting_, &large_}) {
    for (const Waiting& waiting : std::exchange(*queue, {})) {
      waiting.waiter->OnReply({.status = CommandStatus::kNotLeader});
    }
  }
  waiting_bytes_ = 0;
}

}  // namespace firn
