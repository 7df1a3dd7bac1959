// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/founder_election.h"

#include <algorithm>
#include <set>

namespace firn::cluster {

bool IsMajority(std::size_t count, std::size_t cluster_size) { return 2 * count > cluster_size; }

bool MayFound(const std::string& name, const Deferrals& waiting, std::size_t cluster_size) {
  std::set<std::string> supporters;
  for (const auto& [other, defers_to] : waiting) {  // Smaller names come first.
    if (other == name ? defers_to.empty() : supporters.contains(defers_to)) {
      supporters.insert(other);
    }
  }
  return IsMajority(supporters.size(), cluster_size);
}

std::string NextDeferral(const std::string& name, const Deferrals& waiting) {
  const std::string& first = waiting.begin()->first;
  return first != name && waiting.at(name).empty() ? first : "";
}

bool IsFounderSilent(const Deferrals& waiting) {
  return std::ranges::any_of(waiting, [&waiting](const auto& each) {
    return !each.second.empty() && !waiting.contains(each.second);
  });
}

}  // namespace firn::cluster
