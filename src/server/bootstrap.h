// SPDX-License-Identifier: Apache-2.0
//
// Bootstraps a data directory: reuses its identity, founds a new cluster, or joins an existing one.
// Afterwards IDENTITY binds the directory to one node permanently. To tell a new cluster from a
// lost disk, it probes --join or --initial-cluster and listens for former peers.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "firn/result.h"
#include "net/listener.h"
#include "replica/identity.h"
#include "replica/membership_rules.h"
#include "replica/node_directory.h"
#include "replica/peer/peer_transport.h"
#include "rpc/rpc_server.h"
#include "server/cluster_client.h"
#include "server/config.h"
#include "server/services/service_context.h"

namespace firn::server {

// --- Founding rules.
//
// Decides whether a new node founds a cluster, joins one or waits, after probing the --join list
// (docs/decisions/0027-cluster-bootstrap.md), and persists the join state. All nodes may
// share one list. Only its first node may found, so there are never two clusters. It does not found
// while any listed node is in a cluster, so a lost disk does not start a new one.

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

// --- Bootstrap.

struct AdvertisedAddresses {
  std::string client;
  std::string peer;
};

enum class Arrival : std::uint8_t { kReturned, kFounded, kJoined };

struct BootstrapResult {
  Identity identity;
  Arrival arrival = Arrival::kReturned;
};

struct BootstrapOptions {
  LocalNode local;
  const NodeSetup& node;
  AdvertisedAddresses advertised;
  // Transport settings for the peer address, with no identity yet.
  PeerTransportConfig peer_config;
  // Bound but not started. Consumed if the node has to wait.
  std::unique_ptr<ClientListener>& listener;
  // Called with the reason the node is still waiting.
  std::function<void(const std::string& why)> on_wait;
};

// Blocks until the directory has an identity. Returns kClosed if stopped first, kInvalidArgument if
// the cluster rejects the node, or an error from CreateNode.
Result<BootstrapResult> Bootstrap(const BootstrapOptions& setup);

// Options for a client port, before or after joining. `clock` and `budget` outlive the server.
RpcServer::Options RpcOptionsOf(const Config& config, const Clock& clock, RequestBudget& budget,
                                MethodMap methods);

// --- Claims by another cluster.
//
// A single node that another cluster considers a member most likely lost its disk and founded a new
// cluster while its peers were down, so it stops serving. The CLAIMED file makes the next startup
// recheck the claim. A node deliberately recovered from that cluster (replica/recovery.h) keeps
// serving.

void RecordClaim(const std::string& data, const std::string& by, Availability& availability);
// Call before opening the peer port.
Result<void> RecheckClaim(const LocalNode& node, PeerTransportConfig peer_config,
                          Availability& availability);

}  // namespace firn::server
