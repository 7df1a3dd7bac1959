// SPDX-License-Identifier: Apache-2.0
//
// Tells an unused prefix from an archive whose manifests are missing, as in an unfinished copy.
#pragma once

#include <optional>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"

namespace firn {

// Like ReadNewestManifest, but returns nothing only if the store has no archived data either.
// kCorruption if it has tables or records, and no manifest.
//
// A writer puts a manifest before its first table or record. A first upload that was cut short
// before then has left only pieces without records, so its prefix still counts as unused.
Result<std::optional<ArchiveManifest>> ReadManifestUnlessUnused(ArchiveStore& store);

}  // namespace firn
