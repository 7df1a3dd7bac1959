// SPDX-License-Identifier: Apache-2.0
// The faults and checks of the seeds that run with leader leases.
#pragma once

#include "simulation/world.h"

namespace firn::simulation {

// Checks that a node that would answer a read
// at once has no successor, and has applied as much as any other.
void CheckLeaderLeases(World& world);

// A scenario (scenarios.h). Cuts off leaders that hold a lease, and hurries the next election by
// false alarms, restarts and hand-overs.
void DeposeLeaseHolders(World& world);

}  // namespace firn::simulation
