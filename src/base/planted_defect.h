// SPDX-License-Identifier: Apache-2.0
//
// Deliberate bugs that the cluster simulation must detect, to show that its checks work. A test
// sets DriverConfig::defect or WatchHub::Setup::defect. Only builds with tests define
// FIRN_PLANTED_DEFECTS; releases compile the defects out.
#pragma once

#include <cstdint>

namespace firn {

enum class PlantedDefect : std::uint8_t {
  kNone,
  kReplyBeforeSync,           // Messages are sent before the write they depend on is synced.
  kVoteNotWritten,            // Term and vote stay in memory.
  kReadWithoutQuorum,         // A read skips the quorum check.
  kReadContextReused,         // All read rounds share one context.
  kMembershipNotFlushed,      // The flushed state keeps the initial membership.
  kSnapshotOlderThanLearner,  // A checkpoint's membership omits its recipient.
  kLocalRevisions,            // Revisions depend on how often the node was started.
  kSessionRecreated,          // An unknown session is treated as a new one.
  kSessionsNotInSnapshot,     // A store received from another node loses its sessions.
  kAppliedTwice,              // The first entry after a restart is applied twice.
  kCommittedTruncated,        // The last entry of the log is dropped by a restart.
  kTrimmedUnderTransfer,      // The log is trimmed while a peer receives an older checkpoint.
  kAuthorIgnored,             // A command is applied without checking the auth revision.
  // Inside the Raft core.
  kVoteNotPersisted,             // A write has the term but not the vote.
  kVotesTwice,                   // An earlier vote of the term is ignored.
  kVoteRequestBeforeSync,        // A candidate requests votes before its own is durable.
  kLongerLogWins,                // Voters compare the lengths of logs, not their terms.
  kOlderTermCounted,             // An entry of an older term is committed by counting.
  kOwnEntryCountedBeforeSync,    // The leader does not wait for its own disk.
  kPreviousTermIgnored,          // A follower checks only the index before new entries.
  kRepeatedAppendTruncates,      // A delayed append truncates later entries.
  kCommitBeyondMatch,            // A heartbeat commits more than the follower has acknowledged.
  kReadBeforeOwnCommit,          // A new leader serves reads at its stale commit index.
  kOldHeartbeatConfirmsRead,     // Any reply counts for the newest read.
  kJointQuorumCountedAsOne,      // A majority of old and new voters together decides.
  kLearnersCounted,              // Learners count towards a quorum.
  kOverlappingChanges,           // A change is proposed before the last one is applied.
  kCampaignWithUnappliedChange,  // A candidate counts votes using a stale membership.
  kChangesForgottenAtStart,      // A restart trusts the commit index on disk alone.
  // In the recovery from damage.
  kLossIgnoredInVotes,  // A node that has lost entries judges candidates by those that are left.
  kLostTailIgnored,     // Missing or damaged records at the end of the log count as torn.
  kLostVoteIgnored,     // A node without its vote file starts as if it had never voted.
  kStoreDamageIgnored,  // A node keeps its damaged store.
  // In the etcd API.
  kWatchSkipsRevision,    // A blocked watcher skips the revision that did not fit.
  kWatchRepeatsRevision,  // A blocked watcher receives the previous revision again.
  kProgressOfStore,       // Progress reports the store's revision, not the last one delivered.
  kCompactionNotTold,     // A watcher silently skips compacted revisions.
  kRetentionForgotten,    // Key history is not retained after a restart.
  kLeasesForgotten,       // Leases never expire after a restart.
  kLeasesNotExtended,     // A new leader keeps the original lease deadlines.
  kRenewalWithoutQuorum,  // A leader renews leases without confirming its leadership.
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
