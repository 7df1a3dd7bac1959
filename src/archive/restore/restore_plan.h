// SPDX-License-Identifier: Apache-2.0
//
// What a restore asks for, and the objects that give exactly that state.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"
#include "archive/format/state_point.h"
#include "archive/restore/exact_moment.h"
#include "env/scheduler.h"

namespace firn {

struct RestoreTarget {
  // The number that Moment::sequence refers to.
  std::uint64_t NumberOf(SequenceNumber sequence, std::string_view applied_state) const;
  // "2026-12-26T11:42:43.120Z (sequence 17)"
  std::string Describe(const StatePoint& point) const;
  // kNotFound: "URL: cannot restore MOMENT", and then `reason`.
  Error CannotRestore(const ArchiveStore& store, const std::string& reason) const;

  ExactMoment moment{};
  // If set, Moment::sequence refers to this number of the replica state, which never decreases.
  std::function<std::uint64_t(std::string_view applied_state)> revision_of{};
  // The newest changes may be in a run that has no base. If this is set, it receives the refusal,
  // and the restore takes the end of the run before.
  std::function<void(const Error& refusal)> on_older_run{};
  // The times at which other members abandoned a history. If this member missed that whole history,
  // its own log only looks idle there.
  std::vector<StampTime> abandoned_at{};
  // Lets RestoreFromArchive wait for a running writer's next mark, if the log ends before the time.
  bool awaits_time_mark = false;
};

// The evidence that no write up to the moment is missing. It is unrelated to the writer's proofs.
enum class MomentProof : std::uint8_t {
  kLog,    // The log reaches the moment.
  kClose,  // The sole writer had closed the database by then.
  kNone,   // The log ends earlier. Format 1 has neither marks nor closes to prove more.
};

struct RestorePlan {
  // Whether the given state lies beyond the moment.
  bool Excludes(Stamp stamp, SequenceNumber sequence, std::string_view applied_state) const;
  bool Excludes(const StatePoint& point) const {
    return Excludes(point.stamp(), point.sequence, point.applied.state);
  }

  RestoreTarget target{};  // Without a moment, the restore takes the whole run.
  std::uint64_t era = 0;   // The era in which the target's time is meant.
  bool is_newest = false;
  MomentProof proof = MomentProof::kLog;
  ArchiveManifest manifest{};  // The manifest with the base to start from.
  std::uint64_t pieces_end = 0;
  StatePoint end{};  // The last state of the base's run.
};

// Visits the records that the base lacks, up to the moment. Returns as ReadRun does.
Result<std::uint64_t> ReadPlannedLog(ArchiveStore& store, Scheduler& scheduler,
                                     const RestorePlan& plan, const RecordVisitor& visit);

}  // namespace firn
