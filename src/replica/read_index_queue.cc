// SPDX-License-Identifier: Apache-2.0
#include "replica/read_index_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coding.h"

namespace firn {
namespace {

// Timeout for reads while there is no leader. All timeouts are multiples of timeout_ticks.
constexpr std::uint64_t kLeaderlessPatience = 3;
// Timeout for reads that make no progress.
constexpr std::uint64_t kStallPatience = 10;
// Timeout for AwaitIndex.
constexpr std::uint64_t kApplyPatience = 10;
// Confirmed rounds remembered for stale reads.
constexpr std::size_t kKnownMax = 64;

}  // namespace

ReadIndexQueue::~ReadIndexQueue() {
  for (const Reply& reply : new_) {
    reply(CommandStatus::kStopped);
  }
  if (round_) {
    confirmed_.push_back({.index = {}, .replies = std::move(round_->replies)});
  }
  for (const Confirmed& confirmed : confirmed_) {
    for (const Reply& reply : confirmed.replies) {
      reply(CommandStatus::kStopped);
    }
  }
  for (const auto& [index, awaited] : awaited_) {
    awaited.reply(CommandStatus::kStopped);
  }
}

void ReadIndexQueue::AwaitIndex(LogIndex index, Reply reply) {
  awaited_.emplace(index, Awaited{.reply = std::move(reply)});
}

// After a leader change or a timeout, the round restarts with a new context.
std::optional<std::string> ReadIndexQueue::StartRound(const LeaderInfo& leader_info) {
  if (round_ &&
      (round_->ticks >= setup_.timeout_ticks || round_->leader_info.leader != leader_info.leader ||
       round_->leader_info.term != leader_info.term)) {
    std::ranges::move(round_->replies, std::back_inserter(new_));
    round_.reset();
  }
  if (round_ || !batcher_.IsDue(new_.size(), 0)) {
    return std::nullopt;
  }
  if (leader_info.leader == NodeId{}) {
    if (new_ticks_ >= kLeaderlessPatience * setup_.timeout_ticks) {
      for (const Reply& reply : std::exchange(new_, {})) {
        reply(CommandStatus::kUnknown);
      }
    }
    return std::nullopt;
  }
  batcher_.NoteGroup(new_.size());
  std::string context;
  PutLittle(context, setup_.node.value);
  PutLittle(context, setup_.boot);
  PutLittle(context, setup_.reuses_contexts ? 1 : ++contexts_);
  round_ = {.context = context,
            .leader_info = leader_info,
            .ticks = 0,
            .began = setup_.clock.Now(),
            .replies = std::exchange(new_, {})};
  new_ticks_ = 0;
  return context;
}

void ReadIndexQueue::Confirm(LogIndex index, std::string_view context) {
  if (!round_ || context != round_->context) {
    return;
  }
  stalled_ticks_ = 0;
  known_.push_back({.index = index, .at = round_->began});
  if (known_.size() > kKnownMax) {
    known_.pop_front();
  }
  confirmed_.push_back({.index = index, .replies = std::move(round_->replies)});
  round_.reset();
}

void ReadIndexQueue::Answer(LogIndex applied) {
  stalled_ticks_ = std::exchange(applied_, applied) != applied ? 0 : stalled_ticks_;
  while (!awaited_.empty() && awaited_.begin()->first <= applied) {
    const Reply reply = std::move(awaited_.begin()->second.reply);
    awaited_.erase(awaited_.begin());
    reply(CommandStatus::kDone);
  }
  while (!confirmed_.empty() && confirmed_.front().index <= applied) {
    const Confirmed confirmed = std::move(confirmed_.front());
    confirmed_.pop_front();
    for (const Reply& reply : confirmed.replies) {
      reply(CommandStatus::kDone);
    }
  }
}

void ReadIndexQueue::GiveUp() {
  std::vector<Reply> replies = std::exchange(new_, {});
  if (round_) {
    std::ranges::move(round_->replies, std::back_inserter(replies));
    round_.reset();
  }
  for (Confirmed& confirmed : std::exchange(confirmed_, {})) {
    std::ranges::move(confirmed.replies, std::back_inserter(replies));
  }
  for (const Reply& reply : replies) {
    reply(CommandStatus::kUnknown);
  }
}

void ReadIndexQueue::Tick() {
  const bool is_waited_for = !new_.empty() || round_ || !confirmed_.empty();
  stalled_ticks_ = is_waited_for ? stalled_ticks_ + 1 : 0;
  if (stalled_ticks_ >= kStallPatience * setup_.timeout_ticks) {
    stalled_ticks_ = 0;
    GiveUp();
  }
  new_ticks_ = new_.empty() ? 0 : new_ticks_ + 1;
  if (round_) {
    ++round_->ticks;
  }
  for (auto awaited = awaited_.begin(); awaited != awaited_.end();) {
    if (++awaited->second.ticks < kApplyPatience * setup_.timeout_ticks) {
      ++awaited;
      continue;
    }
    const Reply reply = std::move(awaited->second.reply);
    awaited = awaited_.erase(awaited);
    reply(CommandStatus::kUnknown);
  }
}

void ReadIndexQueue::AddStale(std::uint64_t age_ms_max, LogIndex applied, const Reply& reply) {
  const std::chrono::nanoseconds now = setup_.clock.Now();
  std::optional<std::chrono::duration<double, std::milli>> age_ms;
  for (const Known& known : known_) {
    if (known.index <= applied) {
      age_ms = now - known.at;
    }
  }
  const auto limit_ms = static_cast<double>(age_ms_max);
  const bool is_fresh = age_ms_max == 0 || (age_ms && age_ms->count() <= limit_ms);
  const bool is_old = age_ms_max > 0 && (!age_ms || age_ms->count() > limit_ms / 2);
  if (is_fresh) {
    reply(CommandStatus::kDone);
  }
  // Refresh at half the age limit, so that later reads need not wait.
  if (!is_fresh) {
    Add([reply](CommandStatus status) {
      reply(status == CommandStatus::kUnknown ? CommandStatus::kTooStale : status);
    });
  } else if (is_old && !round_ && new_.empty()) {
    Add([](CommandStatus) {});
  }
}

}  // namespace firn
