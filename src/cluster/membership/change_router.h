// SPDX-License-Identifier: Apache-2.0
//
// A member's side of a membership change: it takes the change to the leader, which may be this
// node, on a port that the leader's release answers.
#pragma once

#include <cstdint>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

enum class Requester : std::uint8_t { kThisNode, kAdministrator };

// Makes one attempt.
void TryChange(MachineContext& context, const MembershipRequest& change, Requester requester,
               const OnChange& done);
// Retries for a few seconds, and then waits briefly until this node has applied the change.
void RetryChange(MachineContext& context, const MembershipRequest& change, Requester requester,
                 const OnChange& done);

}  // namespace firn::cluster
