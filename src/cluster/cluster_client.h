// SPDX-License-Identifier: Apache-2.0
//
// A node's client for other servers: probes their status and requests membership changes. A joining
// node authenticates with its peer certificate or a root token, and a member with its own key
// (cluster/member/node_keys.h). All calls block.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "cluster/local_node.h"
#include "firn/result.h"
#include "firn/v1/cluster.pb.h"
#include "raft/types.h"

namespace firn::cluster {

class ClusterClient {
 public:
  // Needs at least one endpoint. Returns kNotFound or kIo if a certificate or token is unreadable.
  static Result<ClusterClient> Make(const LocalNode& node, std::vector<std::string> endpoints,
                                    ProofFor purpose = ProofFor::kItself);

  // Tries once, with a 1 s timeout. Returns kIo if unreachable, kInvalidArgument if rejected. Older
  // releases report no directory id and no peer address.
  Result<v1::GetStatusResponse> Probe(const std::string& endpoint) const;

  // Membership changes retry until the leader responds. They return kInvalidArgument with its
  // message if it rejects the change, or kClosed if the node stops first.

  // Adds the node as a learner, or updates its addresses if it is already a member.
  Result<v1::AddMemberResponse> AddMember(const Member& member, std::uint64_t cluster) const;
  // With `wait`, also retries rejections, until the learner has caught up.
  Result<void> PromoteMember(NodeId node, bool wait) const;
  Result<void> RemoveMember(NodeId node) const;

  // Sleeps between attempts. Returns false if the node is stopping.
  bool Pause() const;

 private:
  ClusterClient(LocalNode node, std::vector<std::string> endpoints, ProofFor purpose)
      : node_(std::move(node)), endpoints_(std::move(endpoints)), purpose_(purpose) {}

  // An attempt fails with kInvalidArgument if that is final, kBusy if the cluster refused the
  // change, and kIo otherwise.
  template <typename Attempt>
  auto Retry(bool retry_refusals, const Attempt& attempt) const -> decltype(attempt());
  template <typename Request>
  Result<client::ResponseTo<Request>> SendAsMember(const Request& request) const;
  template <typename Request>
  Result<client::ResponseTo<Request>> Send(const Request& request,
                                           const Result<std::string>& proof) const;
  Result<v1::AddMemberResponse> SendWithToken(const v1::AddMemberRequest& request) const;

  LocalNode node_;
  std::vector<std::string> endpoints_;
  ProofFor purpose_;
  std::string token_;                       // Only sent to endpoints_.
  client::TlsOptions tls_;                  // For calls to one address.
  std::unique_ptr<client::Client> client_;  // For calls to the leader.
};

}  // namespace firn::cluster
