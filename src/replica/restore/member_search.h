// SPDX-License-Identifier: Apache-2.0
//
// Finds a moment in the archive of one member.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "archive/format/rewind.h"
#include "archive/restore/restore_planner.h"
#include "replica/restore/archive_catalog.h"
#include "replica/restore/moment_search.h"

namespace firn {

std::uint64_t EtcdRevisionOf(std::string_view applied_state);

// The newest state in the log, whether or not it can be restored. kNotFound without a log.
Result<HistoryPoint> ReadLogEnd(const FoundArchive& archive);

// Oldest first, including those whose manifests are lost.
Result<std::vector<Rewind>> ReadRewinds(const FoundArchive& archive);

// Like PlanRestore. Also reads the log up to a past moment, to find its exact state.
Result<FoundMoment> FindInMember(const FoundArchive& archive, const WantedMoment& wanted,
                                 std::vector<StampTime> abandoned_at, TimeEvidence& evidence);

}  // namespace firn
