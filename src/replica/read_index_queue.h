// SPDX-License-Identifier: Apache-2.0
// Serves reads without log entries (Raft dissertation §6.4). A linearizable read gets the leader's
// commit index, confirmed by a heartbeat round, and waits until it is applied locally. One round
// serves all reads that arrived before it began.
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
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "raft/raft.h"
#include "replica/proposals.h"
#include "replica/requests.h"

namespace firn {

class ReadIndexQueue {
 public:
  using Reply = std::function<void(CommandStatus)>;
  struct Setup {
    const Clock& clock;
    NodeId node;
    std::uint64_t boot = 0;
    std::uint64_t timeout_ticks = 10;  // Timeout before a round is retried.
    bool reuses_contexts = false;      // A planted defect.
    bool gathers = false;              // AdaptiveBatcher's `first_waits` (proposals.h).
  };
  // This node's view of the leader.
  struct LeaderInfo {
    Term term;
    NodeId leader;  // 0: unknown.
  };

  explicit ReadIndexQueue(const Setup& setup) : setup_(setup), batcher_(setup.gathers) {}
  ~ReadIndexQueue();
  ReadIndexQueue(const ReadIndexQueue&) = delete;
  ReadIndexQueue& operator=(const ReadIndexQueue&) = delete;

  void Add(Reply reply) { new_.push_back(std::move(reply)); }
  // Replies immediately if a round is recent enough, otherwise after a new one.
  void AddStale(std::uint64_t age_ms_max, LogIndex applied, const Reply& reply);

  // Answers once this index is applied here.
  void AwaitIndex(LogIndex index, Reply reply);

  // See AdaptiveBatcher::Missing.
  std::size_t missing_from_batch() const { return round_ ? 0 : batcher_.Missing(new_.size(), 0); }
  void StopBatching() { batcher_.End(); }

  // Returns the context to pass to Raft if a round is due. Contexts never repeat, so a reply cannot
  // confirm the wrong round (I-R7).
  std::optional<std::string> StartRound(const LeaderInfo& leader_info);
  void Confirm(LogIndex index, std::string_view context);
  // Replies to the reads whose index is applied.
  void Answer(LogIndex applied);

  void Tick();

 private:
  struct Round {
    std::string context;
    LeaderInfo leader_info;
    std::uint64_t ticks = 0;
    std::chrono::nanoseconds began{};
    std::vector<Reply> replies;
  };
  struct Confirmed {
    LogIndex index;
    std::vector<Reply> replies;
  };
  // The state at `index` includes every write that any node acknowledged before `at`.
  struct Known {
    LogIndex index;
    std::chrono::nanoseconds at{};
  };

  // Fails all reads with kUnknown when neither rounds nor applying make progress, as on a node that
  // is unaware of its removal.
  void GiveUp();

  const Setup setup_;
  AdaptiveBatcher batcher_;
  std::uint64_t contexts_ = 0;
  std::vector<Reply> new_;
  std::uint64_t new_ticks_ = 0;  // How long new_ has waited for a round.
  std::optional<Round> round_;
  std::deque<Confirmed> confirmed_;
  struct Awaited {
    Reply reply;
    std::uint64_t ticks = 0;
  };
  std::multimap<LogIndex, Awaited> awaited_;
  LogIndex applied_;
  std::uint64_t stalled_ticks_ = 0;  // How long reads have waited without progress.
  std::deque<Known> known_;          // Ascending by index and time.
};

}  // namespace firn
