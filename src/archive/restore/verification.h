// SPDX-License-Identifier: Apache-2.0
//
// Checks every object that a restore within the retention may need.
#pragma once

#include "archive/format/archive_store.h"
#include "env/scheduler.h"
#include "firn/archive.h"

namespace firn {

// Damage is reported, and does not end the check unless it hides the newest manifest.
Result<ArchiveReport> VerifyObjects(ArchiveStore& store, Scheduler& scheduler);

}  // namespace firn
