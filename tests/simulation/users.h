// SPDX-License-Identifier: Apache-2.0
// Authentication in the simulated cluster. An administrator enables it, then repeatedly revokes and
// restores one user's role. That user writes through any member that permits it, including stale
// ones. No write sent after a revocation may be applied.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "etcd/auth.h"
#include "replica/cluster_testing.h"
#include "replica/replica_testing.h"

namespace firn::simulation {

// The author that a server on this node would attach to the user's command.
Author AuthorAt(TestReplica& node, std::string_view user);

class Users {
 public:
  // Must outlive the cluster.
  Users(TestCluster& cluster, std::uint64_t seed, std::function<void(const std::string&)> violation)
      : cluster_(cluster), random_(seed), violation_(std::move(violation)) {}

  // With `is_ending`, starts no new work.
  void Step(bool is_ending);
  bool is_idle() const { return !is_changing_ && !is_writing_; }

 private:
  TestReplica* AnyNode();
  // Raises the cluster level, creates users and roles, then toggles the role indefinitely.
  void Administer();
  void Change(TestReplica& node, const etcd::ChangeAuth& change);
  void NoteChanged(const etcd::ChangeAuth& change);
  void Write();

  TestCluster& cluster_;
  Random random_;
  const std::function<void(const std::string&)> violation_;
  bool is_changing_ = false;
  bool is_writing_ = false;
  std::size_t changes_ = 0;  // Completed.
  bool has_role_ = true;     // As last acknowledged to the administrator.
  // The change that revoked the role; 0 once a grant has been sent.
  std::size_t revocation_ = 0;
  std::uint64_t values_ = 0;
};

}  // namespace firn::simulation
