// SPDX-License-Identifier: Apache-2.0
//
// Names what is wrong with a node, with the operator's next step. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "replica/replica.h"
#include "server/status/node_report.h"
#include "server/status/problem.h"

namespace firn::server {

// Whether the kind describes other members, so that several nodes may report the same problem.
bool IsAboutPeer(ProblemKind kind);
// Whether the node has left its cluster. DiagnoseHealth then reports only why it is not ready.
bool IsRemoved(const NodeReport& report);
HealthProblem StartupProblem(const std::string& why);
// The damage that the node is waiting to have repaired, if any.
std::optional<HealthProblem> RepairProblem(const ReplicaStatus& status);
// Returns nothing if the node is ready for requests.
std::optional<HealthProblem> ReadinessProblem(const NodeReport& report);
// Returns "" if the node is ready for requests.
std::string WhyNotReady(const NodeReport& report);
// Returns the most urgent problem first, or none if the node is healthy.
std::vector<HealthProblem> DiagnoseHealth(const NodeReport& report);

}  // namespace firn::server
