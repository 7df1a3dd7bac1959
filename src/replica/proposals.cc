// SPDX-License-Identifier: Apache-2.0
#include "replica/proposals.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "etcd/command.h"

namespace firn {
namespace {

// A batch of this size is sent without waiting for more.
constexpr std::uint64_t kGatheredBytesMax = std::uint64_t{256} << 10;

// An upper bound. A command that may delete many keys gets its own entry, so its limit is constant.
// Revocations can share a wide group: one that does not fit is retried as a whole.
std::uint64_t OperationsOf(const Command& command, bool is_wide) {
  if (command.kind == Command::Kind::kCloseSession) {
    return SessionTable::kResultsMax + 1;
  }
  if (command.kind == Command::Kind::kEtcd && etcd::MayDeleteMany(command.operations) &&
      !(is_wide && etcd::IsRevoke(command.operations))) {
    return kGroupOperationsMax;
  }
  // Estimated from the encoded size, plus up to two operations to record the result.
  return command.operations.size() / 3 + 3;
}

}  // namespace

void Proposals::Add(const Command& command, Reply reply) {
  const std::uint64_t bytes = command.operations.size() + command.condition.key.size() +
                              command.condition.value.size() + 32;
  const bool is_large = bytes > setup_.group_bytes_max;
  std::deque<Waiting>& queue = is_large ? large_ : waiting_;
  // Large commands leave a quarter of the budget for small ones.
  const std::uint64_t room =
      is_large ? setup_.waiting_bytes_max - setup_.waiting_bytes_max / 4 : setup_.waiting_bytes_max;
  if (waiting_bytes_ + bytes > room && !queue.empty()) {
    reply({.status = CommandStatus::kOverloaded, .outcome = {}});
    return;
  }
  waiting_bytes_ += bytes;
  queue.push_back({.command = command, .reply = std::move(reply), .bytes = bytes});
}

bool Proposals::IsGroupDue() const {
  if (waits_for_room_) {
    return false;
  }
  return waiting_bytes_ >= kGatheredBytesMax ||
         batcher_.IsDue(waiting_.size() + large_.size(), proposed_count_);
}

std::size_t Proposals::missing_from_batch() const {
  return IsGroupDue() ? 0 : batcher_.Missing(waiting_.size(), proposed_count_);
}

std::vector<Proposals::Waiting> Proposals::TakeGroup(GroupBuilder& group) {
  std::vector<Waiting> taken;
  const bool is_turn_of_large = !large_.empty() && (waiting_.empty() || !had_large_);
  std::deque<Waiting>& queue = is_turn_of_large ? large_ : waiting_;
  std::uint64_t operations = 0;
  while (!queue.empty()) {
    Waiting& next = queue.front();
    operations += OperationsOf(next.command, allows_wide_groups_);
    const bool is_full =
        group.size() + next.bytes > setup_.group_bytes_max || operations > kGroupOperationsMax;
    if (is_full && !taken.empty()) {
      break;
    }
    group.Add(next.command);
    if (allows_wide_groups_ && next.command.kind == Command::Kind::kEtcd) {
      group.MakeWide();
    }
    waiting_bytes_ -= next.bytes;
    taken.push_back(std::move(next));
    queue.pop_front();
  }
  return taken;
}

void Proposals::ProposeGroup(const std::function<Answered(std::string)>& propose) {
  const std::uint64_t proposal = setup_.boot + ++groups_;
  GroupBuilder group({.proposal = proposal, .elapsed_ms = std::min(elapsed_ms_, kElapsedMax)});
  std::vector<Waiting> taken = TakeGroup(group);
  const bool is_large = taken.front().bytes > setup_.group_bytes_max;
  switch (propose(group.Take())) {
    case Answered::kTaken:
      had_large_ = is_large;
      elapsed_ms_ = 0;
      proposed_count_ += taken.size();
      batcher_.NoteGroup(taken.size());
      proposed_[proposal] = std::move(taken);
      return;
    case Answered::kNotYet:
      waits_for_room_ = true;
      for (; !taken.empty(); taken.pop_back()) {
        waiting_bytes_ += taken.back().bytes;
        (is_large ? large_ : waiting_).push_front(std::move(taken.back()));
      }
      return;
    case Answered::kRefused:
      for (const Waiting& dropped : taken) {
        dropped.reply({.status = CommandStatus::kOverloaded, .outcome = {}});
      }
      return;
  }
}

void Proposals::Answer(const StateMachine::Applied& applied) {
  const auto found = proposed_.find(applied.proposal);
  if (found == proposed_.end()) {
    return;
  }
  const std::vector<Waiting> waiting = std::move(found->second);
  proposed_.erase(found);
  proposed_count_ -= waiting.size();
  FIRN_CHECK(waiting.size() == applied.outcomes.size(), waiting.size(), applied.outcomes.size());
  for (std::size_t i = 0; i < waiting.size(); ++i) {
    waiting[i].reply({.status = CommandStatus::kDone, .outcome = applied.outcomes[i]});
  }
}

void Proposals::AbortPending() {
  for (const auto& [proposal, group] : std::exchange(proposed_, {})) {
    for (const Waiting& waiting : group) {
      waiting.reply({.status = CommandStatus::kUnknown, .outcome = {}});
    }
  }
  proposed_count_ = 0;
  waits_for_room_ = false;
  for (std::deque<Waiting>* queue : {&waiting_, &large_}) {
    for (const Waiting& waiting : std::exchange(*queue, {})) {
      waiting.reply({.status = CommandStatus::kNotLeader, .outcome = {}});
    }
  }
  waiting_bytes_ = 0;
}

}  // namespace firn
