// SPDX-License-Identifier: Apache-2.0
//
// Decides how a new writer joins the log: whether it continues the last run or starts one (I-A2).
//
// Continuing is cheap, because the newest base stays valid. But it asserts that replaying the log
// gives exactly the directory's state. Only a Close or a restore can vouch for that, by leaving a
// CommonState, and only while neither the log nor the database has moved since. In every other case
// the writer starts a run and uploads a base for it. That is a gap only if writes may be missing
// between the two runs.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "archive/writer/standing.h"

namespace firn {

struct SealPlan {
  PieceHeader seal{};
  LocalRecord record{};  // It must be durable before the seal is put (I-A11).
  // Earlier opens had recorded these in manifests that are lost.
  std::vector<Rewind> lost_rewinds{};
  std::optional<Rewind> rewind{};
  std::string gap{};  // Why the history does not continue. Empty if it does.
};

// Only reads from the store. `known_gap` is a cause that the caller has already found, or empty.
Result<SealPlan> PlanSeal(ArchiveStore& store, const Claimant& claimant, const Standing& standing,
                          const std::string& known_gap);

}  // namespace firn
