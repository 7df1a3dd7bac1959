// SPDX-License-Identifier: Apache-2.0
// Forms the simulated cluster, and changes its members one at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "simulation/world.h"

namespace firn::simulation {

class Administrator {
 public:
  explicit Administrator(World& world) : world_(world) {}

  void FoundCluster();
  // A replacement needs a raised cluster level and a learner that has caught up, which faults
  // rarely allow. So it begins without them, and they strike while both majorities decide.
  void EnterJointMembership();
  // Call before each step of the world.
  void Step();

  // How many nodes are a minority, whatever becomes of the changes under way.
  std::size_t MinoritySize() const;

 private:
  // Replies may outlive this object.
  struct Requests {
    bool is_waiting = false;
    bool may_be_removing = false;  // A removal was requested, and no change has finished since.
    std::vector<NodeId> removed;   // Their nodes still run.
  };

  void AdvanceReplacement(TestReplica& leader);
  void ChangeMembers(TestReplica& leader);
  void AddLearner(TestReplica& leader);
  void Ask(TestReplica& leader, const MembershipRequest& request);
  NodeId AnyVoter();
  const Membership& membership() const { return world_.quorums.membership(); }

  World& world_;
  Random& random_ = world_.random;
  const std::shared_ptr<Requests> requests_ = std::make_shared<Requests>();
};

}  // namespace firn::simulation
