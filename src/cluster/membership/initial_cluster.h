// SPDX-License-Identifier: Apache-2.0
//
// The syntax of --initial-cluster.
#pragma once

#include <string>
#include <vector>

#include "firn/result.h"
#include "replica/types/requests.h"

namespace firn::cluster {

// Parses "a=URL,a=URL,b=URL" into unstarted voters, ordered by name. kInvalidArgument.
Result<std::vector<Member>> ParseInitialCluster(const std::string& text);

}  // namespace firn::cluster
