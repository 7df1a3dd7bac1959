// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the run of an open after a crash extends the previous chain (I-A17).
//
// Each chain takes an entry in every later manifest, and a restore by time reads both its ends. A
// job that never closes its database starts a run each time, so a chain for each run would make the
// manifests grow with the square of the history. But a new chain is needed only where stamps or
// sequences go back, or where readers must learn that the tree has another origin. The writer
// checks that once, and leaves all other runs unlisted, like those of bulk loads. The gap before
// such a run remains, and a restore finds it when the previous run does not reach the moment.
#pragma once

#include <cstdint>
#include <span>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"

namespace firn {

// `base` is the first base of its run, and `previous` is the writer's last manifest. See
// ArchiveManifest::Run for `origin`. Returns false if a piece cannot be read, because a new chain
// is always correct. The headers in `known` are not read again.
bool OpenExtendsChain(ArchiveStore& store, const ArchiveManifest& previous, const ArchiveBase& base,
                      std::uint64_t origin, std::span<const PieceHeader> known);

}  // namespace firn
