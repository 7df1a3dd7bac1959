// SPDX-License-Identifier: Apache-2.0
//
// The rules for founding a cluster from --initial-cluster. A waiting node durably defers to one
// node with a smaller name, and then never founds. A node founds once a majority defers to it,
// directly or through others. No two nodes can both have a majority. Pure functions.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "firn/result.h"
#include "replica/types/requests.h"

namespace firn::cluster {

// Parses "a=URL,a=URL,b=URL" into unstarted voters, ordered by name. kInvalidArgument.
Result<std::vector<Member>> ParseInitialCluster(const std::string& text);

// Maps the names of waiting nodes to the node that each defers to, or to "".
using Deferrals = std::map<std::string, std::string>;
bool MayFound(const std::string& name, const Deferrals& waiting, std::size_t cluster_size);

}  // namespace firn::cluster
