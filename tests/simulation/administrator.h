// SPDX-License-Identifier: Apache-2.0
// Forms the simulated cluster and changes its members as an operator does: starts machines with
// flags, and sends requests to any member. It repeats a request until the change has happened.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "simulation/random_faults.h"
#include "simulation/world.h"

namespace firn::simulation {

class Administrator {
 public:
  explicit Administrator(World& world) : world_(world) {}

  // Starts at least a majority of the founders, at times among faults. They must then serve without
  // the others, which start with the following phase.
  void FoundCluster(RandomFaults& faults);
  // Faults rarely allow these. So they begin after Settle, and faults strike halfway through.
  void EnterJointMembership();
  void LoseDisk();
  void MoveMember();
  // Call before each step of the world.
  void Step();
  // Ends all faults. Every node must then finish joining, moving or leaving.
  void Settle();

  // How many nodes may have damaged files: a minority, whatever becomes of the changes under way.
  std::size_t VictimsMax() const;

 private:
  // Replies may outlive this object.
  struct Request {
    bool is_answered = false;
    bool is_done = false;
  };

  // Steps without faults until `pending` returns an empty text.
  void Await(const std::function<std::string()>& pending);
  std::string Unsettled() const;
  std::string Unsettled(const TestReplica& node, const ReplicaState& state) const;
  bool IsListedAtItsAddress(const TestReplica& node, const ReplicaState& state) const;
  bool HaveFoundersJoined() const;

  void BeginChange(TestReplica& leader);
  void AddNewcomer(bool stays_learner, bool reuses_address);
  void BeginRemoval(TestReplica& node);
  void Continue();
  void ContinueRemoval(TestReplica& leader);
  void ContinueJoining(TestReplica& leader);
  void Ask(TestReplica& leader, const MembershipRequest& change);
  TestReplica& AnyMember();
  const Membership& membership() const { return world_.quorums.membership(); }

  World& world_;
  Machines& machines_ = world_.machines;
  Deployment& deployment_ = machines_.deployment();
  Random& random_ = world_.random;
  TestReplica* newcomer_ = nullptr;  // Until it votes.
  TestReplica* leaving_ = nullptr;
  bool needs_promotion_ = false;      // The newcomer does not ask for its vote.
  bool is_replacement_ = false;       // The newcomer and leaving_ change places in one step.
  std::shared_ptr<Request> request_;  // The last one, if any.
};

}  // namespace firn::simulation
