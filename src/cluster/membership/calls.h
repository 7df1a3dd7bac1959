// SPDX-License-Identifier: Apache-2.0
//
// What nodes ask each other about membership, on either port (docs/internals/protocol/peer.md,
// "Calls").
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/takeover/takeover_rules.h"
#include "replica/types/identity.h"
#include "replica/types/replica_status.h"
#include "replica/types/requests.h"

namespace firn::cluster {

enum class Port : std::uint8_t { kPeer, kClient };

struct PeerRequest {
  // A starting node names the place that it wants. A probe with a caller asks for its holder.
  Identity caller{};
  std::optional<MembershipRequest> change{};  // Without one, the request is a probe.
};

// The process that answers at a member's registered peer address (copy_detector.h).
struct Holder {
  std::uint64_t process = 0;
  std::string address{};
};

struct PeerReply {
  std::uint64_t cluster = 0;  // 0 while the node waits for a cluster.
  NodeId node{};
  std::uint64_t supported_level = kClusterLevel;
  NodeId leader{};
  LogIndex applied{};
  // A waiting node lists only itself.
  std::map<NodeId, Member> members{};
  MembershipReply change{};
  // Set by a waiting node: a hash of the list of which it needs a majority, and see
  // founder_election.h.
  std::uint64_t settings_hash = 0;
  std::string defers_to{};
  // Set by a node that takes etcd's data over: its own files while it waits, then the founder's.
  std::optional<EtcdPosition> origin{};
  std::string summary{};           // An encoded MemberSummary.
  std::string provisional_list{};  // See Progress.
  bool may_be_second = false;      // This member has FIRST_START. Only the client port carries it.
  // Only the peer port carries these.
  std::uint64_t process = 0;
  std::optional<Holder> holder{};
  std::string peer_address{};                    // As advertised.
  std::vector<std::string> awaited_addresses{};  // A waiting node's --join, on the client port.
  bool has_archive_key = false;  // Its data has one. The client port says so in a trailer.
};

// One attempt, which ends within seconds. It fails with kIo if no node answers, and a probe of a
// client port with kUnavailable if TLS fails. Any other error means that a retry would fail too.
struct Call {
  Port port = Port::kPeer;
  // Tried in turn. A change on the client port also follows redirects to the leader.
  std::vector<std::string> addresses{};
  NodeId member{};  // If the peer port is connected to this member, it calls that address instead.
  PeerRequest request{};
};

// The addresses of all of a member's peer URLs.
std::vector<std::string> PeerAddressesOf(const Member& member);
// Probes a member on the port that both nodes are set up to use.
Call ProbeOf(const MemberStatus& member, bool uses_peer_urls);

}  // namespace firn::cluster
