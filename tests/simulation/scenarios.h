// SPDX-License-Identifier: Apache-2.0
// One fault at a time, with a promise that would not hold among other faults. Each scenario leaves
// the cluster at rest, and all but the first need it at rest.
#pragma once

#include "simulation/world.h"

namespace firn::simulation {

// Ends all faults. A node with a slow disk is isolated, and catches up under load.
void CatchUpSlowMember(World& world);
// Resets and narrow links cost no election, and do not stop the writes.
void EndureBadLinks(World& world);
// Nor do syncs that are slow on all members.
void EndureSlowSyncs(World& world);
// The members that can apply take over from a leader that cannot.
void EndureHangingLeader(World& world);
// They also take over from one whose links lose large messages, which then is not healthy.
void LoseLargeMessages(World& world);
// A follower takes writes after each of hundreds of restarts under one leader.
void RestartFollowersOften(World& world);
// A follower that knows that it cannot apply does not delay a failover.
void FailOverBesideStuckMember(World& world);
// With all disks full, the members restart and commit a delete.
void EndureFullDisks(World& world);
// An idle member finds its damaged tables, and has them repaired.
void RepairTables(World& world);
// Idle leases end, and none early, although no term lasts as long as a lease.
void EndLeasesWhileLeadersChange(World& world);
// Without faults no write waits for a tick, even if its batch stays incomplete.
void CheckWakeUps(World& world);

// These only provoke rare races, for the checks that always run.

// A leader resumes from a pause, and cannot hear of its successor.
void ResumeDeposedLeaders(World& world);
// Every message arrives a second time, much later.
void RepeatOldMessages(World& world);
// A follower loses committed entries, and then meets only the members that never had them.
void LoseAcknowledgedEntries(World& world);

}  // namespace firn::simulation
