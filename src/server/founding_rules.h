// SPDX-License-Identifier: Apache-2.0
//
// Whether a node with a new directory founds a cluster, joins one, or waits, after it has asked the
// addresses of --join (docs/decisions/0027-the-first-of-a-list-founds.md). All nodes may be given
// the same list: only the first of it ever founds, so that there are never two clusters, and it
// does not while anybody there belongs to one, so that a lost disk is no new beginning. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace firn::server {

// What came of asking one address.
struct ProbeResult {
  enum class Kind {
    kNobody,   // No answer.
    kSelf,     // The asking node itself.
    kWaiting,  // A node with a new directory too.
    kMember,   // Of some cluster; or somebody who refuses to say.
  };

  std::string address;
  Kind kind = Kind::kNobody;
  std::uint64_t cluster = 0;  // Of a member that says so.
  std::string directory{};    // Of a waiting one, and whom it asks.
  std::vector<std::string> awaited_addresses{};
};

enum class BootstrapDecision {
  kWait,
  kFound,
  kJoin,
};

// `met` in the order of the list. `is_patience_over`: the same was seen for as long as nodes may
// take to answer.
BootstrapDecision Decide(const std::vector<ProbeResult>& met, const std::string& directory,
                         bool is_patience_over);

// "a:1,b:1" as two addresses; blanks around them are passed over.
std::vector<std::string> SplitAddresses(const std::string& list);

}  // namespace firn::server
