// SPDX-License-Identifier: Apache-2.0
//
// Reads the records of one run, downloading several pieces at once.
#pragma once

#include <cstdint>
#include <optional>

#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"
#include "env/scheduler.h"

namespace firn {

struct PieceRange {
  std::uint64_t run = 0;
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  std::optional<Stamp> until{};  // Ends the range with the first piece whose stamp is later.
};

// Stops early where the visitor or the run does. Returns the first piece that it has not visited
// whole. A damaged piece matters only once it is reached. The visitor's errors pass unchanged.
Result<std::uint64_t> ReadRun(ArchiveStore& store, Scheduler& scheduler, const PieceRange& range,
                              const RecordVisitor& visit);

}  // namespace firn
