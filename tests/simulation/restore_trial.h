// SPDX-License-Identifier: Apache-2.0
// Checks that a restore gives the state that was asked for, or refuses.
#pragma once

#include "simulation/world.h"

namespace firn::simulation {

// Restores each member's archive. Then notes moments while a member is away and the leader's clock
// jumps, and restores them from buckets with faults and with the folders of removed members. The
// cluster must be at rest. Does nothing without archives.
void CheckRestores(World& world);

}  // namespace firn::simulation
