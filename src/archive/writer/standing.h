// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a claimant may write to the archive (I-A12).
//
// A directory is behind if the archive has changes that it lacks: another machine has taken over,
// or the disk has returned to a snapshot. If such a directory became the writer, the newest state
// of the archive would go back in time. So an embedded database must catch up, or is refused.
//
// Equal sequences do not prove equal histories, because a copy that writes without the archive uses
// the same ones for other writes. So the archive is compared with the prefix that both are known to
// share (EndSharedPrefix), and never with the directory's last sequence.
//
// A member of a cluster cannot catch up from the archive, since it applies only its Raft log. But
// its peers may send it the same entries again, or other entries with the same indexes. It
// therefore goes on, and records a rewind, so that restores keep the two histories apart.
#pragma once

#include <cstdint>
#include <optional>

#include "archive/writer/claimant.h"
#include "archive/writer/shortfall.h"
#include "archive/writer/standing_facts.h"
#include "archive/writer/survey.h"
#include "db/log_copy.h"

namespace firn {

struct StandingVerdict {
  enum class Action : std::uint8_t {
    kClaim,
    kRewind,   // A replica claims the archive although it is behind.
    kCatchUp,  // An embedded database must first apply OwnLogFacts::pieces.
    kRefuse,   // The directory is behind, and stays so.
    kRetry,    // The archive's state is unknown, and a later attempt may learn it.
  };
  enum class Reason : std::uint8_t {
    kCurrent,
    kTakesOver,
    kFollowsNoWriter,
    kForgoesOwnLog,
    kOfflineEnd,
    kOutrun,
    kSuccessor,
    kLacksWrites,
    kOutOfReach,  // The log does not lead from the directory's base to the archive's end.
    kLacksWritesWithoutManifest,
    kTableOfLaterWriter,
    kTableWithLaterWrites,
    kLacksEntries,
  };

  Action action = Action::kClaim;
  Reason reason = Reason::kCurrent;
  bool is_only_unflushed = false;  // See Shortfall.
};

// A pure function. testdata/standing.golden has its cases.
StandingVerdict DecideStanding(const StandingFacts& facts);

struct Standing {
  ArchiveSurvey survey{};
  std::optional<Shortfall> shortfall{};  // If this is set, the claimant may not write.
  bool rewinds = false;                  // It is a replica that is behind, and may still write.
};

// Reads the facts, decides, and explains a refusal. Only reads from the store.
Result<Standing> FindStanding(ArchiveStore& store, const Claimant& claimant);

// Succeeds if a catch-up can read its records, and reaches the synced write. The shared prefix of
// `record` must have ended. Changes nothing.
Result<void> CheckCanCatchUp(ArchiveStore& store, Scheduler& scheduler, LocalRecord record,
                             const LogLoss& loss);

}  // namespace firn
