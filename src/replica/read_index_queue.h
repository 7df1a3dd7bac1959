// SPDX-License-Identifier: Apache-2.0
//
// Reads that need no entry in the log (Raft dissertation §6.4). A linearizable read asks the leader
// for its commit index, which the leader confirms with a round of heartbeats, and waits until that
// is applied here; one round serves all who asked before it began. A stale read is content with a
// state that was the newest so many milliseconds ago: a round that began no longer ago, whose index
// is applied, is the leader's word for that, whatever the network did to messages meanwhile. How
// long ago that was is read from the clock when somebody asks, never counted in ticks: a node that
// was paused gets requests before its next tick.
//
// Belongs to the driver's thread.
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
    std::uint64_t patience_ticks = 10;  // With one round; another is tried then.
    bool reuses_contexts = false;       // A planted defect.
    bool gathers = false;               // The first of many waits (proposals.h).
  };
  // Who leads the cluster, as this node knows it.
  struct LeaderInfo {
    Term term;
    NodeId leader;  // 0: unknown.
  };

  explicit ReadIndexQueue(const Setup& setup) : setup_(setup), batcher_(setup.gathers) {}
  ~ReadIndexQueue();
  ReadIndexQueue(const ReadIndexQueue&) = delete;
  ReadIndexQueue& operator=(const ReadIndexQueue&) = delete;

  void Add(Reply reply) { new_.push_back(std::move(reply)); }
  // Answers at once where a round that is young enough is known, and else after another one.
  void AddStale(std::uint64_t age_ms_max, LogIndex applied, const Reply& reply);

  // Answers once this index is applied here.
  void AwaitIndex(LogIndex index, Reply reply);

  // How many more reads the first round waits for; 0: none.
  std::size_t missing_from_batch() const { return round_ ? 0 : batcher_.Missing(new_.size(), 0); }
  void StopBatching() { batcher_.End(); }

  // Contexts are unique for ever (I-R7): what has come of one round is never taken for another's.
  // Returns the context of a round to ask Raft for now.
  std::optional<std::string> StartRound(const LeaderInfo& leader_info);
  void Confirm(LogIndex index, std::string_view context);
  // Answers those whose index is applied.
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
  // At this index the store held all that was acknowledged anywhere until then, on the clock.
  struct Known {
    LogIndex index;
    std::chrono::nanoseconds at{};
  };

  // Answers all reads with kUnknown: neither a round nor applying gets on, as on a node that was
  // removed and does not know it.
  void GiveUp();

  const Setup setup_;
  AdaptiveBatcher batcher_;
  std::uint64_t contexts_ = 0;
  std::vector<Reply> new_;
  std::uint64_t new_ticks_ = 0;  // For which nothing could be asked for them.
  std::optional<Round> round_;
  std::deque<Confirmed> confirmed_;
  struct Awaited {
    Reply reply;
    std::uint64_t ticks = 0;
  };
  std::multimap<LogIndex, Awaited> awaited_;
  LogIndex applied_;
  std::uint64_t stalled_ticks_ = 0;  // For which reads wait, and nothing has brought them nearer.
  std::deque<Known> known_;          // Ascending in both; the oldest that may still matter first.
};

}  // namespace firn
