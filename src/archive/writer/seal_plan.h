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

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "archive/writer/standing.h"

namespace firn {

// The end of the newest base's run, if that is intact and no later run has records.
struct ArchivedEnd {
  bool is_own = false;     // This directory has written it.
  bool is_shared = false;  // The directory's shared prefix ends exactly there.
};

struct SealFacts {
  // The claimant.
  bool is_replica = false;
  bool rewinds = false;         // See Standing.
  bool replaces_store = false;  // See Claimant.
  bool has_known_gap = false;
  SequenceNumber sequence{};
  bool is_unchanged = false;  // An embedded database has written nothing since its shared prefix.
  std::optional<CommonState> common{};

  // The archive.
  std::optional<std::uint64_t> base_run{};
  std::uint64_t log_end = 0;
  std::optional<PieceHeader> last_piece{};
  bool has_lost_manifests = false;
  std::optional<ArchivedEnd> end{};  // Read only if nothing else says whether there is a gap.
};

struct SealVerdict {
  // Every reason but the first starts a run.
  enum class Reason : std::uint8_t {
    kContinues,
    kNothingArchived,
    kEveryWriteArchived,
    // These are gaps.
    kLostManifests,
    kRewind,
    kKnownGap,
    kReplacedStore,
    kWritesMayBeMissing,
  };

  Reason reason = Reason::kContinues;
  bool records_rewind = false;
  bool owes_full_check = false;
};

// A pure function. testdata/seal.golden has its cases.
SealVerdict DecideSeal(const SealFacts& facts);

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
