// SPDX-License-Identifier: Apache-2.0
//
// Finds moments in an archive.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "archive/archive_manifest.h"
#include "archive/archive_store.h"
#include "archive/state_point.h"

namespace firn {

struct HistorySpan {
  StatePoint first;
  StatePoint last;
  RunCause cause = RunCause::kStart;
};

struct RestoreTarget {
  Moment moment{};
  // If set, Moment::sequence refers to this number of the replica state, which never decreases.
  std::function<std::uint64_t(std::string_view applied_state)> revision_of{};

  bool IsBefore(UnixTime time, SequenceNumber sequence, std::string_view applied_state) const;
};

// A base, and the pieces of the log that may follow it.
struct RestorePlan {
  ArchiveManifest manifest;
  std::uint64_t pieces_end = 0;
};

// Oldest first.
Result<std::vector<HistorySpan>> ReadHistory(ArchiveStore& store);
// kNotFound names the nearest moments that can be restored.
Result<RestorePlan> PlanRestore(ArchiveStore& store, const RestoreTarget& target);

// The newest manifest, which has a base. kNotFound if there is none.
Result<ArchiveManifest> ReadRestorableManifest(ArchiveStore& store);

}  // namespace firn
