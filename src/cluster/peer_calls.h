// SPDX-License-Identifier: Apache-2.0
//
// Status probes and membership changes over the peer port (docs/protocol/peer.md, "Calls"), for
// nodes that know each other only by their peer URLs.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "cluster/cluster_settings.h"
#include "cluster/local_node.h"
#include "cluster/takeover/takeover_rules.h"
#include "firn/result.h"
#include "peer/peer_transport.h"
#include "replica/replica.h"

namespace firn::cluster {

struct PeerRequest {
  Identity caller{};                          // A starting node names the place that it wants.
  std::optional<MembershipRequest> change{};  // Without one, the request is a probe.
};

struct PeerReply {
  std::uint64_t cluster = 0;  // 0 while the node waits for its initial cluster.
  NodeId node{};
  std::uint64_t supported_level = kClusterLevel;
  NodeId leader{};
  LogIndex applied{};
  std::map<NodeId, Member> members{};
  MembershipReply change{};
  // Set by a waiting node: a hash of its initial cluster and token, and see initial_cluster.h.
  std::uint64_t settings_hash = 0;
  std::string defers_to{};
  // Set by a node that takes etcd's data over: its own files while it waits, then the founder's.
  std::optional<EtcdPosition> origin{};
  std::string summary{};  // An encoded MemberSummary. Empty up to commit d329edb4.
};
std::string Encode(const PeerReply& reply);

// The addresses of all of a member's peer URLs, separated by commas.
std::string PeerAddressesOf(const Member& member);
// Tries each of the comma-separated addresses once, and blocks for a few seconds at most for each.
Result<PeerReply> AskPeer(const ClusterSettings& config, const std::string& addresses,
                          const PeerRequest& request = {});

// What a member's replies contain besides its replica's status.
struct PeerReplyExtras {
  std::optional<EtcdPosition> origin;
  std::function<std::string()> summary;
};
// A member's handler for PeerEvents::call.
bool AnswerPeerCall(Replica& replica, const PeerTransport& peers, const PeerReplyExtras& extras,
                    const PeerCall& call);

// Asks another member for its view of the cluster, on the port that this node is set up to use.
// kNotFound if another node responds.
Result<PeerReply> ProbeMember(const LocalNode& node, const MemberStatus& member);
// Returns the cluster level that the member supports.
Result<std::uint64_t> ProbeLevel(const LocalNode& node, const MemberStatus& member);

// Asks a member for its summary, always on the peer port.
Result<PeerReply> SurveyMember(const LocalNode& node, const MemberStatus& member);

// Has the leader, which may be this node, make a change that the caller has authorized. Retries for
// a few seconds. Unless the change removes this node, it is then usually visible in Status.
MembershipReply ChangeAtLeader(LocalNode node, const MembershipRequest& request);

}  // namespace firn::cluster
