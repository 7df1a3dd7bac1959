// SPDX-License-Identifier: Apache-2.0
//
// Deletes the objects that no restore within the retention needs. A writer first publishes a new
// horizon in a manifest, which fails if it has been fenced, and only then deletes. So it never
// deletes what a later writer has written or reused (I-A3).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "archive/archive_manifest.h"
#include "env/scheduler.h"

namespace firn {

// Moves the horizon to the last base, up to manifest `limit`, that was written by `cutoff`.
Result<void> AdvanceHorizon(ArchiveStore& store, ArchiveManifest& manifest, std::uint64_t limit,
                            UnixTime cutoff);

struct Collection {
  const ArchiveManifest& committed;
  std::vector<std::string> in_use;  // The objects of the cold tables, which old iterators may read.
  std::function<Result<void>()> proceed;  // An error ends the collection.
};
Result<void> CollectGarbage(ArchiveStore& store, Scheduler& scheduler, Collection collection);

}  // namespace firn
