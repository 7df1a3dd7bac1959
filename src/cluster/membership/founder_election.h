// SPDX-License-Identifier: Apache-2.0
//
// How empty nodes choose the one that creates their cluster, with --initial-cluster or with
// --bootstrap majority. A waiting node durably defers to one node with a smaller name, and then
// never founds. A node founds once a majority defers to it, directly or through others. No two
// nodes can both have a majority. Pure functions.
#pragma once

#include <cstddef>
#include <map>
#include <string>

namespace firn::cluster {

// Maps the names of waiting nodes to the node that each defers to, or to "".
using Deferrals = std::map<std::string, std::string>;

// A deferral is for good, so a node makes none before this holds.
bool IsMajority(std::size_t count, std::size_t cluster_size);
bool MayFound(const std::string& name, const Deferrals& waiting, std::size_t cluster_size);
// The node that `name`, which is among the waiting, should now defer to, or "".
std::string NextDeferral(const std::string& name, const Deferrals& waiting);
// Whether a node has deferred to one that does not respond.
bool IsFounderSilent(const Deferrals& waiting);

}  // namespace firn::cluster
