// SPDX-License-Identifier: Apache-2.0
// The feed of a SimulatedConnection. It moves between members, which may be behind or cut off.
#pragma once

#include <functional>
#include <memory>

#include "db/remote/connection.h"
#include "simulation/simulated_link.h"

namespace firn::simulation {

// The keys of the position's scope must outlive the feed.
std::unique_ptr<remote::ChangeFeed> StartSimulatedFeed(SimulatedLink& link,
                                                       const remote::ChangePosition& after,
                                                       std::function<void()> wake);

}  // namespace firn::simulation
