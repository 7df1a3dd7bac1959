// SPDX-License-Identifier: Apache-2.0
//
// Turns a moment of an archive into a new node, or into a store to read.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>

#include "archive/restore/restore.h"
#include "replica/node/node_directory.h"
#include "replica/restore/moment_search.h"
#include "replica/types/identity.h"

namespace firn::cli {

struct RestoredNode {
  Identity identity;
  StatePoint point;
};

// If the clocks of the moment's cluster have jumped ahead since, returns a record that knows it.
Result<std::optional<TimeRecord>> FindTimeAfterJump(std::span<const FoundArchive> archives,
                                                    const FoundMoment& moment);

// Creates the first node of a new cluster, like a Restoration. Changes nothing in the archives.
Result<RestoredNode> RestoreNode(std::span<const FoundArchive> archives, const FoundMoment& moment,
                                 NodeSetup to, RestoredTables tables);

// Downloads the log since the last base, and of the tables only what is read. All of it stays in
// memory, so no data is left behind on this machine.
Result<std::shared_ptr<Engine>> OpenPastStore(const FoundMoment& moment);

// Likewise, for an archive of the library. `directory` has the live database, which may have seen
// a jump of the wall clock that its archive lacks.
Result<std::shared_ptr<Engine>> OpenPastDatabase(const FoundMoment& moment,
                                                 const std::string& directory);

}  // namespace firn::cli
