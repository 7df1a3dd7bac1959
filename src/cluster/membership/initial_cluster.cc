// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/initial_cluster.h"

#include <algorithm>
#include <vector>

#include "base/printable.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

Result<std::vector<Member>> ParseInitialCluster(const std::string& text) {
  std::vector<Member> members;
  for (const std::string& entry : SplitAddresses(text)) {
    const std::size_t equals = entry.find('=');
    const std::string name = entry.substr(0, equals);
    const std::string url = equals == std::string::npos ? "" : entry.substr(equals + 1);
    const std::vector<std::string> address = AddressesOfUrls(url);
    if (address.empty() || name.contains('\n')) {
      return Error{ErrorCode::kInvalidArgument,
                   "--initial-cluster: write '" + Printable(entry) +
                       "' as name=http(s)://host:port or name=unix(s)://path"};
    }
    const auto is_taken = [&](const Member& other) {
      return other.name != name && IsAtAnyOf(other, url);
    };
    if (std::ranges::any_of(members, is_taken)) {
      return Error{ErrorCode::kInvalidArgument,
                   "--initial-cluster has the duplicate url " + url + ": give each member its own"};
    }
    const auto known = std::ranges::lower_bound(members, name, {}, &Member::name);
    if (known != members.end() && known->name == name) {
      known->peer_urls += "," + url;
    } else {
      members.insert(known, {.directory = {},
                             .peer_address = address.front(),
                             .client_address = {},
                             .peer_urls = url,
                             .name = name,
                             .wants_vote = true});
    }
  }
  return members;
}

}  // namespace firn::cluster
