// SPDX-License-Identifier: Apache-2.0
// Serves reads without log entries (Raft dissertation §6.4). A linearizable read gets the leader's
// commit index, confirmed by a heartbeat round, and waits until it is applied locally. One round
// serves all reads that arrived before it began, and no others (I-R7). BatchPacer decides whether
// a round begins while others are in flight.
//
// A stale read accepts state up to a given age. Any round that began within that time and whose
// index is applied proves the bound, however its messages were delayed. Age is measured by the
// clock, not in ticks, because a node resuming from a pause gets requests before its next tick.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/raft.h"
#include "replica/batch_pacer.h"
#include "replica/node/driver_context.h"
#include "replica/types/requests.h"

namespace firn {

class ReadIndexQueue {
 public:
  ReadIndexQueue(const DriverContext& context, BatchPacer& pacer)
      : context_(context), pacer_(pacer) {}
  ~ReadIndexQueue();
  ReadIndexQueue(const ReadIndexQueue&) = delete;
  ReadIndexQueue& operator=(const ReadIndexQueue&) = delete;

  void Add(ReadCallback reply) {
    is_unfit_ ? reply(CommandStatus::kUnfit) : new_.push_back(std::move(reply));
  }
  // Replies immediately if a round is recent enough, otherwise after a new one.
  void AddStale(std::uint64_t age_ms_max, LogIndex applied, const ReadCallback& reply);

  // Answers once this index is applied here.
  void AwaitIndex(LogIndex index, ReadCallback reply) {
    awaited_.emplace(index, Awaited{std::move(reply)});
  }

  // While the node is unfit, nothing waits for it to apply entries: reads get kUnfit, and
  // AwaitIndex gets kUnknown at the next tick.
  void SetUnfit(bool is_unfit);

  // Returns the context to pass to Raft if a round is due. Contexts never repeat, so a reply cannot
  // confirm the wrong round (I-R7).
  std::optional<std::string> StartRound(Term term, NodeId leader);
  // Confirms the round and all earlier ones. Returns how long it took, if it was still in flight.
  std::optional<std::chrono::nanoseconds> Confirm(LogIndex index, std::string_view context);
  // Replies to the reads whose index is applied.
  void CompleteApplied(LogIndex applied);

  void Tick();

 private:
  struct Round {
    std::string context;
    Term term;
    NodeId leader;
    std::uint64_t ticks = 0;
    std::chrono::nanoseconds began{};
    std::vector<ReadCallback> replies;
  };
  struct Confirmed {
    LogIndex index;
    std::vector<ReadCallback> replies;
  };
  // The state at `index` includes every write that any node acknowledged before `at`.
  struct Known {
    LogIndex index;
    std::chrono::nanoseconds at{};
  };

  // Abandons the rounds in flight. Their reads wait for a new one.
  void RequeueRounds();
  void FailAll(CommandStatus status);

  const DriverContext& context_;
  BatchPacer& pacer_;
  const std::uint64_t timeout_ticks_ = context_.config.election_ticks;  // For one round.
  std::uint64_t contexts_ = 0;
  std::vector<ReadCallback> new_;
  std::uint64_t new_ticks_ = 0;  // How long new_ has waited for a round.
  std::deque<Round> rounds_;     // In flight, oldest first. All have the same term and leader.
  std::deque<Confirmed> confirmed_;
  struct Awaited {
    ReadCallback reply;
    std::uint64_t ticks = 0;
  };
  std::multimap<LogIndex, Awaited> awaited_;
  LogIndex applied_;
  bool is_unfit_ = false;
  std::uint64_t stalled_ticks_ = 0;  // How long reads have waited without progress.
  std::deque<Known> known_;          // Ascending by time.
};

}  // namespace firn
