// SPDX-License-Identifier: Apache-2.0
//
// Parses and compares the addresses and peer URLs of members.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "raft/types.h"
#include "replica/types/member.h"

namespace firn {

// Splits "a:1,b:1" at commas, ignoring blanks.
std::vector<std::string> SplitAddresses(const std::string& list);
// Returns the "host:port" of each comma-separated http(s) URL and the "unix://PATH" of each unix(s)
// URL, or nothing if any is invalid.
std::vector<std::string> AddressesOfUrls(const std::string& urls);
// Whether any of the URLs leads to the member, whatever its scheme.
bool IsAtAnyOf(const Member& member, const std::string& urls);

// Returns the member with the newcomer's peer address but a different directory, or 0.
NodeId MemberAt(const std::map<NodeId, Member>& members, const Member& newcomer);

}  // namespace firn
