// SPDX-License-Identifier: Apache-2.0
// Serves a read of a SimulatedConnection from a random member, or from the member of its snapshot.
// It skips holds, as a leader may.
#pragma once

#include <memory>

#include "db/remote/connection.h"
#include "simulation/simulated_link.h"

namespace firn::simulation {

std::unique_ptr<remote::PendingRead> StartSimulatedRead(SimulatedLink& link,
                                                        const remote::ReadRequest& request,
                                                        remote::PendingRead::Callback callback);

}  // namespace firn::simulation
