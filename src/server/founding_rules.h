// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a new node founds a cluster, joins one or waits, after probing the --join list
// (docs/decisions/0027-cluster-bootstrap.md), and persists the join state. All nodes may
// share one list. Only its first node may found, so there are never two clusters. It does not found
// while any listed node is in a cluster, so a lost disk does not start a new one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "firn/result.h"
#include "replica/membership_rules.h"

namespace firn::server {

// --- Founding rules (pure functions).

struct ProbeResult {
  enum class Kind {
    kUnreachable,  // No response.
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

// --- Founding from --initial-cluster.
//
// A waiting node durably defers to one node with a smaller name, and then never founds. A node
// founds once a majority defers to it, directly or through others. No two nodes can both have one.

// Parses "a=URL,a=URL,b=URL" into unstarted voters, ordered by name. kInvalidArgument.
Result<std::vector<Member>> ParseInitialCluster(const std::string& text);

// Maps the names of waiting nodes to the node that each defers to, or to "".
using Deferrals = std::map<std::string, std::string>;
bool MayFound(const std::string& name, const Deferrals& waiting, std::size_t cluster_size);

// --- The JOIN and ADDRESSES files.
//
// Until a joining node has a node id, the cluster knows it by its random directory id. JOIN stores
// that id and the advertised addresses, so an interrupted join resumes as the same node. It is
// deleted once the join completes. ADDRESSES stores ephemeral ports for reuse after a restart.
//
// Both are text files with one "name value" pair per line, replaced atomically.

struct JoinAttempt {
  std::uint64_t directory = 0;
  std::string join_list;       // The join list.
  std::string client_address;  // As advertised.
  std::string peer_address;
  std::string defers_to{};

  // Whether the list is an initial cluster instead of client addresses.
  bool has_peer_urls() const { return join_list.find('=') != std::string::npos; }

  friend bool operator==(const JoinAttempt&, const JoinAttempt&) = default;
};

// Returns nullopt if the file is missing, or kCorruption with its path.
Result<std::optional<JoinAttempt>> ReadJoinFile(const std::string& directory);
// Durably replaces the file, creating the directory if needed.
Result<void> WriteJoinFile(const std::string& directory, const JoinAttempt& attempt);
Result<void> DeleteJoinFile(const std::string& directory);

struct ServerAddresses {
  std::string client;
  std::string peer;
  std::string http;  // Empty if disabled.
  std::string etcd;  // Empty if disabled.
};

// Reads ADDRESSES, or failing that, the addresses in JOIN. Missing entries are empty.
Result<ServerAddresses> FormerAddresses(const std::string& directory);
Result<void> WriteAddressesFile(const std::string& directory, const ServerAddresses& addresses);

// If `address` has port 0, substitutes the port of `bound`.
std::string WithFormerPort(const std::string& address, const std::string& bound);
// Returns `advertised` if set, otherwise `bound`.
std::string AdvertisedOr(const std::string& advertised, const std::string& bound);

}  // namespace firn::server
