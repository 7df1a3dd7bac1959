// SPDX-License-Identifier: Apache-2.0
// Faults of wall clocks. The trials need a cluster at rest that runs transactions, and leave it so.
#pragma once

#include <chrono>

#include "base/random.h"
#include "simulation/world.h"

namespace firn::simulation {

// The error of a right clock, and that of a wrong one.
std::chrono::milliseconds DrawClockSkew(Random& random);
std::chrono::milliseconds DrawClockJump(World& world);

// Keys expire on time while the clocks of the largest minority jump, the leader's among them.
void EndureWrongMinorityOfClocks(World& world);
// A majority that is briefly ahead hides keys. They return with the right time, in spite of
// compactions and crashes, and also for followers of changes. No history is valid afterwards.
void EndureWrongMajorityOfClocks(World& world);

}  // namespace firn::simulation
