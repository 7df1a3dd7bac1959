// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/founding_rules.h"

#include <algorithm>
#include <vector>

namespace firn::cluster {

namespace {

using Kind = ProbeResult::Kind;

// Whether `other` is first in its own list, which must then differ from ours.
bool IsFirstInOwnList(const ProbeResult& other) {
  return !other.awaited_addresses.empty() && other.awaited_addresses.front() == other.address;
}

}  // namespace

BootstrapDecision Decide(const std::vector<ProbeResult>& probes, const std::string& directory,
                         bool has_timed_out) {
  const auto any = [&](const auto& holds) { return std::ranges::any_of(probes, holds); };
  if (any([](const ProbeResult& other) { return other.kind == Kind::kMember; })) {
    return BootstrapDecision::kJoin;
  }
  if (probes.empty() || probes.front().kind != Kind::kSelf) {
    return BootstrapDecision::kWait;
  }
  // If two nodes each head their own list, the smaller directory id founds and the other joins.
  if (any([&](const ProbeResult& other) {
        return other.kind == Kind::kWaiting && IsFirstInOwnList(other) &&
               other.directory < directory;
      })) {
    return BootstrapDecision::kWait;
  }
  const bool all_wait = !any([](const ProbeResult& other) {
    return other.kind != Kind::kSelf && other.kind != Kind::kWaiting;
  });
  return all_wait || has_timed_out ? BootstrapDecision::kCreate : BootstrapDecision::kWait;
}

}  // namespace firn::cluster
