// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a new node founds a cluster, joins one or waits, after probing the --join list
// (docs/decisions/0027-cluster-bootstrap.md). All nodes may share one list. Only its first node may
// found, so there are never two clusters. It does not found while any listed node is in a cluster,
// so a lost disk does not start a new one. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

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
  std::uint64_t cluster = 0;  // Set if a member reports it.
  std::string directory{};    // This and the join list below are set for kWaiting.
  std::vector<std::string> awaited_addresses{};
  std::string error{};  // Why the probe failed, if it did.
};

enum class BootstrapDecision {
  kWait,
  kCreate,
  kJoin,
};

// `probes` is in list order. `has_timed_out` means the wait for unreachable nodes has timed out.
BootstrapDecision Decide(const std::vector<ProbeResult>& probes, const std::string& directory,
                         bool has_timed_out);

}  // namespace firn::cluster
