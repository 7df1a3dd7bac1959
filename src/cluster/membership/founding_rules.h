// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a new node founds a cluster, joins one or waits, after probing the --join list
// (docs/internals/decisions/0027-cluster-bootstrap.md). No node founds while a listed node answers
// as a member. Otherwise a majority of the list chooses the founder or, without --bootstrap
// majority, the first listed node founds on its own. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/membership/calls.h"
#include "cluster/membership/membership_settings.h"

namespace firn::cluster {

struct ProbeResult {
  enum class Kind {
    kUnreachable,  // No response.
    kTlsFailed,    // A server is there, but one side has refused the other.
    kSelf,         // The probing node itself.
    kWaiting,      // Another node with a new directory.
    kMember,       // A member of any cluster, or a server that rejects the probe.
  };

  std::string address;
  Kind kind = Kind::kUnreachable;
  PeerReply reply{};    // Set if the node has answered.
  std::string error{};  // Why the probe failed, if it did.

  // What a waiting node says about itself. A learner lacks `wants_vote`.
  Member member() const { return reply.members.empty() ? Member() : reply.members.begin()->second; }
};

enum class BootstrapDecision {
  kWait,
  kCreate,
  kJoin,
};

// `probes` is in list order. `has_timed_out` means the wait for unreachable nodes has timed out.
BootstrapDecision Decide(const std::vector<ProbeResult>& probes, const std::string& directory,
                         bool has_timed_out);

// For PeerReply::settings_hash. The order does not matter, and the result is never 0.
std::uint64_t HashOfJoinList(std::vector<std::string> list);

struct MajorityDecision {
  std::map<NodeId, Member> voters{};  // Set if this node may found. It is the first.
  std::string defers_to{};            // Set if it should now defer.
  std::string why{};                  // What it waits for.
};
// With --bootstrap majority, if no listed node is a member.
MajorityDecision DecideByMajority(const std::vector<ProbeResult>& probes,
                                  const MembershipSettings& settings, bool has_timed_out);

// If the list leads to several clusters, a new node joins one that is not provisional, and then the
// one with the most answers. Returns one of those answers, or null if no node has named a cluster.
const PeerReply* ClusterToJoin(const std::vector<ProbeResult>& probes);

// Says how a minority of lost disks could create a second cluster, or returns "". `voters` is 0
// if it is not known.
std::string RiskOfJoinList(const MembershipSettings& settings, std::size_t voters);

}  // namespace firn::cluster
