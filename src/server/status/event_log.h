// SPDX-License-Identifier: Apache-2.0
//
// The recent events that a node has seen, for the live page. They are changes of conditions, and
// differences between successive reports. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/status/condition_detector.h"
#include "server/status/node_report.h"

namespace firn::server {

struct NodeEvent {
  std::chrono::milliseconds unix_time{0};
  // "node", "election", "member", "snapshot", "stall", "alarm", "disk", "damage" or "archive".
  std::string_view kind;
  bool is_problem = false;
  std::string text;
};

class EventLog {
 public:
  // They become events at the next report.
  void NoteConditions(const ConditionChanges& changes);
  // Returns the new events. Ignores the reports of a starting node.
  std::vector<NodeEvent> Note(const NodeReport& report);
  const std::deque<NodeEvent>& events() const { return events_; }  // Oldest first.

  static constexpr std::size_t kEventsMax = 100;

 private:
  struct State {
    std::map<NodeId, bool> is_learner;  // For each member.
    const void* store = nullptr;
    std::uint64_t cluster_level = 0;
  };

  void NoteMembership(const State& before, const State& now);
  void AddConditionEvents();
  void Add(std::string_view kind, bool is_problem, std::string text);

  std::deque<NodeEvent> events_;
  std::vector<NodeEvent> added_;  // By the current report.
  ConditionChanges pending_;
  std::optional<State> state_;
  Term leader_term_{};  // The last term with a known leader.
  std::uint64_t archive_gaps_ = 0;
  bool had_leader_ = false;
  std::chrono::milliseconds unix_time_{0};
};

}  // namespace firn::server
