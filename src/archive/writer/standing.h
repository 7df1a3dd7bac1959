// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a claimant may write to the archive (I-A12).
//
// A directory is behind if the archive has changes that it lacks: another machine has taken over,
// or the disk has returned to a snapshot. If such a directory became the writer, the newest state
// of the archive would go back in time. So an embedded database must catch up, or is refused.
//
// A member of a cluster cannot catch up from the archive, since it applies only its Raft log. But
// its peers may send it the same entries again, or other entries with the same indexes. It
// therefore goes on, and records a rewind, so that restores keep the two histories apart.
#pragma once

#include <optional>

#include "archive/writer/claimant.h"
#include "archive/writer/shortfall.h"
#include "archive/writer/survey.h"

namespace firn {

struct Standing {
  ArchiveSurvey survey{};
  std::optional<Shortfall> shortfall{};  // If this is set, the claimant may not write.
  bool rewinds = false;                  // It is a replica that is behind, and may still write.
};

// Only reads from the store.
Result<Standing> FindStanding(ArchiveStore& store, const Claimant& claimant);

}  // namespace firn
