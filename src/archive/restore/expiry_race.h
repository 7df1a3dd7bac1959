// SPDX-License-Identifier: Apache-2.0
//
// Tells an object that has expired during a read from one that is lost (I-A30).
//
// Restores, listings and checks hold no lock, so the writer may delete what they are about to read.
// But it commits the new horizon before it deletes (I-A3). A reader that misses an object therefore
// reads the horizon again, and reports damage only if that has not passed the object.
#pragma once

#include <cstdint>

#include "archive/format/archive_store.h"
#include "archive/restore/restore_plan.h"

namespace firn {

// Whether the horizon has passed that manifest. False if damage hides the horizon.
Result<bool> HasManifestExpired(ArchiveStore& store, std::uint64_t manifest);

// Returns `error`, which reading the plan's objects has caused, unless their expiry explains it.
Error ExplainIfExpired(ArchiveStore& store, const RestorePlan& plan, const Error& error);

}  // namespace firn
