// SPDX-License-Identifier: Apache-2.0
//
// What the driver expects of its owner.
#pragma once

namespace firn {

class StateMachine;
struct ReplicaState;

// The driver's owner: a Replica, or a simulated node in tests.
class DriverHost {
 public:
  virtual ~DriverHost() = default;
  // Requests a Driver::Turn. Called on any thread; must be quick and not call back.
  virtual void Wake() = 0;
  // Called when the store is replaced or the etcd state or cluster level changes, before any reply
  // that depends on it. Runs on the apply lane, or on the driver's thread while that lane is idle.
  virtual void OnStoreChanged(const StateMachine& machine) = 0;
  // Called on the driver's thread when the members may have changed, before any reply that depends
  // on it.
  virtual void OnMembersChanged(const ReplicaState& state) = 0;
};

}  // namespace firn
