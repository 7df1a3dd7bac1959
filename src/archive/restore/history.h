// SPDX-License-Identifier: Apache-2.0
//
// Lists what an archive can restore.
#pragma once

#include <string_view>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "archive/format/state_point.h"
#include "archive/restore/run_chain.h"

namespace firn {

// The part of one run that lies in one era.
struct HistorySpan {
  std::string_view DescribeCause() const {
    return follows_clock_step ? "step of the clock"
           : follows_rewind   ? "directory behind the archive"
                              : Describe(cause);
  }

  StatePoint first;
  StatePoint last;
  RunCause cause = RunCause::kStart;
  bool follows_clock_step = false;
  bool follows_rewind = false;
};

// Oldest first. Leaves out what damage hides, and adds the damage that it meets to `damage`.
// kCorruption if nothing is left.
Result<std::vector<HistorySpan>> ReadHistory(ArchiveStore& store,
                                             std::vector<Error>* damage = nullptr);

}  // namespace firn
