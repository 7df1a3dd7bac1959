// SPDX-License-Identifier: Apache-2.0
//
// Names what is wrong with a node's archive. None of it makes a node unready. Pure functions.
#pragma once

#include <optional>
#include <vector>

#include "server/status/node_report.h"
#include "server/status/problem.h"

namespace firn::server {

// Returns the most urgent problem first.
std::vector<HealthProblem> DiagnoseArchive(const MemberArchiveStatus& archive,
                                           const RecentIncidents& recent);

// Returns a problem if other members have an archive, and all of them are down.
std::optional<HealthProblem> DiagnoseArchivingMembers(const NodeReport& report);

}  // namespace firn::server
