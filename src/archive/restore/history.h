// SPDX-License-Identifier: Apache-2.0
//
// Lists what an archive can restore.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "archive/format/state_point.h"
#include "archive/restore/run_chain.h"

namespace firn {

// The part of one run that lies in one era.
struct HistorySpan {
  // What separates the span from the previous one.
  enum class Boundary : std::uint8_t { kNewRun, kClockStep, kRewind };

  std::string_view DescribeCause() const {
    switch (boundary) {
      case Boundary::kClockStep: return "step of the clock";
      case Boundary::kRewind: return "directory behind the archive";
      case Boundary::kNewRun: break;
    }
    return Describe(cause);
  }

  StatePoint first;
  StatePoint last;
  RunCause cause = RunCause::kStart;
  Boundary boundary = Boundary::kNewRun;
};

// Returns the spans, oldest first. Leaves out what damage hides, and adds the damage that it meets
// to `damage`. kCorruption if nothing is left.
Result<std::vector<HistorySpan>> ReadHistory(ArchiveStore& store,
                                             std::vector<Error>* damage = nullptr);

}  // namespace firn
