// SPDX-License-Identifier: Apache-2.0
// The phases that concern only mirrors.
#pragma once

#include <cstdint>

#include "simulation/simulation.h"
#include "simulation/world.h"

namespace firn::simulation {

// The world's mirror, if it has one, must become current and equal the store.
void CheckMirrorAtRest(World& world);
// Two clients with mirrors use a cluster, which a restored one then replaces. That one has an older
// state, a new id, and lower or higher revisions.
void RunMirrorRestoreTrial(std::uint64_t seed, SimulationReport& report);

}  // namespace firn::simulation
