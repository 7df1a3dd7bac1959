// SPDX-License-Identifier: Apache-2.0
#include "server/founding_rules.h"

#include <algorithm>
#include <utility>

namespace firn::server {
namespace {

using Kind = ProbeResult::Kind;

// Whether that node takes itself for the first of a list, which is then another list than ours.
bool TakesItselfForFirst(const ProbeResult& other) {
  return !other.awaited_addresses.empty() && other.awaited_addresses.front() == other.address;
}

}  // namespace

BootstrapDecision Decide(const std::vector<ProbeResult>& met, const std::string& directory,
                         bool is_patience_over) {
  const auto any = [&](const auto& holds) { return std::ranges::any_of(met, holds); };
  if (any([](const ProbeResult& other) { return other.kind == Kind::kMember; })) {
    return BootstrapDecision::kJoin;
  }
  if (met.empty() || met.front().kind != Kind::kSelf) {
    return BootstrapDecision::kWait;
  }
  // Two lists with two firsts, both here: the smaller directory founds, and the other joins it.
  if (any([&](const ProbeResult& other) {
        return other.kind == Kind::kWaiting && TakesItselfForFirst(other) &&
               other.directory < directory;
      })) {
    return BootstrapDecision::kWait;
  }
  const bool all_wait = !any([](const ProbeResult& other) { return other.kind == Kind::kNobody; });
  return all_wait || is_patience_over ? BootstrapDecision::kFound : BootstrapDecision::kWait;
}

std::vector<std::string> SplitAddresses(const std::string& list) {
  std::vector<std::string> addresses;
  std::string address;
  for (const char c : list + ",") {
    if (c != ',') {
      address += c == ' ' || c == '\t' ? "" : std::string(1, c);
    } else if (!address.empty()) {
      addresses.push_back(std::exchange(address, {}));
    }
  }
  return addresses;
}

}  // namespace firn::server
