// SPDX-License-Identifier: Apache-2.0
//
// The leader's side of a membership change, whichever port it came from. It makes the checks that
// need the caller or the peer connections; those that need only the membership are in
// replica/membership_rules.h.
#pragma once

#include <optional>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

// Replies kNotLeader on another member, and after handing over if the change removes this one.
// kOverloaded with kUrlsInUse means that a running node has the address or the directory.
void DecideChange(MachineContext& context, const MembershipRequest& change,
                  const std::optional<PeerCaller>& caller, const OnChange& done);

}  // namespace firn::cluster
