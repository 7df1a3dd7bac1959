// SPDX-License-Identifier: Apache-2.0
//
// Makes the membership machine's calls to the client ports of other servers, where ClusterService
// answers them. A joining node authenticates with its peer certificate or a root token, and a
// member with its own key (cluster/member/node_keys.h). Thread-safe.
#pragma once

#include <set>

#include "base/clock.h"
#include "base/mutex.h"
#include "cluster/cluster_settings.h"
#include "cluster/membership/calls.h"
#include "firn/result.h"

namespace firn {
class Replica;
namespace client {
class Client;
}  // namespace client
}  // namespace firn

namespace firn::cluster {

class NodeProofs;

class ClientPortCaller {
 public:
  // All arguments of the constructor and of Attach must outlive the calls.
  ClientPortCaller(const ClusterSettings& config, const Clock& clock)
      : config_(config), clock_(clock) {}

  // Fails if a new node could not read its certificates or its token, or use the addresses of
  // --join.
  Result<void> CheckSettings() const;
  // Later changes are made as a member. None may be under way.
  void Attach(const Replica& replica, const NodeProofs& proofs);

  // Blocks for a few seconds at most.
  Result<PeerReply> Send(const Call& call) FIRN_EXCLUDES(mutex_);
  // Ends the changes that are under way, and fails later ones.
  void Cancel() FIRN_EXCLUDES(mutex_);

 private:
  struct Attempt;

  const ClusterSettings& config_;
  const Clock& clock_;
  const Replica* replica_ = nullptr;
  const NodeProofs* proofs_ = nullptr;

  Mutex mutex_;
  std::set<client::Client*> clients_ FIRN_GUARDED_BY(mutex_);
  bool is_cancelled_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::cluster
