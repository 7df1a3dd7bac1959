// SPDX-License-Identifier: Apache-2.0
//
// Finds in a replica's log where its histories end (rewind.h).
#pragma once

#include <cstdint>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "archive/format/rewind.h"
#include "archive/format/state_point.h"

namespace firn {

// The furthest state of the current history, in the pieces below `pieces_end`. The last piece may
// have an earlier one, because each run after a crash starts from the tables.
Result<StatePoint> FindHistoryEnd(ArchiveStore& store, const ArchiveManifest& manifest,
                                  std::uint64_t pieces_end);

// An open puts its manifest before its first record, so records of an open after that of `newest`
// show that manifests are lost. Returns a rewind for each such open, unless the stamps prove that
// it has continued the history. Pass an empty manifest if none is intact.
Result<std::vector<Rewind>> FindLostRewinds(ArchiveStore& store, const ArchiveManifest& newest,
                                            std::uint64_t log_end);
// Appends the result of FindLostRewinds to the rewinds of `newest`.
Result<void> AddLostRewinds(ArchiveStore& store, ArchiveManifest& newest, std::uint64_t log_end);

}  // namespace firn
