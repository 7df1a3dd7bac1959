// SPDX-License-Identifier: Apache-2.0
//
// The state machine that founds, joins, moves and removes (docs/internals/membership.md). It takes
// events and returns actions, and has no clock, file, socket or thread. Not thread-safe.
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "cluster/membership/actions.h"
#include "cluster/membership/events.h"
#include "cluster/membership/membership_settings.h"

namespace firn::cluster {

class MembershipMachine {
 public:
  MembershipMachine(MembershipSettings settings, StoredMembership stored);
  ~MembershipMachine();
  MembershipMachine(const MembershipMachine&) = delete;
  MembershipMachine& operator=(const MembershipMachine&) = delete;

  // The actions must begin in order.
  std::vector<Action> Step(const MembershipEvent& event, Observation observation);
  // When the next event::Timeout is due: at once for a new machine, and max() for never.
  std::chrono::nanoseconds deadline() const;

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace firn::cluster
