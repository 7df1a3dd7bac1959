// SPDX-License-Identifier: Apache-2.0
// Checks that the voters in a member list are those that quorums count, and that whatever a client
// sees is on the disks of a majority of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "replica/cluster_testing.h"

namespace firn::simulation {

class QuorumMonitor {
 public:
  QuorumMonitor(TestCluster& cluster, std::function<void(const std::string&)> violation)
      : cluster_(cluster), violation_(std::move(violation)) {}

  // The voters that the flags or etcd's files list, until one of them is asked to leave.
  std::size_t founding_voters = 0;

  void Step();
  // `how` is a participle: "acknowledged".
  void CheckDurable(LogIndex index, const std::string& how);
  // Whether the nodes are a quorum of the newest membership, and of each one that they go by.
  bool IsQuorum(const std::vector<TestReplica*>& nodes) const;

  // The newest that any node has applied.
  const Membership& membership() const { return history_.rbegin()->second; }
  std::uint64_t changes() const { return history_.size() - 1; }
  // The fewest voters that a voter may count after a restart, which can forget a commit.
  std::size_t VotersAfterRestart() const;
  std::uint64_t joint_phases() const;

 private:
  void NoteMemberships();
  void CheckList(TestReplica& node) const;

  TestCluster& cluster_;
  const std::function<void(const std::string&)> violation_;
  std::map<NodeId, std::size_t> flushed_voters_;  // By member.
  LogIndex settling_end_;         // The last entry that was written soon after a change.
  std::uint64_t changed_at_ = 0;  // A step.
  LogIndex applied_;              // The highest on any node.
  // By the last entry that is known to precede the change.
  std::map<LogIndex, Membership> history_{{LogIndex{}, Membership{}}};
};

}  // namespace firn::simulation
