// SPDX-License-Identifier: Apache-2.0
// Accidents after which more than one cluster may run on the network: disks lost in a full outage,
// cloned disks, and a reused address. They have machines of their own, because the checks of a
// World assume one cluster. At the end of each, the original cluster must serve all that it has
// acknowledged, and no other may pose as it.
#pragma once

#include <cstdint>

#include "simulation/simulation.h"

namespace firn::simulation {

// The seed chooses the accident, the size of the cluster and how it was founded.
void RunIdentityTrial(std::uint64_t seed, SimulationReport& report);

}  // namespace firn::simulation
