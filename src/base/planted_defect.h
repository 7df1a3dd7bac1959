// SPDX-License-Identifier: Apache-2.0
//
// Defects that the simulation of a cluster has to find, so that its silence means something. A test
// sets DriverConfig::defect or WatchHub::Setup::defect. Only builds that have tests are compiled
// with FIRN_PLANTED_DEFECTS: in a release nothing of them is left.
#pragma once

#include <cstdint>

namespace firn {

enum class PlantedDefect : std::uint8_t {
  kNone,
  kReplyBeforeSync,           // Messages do not wait for the write they speak of.
  kVoteNotWritten,            // Term and vote stay in memory.
  kReadWithoutQuorum,         // A read asks nobody.
  kReadContextReused,         // All rounds have one context.
  kMembershipNotFlushed,      // The flushed state keeps the membership of the start.
  kSnapshotOlderThanLearner,  // A checkpoint is given that does not list who gets it.
  kLocalRevisions,            // Revisions depend on how often the node was started.
  kSessionRecreated,          // A session that is not known is taken for a new one.
  kSessionsNotInSnapshot,     // A store that has come from another node has forgotten sessions.
  kAppliedTwice,              // The first entry after a restart is applied twice.
  kCommittedTruncated,        // The last entry of the log is dropped by a restart.
  kTrimmedUnderTransfer,      // The log is trimmed while a peer gets the checkpoint before it.
  kAuthorIgnored,             // A command is applied at any revision of users and roles.
  // Inside the Raft core.
  kVoteNotPersisted,             // A write has the term but not the vote.
  kVotesTwice,                   // An earlier vote of the term is ignored.
  kVoteRequestBeforeSync,        // A candidate asks before its own vote is durable.
  kLongerLogWins,                // Voters compare the lengths of logs, not their terms.
  kOlderTermCounted,             // An entry of an older term is committed by counting.
  kOwnEntryCountedBeforeSync,    // The leader does not wait for its own disk.
  kPreviousTermIgnored,          // A follower checks only the index before new entries.
  kRepeatedAppendTruncates,      // A delayed append cuts off what followed it.
  kCommitBeyondMatch,            // A heartbeat commits more than the follower has acknowledged.
  kReadBeforeOwnCommit,          // A new leader gives out its stale commit index.
  kOldHeartbeatConfirmsRead,     // Any reply counts for the newest read.
  kJointQuorumCountedAsOne,      // A majority of old and new voters together decides.
  kLearnersCounted,              // Learners count towards a quorum.
  kOverlappingChanges,           // A change is proposed before the last one is applied.
  kCampaignWithUnappliedChange,  // A candidate counts by an outdated membership.
  kChangesForgottenAtStart,      // A restart trusts the commit index on disk alone.
  // Of etcd's API.
  kWatchSkipsRevision,    // Who had no room goes on behind what he had no room for.
  kWatchRepeatsRevision,  // Who had no room is told the revision before once more.
  kProgressOfStore,       // Progress is what the store has, not what the watcher was told.
  kCompactionNotTold,     // Who misses what was compacted goes on after it.
  kRetentionForgotten,    // After a restart the past of keys is not kept.
  kLeasesForgotten,       // After a restart no lease ends.
  kLeasesNotExtended,     // A new leader takes leases to end as they were granted.
  kRenewalWithoutQuorum,  // A leader renews leases without asking whether it still leads.
};

// Whether the test has planted `defect`.
constexpr bool IsPlanted([[maybe_unused]] PlantedDefect planted,
                         [[maybe_unused]] PlantedDefect defect) {
#if defined(FIRN_PLANTED_DEFECTS)
  return planted == defect;
#else
  return false;
#endif
}

}  // namespace firn
