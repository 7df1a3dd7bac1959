// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/founding_rules.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "cluster/membership/founder_election.h"
#include "cluster/membership/initial_members.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

using Kind = ProbeResult::Kind;

// Whether `other` would found without a majority.
bool IsFirstInOwnList(const ProbeResult& other) {
  const std::vector<std::string>& list = other.reply.awaited_addresses;
  return other.kind == Kind::kWaiting && other.reply.settings_hash == 0 && !list.empty() &&
         list.front() == other.address;
}

bool IsEmpty(const ProbeResult& node) {
  return node.kind == Kind::kSelf || node.kind == Kind::kWaiting;
}

// Learners come last, because they cannot found.
std::string ElectionName(const ProbeResult& node) {
  return (node.member().wants_vote ? "" : "~") + node.address;
}

// The empty nodes with the same list and setting as `self`, by name. A directory counts once.
std::map<std::string, const ProbeResult*> Electorate(const std::vector<ProbeResult>& probes,
                                                     const ProbeResult& self,
                                                     std::string& problems) {
  std::map<std::string, const ProbeResult*> nodes{{ElectionName(self), &self}};
  std::set<std::string> directories{self.member().directory};
  std::set<std::string> peer_addresses{self.member().peer_address};
  for (const ProbeResult& other : probes) {
    if (!IsEmpty(other) || other.address == self.address) {
      continue;
    }
    if (other.reply.settings_hash != self.reply.settings_hash) {
      problems += "; " + other.address +
                  " has another --join list, lacks --bootstrap majority, or has seen a cluster";
    } else if (!directories.insert(other.member().directory).second) {
      problems += "; " + other.address +
                  " is listed twice, or has a copy of another node's file JOIN: delete that";
    } else if (!peer_addresses.insert(other.member().peer_address).second) {
      problems += "; " + other.address + " has another node's peer address: set --peer-advertise";
    } else {
      nodes[ElectionName(other)] = &other;
    }
  }
  return nodes;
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
        return IsFirstInOwnList(other) && other.member().directory < directory;
      })) {
    return BootstrapDecision::kWait;
  }
  const bool all_wait = std::ranges::all_of(probes, IsEmpty);
  return all_wait || has_timed_out ? BootstrapDecision::kCreate : BootstrapDecision::kWait;
}

std::uint64_t HashOfJoinList(std::vector<std::string> list) {
  std::ranges::sort(list);
  std::uint64_t hash = 0;
  for (const std::string& address : list) {
    hash = Mix64(hash, Hash64(address));
  }
  return hash | 1;
}

// The timeout only delays a majority. It gives a surviving member a chance to answer, and a slow
// node a place in the first entry.
MajorityDecision DecideByMajority(const std::vector<ProbeResult>& probes,
                                  const MembershipSettings& settings, bool has_timed_out) {
  auto self = std::ranges::find(probes, settings.advertised.client, &ProbeResult::address);
  if (self == probes.end()) {
    self = std::ranges::find(probes, Kind::kSelf, &ProbeResult::kind);
  }
  if (self == probes.end()) {
    return {};
  }
  std::string problems;
  const auto nodes = Electorate(probes, *self, problems);
  const std::string count = std::to_string(nodes.size());
  MajorityDecision decision{
      .why = (IsMajority(nodes.size(), probes.size())
                  ? count + " empty nodes are enough for a new cluster, but have no founder yet"
                  : "a new cluster needs " + std::to_string(probes.size() / 2 + 1) +
                        " empty nodes, and has " + count) +
             problems};
  if (!IsMajority(nodes.size(), probes.size()) || !nodes.begin()->second->member().wants_vote ||
      std::ranges::any_of(probes, IsFirstInOwnList) ||
      !(has_timed_out || std::ranges::all_of(probes, IsEmpty))) {
    return decision;
  }
  Deferrals deferrals;
  for (const auto& [name, node] : nodes) {
    deferrals[name] = node->reply.defers_to;
  }
  if (IsFounderSilent(deferrals)) {
    decision.why = "the node that was chosen to create the cluster does not respond: start it; " +
                   AdviceToStartOver(settings);
  }
  if (!MayFound(ElectionName(*self), deferrals, probes.size())) {
    decision.defers_to = NextDeferral(ElectionName(*self), deferrals);
    return decision;
  }
  decision.voters[{1}] = self->member();
  for (const auto& [name, node] : nodes) {
    if (node != &*self && node->member().wants_vote) {
      decision.voters.emplace(NodeId{decision.voters.size() + 1}, node->member());
    }
  }
  return decision;
}

const PeerReply* ClusterToJoin(const std::vector<ProbeResult>& probes) {
  const PeerReply* best = nullptr;
  std::pair<bool, int> best_rank;
  for (const ProbeResult& each : probes) {
    std::pair rank(true, 0);
    const PeerReply* answer = &each.reply;
    for (const ProbeResult& other : probes) {
      if (other.reply.cluster != each.reply.cluster) {
        continue;
      }
      ++rank.second;
      if (!other.reply.provisional_list.empty()) {  // A member of an earlier release does not tell.
        rank.first = false;
        answer = &other.reply;
      }
    }
    if (each.reply.cluster != 0 && rank > best_rank) {
      best = answer;
      best_rank = rank;
    }
  }
  return best;
}

std::string RiskOfJoinList(const MembershipSettings& settings, std::size_t voters) {
  const std::size_t listed = SplitAddresses(settings.join).size();
  if (settings.needs_majority && !settings.uses_peer_urls && 2 * (listed / 2 + 1) < voters) {
    return "join lists too few of the " + std::to_string(voters) +
           " voters, so a minority with empty disks could create a second cluster: list them all";
  }
  if (settings.needs_majority || listed < 2) {
    return "";
  }
  return "join is set without bootstrap = majority: if the first listed node starts with an empty "
         "disk while the others are down, it serves a second, empty cluster; add the setting on "
         "every node";
}

}  // namespace firn::cluster
