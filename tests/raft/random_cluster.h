// SPDX-License-Identifier: Apache-2.0
//
// Five bare Raft nodes under a random schedule. Each action is one input to one node, and any
// subsequence of a schedule is a valid schedule, so a failure can be shrunk.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "raft/node_testing.h"
#include "raft/safety_monitor.h"

namespace firn {

struct Action {
  enum class Kind : std::uint8_t {
    kDeliver,
    kBeginWrite,
    kFinishWrite,
    kApply,  // Pending work.
    kTick,
    kPropose,
    kRead,
    kChange,
    kTransfer,
    kCompact,
    kReportSnapshot,
    kCampaign,
    kForgetLeader,
    kUnreachable,
    kDrop,
    kRepeat,
    kCrash,  // Faults.
  };
  Kind kind{};
  NodeId node{};
  NodeId peer{};
  std::uint64_t choice = 0;
};
using Schedule = std::vector<Action>;

// Removes actions for as long as `fails` holds. No single action of the result can be removed.
Schedule Shrink(Schedule schedule, const std::function<bool(const Schedule&)>& fails);

class RandomCluster {
 public:
  static constexpr std::uint64_t kNodes = 5;
  struct Options {
    std::uint64_t seed = 0;  // Also chooses the settings and the first voters.
    bool has_twin = false;   // Records a transcript, and stays within what etcd's Raft does alike.
  };
  // A command for twin/main.go, and the line that it must answer.
  struct Exchange {
    std::string command;
    std::string answer;
  };

  explicit RandomCluster(const Options& options);

  // Both stop at a violation.
  Schedule Explore(std::size_t steps);
  void Replay(const Schedule& schedule);

  const std::string& violation() const { return violation_; }
  const std::vector<Exchange>& transcript() const { return transcript_; }
  const SafetyMonitor& monitor() const { return monitor_; }

 private:
  // How a node fares until the next change of conditions.
  struct Conditions {
    bool is_cut_off = false;  // Nodes that are cut off still reach each other.
    bool is_disk_stuck = false;
    bool is_apply_stuck = false;
  };

  TestNode& NodeOf(NodeId id) { return nodes_[id.value - 1]; }
  std::deque<std::string>& Link(NodeId from, NodeId to) {
    return links_[from.value - 1][to.value - 1];
  }

  void ChangeConditions();
  Schedule PendingWork();
  Action Choose();
  bool Run(const Action& action);
  // Each returns the command for the twin; an empty one if the action is not possible now.
  std::string Perform(TestNode& node, const Action& action);
  std::string Receive(TestNode& node, const Action& action);
  std::string UseStorage(TestNode& node, Action::Kind kind);
  std::string Read(Raft& raft);
  std::string Check(const TestNode& node);
  std::string CheckOutput(const TestNode& node);
  bool IsDurableOnMajority(const std::vector<NodeId>& voters, LogPosition position);

  const Options options_;
  Random random_;
  std::deque<TestNode> nodes_;
  std::array<std::array<std::deque<std::string>, kNodes>, kNodes> links_;
  std::array<Conditions, kNodes> conditions_;
  std::vector<Action::Kind> menu_;  // This seed's mix of requests and faults.

  SafetyMonitor monitor_;
  std::vector<LogIndex> read_floors_;  // By context: what was committed when the read began.
  std::map<std::pair<NodeId, Term>, NodeId> votes_;
  std::string violation_;
  std::vector<Exchange> transcript_;
};

}  // namespace firn
