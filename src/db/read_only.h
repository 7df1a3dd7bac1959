// SPDX-License-Identifier: Apache-2.0
//
// Opening a database to read it only, which takes no lock and writes nothing. Whoever writes to the
// database deletes files and changes others while they are read here, so the two exclude each
// other: what has a writer is not opened, and what gets one later is served from the files that are
// still there or still open, or not at all.
#pragma once

#include <memory>
#include <string>

#include "db/engine.h"

namespace firn {

// As Engine::Open, for options that say read_only. kBusy while a writer has the database, and when
// one came meanwhile. A later read of a deleted table that was not kept open is kBusy too.
Result<std::shared_ptr<Engine>> OpenReadOnly(Environment environment, const std::string& directory,
                                             const Options& options);

}  // namespace firn
