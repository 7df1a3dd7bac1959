// SPDX-License-Identifier: Apache-2.0
//
// The page /api/v1/cluster: every member as this node sees it, and recent events.
#pragma once

#include <deque>
#include <map>
#include <string>

#include "server/status/event_log.h"
#include "server/status/member_survey.h"
#include "server/status/node_report.h"

namespace firn::server {

struct ClusterReport {
  NodeReport node{};
  std::map<NodeId, SurveyedMember> others{};
  std::deque<NodeEvent> events{};
};

// One JSON object. IDs are strings, because JavaScript rounds numbers above 2^53.
std::string RenderCluster(const ClusterReport& report);

}  // namespace firn::server
