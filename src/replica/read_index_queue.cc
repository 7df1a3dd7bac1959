// SPDX-License-Identifier: Apache-2.0
#include "replica/read_index_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coding.h"

namespace firn {
namespace {

// Timeout for reads while there is no leader. All timeouts are multiples of timeout_ticks.
constexpr std::uint64_t kLeaderlessTimeout = 3;
// Timeout for reads that make no progress.
constexpr std::uint64_t kStallTimeout = 10;
// Timeout for AwaitIndex.
constexpr std::uint64_t kApplyTimeout = 10;
// Confirmed rounds remembered for stale reads.
constexpr std::size_t kKnownMax = 64;

}  // namespace

ReadIndexQueue::~ReadIndexQueue() {
  FailAll(CommandStatus::kStopped);
  for (const auto& [index, awaited] : awaited_) {
    awaited.reply(CommandStatus::kStopped);
  }
}

// After a leader change or a timeout, the rounds restart as one, with a new context.
std::optional<std::string> ReadIndexQueue::StartRound(Term term, NodeId leader) {
  if (!rounds_.empty()) {
    const Round& oldest = rounds_.front();
    if (oldest.leader != leader || oldest.term != term) {
      RequeueRounds();
    } else if (oldest.ticks >= timeout_ticks_) {
      pacer_.NoteEnd(oldest.began);  // Rounds soon stop overlapping if none is answered.
      RequeueRounds();
    }
  }
  // A round holds any number of reads.
  if (new_.empty() || !pacer_.IsBatchDue(rounds_.size(), BatchSize::kSmall)) {
    return std::nullopt;
  }
  if (leader == NodeId{}) {
    if (new_ticks_ >= kLeaderlessTimeout * timeout_ticks_) {
      for (const ReadCallback& reply : std::exchange(new_, {})) {
        reply(CommandStatus::kUnknown);
      }
    }
    return std::nullopt;
  }
  std::string context;
  PutLittle(context, context_.config.id.value);
  PutLittle(context, context_.config.boot);
  PutLittle(context, ++contexts_);
  rounds_.push_back({.context = context,
                     .term = term,
                     .leader = leader,
                     .began = pacer_.NoteStart(),
                     .replies = std::exchange(new_, {})});
  new_ticks_ = 0;
  return context;
}

void ReadIndexQueue::RequeueRounds() {
  for (Round& round : rounds_) {
    std::ranges::move(round.replies, std::back_inserter(new_));
  }
  rounds_.clear();
}

// The reads of earlier rounds arrived before this round began, so its index serves them too, and
// their own replies may be lost. The index may lack a write that preceded a later round.
std::optional<std::chrono::nanoseconds> ReadIndexQueue::Confirm(LogIndex index,
                                                                std::string_view context) {
  const auto answered = std::ranges::find(rounds_, context, &Round::context);
  if (answered == rounds_.end()) {
    return std::nullopt;
  }
  const std::chrono::nanoseconds began = answered->began;
  stalled_ticks_ = 0;
  known_.push_back({.index = index, .at = began});
  if (known_.size() > kKnownMax) {
    known_.pop_front();
  }
  const auto end = std::next(answered);
  for (auto round = rounds_.begin(); round != end; ++round) {
    confirmed_.push_back({.index = index, .replies = std::move(round->replies)});
  }
  rounds_.erase(rounds_.begin(), end);
  return pacer_.NoteEnd(began);
}

void ReadIndexQueue::CompleteApplied(LogIndex applied) {
  stalled_ticks_ = std::exchange(applied_, applied) != applied ? 0 : stalled_ticks_;
  while (!awaited_.empty() && awaited_.begin()->first <= applied) {
    awaited_.extract(awaited_.begin()).mapped().reply(CommandStatus::kDone);
  }
  while (!confirmed_.empty() && confirmed_.front().index <= applied) {
    const Confirmed confirmed = std::move(confirmed_.front());
    confirmed_.pop_front();
    for (const ReadCallback& reply : confirmed.replies) {
      reply(CommandStatus::kDone);
    }
  }
}

void ReadIndexQueue::FailAll(CommandStatus status) {
  RequeueRounds();
  std::vector<ReadCallback> replies = std::exchange(new_, {});
  for (Confirmed& confirmed : std::exchange(confirmed_, {})) {
    std::ranges::move(confirmed.replies, std::back_inserter(replies));
  }
  for (const ReadCallback& reply : replies) {
    reply(status);
  }
}

void ReadIndexQueue::SetUnfit(bool is_unfit) {
  is_unfit_ = is_unfit;
  if (is_unfit) {
    FailAll(CommandStatus::kUnfit);
  }
}

void ReadIndexQueue::Tick() {
  const bool is_waited_for = !new_.empty() || !rounds_.empty() || !confirmed_.empty();
  stalled_ticks_ = is_waited_for ? stalled_ticks_ + 1 : 0;
  if (stalled_ticks_ >= kStallTimeout * timeout_ticks_) {
    stalled_ticks_ = 0;
    FailAll(CommandStatus::kUnknown);  // This node may be unaware of its removal.
  }
  new_ticks_ = new_.empty() ? 0 : new_ticks_ + 1;
  for (Round& round : rounds_) {
    ++round.ticks;
  }
  for (auto next = awaited_.begin(); next != awaited_.end();) {
    if (const auto awaited = next++;
        is_unfit_ || ++awaited->second.ticks >= kApplyTimeout * timeout_ticks_) {
      awaited_.extract(awaited).mapped().reply(CommandStatus::kUnknown);
    }
  }
}

void ReadIndexQueue::AddStale(std::uint64_t age_ms_max, LogIndex applied,
                              const ReadCallback& reply) {
  const std::chrono::nanoseconds now = context_.scheduler.clock().Now();
  std::optional<std::chrono::duration<double, std::milli>> age_ms;
  for (const Known& known : known_) {
    if (known.index <= applied) {
      age_ms = now - known.at;
    }
  }
  const auto limit_ms = static_cast<double>(age_ms_max);
  const bool is_fresh = age_ms_max == 0 || (age_ms && age_ms->count() <= limit_ms);
  const bool is_old = age_ms_max > 0 && (!age_ms || age_ms->count() > limit_ms / 2);
  if (!is_fresh) {
    return Add([reply](CommandStatus status) {
      reply(status == CommandStatus::kUnknown ? CommandStatus::kTooStale : status);
    });
  }
  reply(CommandStatus::kDone);
  // Refresh at half the age limit, so that later reads need not wait.
  if (is_old && rounds_.empty() && new_.empty()) {
    Add([](CommandStatus) {});
  }
}

}  // namespace firn
